/**
 * The coordinator's side of two-phase commit; `kv/shard/intents.ts` has the shards' side. The coordinator keeps nothing on disk.
 * If it dies, the shards finish or abort the transaction themselves (`shard_upkeep.ts`).
 *
 * The first attempt locks the shards in parallel, and waits for no lock. After a conflict, the next ones first wait in the
 * shard that was busy, while they hold no lock. The last resort is to wait in all, in slot order. So no cycle of waits can form.
 * The clients are answered as soon as the home has committed, since the other shards keep the keys locked until they have the writes.
 */

import { addTo } from '../../../base/add_to.ts';
import { maybe, sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { SLOTS, slotOf } from '../../../codec/slots.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import type { Decision } from '../../../kv/records/shard_state.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { itemsOf } from '../../../kv/requests/division.ts';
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
import { finishOf, finishOfAnswer, type TxnCommit } from '../../../kv/shard/intents.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import { isUnknown, type Requester } from '../routing/router_job.ts';
import { priorityMark } from '../shards/priority.ts';
import type { Shard } from '../shards/shard.ts';
import { type Call, call, isError, type ShardCalls, type Task } from '../shards/shard_calls.ts';
import type { ShardMap } from '../shards/shard_map.ts';

/** One attempt at a transaction. It has its own id, so that a late message of an earlier attempt cannot touch it. */
export interface Attempt {
  readonly txn: string;
  readonly number: number;
  readonly requester: Requester;
  /** In slot order. */
  readonly shards: readonly Shard[];
  /** It decides, and keeps a session's answer. So it has the slot at which a repeat looks for that answer, after any split too. */
  readonly home: Shard;
  /** The shards that may hold an intent. */
  readonly asked: Set<Shard>;
  /** The bytes sent to each shard so far. They bound its entries and its intent. */
  readonly sentBytes: Map<Shard, number>;
  /** The shards in which it waits for locks, one by one and in slot order. It then tries the others at once. */
  readonly awaited: readonly Shard[];
  /** The first shard that had no locks for it. */
  busy: Shard | null;
}

export interface Locks {
  /** A shard with none of them is locked as a whole. */
  readonly keys: readonly OfKey[];
  readonly guards: readonly Guard[];
  /** How long the locks last at least. */
  readonly patienceMs?: number;
  /** The commands that each shard executes as it locks, without effect until the commit. */
  readonly points?: ReadonlyMap<Shard, readonly Point[]>;
  readonly answersValues?: boolean;
  /** A write of whole shards. */
  readonly write?: OnceWrite;
}

/** What each shard has answered to one step of an attempt. */
export type Prepared = Map<Shard, Extract<Result, { type: 'transaction' }>>;

/** What the home's entry needs to know besides the attempt. */
export interface Commit extends Pick<TxnCommit, 'result' | 'once'> {
  readonly hasWrites: boolean;
  /** The encoded writes of each shard, last the home's, unless those have them already. */
  readonly carried?: readonly Uint8Array[];
}

/** The attempt has written nothing and is to be repeated. */
export const AGAIN = failure('locks-late');
export const TOO_LARGE = errorResult(
  'invalid',
  `a command over several shards sends one of them more than ${TRANSACTION_VALUE_BYTES_MAX} bytes of keys, locks and values`,
);
/** Commands that answer values go to this many shards at once, which bounds the memory of their answers. */
export const READS_PARALLEL_MAX = size('shards-prepared-at-once', 16, 2);
const PATIENCE_DOUBLINGS_MAX = 4;
/** From this attempt on a transaction waits in all its shards, so that it finishes. */
const ORDERED_ATTEMPT = size('ordered-attempt', 3, 1);

export class TwoPhaseCommit {
  readonly #options: NodeOptions;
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
  constructor(options: NodeOptions, calls: ShardCalls, process: () => number) {
    this.#process = process;
    this.#options = options;
    this.#calls = calls;
  }

  /**
   * Begins an attempt in these shards. It ends with `commit` or `abort`.
   * @param busy That of the last attempt.
   * @param homeSlot By default the highest shard is the home.
   */
  begin(
    unsorted: readonly Shard[],
    number: number,
    requester: Requester,
    busy: Shard | null,
    homeSlot = SLOTS,
  ): Attempt {
    const { id, random } = this.#options;
    const shards = unsorted.toSorted((a, b) => a.first - b.first);
    this.#name ||= [id, this.#process(), random.below(2 ** 32)].map((part) => part.toString(36)).join('.');
    return {
      txn: `${this.#name}.${(this.#attempts++).toString(36)}${priorityMark(requester, number)}`,
      number,
      requester,
      shards,
      home: shardAt(shards, homeSlot),
      asked: new Set(),
      sentBytes: new Map(),
      awaited: number < ORDERED_ATTEMPT.value ? shards.filter((shard) => shard === busy) : shards,
      busy: null,
    };
  }

  /** The first phase. Returns the shards' answers, or why the attempt has failed. */
  *lock(attempt: Attempt, { keys, guards, points, write, ...locks }: Locks): Task<Prepared | Result> {
    const { txn, number, shards, home, asked, requester, awaited } = attempt;
    const [ownKeys, ownGuards] = [new Map<Shard, OfKey[]>(), new Map<Shard, Guard[]>()];
    for (const key of keys) addTo(ownKeys, shardIn(attempt, key.key), key);
    for (const guard of guards) addTo(ownGuards, shardIn(attempt, guard.key), guard);
    const timeouts = (1 + shards.length / 64) * 2 ** Math.min(number + 1, PATIENCE_DOUBLINGS_MAX);
    const patienceMs = (locks.patienceMs ?? 0) + Math.ceil(this.#electionTimeoutMs * timeouts);
    const calls = [...new Set([...awaited, ...shards])].map((target, at): ShardCall => {
      const prepare: RequestOf<'txn-prepare'> = {
        type: 'txn-prepare',
        txn,
        home: home.first,
        epoch: home.epoch,
        patienceMs,
        waits: at < awaited.length,
        locks: ownKeys.get(target) ?? null,
        end: target.end,
        guards: ownGuards.get(target) ?? [],
        points: points?.get(target) ?? [],
        ...(write && { write }),
      };
      return { target, batch: [prepare], requester: awaited.length === 0 || at === 0 ? requester : null };
    });
    const all: Prepared = new Map();
    const parallel = locks.answersValues ? READS_PARALLEL_MAX.value : calls.length;
    for (let from = 0, bytes = 0; from < calls.length;) {
      // The answer may be shorter than the shards' results: COPY reads a value and answers a number.
      if (bytes > ANSWER_BYTES_MAX + VALUE_BYTES_MAX) return answerTooLong();
      const some = calls.slice(from, from + (from < awaited.length ? 1 : parallel));
      from += some.length;
      for (const { target } of some) asked.add(target);
      const prepared = yield* prepareIn(attempt, some);
      if (!(prepared instanceof Map)) return prepared;
      for (const [shard, result] of prepared) {
        all.set(shard, result);
        bytes += answerBytes(result);
      }
    }
    return all;
  }

  abort({ txn, asked }: Attempt): void {
    this.#calls.start(finish(txn, [...asked], 'abort'));
    asked.clear();
  }

  /**
   * The second phase. Returns the home's answer, which is that of `once` if it has one, or why the attempt has failed.
   * Only a failure of unknown outcome may have an effect.
   */
  *commit(attempt: Attempt, { result, once, hasWrites, carried }: Commit): Task<{ answer: Result } | Result> {
    const { txn, shards, home, asked } = attempt;
    asked.clear();
    const others = othersOf(attempt);
    sometimes('a coordinator has prepared all shards');
    if (maybe('slow-coordinator')) yield { pauseMs: this.#options.random.below(4) * this.#electionTimeoutMs };
    const finished = this.#finished.get(home);
    this.#finished.delete(home);
    const decision: Decision = { others: others.map(({ first }) => first), writes: carried ?? [] };
    if (finished !== undefined && carried === undefined) this.#calls.start(forget(home, finished));
    // Even a transaction that writes nothing ends with this entry. It proves that all locks were held at the same time.
    const decided = yield* call(home, {
      type: 'txn-commit',
      txn,
      others: hasWrites ? decision.others : null,
      result: once === undefined && result !== null ? { type: 'ok' } : result,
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
    return { answer: once === undefined ? (result ?? answer) : answer };
  }

  get #electionTimeoutMs(): number {
    return (this.#options.timing ?? DEFAULT_TIMING).electionTimeoutMs;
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
}

/** The attempt's shard for one of its keys. The map may change meanwhile, but all its steps must divide the keys alike. */
export function shardIn({ shards }: Attempt, key: Uint8Array): Shard {
  return shardAt(shards, slotOf(key));
}

/** The attempt's shards besides its home. */
export function othersOf({ shards, home }: Attempt): Shard[] {
  return shards.filter((shard) => shard !== home);
}

function shardAt(shards: readonly Shard[], slot: number): Shard {
  let [low, high] = [0, shards.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (shards[middle].first <= slot) low = middle;
    else high = middle - 1;
  }
  return shards[low];
}

/** A transaction's id begins with that of its coordinator. */
export function coordinatorOf(txn: string): NodeId {
  return Number.parseInt(txn, 36);
}

/** The coordinator's `Pulse.process` follows it. */
export function processOf(txn: string): number {
  return Number.parseInt(txn.split('.')[1], 36);
}

type ShardCall = Call & { readonly target: Shard };

/** Sends one step of the first phase. Returns the shards' answers, or why the attempt fails. */
export function* prepareIn(attempt: Attempt, calls: readonly ShardCall[]): Task<Prepared | Result> {
  const { sentBytes } = attempt;
  for (const { target, batch } of calls) {
    const bytes = (sentBytes.get(target) ?? 0) + bytesOfFields(batch[0]);
    if (bytes > TRANSACTION_VALUE_BYTES_MAX) return TOO_LARGE;
    sentBytes.set(target, bytes);
  }
  const prepared: Prepared = new Map();
  let failure: Result | null = null;
  for (const [at, [result]] of (yield calls).entries()) {
    const shard = calls[at].target;
    if (result.type === 'transaction') prepared.set(shard, result);
    else if (result.type === 'count') shard.epoch = Math.max(shard.epoch, result.count);
    else attempt.busy ??= shard;
    // Without a commit nothing takes effect, so an unknown outcome of this step is not one of the transaction.
    if (result.type === 'error' && result.code !== 'unknown' && !hasReason(result, 'locked'))
      failure = result;
    else if (result.type !== 'transaction') failure ??= AGAIN;
  }
  return failure ?? prepared;
}

/** The branch that the guards have chosen. */
export function branchOf(prepared: Prepared): 'success' | 'failure' {
  return [...prepared.values()].some(({ branch }) => branch === 'failure') ? 'failure' : 'success';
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
