/**
 * Coordinates a request over several shards by two-phase commit; `kv/shard/intents.ts` has the shards' side. The coordinator
 * keeps nothing on disk. If it dies, the shards finish or abort the transaction themselves (`shard_upkeep.ts`).
 *
 * The first attempt prepares the shards in parallel, and waits for no lock. After a conflict, the next ones first wait in the
 * shard that was busy, while they hold no lock. The last resort is to wait in all, in slot order. So no cycle of waits can form.
 * The client is answered as soon as the home has committed,
 * since the other shards keep the keys locked until they have the writes.
 */

import { addTo } from '../../../base/add_to.ts';
import { maybe, sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import { slotOf } from '../../../codec/slots.ts';
import { type Footprint, footprintOf } from '../../../kv/operations/footprint.ts';
import { isPoint, isWrite } from '../../../kv/operations/operation.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import type { Decision } from '../../../kv/records/shard_state.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { countOf, itemsOf } from '../../../kv/requests/division.ts';
import {
  ANSWER_BYTES_MAX,
  bytesOfFields,
  type Guard,
  type OfKey,
  type OnceWrite,
  type Point,
  type RequestOf,
  TRANSACTION_VALUE_BYTES_MAX,
  VALUE_BYTES_MAX,
} from '../../../kv/requests/request.ts';
import { errorResult, failure, hasReason, type Result } from '../../../kv/requests/result.ts';
import { finishOf, finishOfAnswer } from '../../../kv/shard/intents.ts';
import type { Once } from '../../../kv/shard/shard_sessions.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import type { NodeId } from '../../../raft/message.ts';
import { CALLER_GONE } from '../../../replica/refusal.ts';
import { DEFAULT_TIMEOUTS, type NodeOptions } from '../../options/node_options.ts';
import { isUnknown, type Requester, waitingSince } from '../routing/router_job.ts';
import { priorityMark } from '../shards/priority.ts';
import type { Shard } from '../shards/shard.ts';
import { type Call, call, isError, type ShardCalls, type Task } from '../shards/shard_calls.ts';
import type { ShardMap } from '../shards/shard_map.ts';
import { type ShardOf, TransactionPlan } from './transaction_plan.ts';

export type Spanning = Point | OnceWrite;

/** One attempt at a transaction. It has its own id, so that a late message of an earlier attempt cannot touch it. */
export interface Attempt {
  readonly txn: string;
  readonly number: number;
  readonly requester: Requester;
  /** In slot order. The last is the home: it or a part of it has the highest slot after any split, and so a session's answer. */
  readonly shards: readonly Shard[];
  readonly shardOf: ShardOf;
  /** The shards that may hold an intent. */
  readonly asked: Set<Shard>;
  /** The bytes sent to each shard so far. They bound its entries and its intent. */
  readonly sentBytes: Map<Shard, number>;
  /** The shards in which it waits for locks, one by one and in slot order. It then tries the others at once. */
  readonly awaited: readonly Shard[];
  /** The first shard that had no locks for it. */
  busy: Shard | null;
}

/** What an attempt has found under its locks. A null result: only the commit will tell. */
interface Evaluated {
  readonly result: Result | null;
  readonly writes: boolean;
  /** The encoded writes of each of the attempt's shards, if the commit is to carry them. */
  readonly carried?: readonly Uint8Array[];
}

interface Locks {
  readonly footprint: Footprint;
  readonly guards: readonly Guard[];
  /** A write of whole shards. */
  readonly write?: OnceWrite;
  readonly answersValues?: boolean;
  readonly patienceMs?: number;
}

/** The attempt has written nothing and is to be repeated. */
export const AGAIN = failure('locks-late');
const PATIENCE_DOUBLINGS_MAX = 4;
/** From this attempt on a transaction waits in all its shards, so that it finishes. */
const ORDERED_ATTEMPT = size('ordered-attempt', 3, 1);
/** Each round executes the earlier rounds' writes again, so the cost grows with the square of their number. */
export const ROUNDS_MAX = 128;
const TOO_MANY_ROUNDS = errorResult(
  'invalid',
  `a transaction has more than ${ROUNDS_MAX} commands that read in one shard and write in another`,
);
const TOO_LARGE = errorResult(
  'invalid',
  `a command over several shards sends one of them more than ${TRANSACTION_VALUE_BYTES_MAX} bytes of keys, locks and values`,
);
/** A request that answers values is prepared in this many shards at once, which bounds the memory of their answers. */
export const READS_PARALLEL_MAX = size('shards-prepared-at-once', 16, 2);

export class CrossShard {
  readonly #options: NodeOptions;
  readonly #map: ShardMap;
  readonly #calls: ShardCalls;
  readonly #process: () => number;
  #name = '';
  #attempts = 0;
  /**
   * The decisions that each home may forget. They go with the next commit there, and so need no sync of their own. If none
   * comes, the home repeats them and forgets them by itself.
   */
  readonly #finished = new Map<Shard, string[]>();

  /** @param process Returns this node's `Pulse.process`. */
  constructor(options: NodeOptions, map: ShardMap, calls: ShardCalls, process: () => number) {
    this.#process = process;
    this.#options = options;
    this.#map = map;
    this.#calls = calls;
  }

  /**
   * Runs the request in a transaction of its own. A `wrong-shard` result means that nothing was executed, and that the map was outdated.
   * @param onConflict Called before each further attempt.
   */
  *execute(
    request: Spanning,
    once: Once | null,
    requester: Requester,
    onConflict?: () => void,
  ): Task<Result> {
    const { clock, timeouts = DEFAULT_TIMEOUTS } = this.#options;
    let deadlineMs = Number.POSITIVE_INFINITY;
    let waiting = requester;
    for (let number = 0, busy: Shard | null = null; ; number++) {
      const attempt = this.#newAttempt(request, number, waiting, busy);
      const result = yield* this.#try(attempt, request, once);
      busy = attempt.busy;
      if (result !== AGAIN) return result;
      const nowMs = clock.monotonicMs();
      if (nowMs >= deadlineMs) return result;
      // Waiting for locks is no waiting for a leader.
      if (busy?.leader !== null) waiting = waitingSince(requester, nowMs);
      // The first attempt waits for no lock, so its time does not count. It may have waited for a long script.
      if (number === 0) deadlineMs = clock.monotonicMs() + timeouts.answerMs;
      sometimes('a transaction over several shards begins again');
      onConflict?.();
    }
  }

  /** Begins a round's attempt in these shards. It ends with `commit` or `abort`. @param busy That of the last attempt. */
  begin(shards: readonly Shard[], number: number, requester: Requester, busy: Shard | null): Attempt {
    const sorted = shards.toSorted((a, b) => a.first - b.first);
    const shardOf: ShardOf = (key) => sorted.findLast(({ first }) => first <= slotOf(key)) ?? sorted[0];
    return this.#attemptOn(sorted, shardOf, number, requester, busy);
  }

  /**
   * Takes bare locks, and returns the branch that the guards choose, or why the attempt has failed.
   * @param keys A shard with none of them is locked as a whole.
   * @param patienceMs How long the locks last at least.
   */
  *lock(
    attempt: Attempt,
    keys: readonly OfKey[],
    guards: readonly Guard[],
    patienceMs: number,
  ): Task<'success' | 'failure' | Result> {
    const round = yield* this.#prepare(attempt, { footprint: keys, guards, patienceMs }, new Map());
    if (!(round instanceof Map)) return round;
    for (const [{ hosted }, { results }] of round)
      hosted?.replica.learnCommit(countOf(results[0]), countOf(results[1]));
    return branchOf(round);
  }

  abort({ txn, asked }: Attempt): void {
    this.#calls.start(finish(txn, [...asked], 'abort'));
    asked.clear();
  }

  get #electionTimeoutMs(): number {
    return (this.#options.timing ?? DEFAULT_TIMING).electionTimeoutMs;
  }

  #newAttempt(request: Spanning, number: number, requester: Requester, busy: Shard | null): Attempt {
    const footprint = footprintOf(request);
    // The map may change during the attempt. Its rounds must all divide the keys alike.
    const bySlot = new Map(
      footprint === 'all' ? [] : footprint.map(({ key }) => [slotOf(key), this.#map.ofKey(key)]),
    );
    const shards =
      footprint === 'all' ? this.#map.all : [...new Set(bySlot.values())].sort((a, b) => a.first - b.first);
    const shardOf: ShardOf = (key) => bySlot.get(slotOf(key)) ?? shards[0];
    return this.#attemptOn(shards, shardOf, number, requester, busy);
  }

  #attemptOn(
    shards: readonly Shard[],
    shardOf: ShardOf,
    number: number,
    requester: Requester,
    busy: Shard | null,
  ): Attempt {
    const { id, random } = this.#options;
    this.#name ||= [id, this.#process(), random.below(2 ** 32)].map((part) => part.toString(36)).join('.');
    return {
      txn: `${this.#name}.${(this.#attempts++).toString(36)}${priorityMark(requester, number)}`,
      number,
      requester,
      shards,
      shardOf,
      asked: new Set(),
      sentBytes: new Map(),
      awaited: number < ORDERED_ATTEMPT.value ? shards.filter((shard) => shard === busy) : shards,
      busy: null,
    };
  }

  *#try(attempt: Attempt, request: Spanning, once: Once | null): Task<Result> {
    const evaluated = yield* this.#evaluate(attempt, request);
    if ('failure' in evaluated || attempt.requester.hasGivenUp) {
      this.abort(attempt);
      return 'failure' in evaluated ? evaluated.failure : CALLER_GONE;
    }
    witness?.onCommitting(attempt.txn, request, evaluated.result);
    const result = yield* this.commit(attempt, evaluated, once);
    return isUnknown(result) && !isWrite(request) ? errorResult('unavailable', 'no leader') : result;
  }

  /** Returns the client's result, or `AGAIN` if the attempt was aborted meanwhile. */
  *commit(attempt: Attempt, evaluated: Evaluated, once: Once | null): Task<Result> {
    const { txn, shards, asked } = attempt;
    asked.clear();
    const [home, others] = [shards[shards.length - 1], shards.slice(0, -1)];
    sometimes('a coordinator has prepared all shards');
    if (maybe('slow-coordinator')) yield { pauseMs: this.#options.random.below(4) * this.#electionTimeoutMs };
    const finished = this.#finished.get(home);
    this.#finished.delete(home);
    const { carried } = evaluated;
    const decision: Decision = { others: others.map(({ first }) => first), writes: carried ?? [] };
    if (finished !== undefined && carried === undefined) this.#calls.start(forget(home, finished));
    // Even a transaction that writes nothing ends with this entry. It proves that all locks were held at the same time.
    const decided = yield* call(home, {
      type: 'txn-commit',
      txn,
      others: evaluated.writes ? decision.others : null,
      result: once === null && evaluated.result !== null ? { type: 'ok' } : evaluated.result,
      ...(once && { once }),
      ...(carried && { writes: carried, forgets: finished ?? [] }),
    });
    if (isUnknown(decided)) {
      this.#calls.start(this.#resolve(txn, home, others));
      return decided;
    }
    const [flag, answer] = itemsOf(decided);
    const hasCommitted = flag?.type === 'flag' && flag.value;
    sometimes('a coordinator has the decision of the home');
    if (maybe('late-finish')) yield { pauseMs: this.#electionTimeoutMs >> 4 };
    this.#calls.start(
      finish(txn, isError(decided) ? shards : others, hasCommitted ? decision : 'abort'),
      (isConfirmed) => {
        if (!hasCommitted || !isConfirmed || others.length === 0) return;
        if (maybe('prompt-forget')) this.#calls.start(forget(home, [txn]));
        else addTo(this.#finished, home, txn);
      },
    );
    if (answer === undefined) return isError(decided) ? decided : AGAIN;
    return once === null ? (evaluated.result ?? answer) : answer;
  }

  /**
   * Asks the home what became of a commit, and tells the other shards. They would ask only after the intent's patience, which
   * takes seconds for a contended transaction, and hold up its own repeat meanwhile.
   */
  *#resolve(txn: string, home: Shard, others: readonly Shard[]): Task<void> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + this.#electionTimeoutMs * 2 ** PATIENCE_DOUBLINGS_MAX;
    while (others.length > 0 && !this.#calls.isStopped && clock.monotonicMs() < endMs) {
      const answer = yield* call(home, { type: 'txn-inquire', txn, epoch: home.epoch });
      const calls = others.flatMap((target) => {
        const request = finishOfAnswer(txn, answer, target.first);
        return request === null ? [] : { target, batch: [request] };
      });
      if (calls.length > 0 && (yield calls).every(([result]) => !isError(result))) return;
      yield { pauseMs: this.#electionTimeoutMs >> 2 };
    }
  }

  /** Locks the keys and executes the commands without effect. */
  *#evaluate(attempt: Attempt, request: Spanning): Task<Evaluated | { failure: Result }> {
    const isTransaction = request.type === 'transaction';
    const points = isTransaction ? request.success : isPoint(request) ? [request] : [];
    let plan = new TransactionPlan(points, attempt.shardOf);
    const footprint = footprintOf(request);
    const locks: Locks = {
      footprint,
      guards: isTransaction ? request.guards : [],
      answersValues: isTransaction || !isWrite(request),
      ...(footprint === 'all' && !isPoint(request) && { write: request }),
    };
    let round = yield* this.#prepare(attempt, locks, plan.nextRound());
    if (!(round instanceof Map)) return { failure: round };
    if (footprint === 'all') return { result: null, writes: true };
    const branch = branchOf(round);
    const isOtherBranch = isTransaction && branch === 'failure';
    if (isOtherBranch) plan = new TransactionPlan(request.failure, attempt.shardOf);
    else plan.take(resultsOf(round));
    for (let rounds = 0; !plan.isDone; rounds++) {
      // These refusals go through the commit, where a lane may have an earlier attempt's answer.
      if (rounds >= ROUNDS_MAX) return { result: TOO_MANY_ROUNDS, writes: false };
      const earlier = isOtherBranch && rounds === 0 ? 'discarded' : 'kept';
      const parts = plan.nextRound();
      const shards = earlier === 'discarded' ? attempt.shards : [...parts.keys()];
      const run = (shard: Shard) => [
        { type: 'txn-continue', txn: attempt.txn, earlier, points: parts.get(shard) ?? [] } as const,
      ];
      round = yield* collect(
        attempt,
        shards.map((shard) => ({ target: shard, batch: run(shard) })),
      );
      if (round === TOO_LARGE) return { result: TOO_LARGE, writes: false };
      if (!(round instanceof Map)) return { failure: round };
      plan.take(resultsOf(round));
    }
    const result = plan.resultFor(request, branch);
    return { result, writes: !isError(result) && (isOtherBranch ? request.failure : points).some(isWrite) };
  }

  *#prepare(
    attempt: Attempt,
    { footprint, guards, write, answersValues, patienceMs = 0 }: Locks,
    parts: Map<Shard, Point[]>,
  ): Task<Round | Result> {
    const { txn, number, shards, shardOf, asked, requester, awaited } = attempt;
    const [locks, ownGuards] = [new Map<Shard, OfKey[]>(), new Map<Shard, Guard[]>()];
    if (footprint !== 'all') for (const key of footprint) addTo(locks, shardOf(key.key), key);
    for (const guard of guards) addTo(ownGuards, shardOf(guard.key), guard);
    const home = shards[shards.length - 1];
    const common = {
      type: 'txn-prepare',
      txn,
      home: home.first,
      epoch: home.epoch,
      patienceMs:
        patienceMs +
        Math.ceil(
          this.#electionTimeoutMs *
            (1 + shards.length / 64) *
            2 ** Math.min(number + 1, PATIENCE_DOUBLINGS_MAX),
        ),

      ...(write && { write }),
    } as const;
    const calls = [...new Set([...awaited, ...shards])].map((shard, at): Call & { target: Shard } => {
      const own = {
        locks: locks.get(shard) ?? null,
        guards: ownGuards.get(shard) ?? [],
        points: parts.get(shard) ?? [],
      };
      const prepare: RequestOf<'txn-prepare'> = {
        ...common,
        ...own,
        end: shard.end,
        waits: at < awaited.length,
      };
      return {
        target: shard,
        batch: [prepare],
        requester: awaited.length === 0 || at === 0 ? requester : null,
      };
    });
    const all: Round = new Map();
    const parallel = answersValues ? READS_PARALLEL_MAX.value : calls.length;
    for (let from = 0, bytes = 0; from < calls.length;) {
      // The answer may be shorter than the shards' results: COPY reads a value and answers a number.
      if (bytes > ANSWER_BYTES_MAX + VALUE_BYTES_MAX) return answerTooLong();
      const some = calls.slice(from, from + (from < awaited.length ? 1 : parallel));
      from += some.length;
      for (const { target } of some) asked.add(target);
      const round = yield* collect(attempt, some);
      if (!(round instanceof Map)) return round;
      for (const [shard, prepared] of round) {
        all.set(shard, prepared);
        bytes += answerBytes(prepared);
      }
    }
    return all;
  }
}

