import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { canonical } from '../../../sim/check/canonical.ts';
import { describeModelOp } from '../../../sim/check/describe_model_op.ts';
import { EmptyHistoryError } from '../../../sim/check/empty_history.ts';
import { checkModel, type Model, type ModelCall, ModelError } from '../../../sim/check/own_model.ts';
import { SimRandom } from '../../../sim/env/random.ts';

function ok<Op>(
  process: number | string,
  call: number,
  returned: number,
  op: Op,
  value?: unknown,
): ModelCall<Op> {
  return { process, call, return: returned, op, result: { type: 'ok', value } };
}

function unknown<Op>(process: number, call: number, op: Op): ModelCall<Op> {
  return { process, call, return: null, op, result: { type: 'unknown' } };
}

/** In these models an operation is a number. 0 reads, takes or releases. */
const REGISTER: Model<number, number> = {
  initial: 0,
  step: (state, op) => (op === 0 ? [state, state] : [op]),
};
const COUNTER: Model<number, number> = { initial: 0, step: (state, op) => [state + op, state + op] };
const QUEUE: Model<readonly number[], number> = {
  initial: [],
  step: (state, op) => (op === 0 ? [state.slice(1), state[0] ?? 0] : [[...state, op]]),
};
const LOCK: Model<number | string | null, number> = {
  initial: null,
  step(holder, op, process) {
    if (op === 0) return holder === process ? [null] : null;
    return holder === null ? [process] : null;
  },
};
const MODELS: readonly Model<unknown, number>[] = [REGISTER, COUNTER, QUEUE, LOCK];

/** Tries every order. */
function isLinearizable(
  model: Model<unknown, number>,
  state: unknown,
  left: readonly ModelCall<number>[],
): boolean {
  const due = left.filter(({ result }) => result.type === 'ok');
  if (due.length === 0) return true;
  return left.some((one) => {
    if (one.result.type === 'fail' || due.some((other) => (other.return ?? 0) < one.call)) return false;
    const moved = model.step(state, one.op, one.process);
    if (moved === null) return false;
    if (one.result.type === 'ok' && moved.length === 2 && moved[1] !== one.result.value) return false;
    return isLinearizable(
      model,
      moved[0],
      left.filter((other) => other !== one),
    );
  });
}

/** Five clients of a correct system. Every fiftieth call has an unknown outcome, and half of those take effect. */
function longRun(
  model: Model<unknown, number>,
  count: number,
  opOf: (random: SimRandom) => number,
): ModelCall<number>[] {
  const random = new SimRandom('long run');
  let state = model.initial;
  return Array.from({ length: count }, (_none, at) => {
    const op = opOf(random);
    const [next, answer] = model.step(state, op, at) ?? [state];
    if (at % 100 !== 49) state = next;
    const call = 10 * at - random.below(50);
    return at % 50 === 49 ? unknown(at, call, op) : ok(at, call, 10 * at + random.below(50), op, answer);
  });
}

