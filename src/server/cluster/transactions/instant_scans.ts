/**
 * Makes a scan or a search of all shards show one instant.
 *
 * The first attempt takes no lock. It notes each shard's index before that shard's scan. When all have answered, it asks each
 * whether the scanned keys have changed since (`kv/shard/scan_check.ts`). If none has, all answers held between those two rounds.
 *
 * Otherwise it scans again while all shards are locked (`scan_locks.ts`). If the lock has ended too early for a shard, it asks for
 * a longer one.
 *
 * A search is long, and may ask each shard twice. So it first has each shard pin a state, and then reads only those. The instant is
 * that at which this node has noted a committed index of each shard: a shard pins its state only if the index's documents and
 * definitions have not changed since, as in `read_without_locks.ts`. Otherwise the shards pin under the lock, which ends then.
 */

// The package's types need these declarations of the scans.
import '../../../kinds/keyspace/buckets.ts';
import '../../../kinds/keyspace/scans.ts';
import { sometimes } from '../../../base/rare.ts';
import { witness } from '../../../base/witness.ts';
import { WRONG_SHARD } from '../../../kv/operations/footprint.ts';
import { operationOf } from '../../../kv/operations/operation.ts';
import { isDamage, isUnavailable } from '../../../kv/operations/request_batch.ts';
import { isKeyScan, type KeyScan, rangeOfScan } from '../../../kv/operations/scanned_keys.ts';
import { bytesOf, countOf } from '../../../kv/requests/division.ts';
import { type CollectionScan, DEFAULT_BUCKET, type Read } from '../../../kv/requests/request.ts';
import { hasReason, type PieceSource, type Result } from '../../../kv/requests/result.ts';
import { DEFAULT_TIMEOUTS } from '../../options/node_options.ts';
import type { Peers } from '../../peers/peers.ts';
import { isStaleRead, type Requester, waitingSince } from '../routing/router_job.ts';
import type { Shard } from '../shards/shard.ts';
import { type Call, isError, orDefect, type Task } from '../shards/shard_calls.ts';
import { HOLD_MS, type ScanLockParts, ScanLocks } from './scan_locks.ts';
import type { ShardPin, ShardReads } from './shard_reads.ts';
import { AGAIN } from './two_phase_commit.ts';

export type InstantScan = KeyScan & Read;

type Search = CollectionScan & Read;

const ATTEMPTS_MIN = 4;
/** The pause before a search begins again that a shard could not answer. */
const RETRY_MS = 50;

export interface InstantScanParts extends ScanLockParts {
  readonly peers: Peers;
  readonly reads: ShardReads;
  /** Frees a pin, or a long answer that nobody will fetch. */
  readonly closeAnswer: (source: PieceSource) => void;
}

/** Marks a page of a driver's scan, which promises only what SCAN does. The mark does not leave the client's node. */
export const NO_INSTANT = { needsNoInstant: true };

/** A page of SCAN promises no instant, since the whole scan cannot. */
function isInstantScan(read: Read): read is InstantScan {
  if (isStaleRead(read)) return false;
  if (read.type === 'range') return read.answer === 'entries' && !('needsNoInstant' in read);
  return isKeyScan(read);
}

function isInstantSearch(read: Read): read is Search {
  return !isStaleRead(read) && operationOf(read).sources !== null;
}

export class InstantScans {
  readonly #parts: InstantScanParts;
  readonly #locks: ScanLocks;

  constructor(parts: InstantScanParts) {
    this.#parts = parts;
    this.#locks = new ScanLocks(parts);
  }

  /** Takes any read that needs no round. A `wrong-shard` result means that the map was outdated. */
  execute(read: Read, requester: Requester): Task<Result> {
    if (isInstantScan(read)) return this.#scanInstant(read, requester);
    if (isInstantSearch(read)) return this.#search(read, requester);
    return this.#parts.reads.execute(read, requester);
  }