/** A transaction's id begins with that of its coordinator. */
export function coordinatorOf(txn: string): NodeId {
  return Number.parseInt(txn, 36);
}

/** The coordinator's `Pulse.process` follows it. */
export function processOf(txn: string): number {
  return Number.parseInt(txn.split('.')[1], 36);
}

type Round = Map<Shard, Extract<Result, { type: 'transaction' }>>;

/** Sends a round of requests that execute commands under locks. Returns why the attempt fails if one did not. */
function* collect(
  attempt: Attempt,
  calls: readonly (Call & { readonly target: Shard })[],
): Task<Round | Result> {
  const { sentBytes } = attempt;
  for (const { target, batch } of calls) {
    const bytes = (sentBytes.get(target) ?? 0) + bytesOfFields(batch[0]);
    if (bytes > TRANSACTION_VALUE_BYTES_MAX) return TOO_LARGE;
    sentBytes.set(target, bytes);
  }
  const round: Round = new Map();
  let failure: Result | null = null;
  for (const [at, [result]] of (yield calls).entries()) {
    const shard = calls[at].target;
    if (result.type === 'transaction') round.set(shard, result);
    else if (result.type === 'count') shard.epoch = Math.max(shard.epoch, result.count);
    else attempt.busy ??= shard;
    // Without a commit nothing takes effect, so an unknown outcome of this step is not one of the transaction.
    if (result.type === 'error' && result.code !== 'unknown' && !hasReason(result, 'locked'))
      failure = result;
    else if (result.type !== 'transaction') failure ??= AGAIN;
  }
  return failure ?? round;
}

