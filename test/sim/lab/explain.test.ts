/** What a failed run says of itself. */
import { describe, expect, it } from 'vitest';
import { type Lab, playLab } from '../../../sim/index.ts';
import { recordLab } from '../../../sim/lab/record_lab.ts';
import type { LabScenario } from '../../../sim/lab/scenario.ts';
import { formatStory } from '../../../sim/report/story.ts';
import { formatCommands } from '../../../sim/report/transcript.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { counterLab } from './counter_lab.ts';

const OPTIONS = { stormMs: 0, replay: '', commit: null };
const { model: _model, ...UNJUDGED } = counterLab() as Lab;
const add = (atMs: number, client = 1) => ({ atUs: atMs * 1000, client, op: { type: 'add' } });
const crash = (atMs: number) => ({ kind: 'crash', node: 'machine1', atUs: atMs * 1000, forMs: 10 }) as const;
const scenarioOf = (events: Partial<LabScenario>): LabScenario => ({
  ...{ seed: '1', noise: 0, nodes: 0, clients: 2, stormMs: 1000, faults: [], operations: [] },
  ...{ draws: 'by time', networkDelayMsMax: 5, syncMsMax: 60, rareBranches: true },
  ...events,
});

/** It answers after 100 ms, and forgets its count in a crash. */
const FORGETFUL: Lab = {
  ...UNJUDGED,
  startMachine({ serve, sleep }) {
    let count = 0;
    serve(() => sleep(100).then(() => ++count));
  },
};

async function storyOf(lab: Lab, events: Partial<LabScenario>): Promise<string[]> {
  const { record } = await recordLab(lab, scenarioOf(events), OPTIONS);
  return formatStory(record.header.story ?? [])
    .replaceAll(/ +[\d.]+ ms {2}/g, ' ')
    .replaceAll(/ \(until [\d.]+ ms\)/g, '')
    .split('\n')
    .map((line) => line.trim());
}

