/** List-append histories for tests: written in short, or made by a simulated store. */
import type { ListCall, ListStep } from '../../../../sim/check/list_append/types.ts';
import type { SimRandom } from '../../../../sim/env/random.ts';

/**
 * In a transaction, `x+1` appends 1 to x, and `x=12` reads [1 2]. `fail` or `unknown` is its outcome, `p7` its process, and `@3`
 * its time of call. By default, each has its own process, and all overlap.
 */
export function written(...transactions: string[]): ListCall[] {
  return transactions.map((text, at) => {
    const steps = [...text.matchAll(/(\w)([+=])(\d*)/g)];
    const op = steps.map(
      ([, key, sign, digits]): ListStep => (sign === '+' ? ['append', key, digits] : ['read', key]),
    );
    const value = steps.map(([, , , digits]) => [...digits]);
    const call = Number(/@(\d+)/.exec(text)?.[1] ?? 0);
    const type = (['fail', 'unknown'] as const).find((word) => text.includes(word));
    return {
      process: /p\d/.exec(text)?.[0] ?? at,
      call,
      return: type === 'unknown' ? null : call + 1,
      op,
      result: type === undefined ? { type: 'ok', value } : { type },
    };
  });
}

export interface StoreOptions {
  readonly transactions: number;
  readonly processes: number;
  readonly keys: number;
  /** `snapshot` reads at the start and aborts on a conflict of writes. `none` runs each step by itself. */
  readonly isolation: 'serial' | 'snapshot' | 'none';
  /** The share of transactions whose outcome the client does not learn. */
  readonly unknownPermille: number;
}

/** New keys replace the old ones after so many transactions, so that lists stay short. */
const TRANSACTIONS_PER_KEY = 20;

export function simulated(random: SimRandom, options: StoreOptions): ListCall[] {
  const { transactions, processes, keys, isolation, unknownPermille } = options;
  const lists = new Map<ListStep[1], readonly unknown[]>();
  const calls: ListCall[] = [];
  let [now, elements] = [0, 0];

  function* run(process: number): Generator<void> {
    while (calls.length < transactions) {
      const op = Array.from({ length: random.between(1, 4) }, (): ListStep => {
        const key = Math.floor(calls.length / TRANSACTIONS_PER_KEY) + random.below(keys);
        return random.chance(500) ? ['read', key] : ['append', key, ++elements];
      });
      const call: ListCall = { process, call: now, return: null, op, result: { type: 'unknown' } };
      calls.push(call);
      yield;
      const snapshot = new Map(op.map(([, key]) => [key, lists.get(key)]));
      const view = isolation === 'snapshot' ? new Map(snapshot) : lists;
      const value: unknown[] = [];
      for (const [type, key, element] of op) {
        if (type === 'append') view.set(key, [...(view.get(key) ?? []), element]);
        value.push(view.get(key));
        if (isolation !== 'serial') yield;
      }
      const writes = view === lists ? [] : op.filter(([type]) => type === 'append');
      const conflicts = writes.some(([, key]) => lists.get(key) !== snapshot.get(key));
      if (!conflicts) for (const [, key] of writes) lists.set(key, view.get(key) ?? []);
      yield;
      if (!random.chance(unknownPermille)) {
        call.return = now;
        call.result = conflicts ? { type: 'fail' } : { type: 'ok', value };
      }
      yield;
    }
  }

  const running = Array.from({ length: processes }, (_none, process) => run(process));
  for (; running.length > 0; now++) {
    const at = random.below(running.length);
    if (running[at].next().done) running.splice(at, 1);
  }
  return calls;
}
