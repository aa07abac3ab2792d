/** A long DEL gets its count after its entry. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { LateCounts } from '../../src/replica/late_counts.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { ShardRig } from '../shards/rig.ts';

const MISSING = Array.from({ length: 5000 }, (_none, at) => `missing${at}`);

/** Applies a long DEL of the keys at time 100, as its proposer does. */
function deleted(lines: readonly string[], names: readonly string[]) {
  const { machine, run, requestOf } = loneMachine();
  const [tasks, answers]: [(() => void)[], Result[]] = [[], []];
  const clock = { later: (task: () => void) => tasks.push(task) };
  const counts = new LateCounts({
    stateMachine: machine,
    clock,
    onFailure: (error) => expect.fail(error.message),
  });
  for (const line of lines) run(line);
  const write = requestOf(['DEL', ...MISSING, ...names].map(utf8)) as Write;
  const done = counts.delayed([write], ({ results }) => answers.push(...results));
  expect(counts.pin(write)).toBe(true);
  const entry = { timeMs: 100, write, isCountedLate: true } as const;
  const result = machine.applyWrite(machine.appliedIndex + 1, entry, 'wanted') as Result;
  counts.onApplied(result);
  done({ results: [result], refusal: null });
  const count = (): void => {
    while (tasks.length > 0) tasks.shift()?.();
  };
  return { run, counts, answers, count };
}

it('counts once each key that was live at its entry, whatever later entries write meanwhile', () => {
  const { run, answers, count } = deleted(
    ['SET a 1', 'HSET b f 1', 'SET ended 1 PX 50'],
    ['a', 'a', 'b', 'ended', 'later'],
  );
  expect([run('EXISTS a b'), run('INCR later'), answers]).toMatchObject([{ count: 0 }, {}, []]);
  count();
  expect(answers).toEqual([{ type: 'count', count: 2 }]);
});

it('says that the keys are deleted if the replica stops before it has counted them', () => {
  const { counts, answers, count } = deleted(['SET a 1'], ['a']);
  counts.stop();
  count();
  expect(answers).toMatchObject([
    { type: 'error', code: 'unknown', message: expect.stringMatching(/^deleted, but/) },
  ]);
});

it('keeps its place in a pipeline, at the leader and at the followers', () => {
  const rig = new ShardRig(3, { store: {}, log: {} });
  for (const { id } of rig.machines)
    expect(rig.client(id).pipeline('MSET a 1 b 2', ['DEL', 'a', 'b', ...MISSING], 'GET a', 'INCR a')).toEqual(
      ['OK', 2, null, 1],
    );
});