describe('the story of a failed run', () => {
  it('tells the operations, the fault and what was wrong', async () => {
    const lab = { ...FORGETFUL, check: () => 'a count came twice\nmore' };
    expect(await storyOf(lab, { operations: [add(10), add(500, 2)], faults: [crash(300)] })).toEqual([
      '1. client 1: add -> 1',
      '2. machine 1 crashes',
      '3. machine 1 starts again',
      '4. client 2: add -> 1',
      '5. check fails: a count came twice',
    ]);
  });

  it('tells the command that a fault has interrupted, and its repeat', async () => {
    const lab: Lab = {
      ...FORGETFUL,
      perform: (op, { ask, sleep }) =>
        ask('machine1', op, 200).catch(() => sleep(50).then(() => ask('machine1', op))),
      check: () => 'wrong',
    };
    const story = (await storyOf(lab, { operations: [add(10)], faults: [crash(50)] })).join('\n');
    expect(story).toMatch(
      /sends to machine 1: \{"type":"add"\} \(no answer\)\n.*crashes.*sends again to machine 1: \{"type":"add"\} -> 1/s,
    );
  });

  it('tells what a single fault has interrupted, also among many operations', async () => {
    const operations = Array.from({ length: 10 }, (_none, at) => add(10 + 200 * at));
    const lab = { ...FORGETFUL, check: () => 'wrong' };
    expect(await storyOf(lab, { operations, faults: [crash(450)] })).toEqual([
      '10 operations are left out. --transcript lists them.',
      '1. client 1 sends to machine 1: {"type":"add"} (no answer)',
      '2. machine 1 crashes',
      '3. machine 1 starts again',
      '4. check fails: wrong',
    ]);
  });

  it('stays short for a long run, and says what it leaves out', async () => {
    const { record } = await recordLab({ ...UNJUDGED, check: () => 'wrong' }, '1', {
      ...OPTIONS,
      stormMs: 5000,
    });
    expect(record.header.story?.length).toBe(2);
    expect(record.header.story?.[0].text).toMatch(/^\d+ operations and \d+ faults are left out/);
  });

  it('has no control characters, which a terminal would obey', async () => {
    const lab = { ...FORGETFUL, check: () => '\x1b[2Jwrong\x07' };
    expect((await storyOf(lab, { operations: [add(10)] })).at(-1)).toMatch(/check fails: ·\[2Jwrong·$/);
  });

  it('is missing if all checks held', async () => {
    const { record } = await recordLab(counterLab() as Lab, scenarioOf({ operations: [add(10)] }), OPTIONS);
    expect(record.header.story).toBeUndefined();
  });
});

it('a failed check marks no operation, since it names none', async () => {
  const lab = { ...FORGETFUL, check: () => 'wrong' };
  const { record } = await recordLab(lab, scenarioOf({ operations: [add(10), add(500)] }), OPTIONS);
  expect(record.operations.map(({ isOffending }) => isOffending)).toEqual([false, false]);
});

it("a model's failure names clients, and marks their operations", async () => {
  const lab = { ...FORGETFUL, model: counterLab().model } as Lab;
  const events = { operations: [add(10), add(500, 2)], faults: [crash(300)] };
  const { result, record } = await recordLab(lab, scenarioOf(events), OPTIONS);
  expect(result.failure?.message).toMatch(/^add of client 2 .* Before it, add of client 1 /);
  expect(record.operations.map(({ isOffending }) => isOffending)).toEqual([true, true]);
});

it("lists one host's commands with their answers", async () => {
  const events = { operations: [add(10), add(20, 2), add(250)], faults: [crash(300)] };
  const { record } = await recordLab({ ...FORGETFUL, check() {} }, scenarioOf(events), OPTIONS);
  expect(formatCommands(record, 'client1')).toMatch(
    /^ +1\d\.\d ms {2}to machine 1: \{"type":"add"\} -> 1\n +25\d\.\d ms {2}to machine 1: \S+ \(no answer\)\n$/,
  );
  expect(() => formatCommands(record, 'client')).toThrow(/machine1, client1, client2$/);
});

it('pairs commands and answers within one host too', async () => {
  const lab: Lab = {
    ...FORGETFUL,
    startMachine({ serve, ask }) {
      serve((message) => (message === 'inner' ? 7 : ask('machine1', 'inner')));
    },
    check() {},
  };
  const { record } = await recordLab(lab, scenarioOf({ operations: [add(10)] }), OPTIONS);
  expect(formatCommands(record, 'machine1')).toMatch(/ms {2}to localhost: "inner" -> 7\n$/);
});

it('a failed `eventually` lists what still waits, with or without a report', async () => {
  const lab: Lab = {
    machines: 1,
    clients: 1,
    recoveryMs: 200,
    startMachine({ network, name }) {
      const accept = (connection: { handler: object }): void => {
        connection.handler = { onData() {}, onClose() {} };
      };
      network.listen({ host: name, port: 1 }, accept, () => {});
    },
    startClient({ network, succeeded }) {
      // A crash leaves some of them without an end or a reset.
      for (let count = 0; count < 12; count++)
        network.connect({ host: 'machine1', port: 1 }, { onData() {}, onClose() {} }).write(utf8('take\n'));
      succeeded();
    },
    eventually: () => 'nothing was taken',
  };
  const scenario = scenarioOf({ clients: 1, faults: [crash(100)] });
  const { result } = await recordLab(lab, scenario, OPTIONS);
  expect(result.failure?.message).toMatch(
    /^nothing was taken\n.*\nHalf-open connections:\n {2}client 1 still holds #\d+, which machine 1 has lost\n/,
  );
  expect(result.failure?.message).toMatch(
    /\nUnanswered commands:\n {2}client 1 to machine 1 at [\d.]+ ms, on #\d+ \(half-open\): take\n/,
  );
  expect((await playLab(lab, 1)).failure?.message).toContain('Unanswered commands:');
});

it('takes a number as a seed', async () => {
  const lab = { ...counterLab(), stormMs: 200 };
  expect(await playLab(lab, 1)).toEqual(await playLab(lab, '1'));
  await expect(playLab(lab, Number.NaN)).rejects.toThrow('seed takes a text that is not empty, or a whole');
});
