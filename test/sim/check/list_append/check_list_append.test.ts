import { describe, expect, it } from 'vitest';
import { checkListAppend } from '../../../../sim/check/list_append/check_list_append.ts';
import { LEVELS } from '../../../../sim/check/list_append/levels.ts';
import type { ConsistencyLevel, ListCall } from '../../../../sim/check/list_append/types.ts';
import { SimRandom } from '../../../../sim/env/random.ts';
import { simulated, written } from './histories.ts';

function namesIn(calls: readonly ListCall[], level?: ConsistencyLevel): string {
  const verdict = checkListAppend(calls, { level });
  return verdict.type === 'valid' ? '' : verdict.anomalies.map(({ name }) => name).join(' ');
}

function messageOf(calls: readonly ListCall[]): string {
  const verdict = checkListAppend(calls);
  return verdict.type === 'valid' ? '' : verdict.message;
}

const LONG_FORK = ['x+1', 'y+1', 'x=1 y=', 'x= y=1'];

describe('checkListAppend', () => {
  it.each<[string, string, string[]]>([
    ['a serial history', '', ['x+1 y+1', '@2 y=1 x+2 x=12']],
    ['a read of the old state at the time that a write returns', '', ['x+1', '@1 x=']],
    ['an unknown outcome that never took effect', '', ['unknown x+1', '@5 x=']],
    ['an unknown outcome that took effect late', '', ['p1 unknown x+1', 'p1 @5 x=', '@7 x=1']],
    ['a failed append that nobody read', '', ['fail x+1 y+1', '@5 x= y=']],
    ['overlapping transactions of one process', '', ['p1 x+1', 'p1 x=']],
    ['opposite orders in two keys', 'G0', ['x+1 y+1', 'x+2 y+2', 'x=12 y=21']],
    ['an append that no read shows', 'G0', ['x+1 y+1', 'x+2 y+2', 'x=12', 'y=2']],
    ['a read of a failed append', 'G1a', ['fail x+1', 'x=1']],
    ['an append to a failed one', 'G1a dirty-update', ['fail x+1', 'unknown x+2', 'x+3', 'x=123']],
    ['a read between two appends', 'G1b G-single', ['x+1 x+2', 'x=1']],
    ['reads of each other', 'G1c', ['x+1 y=1', 'y+1 x=1']],
    ['a read of half a transaction', 'G-single', ['x+1 y+1', 'x=1 y=']],
    ['half a transaction of unknown outcome', 'G-single', ['unknown x+1 y+1', 'x=1 y=']],
    ['a long fork', 'G-nonadjacent', LONG_FORK],
    ['write skew', 'G2', ['x= y+1', 'y= x+1']],
    ['a stale read', 'G-single-realtime', ['x+1', '@2 x=']],
    ["a read without the process's own append", 'G-single-process', ['p1 x+1', 'p1 @2 x=']],
    ['appends against the order of time', 'G0-realtime', ['x+1', '@2 x+2', 'x=21']],
    ['a read of a later transaction', 'G1c-realtime', ['x=1', '@2 unknown x+1']],
    ['two updates of one list', 'lost-update G2', ['x= x+1', 'x= x+2']],
    ['lists that diverge', 'incompatible-order', ['x+1', 'x+2', 'x=1', 'x=2']],
    ['an element that nobody appended', 'garbage-read', ['x+1', 'x=12']],
    ['an append that took effect twice', 'duplicate-elements', ['x+1', 'x=11']],
    ["a transaction's appends in the wrong order", 'reordered-appends', ['x+1 x+2 x+3', 'x=213']],
    ['a read of a later step', 'future-read', ['x=1 x+1']],
    ['a read without an earlier step', 'internal', ['x+1 x=']],
    ['a read that does not repeat', 'internal G-single', ['x+1', 'x= x=1']],
    ['a grave cycle beside a shorter one', 'G1c', ['x+1 y=1', 'y+1 z=1', 'z+1 x=1', 'a= b+1', 'b= a+1']],
    [
      'G-single beside a shorter long fork',
      'G-single',
      [...LONG_FORK, 'a+1 e+1', 'a=1 b+1', 'b=1 c+1', 'c=1 d+1', 'd=1 e='],
    ],
  ])('judges %s', (_what, names, history) => {
    expect(namesIn(written(...history))).toBe(names);
  });

  it.each<[string[], string[]]>([
    [['x+1 y=1', 'y+1 x=1'], []],
    [['x+1', 'x= x=1', 'y= y+1', 'y= y+2'], ['read-committed']],
    [LONG_FORK, ['read-committed']],
    [
      ['x= y+1', 'y= x+1'],
      [
        'read-committed',
        'snapshot-isolation',
        'strong-session-snapshot-isolation',
        'strong-snapshot-isolation',
      ],
    ],
    [
      ['p1 x+1', 'p1 @2 x='],
      ['read-committed', 'snapshot-isolation', 'serializable'],
    ],
    [
      ['x+1', '@2 x='],
      [
        'read-committed',
        'snapshot-isolation',
        'strong-session-snapshot-isolation',
        'serializable',
        'strong-session-serializable',
      ],
    ],
  ])('allows %j at the levels %j', (history, allowing) => {
    const levels = Object.keys(LEVELS) as ConsistencyLevel[];
    expect(levels.filter((level) => namesIn(written(...history), level) === '')).toEqual(allowing);
  });

  it('gives the reason for each dependency, and joins a run of appends', () => {
    expect(messageOf(written('y+1 x+1', 'x+2', 'x+3', 'x=123 y='))).toMatchInlineSnapshot(`
      "not strict-serializable
      G-single (as in read skew): no order fits this cycle
        T1 is before T3 (ww): x has T1's 1 before T3's 3
        T3 is before T4 (wr): T4 read x = [1 2 3], with T3's 3
        T4 is before T1 (rw): T4 read y = [], without T1's 1

      name  called  returned  process  steps
      T1    0       1         0        append 1 to y, append 1 to x
      T3    0       1         2        append 3 to x
      T4    0       1         3        read x = [1 2 3], read y = []"
    `);
  });

  it('prints the shortest cycle of a kind', () => {
    const verdict = checkListAppend(
      written('a= b+1', 'b= c+1', 'c= d+1', 'd= g= a+1 e+1', 'e= f+1', 'f= g+1'),
    );
    expect(verdict).toMatchObject({
      anomalies: [{ calls: [{ process: 3 }, { process: 5 }, { process: 4 }] }],
    });
  });

  it('shows the place where long lists diverge', () => {
    const appends = [...'123456789'].map((element) => `x+${element}`);
    expect(messageOf(written(...appends, 'x=123456789', 'x=12345679'))).toContain(
      'T11 read x = [... 3 4 5 6 7 9], but T10 read x = [... 3 4 5 6 7 8 ...]',
    );
  });

  it.each<[string, Partial<Record<keyof ListCall, unknown>>]>([
    ['is not a list of steps', { op: { type: 'read' } }],
    ['has the step ["r","x"]', { op: [['r', 'x']] }],
    ['has the step ["append","x"]', { op: [['append', 'x']] }],
    ['appends 1 to x a second time', { op: [['append', 'x', 1]] }],
    ['was answered undefined: return an array with one answer for each step', { result: { type: 'ok' } }],
    ['was answered []', { result: { type: 'ok', value: [] } }],
    ['read "1" in x: answer a read with an array', { result: { type: 'ok', value: ['1'] } }],
    ['calls[1].return is before the call', { call: 5 }],
  ])('refuses a call that %s', (message, change) => {
    const [append, read] = written('x+1', 'x=1');
    expect(() => checkListAppend([append, { ...read, ...change } as ListCall])).toThrow(message);
  });

  it('refuses a history in which nothing succeeded', () => {
    expect(() => checkListAppend(written('unknown x+1'))).toThrow('no operation succeeded');
  });
});

