/** Checks a whole history for linearizability, one partition at a time, and finds the shortest failing prefix. */
import { AliveValues } from './alive.ts';
import { EmptyHistoryError } from './empty_history.ts';
import { Machine } from './machine.ts';
import { type Call, canFail } from './model.ts';
import { type Partition, partition } from './partition.ts';
import { buildProblem, nothing, type Order } from './problem.ts';
import { type Limits, type Outcome, Search } from './search.ts';

export interface CheckOptions extends Limits {
  readonly order: Order;
}

export type Verdict =
  | { readonly type: 'linearizable'; readonly statesVisited: number }
  | {
      readonly type: 'not linearizable';
      readonly keys: readonly string[];
      /**
       * The shortest prefix of the partition's history, by return time, that is not linearizable. Calls that had not
       * returned by then have an unknown outcome.
       */
      readonly calls: readonly Call[];
      /** The call whose return completes the contradiction. */
      readonly offender: Call;
      readonly statesVisited: number;
    }
  /** Neither proven nor refuted. */
  | { readonly type: 'gave up'; readonly keys: readonly string[]; readonly statesVisited: number };

export const CHECK_DEFAULTS: CheckOptions = {
  order: 'real-time',
  /** A search of this many states takes about a gigabyte and ten seconds. The limit applies to each partition. */
  statesMax: 5_000_000,
  /** Limits each partition's cache to about 300 MB. A worker thread may use two gigabytes in all. */
  cellsMax: 15_000_000,
  isOver: () => false,
};

/**
 * Checks a history. Two calls are concurrent even if one starts at the very time that the other returns.
 *
 * @throws EmptyHistoryError if no call was answered.
 */
export function checkCalls(history: readonly Call[], options: CheckOptions = CHECK_DEFAULTS): Verdict {
  if (!history.some(wasAnswered)) throw new EmptyHistoryError(history.length);
  return checkPiece(history, options);
}

/** Like `checkCalls`, for callers that make sure in another way that something was tested. */
export function checkPiece(history: readonly Call[], options: CheckOptions = CHECK_DEFAULTS): Verdict {
  let statesVisited = 0;
  let unfinished: readonly string[] | null = null;
  for (const part of partition(history.filter(tookEffect))) {
    const searched = searchPart(part, options);
    statesVisited += searched.statesVisited;
    if (searched.outcome === 'none') return { ...refute(part, options), statesVisited };
    // Keep going: another partition may still show a definite violation.
    if (searched.outcome === 'gave up') unfinished ??= part.keys;
  }
  if (unfinished !== null) return { type: 'gave up', keys: unfinished, statesVisited };
  return { type: 'linearizable', statesVisited };
}

/** False if the operation was refused. A failure counts as a refusal if the model cannot fail that kind of operation. */
export function tookEffect({ op, result }: Call): boolean {
  return result.type !== 'fail' || canFail(op);
}

/** Whether the call succeeded, or failed in a way that says something about the store, as a cas does. */
export function wasAnswered(call: Call): boolean {
  return call.result.type !== 'unknown' && tookEffect(call);
}

function searchPart(
  { keys, calls }: Partition,
  options: CheckOptions,
): { outcome: Outcome; statesVisited: number } {
  const machine = new Machine(keys, new AliveValues(calls));
  const problem = buildProblem(calls, machine, options.order);
  const search = new Search(problem, options);
  const start = { state: machine.state(nothing(machine)), used: problem.classes.map(() => 0), taken: [] };
  const outcome = search.run([start]);
  return { outcome, statesVisited: search.statesVisited };
}

/**
 * Every prefix of a linearizable history is linearizable, so bisection finds the shortest failing prefix. Each prefix is
 * partitioned afresh: a later multi-key operation must not impose program order on it.
 */
function refute(
  { keys, calls }: Partition,
  options: CheckOptions,
): { type: 'not linearizable'; keys: readonly string[]; calls: readonly Call[]; offender: Call } {
  const returned = calls
    .filter((call): call is Call & { return: number } => call.return !== null)
    .sort((a, b) => a.return - b.return || a.id - b.id);
  // A search that gives up proves nothing, so look for the shortest prefix that definitely fails.
  const fails = (count: number): boolean =>
    partition(historyPrefix(calls, returned.slice(0, count))).some(
      (part) => searchPart(part, options).outcome === 'none',
    );
  let low = 1;
  let high = returned.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (fails(middle)) high = middle;
    else low = middle + 1;
  }
  const kept = returned.slice(0, high);
  const prefix = historyPrefix(calls, kept);
  // A call that began after the last return may be the one that joins the keys.
  const needsAll = high === returned.length && prefix.length < calls.length && !fails(high);
  return {
    type: 'not linearizable',
    keys,
    calls: needsAll ? calls : prefix,
    offender: kept[kept.length - 1],
  };
}

/** Cuts the history off at the return time of the last call in `returned`. Calls still in flight get an unknown outcome. */
function historyPrefix(calls: readonly Call[], returned: readonly (Call & { return: number })[]): Call[] {
  const kept = new Set(returned.map(({ id }) => id));
  const now = returned[returned.length - 1].return;
  return calls
    .filter(({ call }) => call <= now)
    .map((call) => (kept.has(call.id) ? call : { ...call, return: null, result: { type: 'unknown' } }));
}
