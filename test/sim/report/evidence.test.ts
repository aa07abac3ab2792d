import { expect, it } from 'vitest';
import { History, type OperationKind } from '../../../sim/check/history.ts';
import { checkLinearizability } from '../../../sim/check/linearizability.ts';
import { describeWrongAnswer, fewestOperations } from '../../../sim/report/evidence.ts';

/** One operation a second, each of a client of its own: `set a`, `get a`, `get`, `delete`. With `?`, it never returns. */
function explain(...lines: string[]): { marked: number[]; sentence: string } {
  const history = new History();
  for (const [at, line] of lines.entries()) {
    const [kind, value = null, result = null] = line.replace('?', '').split(' ');
    const isRead = kind === 'get' || kind === 'exists';
    const operation = history.invoke(at, 'k', kind as OperationKind, isRead ? null : value, at * 1e6);
    if (!line.includes('?')) history.ok(operation, isRead ? value : result, at * 1e6 + 2000);
  }
  const verdict = checkLinearizability(history.operations());
  if (verdict.ok !== false) expect.unreachable();
  const evidence = fewestOperations(verdict.operations);
  return {
    marked: evidence.map(({ id }) => id),
    sentence: describeWrongAnswer('linearizability', evidence, { client: 'It', node: 'node 2' }),
  };
}

it('marks the two writes and the read of a stale read, after any number of others', () => {
  const earlier = Array.from({ length: 150 }, (_none, at) => [`set v${at}`, `get v${at}`]).flat();
  expect(explain(...earlier, 'set old', 'exists 1', 'set new', 'set? lost', 'get old')).toEqual({
    marked: [300, 302, 304],
    sentence:
      'It read k = "old" from node 2 at 304.002 s, but "new" was acknowledged at 302.002 s, before the read began.',
  });
});

it('marks only the last of the deletes that a lost write follows', () => {
  expect(explain('delete', 'set a', 'delete', 'set b', 'delete', 'set c', 'get').marked).toEqual([4, 5, 6]);
});

it('marks a write of unknown outcome if a read has seen it', () => {
  expect(explain('set a', 'set old', 'set? new', 'get new', 'get old')).toEqual({
    marked: [1, 2, 3, 4],
    sentence:
      'It read k = "old" from node 2 at 4.002 s, but "new" was read at 3.002 s, before the read began.',
  });
});

it('marks only the read of a value that nobody wrote', () => {
  expect(explain('set a', 'set b', 'get c')).toEqual({
    marked: [2],
    sentence: 'It read k = "c" from node 2 at 2.002 s, which no order of the operations explains.',
  });
});

it('describes other commands than reads', () => {
  expect(explain('increment 1 1', 'increment 1 1').sentence).toBe(
    'It got 1 for “increment k 1” from node 2 at 1.002 s, but “increment k 1” was answered with 1 at 0.002 s, before the request began.',
  );
});

it('shows values without their padding or escapes', () => {
  const json = '{"v":"c1.2","pad":"......"}';
  expect(explain(`set ${json}`, 'set c1.3......', `get ${json}`).sentence).toMatch(
    /= \{"v":"c1.2"\} from .* but "c1.3" was/,
  );
});