function branchOf(round: Round): 'success' | 'failure' {
  return [...round.values()].some(({ branch }) => branch === 'failure') ? 'failure' : 'success';
}

function resultsOf(round: Round): Map<Shard, readonly Result[]> {
  return new Map([...round].map(([shard, { results }]) => [shard, results]));
}

/** Tells the shards the outcome. Returns whether all have confirmed it. */
export function* finish(txn: string, shards: readonly Shard[], outcome: Decision | 'abort'): Task<boolean> {
  const decision = outcome === 'abort' ? undefined : outcome;
  const calls = shards
    .slice(maybe('unreached-shard') ? 1 : 0)
    .map((target) => ({ target, batch: [finishOf(txn, decision, target.first)] }));
  const results = yield calls;
  // A new leader would wait for the intent's whole patience before it asked the home.
  const repeated = yield calls.filter((_call, at) => isUnknown(results[at][0]));
  return [...results, ...repeated].filter(([result]) => result.type === 'ok').length === shards.length;
}

/** Repeats a home's decision to commit. The home forgets it once all shards know it. */
export function* repeatDecision(txn: string, decision: Decision, map: ShardMap, home: Shard): Task<void> {
  const shards = decision.others.map((first) => map.learn(first));
  if (yield* finish(txn, shards, decision)) yield* forget(home, [txn]);
}

function* forget(home: Shard, txns: readonly string[]): Task<void> {
  yield [{ target: home, batch: txns.map((txn) => ({ type: 'txn-forget', txn })) }];
}