describe('a long history', () => {
  const COUNT = 20_000;
  const many = (transactionAt: (at: number) => Partial<ListCall>): ListCall[] =>
    Array.from({ length: COUNT }, (_none, at) => ({
      process: at,
      call: 0,
      return: 1,
      op: [],
      result: { type: 'ok', value: [[], []] },
      ...transactionAt(at),
    }));

  it('may be one cycle', () => {
    const ring = many((at) => ({
      op: [
        ['read', at],
        ['append', (at + 1) % COUNT, 1],
      ],
    }));
    expect(checkListAppend(ring)).toMatchObject({ anomalies: [{ name: 'G2', calls: { length: COUNT } }] });
  });

  it('may have many readers before many writers, in data and in time', () => {
    const history = many((at) =>
      at % 2 === 0
        ? {
            op: [
              ['read', 'x'],
              ['read', 'y'],
            ],
          }
        : { call: 2, return: 3, op: [['append', 'x', at]] },
    );
    expect(namesIn(history)).toBe('');
  });
});

describe('on random histories', () => {
  /** Tries every order of the transactions that succeeded, with any of those of unknown outcome. */
  function hasSerialOrder(
    left: readonly ListCall[],
    mustPrecede: (first: ListCall, second: ListCall) => boolean,
    lists: ReadonlyMap<unknown, readonly unknown[]> = new Map(),
  ): boolean {
    const done = left.filter(({ result }) => result.type === 'ok');
    return (
      done.length === 0 ||
      left.some((next) => {
        const { op, result } = next;
        if (result.type === 'fail' || done.some((one) => one !== next && mustPrecede(one, next)))
          return false;
        const after = new Map(lists);
        const fits = op.every(([type, key, element], at) => {
          if (type === 'append') return after.set(key, [...(after.get(key) ?? []), element]);
          return (
            result.type !== 'ok' || `${(result.value as unknown[])[at] ?? ''}` === `${after.get(key) ?? ''}`
          );
        });
        return (
          fits &&
          hasSerialOrder(
            left.filter((one) => one !== next),
            mustPrecede,
            after,
          )
        );
      })
    );
  }

  /** Damages one answer or outcome, as a faulty store might. */
  function damage(calls: ListCall[], random: SimRandom): void {
    const call = random.pick(calls);
    if (call.result.type !== 'ok') return;
    const answers = call.result.value as (unknown[] | undefined)[];
    const at = random.below(answers.length);
    const list = answers[at] ?? [];
    const cut = random.below(list.length + 1);
    if (random.chance(100)) call.result = { type: 'fail' };
    else
      answers[at] = random.pick([
        list.slice(0, cut),
        list.slice(0, cut),
        list.toSpliced(cut, 1),
        list.toReversed(),
      ]);
  }

  const hasEnded = (first: ListCall, second: ListCall): boolean => (first.return ?? 0) < second.call;
  const RUNS = 900;

  it.each<[ConsistencyLevel, typeof hasEnded]>([
    ['serializable', () => false],
    [
      'strong-session-serializable',
      (first, second) => first.process === second.process && hasEnded(first, second),
    ],
    ['strict-serializable', hasEnded],
  ])('%s means that a search finds a serial order', (level, mustPrecede) => {
    const random = new SimRandom(level);
    let validCount = 0;
    for (let run = 0; run < RUNS; run++) {
      const isolation = random.pick(['serial', 'snapshot', 'none'] as const);
      const [transactions, processes, keys] = [
        random.between(2, 6),
        random.between(1, 4),
        random.between(1, 3),
      ];
      const calls = simulated(random, { transactions, processes, keys, isolation, unknownPermille: 150 });
      for (let left = random.below(4); left > 0; left--) damage(calls, random);
      if (!calls.some(({ result }) => result.type === 'ok')) continue;
      const isValid = hasSerialOrder(calls, mustPrecede);
      expect(namesIn(calls, level) === '', JSON.stringify(calls)).toBe(isValid);
      validCount += Number(isValid);
    }
    expect(Math.min(validCount, RUNS - validCount)).toBeGreaterThan(RUNS / 5);
  });

  it('a store with snapshot isolation keeps that level, and shows only G2 above it', () => {
    const random = new SimRandom('snapshot');
    const seen = new Set<string>();
    for (let run = 0; run < RUNS / 15; run++) {
      const options = { transactions: 40, processes: 5, keys: 4, unknownPermille: 100 };
      const calls = simulated(random, { ...options, isolation: 'snapshot' });
      expect(namesIn(calls, 'strong-snapshot-isolation')).toBe('');
      seen.add(namesIn(calls, 'serializable'));
    }
    expect(seen).toEqual(new Set(['', 'G2']));
  });
});