  *#scanInstant(read: InstantScan, requester: Requester): Task<Result> {
    const unlocked = yield* this.#scan(read, requester, (result, checks) =>
      isUnchanged(read, result, checks),
    );
    if (unlocked !== null) return unlocked;
    sometimes('a scan of all shards meets a change');
    return yield* this.#underLock(requester, (lock, waiting) => {
      const locked = { ...read, lock };
      witness?.onDerived(locked, read);
      return this.#scan(locked, waiting, null);
    });
  }

  *#search(read: Search, requester: Requester): Task<Result> {
    const { options, calls, reads } = this.#parts;
    const { clock, timeouts = DEFAULT_TIMEOUTS } = options;
    let [waiting, deadlineMs] = [requester, Number.POSITIVE_INFINITY];
    for (let attempts = 0; ; attempts++) {
      // This node's replica may be damaged.
      const pins = yield* this.#pinInstant(read, waiting, attempts % 2 === 0 ? 'nearest' : 'leader');
      if (!(pins instanceof Map)) return pins;
      const result = yield* orDefect(reads.executePinned(read, waiting, pins));
      this.#close(pins);
      // The pipeline waits for an index that is being built.
      if (hasReason(result, 'index-behind') || !(isUnavailable(result) || isDamage(result))) return result;
      deadlineMs = Math.min(deadlineMs, clock.monotonicMs() + timeouts.noLeaderMs);
      if (clock.monotonicMs() >= deadlineMs || requester.hasGivenUp || calls.isStopped) return result;
      yield { pauseMs: RETRY_MS };
      waiting = waitingSince(requester, clock.monotonicMs());
    }
  }

  *#pinInstant(read: Search, requester: Requester, reader: ShardPin['reader']): Task<Pins | Result> {
    let pins = yield* this.#pin(read, requester, reader);
    // The first attempt may fail only because this node's indices are old. Beside steady writes a second one would be in vain.
    if (pins === null && !this.#locks.isBusy) pins = yield* this.#pin(read, null, reader);
    if (pins !== null) return pins;
    sometimes('a search of all shards meets a change');
    return yield* this.#underLock(requester, (lock, waiting) => this.#pin(read, waiting, reader, lock));
  }

  /** Returns null if the states may be of different instants. */
  *#pin(
    read: Search,
    requester: Requester | null,
    reader: ShardPin['reader'],
    lock?: string,
  ): Task<Pins | Result | null> {
    const { map, options } = this.#parts;
    const shards = map.all;
    const ends = shards.map(({ end }) => end);
    const answers = yield shards.map((shard): Call => {
      const since = shards.length === 1 ? Number.MAX_SAFE_INTEGER : shard.committedIndex;
      const pin = {
        type: 'search-pin',
        read,
        since,
        lock,
        ...(read.readLevel && { readLevel: read.readLevel }),
      } as const;
      return { target: shard, batch: [pin], requester, reader };
    });
    const pins: Pins = new Map();
    let failure: Result | null = null;
    for (const [at, [answer]] of answers.entries()) {
      if (answer.type !== 'list') {
        failure ??= answer;
        continue;
      }
      const [end, index, node, id] = answer.items.map(countOf);
      shards[at].onCommitted(index);
      if (id !== undefined)
        pins.set(shards[at], { node, id, reader: node === options.id ? 'nearest' : 'leader' });
      if (end === ends[at]) continue;
      map.learnEnd(end);
      failure = WRONG_SHARD;
    }
    if (failure === null && pins.size === shards.length) return pins;
    this.#close(pins);
    return failure;
  }

  #close(pins: Pins): void {
    for (const pin of pins.values()) this.#parts.closeAnswer(pin);
  }

  /** @param attempt Returns null if the lock has ended too early for it. */
  *#underLock<T>(
    requester: Requester,
    attempt: (lock: string, requester: Requester) => Task<T | null>,
  ): Task<T | Result> {
    const { options, calls } = this.#parts;
    const { clock, timeouts = DEFAULT_TIMEOUTS } = options;
    let [holdMs, deadlineMs] = [HOLD_MS.value, Number.POSITIVE_INFINITY];
    for (let attempts = 1; ; attempts++) {
      const lock = yield* this.#locks.join(holdMs);
      if ('txn' in lock) {
        const result = yield* orDefect(attempt(lock.txn, waitingSince(requester, clock.monotonicMs())));
        lock.leave();
        if (result !== null) return result;
        holdMs *= 2;
      } else if (lock !== AGAIN) return lock;
      // The rest between two locks may be as long as the timeout.
      const isOverdue = attempts >= ATTEMPTS_MIN && clock.monotonicMs() >= deadlineMs;
      if (isOverdue || requester.hasGivenUp || calls.isStopped) return AGAIN;
      deadlineMs = Math.min(deadlineMs, clock.monotonicMs() + timeouts.answerMs);
    }
  }

  /** Returns null if the answers may be of different instants. */
  *#scan(
    read: InstantScan,
    requester: Requester,
    validate: ((result: Result, starts: readonly Start[]) => Task<boolean>) | null,
  ): Task<Result | null> {
    const { reads, map, closeAnswer } = this.#parts;
    const starts: Start[] = [];
    const sources: PieceSource[] = [];
    const scan = reads.execute(read, requester, map.all, (shard, end, since, answer) => {
      starts.push({ shard, end, since });
      if (answer.type === 'pieces') sources.push(...answer.sources);
    });
    const result = yield* orDefect(scan);
    const isValid = !isError(result) && (validate === null || (yield* orDefect(validate(result, starts))));
    if (isValid === true) return result;
    for (const source of sources) closeAnswer(source);
    if (isValid !== false) return isValid;
    return isError(result) && !hasReason(result, 'locks-late') ? result : null;
  }
}

type Pins = Map<Shard, ShardPin & PieceSource>;

/** A shard's slots, and an index that it had applied before its scan began. */
interface Start {
  readonly shard: Shard;
  readonly end: number;
  readonly since: number;
}

function* isUnchanged(read: InstantScan, result: Result, starts: readonly Start[]): Task<boolean> {
  // A key that one shard has shown existed at that shard's instant.
  if (starts.length === 1 || (read.type === 'random-key' && bytesOf(result) !== null)) return true;
  const range = rangeOfScan(operationOf(read).narrow(read, result) as InstantScan);
  const answers = yield starts.map(
    ({ shard, end, since }): Call => ({
      target: shard,
      batch: [
        {
          type: 'scan-check',
          bucket: DEFAULT_BUCKET,
          keys: [],
          since,
          end,
          ...range,
          ...(read.readLevel && { readLevel: read.readLevel }),
        },
      ],
    }),
  );
  return answers.every(([answer]) => answer.type === 'flag' && answer.value);
}