describe('checkModel', () => {
  it('agrees with brute force', () => {
    const random = new SimRandom('brute force');
    const counts = { linearizable: 0, 'not-linearizable': 0, undecided: 0 };
    for (let run = 0; run < 3000; run++) {
      const model = MODELS[run % MODELS.length];
      const calls = Array.from({ length: 1 + random.below(8) }, (_none, at): ModelCall<number> => {
        const call = random.below(10);
        const one = ok(random.below(3), call, call + random.below(5), random.below(3), random.below(4));
        const type =
          at === 0
            ? 'ok'
            : (['ok', 'ok', 'ok', 'unknown', 'unknown', 'unknown', 'fail'] as const)[random.below(7)];
        return type === 'ok' ? one : { ...one, result: { type } };
      });
      const verdict = checkModel(model, calls);
      counts[verdict.type]++;
      if ((verdict.type === 'linearizable') !== isLinearizable(model, model.initial, calls)) {
        expect.fail(`${verdict.type} is wrong in run ${run}: ${JSON.stringify(calls)}`);
      }
      if (verdict.type === 'not-linearizable') expect(verdict.evidence.includes(verdict.culprit)).toBe(true);
    }
    expect(counts.undecided).toBe(0);
    expect(Math.min(counts.linearizable, counts['not-linearizable'])).toBeGreaterThan(750);
  });

  it('names the culprit, what the model allowed, and the calls that led there', () => {
    const calls = [
      ok('a', 0, 1, 7),
      ok('b', 2, 3, 0, 7),
      ok('a', 4, 5, 8),
      ok('b', 6, 7, 0, 7),
      ok('a', 8, 9, 9),
    ];
    const verdict = checkModel(REGISTER, calls);
    if (verdict.type !== 'not-linearizable') return expect.fail(verdict.type);
    expect(verdict.culprit).toBe(calls[3]);
    expect(verdict.evidence.map((call) => calls.indexOf(call))).toEqual([0, 1, 2, 3]);
    expect(verdict.message).toBe(
      '0 of process b (called at 6, returned at 7) answered 7, but the model answers 8 in the state 8. Before it, 8 of process a (called at 4, returned at 5) succeeded',
    );
  });

  it('says when the model does not allow an operation, or only at the cost of another answer', () => {
    expect(checkModel(LOCK, [ok('a', 0, 9, 1), ok('b', 2, 3, 1)])).toMatchObject({
      message:
        '1 of process a (called at 0, returned at 9) succeeded, but the model does not allow it in the state "b". It fits earlier, but then another answer does not',
    });
  });

  it('shows the read that saw a write in flight, and not the old writes', () => {
    const writes = [1, 2, 3, 4, 5].map((value) => ok(0, 2 * value, 2 * value + 1, value));
    const calls = [...writes, ok(0, 20, 30, 6), ok(1, 21, 22, 0, 6), ok(2, 23, 24, 0, 5)];
    expect(checkModel(REGISTER, calls)).toMatchObject({ evidence: calls.slice(3) });
  });

  it('writes operations in words', () => {
    expect(describeModelOp({ key: 'k', type: 'cas', from: 1, to: '1', note: 'a\nb' })).toBe(
      'cas key=k from=1 to="1" note="a\\nb"',
    );
    expect([['add', 1], 'null', new Set([1])].map(describeModelOp)).toEqual([
      '["add",1]',
      '"null"',
      'Set{1}',
    ]);
  });

  it('checks keys apart', () => {
    const model: Model<number, string> = { initial: 0, step: (n) => [n + 1, n + 1], keyOf: (op) => op };
    const calls = [ok(0, 0, 1, 'x', 1), ok(0, 2, 3, 'y', 1)];
    expect(checkModel(model, calls).type).toBe('linearizable');
    expect(checkModel(model, [...calls, ok(0, 4, 5, 'y', 1)])).toMatchObject({
      message: expect.stringMatching(/^key "y": /),
    });
  });

  it('compares an answer of undefined like any other', () => {
    const absent: Model = { initial: 0, step: (state) => [state, undefined] };
    expect(checkModel(absent, [ok(0, 0, 1, 0)]).type).toBe('linearizable');
    expect(checkModel(absent, [ok(0, 0, 1, 0, 5)]).type).toBe('not-linearizable');
    expect(checkModel(REGISTER, [ok(0, 0, 1, 0)]).type).toBe('not-linearizable');
  });

  it('decides long histories with many unknown outcomes within its default budget', () => {
    const register = longRun(REGISTER, 3000, (random) => random.below(2) * random.below(6));
    expect(checkModel(REGISTER, register).type).toBe('linearizable');
    const counter = longRun(COUNTER, 500, (random) => random.below(2));
    expect(checkModel(COUNTER, counter).type).toBe('linearizable');
    const wrong = ok(0, 30_000, 30_001, 0, -1);
    expect(checkModel(COUNTER, [...counter, wrong])).toMatchObject({ culprit: wrong });
    expect(checkModel(REGISTER, [...register.slice(0, 150), wrong])).toMatchObject({ culprit: wrong });
  });

  it('is undecided when its steps or its time run out', () => {
    const calls = [...Array.from({ length: 12 }, (_none, at) => ok(at, 0, 1, at + 1)), ok(0, 2, 3, 0, 99)];
    expect(checkModel(QUEUE, calls, { stepsMax: 500 })).toEqual({
      type: 'undecided',
      why: 'gave up after 500 steps',
    });
    expect(checkModel(QUEUE, calls, { isOver: () => true })).toEqual({
      type: 'undecided',
      why: 'ran out of time',
    });
  });

  it('refuses a history in which nothing succeeded', () => {
    expect(() => checkModel(QUEUE, [])).toThrow(EmptyHistoryError);
    const refused: ModelCall<number> = { ...ok(0, 0, 1, 1), result: { type: 'fail' } };
    expect(() => checkModel(QUEUE, [refused, unknown(1, 0, 1)])).toThrow('no operation succeeded (2 refused');
  });

  it('refuses a model that changes an operation', () => {
    const model: Model<number[], number[]> = { initial: [], step: (all, op) => [[...all, ...op.splice(0)]] };
    const call: ModelCall<number[]> = { process: 0, call: 0, return: 1, op: [1], result: { type: 'ok' } };
    expect(() => checkModel(model, [call])).toThrow('changed the operation [1]');
  });

  it('needs no memory for each pair of a call and an unknown operation', () => {
    const model: Model<number, number> = { initial: 0, step: (state) => [state, state] };
    const calls = Array.from({ length: 200_000 }, (_none, at): ModelCall<number> => {
      const result = at % 2 === 0 ? ({ type: 'ok', value: 0 } as const) : ({ type: 'unknown' } as const);
      return { process: at, call: 2 * at, return: 2 * at + 1, op: 0, result };
    });
    expect(checkModel(model, calls).type).toBe('linearizable');
  });

  const circle: unknown[] = [];
  circle.push(circle);
  const step = (state: unknown): unknown => [state];
  it.each<[unknown, string]>([
    [
      { initial: new Set(), step: (set: Set<number>) => [set.add(1)] },
      'changed its state in place for 1 in the state Set{}',
    ],
    [
      { initial: { a: [] }, step: ({ a }: { a: number[] }) => [{ a }, a.push(1)] },
      'changed its state in place',
    ],
    [{ initial: 0, step: () => JSON.parse('') }, 'step threw for 1 in the state 0: Unexpected end'],
    [{ initial: 0, step: () => undefined }, 'returned undefined for 1 in the state 0: it must return [next]'],
    [{ initial: 0, step: () => [] }, 'returned [] for 1'],
    [{ initial: 0, step: async () => [0] }, 'returned an instance of Promise'],
    [
      { initial: new (class Account {})(), step },
      'initial state cannot be compared: it holds an instance of Account',
    ],
    [{ initial: 0, step: () => [circle] }, 'it holds itself'],
    [{ initial: 0, step, keyOf: () => undefined }, 'keyOf returned undefined for 1'],
    [{ initial: 0 }, 'no function step'],
    [{ step }, 'no initial state'],
    [undefined, 'a model is an object'],
  ])('reports a broken model (%#)', (model, message) => {
    expect(() => checkModel(model as Model, [ok(0, 0, 1, 1)])).toThrow(
      expect.objectContaining({ name: ModelError.name, message: expect.stringContaining(message) }),
    );
  });

  it('reports a malformed call', () => {
    expect(() => checkModel(QUEUE, [ok(0, 2, 1, 1)])).toThrow('calls[0].return is before the call');
    expect(() => checkModel(QUEUE, [{ ...ok(0, 2, 3, 1), return: null }])).toThrow('calls[0].return is null');
    expect(() => checkModel(QUEUE, [ok(0, Number.NaN, 1, 1)])).toThrow(
      'calls[0].call is not a finite number',
    );
  });
});

describe('the canonical form', () => {
  it('is the same exactly for deeply equal values', async () => {
    const values = [fc.constantFrom<unknown>(1, 1n, '1', '1n', null, 'null', true, '1,1')];
    const any = fc.anything({
      values,
      key: fc.constantFrom('a', 'b'),
      maxDepth: 2,
      maxKeys: 2,
      withSet: true,
      withMap: true,
    });
    const samples = (await fc.sample(any, { seed: 38, numRuns: 300 })).map((value) => ({
      value,
      text: canonical(value),
    }));
    const wrong = samples.flatMap((a) =>
      samples.filter((b) => (a.text === b.text) !== isDeepStrictEqual(a.value, b.value)).map((b) => [a, b]),
    );
    expect(wrong).toEqual([]);
    expect(canonical([new Set([2, 1]), { b: 1, a: 2 }])).toBe(canonical([new Set([1, 2]), { a: 2, b: 1 }]));
  });
});
