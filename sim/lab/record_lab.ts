/** Runs a lab, and records the run for a report. */
import { assert } from '../../src/base/assert.ts';
import type { RunResult } from '../database/world/result.ts';
import type { RunRecord } from '../report/record.ts';
import type { RecordOptions } from '../report/record_run.ts';
import { Recorder } from '../report/recorder.ts';
import { printable } from '../report/short_line.ts';
import { formatStory, storyOf } from '../report/story.ts';
import { strictJson } from './json.ts';
import type { LabSource } from './lab.ts';
import { play } from './play.ts';
import { postgresHosts } from './postgres/settings.ts';
import type { LabScenario } from './scenario.ts';
import { operationRecords, storyFacts } from './timeline.ts';

/** @param what A seed, or a scenario. */
export async function recordLab(
  lab: LabSource,
  what: string | LabScenario,
  { stormMs, onLine, replay, commit }: RecordOptions,
): Promise<{ result: RunResult; record: RunRecord; history: () => string }> {
  let recorder: Recorder | undefined;
  const { result, settings, scenario, world } = await play(lab, what, {
    stormMs,
    onLine,
    makeRecorder: ({ machines, standby, processes, lab }, { nodes, clients }) => {
      const named = [...processes.keys(), ...postgresHosts(lab)];
      recorder = new Recorder({ nodes, machines, standby, processes: named, clients });
      return recorder;
    },
  });
  assert(recorder !== undefined, 'a run makes its recorder');
  const { seed, failure, hash, events, operations, faults, crashes } = result;
  const { machines, calmMs } = settings;
  const finished = recorder.finish({
    seed,
    commit,
    replay,
    check: failure?.check ?? null,
    message: failure?.message ?? null,
    hash,
    figures: { events, operations, faults, crashes },
    options: {
      nodes: scenario.nodes,
      machines,
      clients: scenario.clients,
      stormMs: scenario.stormMs,
      calmMs,
    },
    operations: [],
  });
  const record = { ...finished, operations: operationRecords(world) };
  const history = (): string =>
    world.workload.performed.map(({ call }) => `${strictJson('for a history, an answer', call)}\n`).join('');
  const header = { ...record.header, ...(failure !== null && { story: storyOf(record, storyFacts(world)) }) };
  return { result, record: { ...record, header }, history };
}

/** The story of a failed run. A run that is too long for one has its last events instead. */
export function tellFailure({
  result,
  record,
}: {
  readonly result: RunResult;
  readonly record: RunRecord;
}): string {
  const { check, message = '' } = result.failure ?? {};
  const { story } = record.header;
  if (story === undefined || story[0].kind === 'remark')
    return `${result.lab?.timeline}\n\n${check}: ${message}`;
  const [first, ...others] = message.trim().split('\n').map(printable);
  return [formatStory(story), ...(story.at(-1)?.text.endsWith(first) ? [] : [first]), ...others].join('\n');
}
