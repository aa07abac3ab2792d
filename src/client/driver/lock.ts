/** A lock with a fencing token: a key that expires unless its holder renews it. See "Locks and elections" in `docs/protocol.md`. */
import type { Signal } from '../../base/node_types.ts';
import { concatBytes, utf8 } from '../../codec/bytes.ts';
import type { Timer } from '../../io/clock.ts';
import type { Random } from '../../io/random.ts';
import type { Result } from '../../wire/envelopedb_pb.ts';
import type { Caller } from './caller.ts';
import { DriverError } from './driver_error.ts';
import type { Fields } from './engine/requests.ts';
import { DELETE, GET, type OperationKind } from './key_space.ts';
import { CALL_FIELDS, type CallOptions, checkOptions, invalid, NO_OPTIONS } from './options.ts';

/** The length of the random digits and the space that precede the label in a lock's value. */
export const HOLDER_BYTES = 33;
/** The holder trusts the lock for this share of its time to live. The rest allows for clock drift. */
const TRUSTED_SHARE = 0.9;
const RENEWALS_PER_TTL = 3;
/** A node answers `AwaitChange` after at most this long. */
const AWAIT_MS = 10_000;
const NO_TICKET = new Uint8Array(0);
/** No key has this revision, so a node that keeps no queue answers a wait for it at once. */
const NO_REVISION = 2n ** 64n - 1n;

export interface LockPlace {
  readonly bucket: string;
  readonly key: Uint8Array;
}

export interface LockRecord extends LockPlace {
  readonly value: Uint8Array;
  readonly ttlMs: number;
}

export interface LockRequest extends LockPlace {
  readonly label: Uint8Array;
  readonly ttlMs: number;
}

export class Lock {
  /** The fencing token. Each later holder of the lock has a higher one. */
  readonly token: number;
  readonly #caller: Caller;
  readonly #record: LockRecord;
  readonly #ended = new AbortController();
  #trustedUntilMs = 0;
  #expiry: Timer | null = null;
  #renewal: Timer | null = null;
  #isReleased = false;

