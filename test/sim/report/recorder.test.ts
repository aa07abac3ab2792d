import { describe, expect, it } from 'vitest';
import type { WorldOptions } from '../../../sim/database/world/options.ts';
import { recordSeed, runScenario, runSeed } from '../../../sim/database/world/run.ts';
import type { RunRecord } from '../../../sim/report/record.ts';
import { type RecordedRun, recordRun } from '../../../sim/report/record_run.ts';
import { formatTranscript } from '../../../sim/report/transcript.ts';
import { IS_LONG } from '../../long.ts';

const STORM_MS = 4000;
const SEEDS = IS_LONG ? ['1', '7', '12', 'a talk'] : ['7', '12'];
const RECORDING = {
  stormMs: STORM_MS,
  replay: 'npm run sim -- --seed S',
  commit: null,
} as const;

const recorded = new Map<string, RecordedRun>();

function runOf(seed: string): RecordedRun {
  const run = recorded.get(seed) ?? recordRun(seed, RECORDING);
  recorded.set(seed, run);
  return run;
}

function recordOf(seed: string): RunRecord {
  return runOf(seed).record;
}

describe('Recorder', () => {
  it('does not change the run: hash and statistics are the same with and without it', () => {
    for (const seed of IS_LONG ? ['7', 'a talk'] : ['7']) {
      expect(runOf(seed).result).toEqual(runSeed(seed, { stormMs: STORM_MS }));
    }
  });

  it('does not change a replayed scenario', () => {
    const { scenario } = recordSeed('12', 1500);
    expect(recordRun(scenario, RECORDING).result).toEqual(runScenario(scenario));
  });

  it('makes the same record of the same seed', () => {
    expect(JSON.stringify(recordRun('7', RECORDING).record)).toBe(JSON.stringify(recordOf('7')));
  });

  it('produces plain JSON', () => {
    const record = recordOf('12');
    expect(JSON.parse(JSON.stringify(record))).toEqual(record);
  });

  it("places every item within the run's duration and in a lane", () => {
    for (const seed of SEEDS) {
      const { lanes, header, messages, spans, marks, operations } = recordOf(seed);
      const times = [
        ...messages.map(({ from, sentUs, endUs }) => [from, sentUs, endUs]),
        ...messages.map(({ to, sentUs, endUs }) => [to, sentUs, endUs]),
        ...spans.map(({ lane, fromUs, toUs }) => [lane, fromUs, toUs]),
        ...marks.map(({ lane, atUs }) => [lane, atUs, atUs]),
        ...operations.map(({ lane, invokedUs, endUs }) => [lane, invokedUs, endUs]),
      ];
      for (const [lane, from, to] of times) {
        expect(lanes[lane]).toBeDefined();
        expect(0 <= from && from <= to && to <= header.endUs).toBe(true);
      }
    }
  });

  it('gives a node one role at a time, and none while it is down', () => {
    for (const seed of SEEDS) {
      const { lanes, spans } = recordOf(seed);
      lanes.forEach((_lane, lane) => {
        const states = spans.filter(
          (span) => span.lane === lane && ['follower', 'candidate', 'leader', 'down'].includes(span.kind),
        );
        for (let at = 1; at < states.length; at++) {
          expect(states[at].fromUs).toBeGreaterThanOrEqual(states[at - 1].toUs);
        }
      });
    }
  });

  it('shows every election that the invariants counted, one per term', () => {
    let elections = 0;
    for (const seed of SEEDS) {
      const { result, record } = runOf(seed);
      const elected = record.marks.filter(({ kind }) => kind === 'elected').map(({ text }) => text);
      expect(elected.length).toBe(result.elections);
      expect(new Set(elected).size).toBe(elected.length);
      elections += elected.length;
    }
    expect(elections).toBeGreaterThan(0);
  });

  it('counts the crashes that the world has counted', () => {
    for (const seed of SEEDS) {
      const { result, record } = runOf(seed);
      const crashes = record.marks.filter(({ kind, text }) => kind === 'crash' && text !== 'ends in order');
      expect(crashes.length).toBe(result.crashes);
    }
  });

  it('records which node received each answered operation', () => {
    const answered = SEEDS.flatMap((seed) => {
      const { operations, lanes } = recordOf(seed);
      return operations.filter(({ outcome }) => outcome === 'ok').map(({ node }) => ({ node, lanes }));
    });
    expect(answered.length).toBeGreaterThan(0);
    for (const { node, lanes } of answered) expect(node === null ? null : lanes[node].kind).toBe('node');
  });

  it('decodes every message between nodes when no bits flip', () => {
    const undisturbed = [...SEEDS, '2', '3', '4', '5', '6'].find((seed) => {
      const { nodes, surroundings } = recordOf(seed).header.options as WorldOptions;
      return nodes > 1 && surroundings.bitFlipPerMillion === 0;
    });
    const { messages } = recordOf(undisturbed ?? '1');
    expect(messages.filter(({ kind }) => kind === 'append').length).toBeGreaterThan(0);
    expect(messages.filter(({ kind }) => kind === 'damaged')).toEqual([]);
  });
});

if (IS_LONG)
  it('a run with shards shows its clients, and names the shard of each message', () => {
    const scenario = { ...recordSeed('1/collection-shards', 20_000).scenario, stormMs: 3000 };
    const transcript = formatTranscript(recordRun(scenario, RECORDING).record);
    for (const shown of [/client 5 +request/, /shard 0: term \d+, .*txn-prepare \S+/, /shard-split at 0/])
      expect(shown.test(transcript), `${shown}`).toBe(true);
  });

if (IS_LONG)
  it('a run with drivers shows their frames, and the lanes of their writes', () => {
    const scenario = { ...recordSeed('9/drivers', 20_000).scenario, stormMs: 2000 };
    const transcript = formatTranscript(recordRun(scenario, RECORDING).record);
    for (const shown of [/#1 hello/, /#\d+ NO_SESSION/, /#\d+ put \S+ .* as \d+ in lane \d+/])
      expect(shown.test(transcript), `${shown}`).toBe(true);
  });
