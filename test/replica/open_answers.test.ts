import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { OpenAnswers } from '../../src/replica/open_answers.ts';

const OWNER = { refusal: () => null };

/** Answers that may pin 100 bytes together, on a clock that moves from review to review. */
function opened() {
  let [nowMs, review] = [0, (): void => {}];
  const clock = {
    monotonicMs: () => nowMs,
    wallMs: () => nowMs,
    later: () => {},
    after(_ms: number, task: () => void) {
      review = task;
      return { cancel: () => {} };
    },
  };
  const random = new SimRandom('answers');
  const answers = new OpenAnswers({
    id: 1,
    clock,
    random,
    pinnedBytesMax: 100,
    onFailure: () => expect.fail(),
  });
  const open = new Map<string, number>();
  const add = (name: string, of: 'read' | 'write', memtable: { usedBytes: number }): void => {
    const answer = { reading: { view: { memtables: [memtable] } }, close: () => open.delete(name) };
    open.set(name, answers.add(answer as never, OWNER, of)?.id ?? 0);
  };
  /** Returns the answers that stay open. */
  const pass = (ms: number, ...asked: string[]): string[] => {
    nowMs += ms;
    for (const name of asked) answers.touch(open.get(name) ?? 0);
    review();
    return [...open.keys()];
  };
  return { add, pass };
}

it("keeps one state beyond the limit for writes' answers while they are read, since nobody can ask for those again", () => {
  const { add, pass } = opened();
  const large = { usedBytes: 150 };
  add('GETDEL', 'write', large);
  add('GETSET', 'write', large);
  add('later GETDEL', 'write', { usedBytes: 150 });
  add('GET', 'read', { usedBytes: 10 });
  expect(pass(1000, 'GET', 'GETDEL')).toEqual(['GETDEL', 'GETSET']);
  expect(pass(60_000)).toEqual([]);
});

it("ends a read's answer that pins more than the limit", () => {
  const { add, pass } = opened();
  add('large', 'read', { usedBytes: 150 });
  add('small', 'read', { usedBytes: 10 });
  expect(pass(1000, 'large')).toEqual(['small']);
});