  /** Use `Cluster.lock`. @param putAtMs When the last successful `Put` began. */
  constructor(caller: Caller, record: LockRecord, token: number, putAtMs: number) {
    this.token = token;
    this.#caller = caller;
    this.#record = record;
    caller.onClose.add(this.#end);
    if (caller.isClosed) this.#end();
    else this.#onRenewed(putAtMs);
  }

  /** For fenced transactions. */
  static recordOf(lock: Lock): LockRecord {
    if (lock instanceof Lock) return lock.#record;
    throw invalid('a lock is wanted, as `lock()` returns it');
  }

  /** False once the lock is released or may have expired. It sends no request. */
  get isHeld(): boolean {
    // The process may have been paused, and the timer be late.
    if (this.#caller.nowMs >= this.#trustedUntilMs) this.#end();
    return !this.#ended.signal.aborted;
  }

  /** Aborts with a `LOCK_LOST` error when `isHeld` turns false. */
  get signal(): Signal {
    return this.#ended.signal;
  }

  /** Frees the lock, or resigns from the election. It leaves a later holder's lock alone. Idempotent. */
  async release(options: CallOptions = NO_OPTIONS): Promise<void> {
    checkOptions('release', options, CALL_FIELDS);
    this.#end();
    if (this.#isReleased) return;
    await this.#caller.call({ case: 'transaction', value: releaseOf(this.#record) }, options);
    this.#isReleased = true;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #onRenewed(putAtMs: number): void {
    this.#trustedUntilMs = putAtMs + TRUSTED_SHARE * this.#record.ttlMs;
    this.#expiry?.cancel();
    this.#expiry = this.#at(this.#trustedUntilMs, this.#end);
    this.#planRenewal(putAtMs);
  }

  #planRenewal(lastAtMs: number): void {
    this.#renewal = this.#at(lastAtMs + this.#record.ttlMs / RENEWALS_PER_TTL, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    const { nowMs } = this.#caller;
    const options = { signal: this.signal, timeoutMs: this.#trustedUntilMs - nowMs };
    const result = await put(this.#caller, this.#record, 'renew', options).catch(() => null);
    if (!this.isHeld) return;
    if (result === null) this.#planRenewal(nowMs);
    else if (result.ok) this.#onRenewed(nowMs);
    else this.#end();
  }

  #at(timeMs: number, task: () => void): Timer {
    return this.#caller.seams.clock.after(Math.max(0, timeMs - this.#caller.nowMs), task);
  }

  readonly #end = (): void => {
    this.#expiry?.cancel();
    this.#renewal?.cancel();
    if (this.#caller.onClose.delete(this.#end)) this.#ended.abort(lostError());
  };
}

export function lostError(): DriverError {
  return new DriverError('LOCK_LOST', 'the lock is no longer held');
}

/** Returns undefined if another holds the lock or waits for it. */
export async function tryLock(
  caller: Caller,
  request: LockRequest,
  options: CallOptions,
): Promise<Lock | undefined> {
  const outcome = await acquire(caller, request, NO_TICKET, options);
  return outcome instanceof Lock ? outcome : undefined;
}

/** Returns the lock, or else the ticket to wait with. */
async function acquire(
  caller: Caller,
  request: LockRequest,
  ticket: Uint8Array,
  options: CallOptions,
): Promise<Lock | Uint8Array> {
  caller.checkUsable(options);
  const { bucket, key, label, ttlMs } = request;
  const record = { bucket, key, ttlMs, value: concatBytes([holderOf(caller.seams.random), label]) };
  const { signal, timeoutMs = caller.timeoutMs } = options;
  let putAtMs = caller.nowMs;
  const deadlineMs = putAtMs + timeoutMs;
  let acquired: Result | null = null;
  try {
    acquired = await put(caller, record, { ticket }, options);
    if (!acquired.ok) return acquired.value;
    if (caller.nowMs - putAtMs > ttlMs / RENEWALS_PER_TTL) {
      putAtMs = caller.nowMs;
      if (!(await put(caller, record, 'renew', { signal, timeoutMs: deadlineMs - putAtMs })).ok)
        return ticket;
    }
    return new Lock(caller, record, Number(acquired.revision), putAtMs);
  } catch (error) {
    if (acquired !== null || !(error instanceof DriverError) || error.mayHaveApplied) {
      // This only saves the others the wait for the expiry, so its outcome does not matter.
      caller.engine.call({ case: 'transaction', value: releaseOf(record) }, { timeoutMs: ttlMs }, () => {});
    }
    throw error;
  }
}

/** Waits for the lock, without a limit unless the options have one. Each request still has the client's timeout. */
export async function lock(caller: Caller, request: LockRequest, options: CallOptions): Promise<Lock> {
  const { signal, timeoutMs } = options;
  const deadlineMs = caller.nowMs + (timeoutMs ?? 0);
  const remaining = (): CallOptions => ({ signal, timeoutMs: timeoutMs && deadlineMs - caller.nowMs });
  for (let ticket: Uint8Array = NO_TICKET; ;) {
    const outcome = await acquire(caller, request, ticket, remaining());
    if (outcome instanceof Lock) return outcome;
    ticket = outcome;
    let seen = { ok: true, revision: NO_REVISION };
    while (seen.ok) seen = await awaitChange(caller, request, seen, remaining(), ticket);
  }
}

export function read(caller: Caller, { bucket, key }: LockPlace, options: CallOptions): Promise<Result> {
  return caller.call({ case: 'operation', value: { bucket, key, kind: GET } }, options);
}

/** Reads the key once it has changed, or after ten seconds. With a ticket it reads as missing only at that ticket's turn. */
export function awaitChange(
  caller: Caller,
  { bucket, key }: LockPlace,
  { revision }: Pick<Result, 'revision'>,
  options: CallOptions,
  ticket: Uint8Array = NO_TICKET,
): Promise<Result> {
  const { signal, timeoutMs = AWAIT_MS + caller.timeoutMs } = options;
  return caller.call(
    { case: 'awaitChange', value: { bucket, key, revision, ticket } },
    { signal, timeoutMs },
  );
}

function put(
  caller: Caller,
  record: LockRecord,
  step: { readonly ticket: Uint8Array } | 'renew',
  options: CallOptions,
): Promise<Result> {
  const { bucket, key, value, ttlMs } = record;
  const terms =
    step === 'renew'
      ? ({ condition: { case: 'ifValue', value } } as const)
      : ({ condition: { case: 'ifExists', value: false }, ticket: step.ticket } as const);
  const kind: OperationKind = { case: 'put', value: { value, ttlMs: BigInt(ttlMs), ...terms } };
  return caller.call({ case: 'operation', value: { bucket, key, kind } }, options);
}

function releaseOf({ bucket, key, value }: LockRecord): Fields<'transaction'> {
  return {
    guards: [{ bucket, key, operand: { case: 'value', value } }],
    success: [{ bucket, key, kind: DELETE }],
  };
}

function holderOf(random: Random): Uint8Array {
  const words = Array.from({ length: 4 }, () =>
    random
      .below(2 ** 32)
      .toString(16)
      .padStart(8, '0'),
  );
  return utf8(`${words.join('')} `);
}
