/**
 * The units of one connection that are in flight together. It collects them, and sends them to the cluster until each has its reply.
 * The driver's engine repeats each call under its lane and number, so that it takes effect once whichever nodes fail.
 *
 * One call is in flight at a time, which keeps the order. It has a run of units for one shard, and goes to that shard's leader.
 * Many short runs share a call, which the node executes as one transaction.
 */

import { create } from '@bufbuild/protobuf';
import { containDefect } from '../base/defects.ts';
import type { Outcome } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { witness } from '../base/witness.ts';
import { DriverError } from '../client/driver/driver_error.ts';
import type { Call } from '../client/driver/engine/call.ts';
import type { Engine } from '../client/driver/engine/engine.ts';
import type { Fields } from '../client/driver/engine/requests.ts';
import { joinInSlab } from '../codec/slab.ts';
import type { Clock } from '../io/clock.ts';
import { indexWaitMsOf, isWrite } from '../kv/operations/operation.ts';
import { decodedError, hasReason } from '../kv/requests/result.ts';
import { RUNS_MIN } from '../server/cluster/member_window.ts';
import { isBlocking } from '../server/connection/command_class.ts';
import { isRepeatable } from '../server/frontends/calls/errors.ts';
import { type Relayed, RelayedSchema, RelayStatus } from '../wire/envelopedb_pb.ts';
import { LaggingMessages } from './lagging_messages.ts';
import type { Unit } from './unit.ts';

export const BATCH_COMMANDS = size('proxy-round-commands', 1024, 3);
const BATCH_BYTES = size('proxy-round-bytes', 1024 * 1024, 512);
/** A blocking command waits in calls of at most this length. Each renews the session that its lane belongs to. */
const WAIT_MS_MAX = size('proxy-wait-ms', 60_000, 300);
/** A lane keeps the replies to the reads among its writes. Beyond this many bytes of them, reads get calls of their own. */
const KEPT_READ_BYTES_MAX = size('proxy-kept-read-bytes', 256 * 1024, 40);
const ANY_KEY = new Uint8Array(0);
const MINUS = 0x2d;

/** The connection that the units come from. */
export interface BatchOwner {
  readonly name: string;
  readonly engine: Engine;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timeoutMs: number;
  /** The fields that stand for the connection's state. */
  readonly state: Fields<'relay'>;
  /** The length that a reply to a read is expected to have. */
  readBytes: number;
  /** Null until there is one. */
  lagging: LaggingMessages | null;
  /** Some units have got their replies, which are not sent yet. */
  onRelayed(answer: Relayed): void;
  /** A unit that went alone has got its reply. */
  onAnswered(unit: Unit, answer: Relayed): void;
  /** Counts more or fewer bytes of an unfinished reply. Returns the reply that refuses it if memory is full. */
  holdPieces(bytes: number): Uint8Array | null;
  /** Some units have their replies, and others not yet. Call `send` when there is room for more. */
  onProgress(): void;
  /** Drops the connection. */
  evict(): void;
  /** Called once. With an error, the first `sent` units without a reply were in the call that has failed. */
  onBatchDone(
    failure: { readonly error: Error; readonly units: readonly Unit[]; readonly sent: number } | null,
  ): void;
}

/** The beginning of a reply that comes in pieces. */
interface LongReply {
  /** The call's attempt that the pieces belong to. Another one starts again. */
  attempt: number;
  pieces: Uint8Array[];
  bytes: number;
  /** The most bytes that any attempt has brought. */
  furthestBytes: number;
}

export class ProxyBatch {
  /** In the order of the replies. */
  readonly units: Unit[] = [];
  /** Those that the proxy does not answer itself. */
  readonly relayed: Unit[] = [];
  bytes = 0;
  heldBytes = 0;
  /** The memory of the units that write and do not block. */
  writtenBytes = 0;
  #commands = 0;
  #isClosed = false;
  readonly #owner: BatchOwner;
  /** The relayed units without a reply. */
  #unanswered: readonly Unit[] = this.relayed;
  /** So many of the first units are sent one by one. */
  #singles = 0;
  #call: Call<'relay'> | null = null;
  /** When the first unit stops waiting, if it waits. */
  #waitsUntilMs: number | null = null;
  #anchor: Uint8Array[] = [];
  #long: LongReply | null = null;

  constructor(owner: BatchOwner) {
    this.#owner = owner;
  }

  /** Removes the units that have their replies, up to the first that has none. */
  takeAnswered(): Unit[] {
    const count = this.units.findIndex(({ reply }) => reply === null);
    return this.units.splice(0, count < 0 ? this.units.length : count);
  }

  get isFull(): boolean {
    return this.#isClosed || this.#commands >= BATCH_COMMANDS.value || this.bytes >= BATCH_BYTES.value;
  }

  addAnswered(unit: Unit): void {
    this.units.push(unit);
    this.#commands++;
    this.bytes += unit.reply?.length ?? 0;
    this.heldBytes += unit.reply?.length ?? 0;
  }

  /** Returns false if the unit must wait for the next batch. */
  add(unit: Unit): boolean {
    // It may block, and the replies before it must not wait for that.
    if (!unit.isPlain && this.units.length > 0) return false;
    if (this.relayed.length > 0 && this.bytes + unit.bytes > BATCH_BYTES.value) return false;
    this.units.push(unit);
    this.relayed.push(unit);
    this.bytes += unit.bytes;
    this.heldBytes += unit.heldBytes;
    if (unit.mayWrite && !isBlocking(unit.last.command)) this.writtenBytes += unit.heldBytes;
    this.#commands += unit.commands.length;
    this.#isClosed = !unit.isPlain;
    return true;
  }

  get isBlocked(): boolean {
    return this.#waitsUntilMs !== null && isBlocking(this.#unanswered[0].last.command);
  }

  send(): void {
    const owner = this.#owner;
    const units = withReadsApart(this.#nextUnits());
    const [first] = units;
    const commands = units.length === 1 ? first.commands : units.flatMap((unit) => unit.commands);
    const input = commands.length === 1 ? commands[0].bytes : joinInSlab(commands.map(({ bytes }) => bytes));
    const value: Fields<'relay'> = { input, ...owner.state };
    witness?.onRelaying(
      owner,
      commands.map(({ number }) => number),
      value,
    );
    if (first.watched.length > 0) value.watched = [...first.watched];
    if (this.#anchor.length > 0) value.anchor = this.#anchor;
    const waitMs = this.#waitMsOf(first);
    if (waitMs > 0) value.spareMs = owner.timeoutMs;
    const readLevel = {
      timeoutMs: owner.timeoutMs + waitMs,
      key: first.keys?.[0] ?? units.find(({ keys }) => keys?.length)?.keys?.[0] ?? ANY_KEY,
      onlyReads: !units.some(({ mayWrite, mayPublish }) => mayWrite || mayPublish),
      amend: (answer: Relayed) => this.#amended(value, units, answer),
      isUnrepeatable: first.last.command.verb === 'task' && !isRepeatable(first.last.command),
      isProgress: ({ message }: { readonly message: string }) => this.#waitsForIndex(first, message),
      onSend: this.#namingLagging(value, units),
      pieces: this,
    };
    const call = owner.engine.call({ case: 'relay', value }, readLevel, (outcome) => {
      try {
        this.#onOutcome(units, outcome);
      } catch (error) {
        if (!containDefect(error, 'reply')) throw error;
        owner.evict();
      }
    });
    this.#call ??= call;
  }

  /** Ends a wait now. The node answers with an element if it has taken one. */
  unblock(): void {
    this.#waitsUntilMs = this.#owner.clock.monotonicMs();
    this.#call?.restartTimeout(this.#owner.timeoutMs);
    this.#call?.repeat();
  }

  cancel(): void {
    this.#call?.cancel();
  }

  /** Keeps the response if it is a piece of the first unit's reply. The client gets none before the last, so the call can be repeated. */
  takePiece({ status, replies }: Relayed): boolean {
    const call = this.#call;
    if (status !== RelayStatus.PIECE || call === null) return false;
    const [piece] = replies;
    if (this.#long?.attempt !== call.attempts) {
      const furthestBytes = this.#long?.furthestBytes ?? 0;
      this.#dropPieces();
      this.#long = { attempt: call.attempts, pieces: [], bytes: 0, furthestBytes };
    }
    const long = this.#long;
    long.pieces.push(piece);
    long.bytes += piece.length;
    // Only progress earns more time, or an answer that always ends early would be repeated for ever.
    if (long.bytes > long.furthestBytes) call.restartTimeout(this.#owner.timeoutMs);
    long.furthestBytes = Math.max(long.furthestBytes, long.bytes);
    const refusal = this.#owner.holdPieces(piece.length);
    // A write has taken effect, so its reply cannot be refused.
    if (refusal === null || this.#unanswered[0].mayWrite) return true;
    call.cancel();
    this.#dropPieces();
    this.#onOutcome([this.#unanswered[0]], {
      ok: true,
      value: create(RelayedSchema, { replies: [refusal] }),
    });
    return true;
  }

  /** Each attempt names the lagging messages anew, since it may go to a successor. */
  #namingLagging(value: Fields<'relay'>, units: readonly Unit[]): (() => void) | undefined {
    const { lagging, engine, clock } = this.#owner;
    if (lagging === null || this.#anchor.length > 0) return undefined;
    // A script's source need not show that it publishes.
    if (!units.some(({ mayPublish, sources }) => mayPublish || sources.length > 0)) return undefined;
    return () => {
      value.anchor = lagging.anchorAt(clock.monotonicMs(), engine.map.cluster);
    };
  }

  #dropPieces(): void {
    if (this.#long !== null) this.#owner.holdPieces(-this.#long.bytes);
    this.#long = null;
  }

  #nextUnits(): readonly Unit[] {
    if (this.#unanswered.length === 1) return this.#unanswered;
    if (this.#singles > 0) return [this.#unanswered[0]];
    const units = firstRunIfFew(this.#unanswered, this.#owner.engine.map);
    const reads = units.reduce((count, { mayWrite }) => count + Number(!mayWrite), 0);
    if (reads * this.#owner.readBytes <= KEPT_READ_BYTES_MAX.value) return units;
    const end = units.findIndex(({ mayWrite }) => mayWrite !== units[0].mayWrite);
    return end < 0 ? units : units.slice(0, end);
  }

  #waitMsOf({ commands: [{ command }] }: Unit): number {
    if (command.verb !== 'ask' || command.waitMs === 0) return 0;
    const nowMs = this.#owner.clock.monotonicMs();
    this.#waitsUntilMs ??= nowMs + command.waitMs;
    const leftMs = Math.max(1, this.#waitsUntilMs - nowMs);
    return isBlocking(command) ? Math.min(leftMs, WAIT_MS_MAX.value) : leftMs;
  }

  #waitsForIndex({ last: { command } }: Unit, message: string): boolean {
    if (command.verb !== 'ask' || !hasReason(decodedError('unavailable', message), 'index-behind'))
      return false;
    const nowMs = this.#owner.clock.monotonicMs();
    this.#waitsUntilMs ??= nowMs + indexWaitMsOf(command.request);
    return nowMs < this.#waitsUntilMs;
  }

  #amended(value: Fields<'relay'>, units: readonly Unit[], { status, anchor }: Relayed) {
    if (status === RelayStatus.NEEDS_SOURCES && value.sources === undefined) {
      sometimes('a proxy gives a node its scripts');
      value.sources = [...new Set(units.flatMap(({ sources }) => sources))];
    } else if (status === RelayStatus.ANCHORED && value.anchor === undefined) {
      this.#anchor = anchor.map((bytes) => bytes.slice());
      value.anchor = this.#anchor;
    } else return null;
    return { case: 'relay', value } as const;
  }

  #onOutcome(units: readonly Unit[], outcome: Outcome<Relayed>): void {
    const owner = this.#owner;
    if (outcome.ok && this.#long !== null && this.#long.attempt === this.#call?.attempts)
      units[0].pieces = this.#long.pieces;
    this.#dropPieces();
    this.#call = null;
    if (!outcome.ok || (outcome.value.status === RelayStatus.SINGLY && units.length === 1)) {
      this.#waitsUntilMs = null;
      const error = outcome.ok
        ? new DriverError('INVALID', 'a node cannot execute this transaction')
        : outcome.error;
      owner.onBatchDone({ error, units: this.#unanswered, sent: units.length });
      return;
    }
    const { status, replies, anchor } = outcome.value;
    if (anchor.length > 0 && status !== RelayStatus.ANCHORED) {
      owner.lagging ??= new LaggingMessages();
      owner.lagging.add(anchor, owner.clock.monotonicMs(), owner.engine.map.cluster);
    }
    const isWaiting =
      status === RelayStatus.TIMED_OUT && owner.clock.monotonicMs() < (this.#waitsUntilMs ?? 0);
    if (status === RelayStatus.SINGLY) {
      sometimes('a proxy sends commands singly that failed together');
      this.#singles = units.length;
    } else if (!isWaiting) {
      const answered = this.#take(units, replies);
      owner.onRelayed(outcome.value);
      if (answered === 1 && !units[0].isPlain) owner.onAnswered(units[0], outcome.value);
      this.#unanswered = this.#unanswered.slice(answered);
      this.#singles = Math.max(0, this.#singles - answered);
      this.#waitsUntilMs = null;
    }
    if (this.#unanswered.length === 0) owner.onBatchDone(null);
    else if (isWaiting || status === RelayStatus.SINGLY) this.send();
    else owner.onProgress();
  }

  /** Gives the units their replies, and returns how many have one. */
  #take(units: readonly Unit[], replies: readonly Uint8Array[]): number {
    let [next, count, longestRead] = [0, 0, 0];
    for (const unit of units) {
      const end = next + unit.commands.length;
      if (end > replies.length) break;
      unit.reply = replies[end - 1];
      // The proxy has told the client that these commands were queued. So EXEC says which one the node has refused.
      if (end - next > 1 && unit.reply[0] === MINUS)
        unit.reply = replies.slice(next, end).find(isError) ?? unit.reply;
      if (!unit.mayWrite) longestRead = Math.max(longestRead, unit.replyBytes);
      next = end;
      count++;
    }
    if (longestRead > 0) this.#owner.readBytes = Math.max(longestRead, this.#owner.readBytes >> 1);
    return count;
  }
}

/** The units for the first shard, or all if they change their shard often. A unit that names no key fits any. */
function firstRunIfFew(units: readonly Unit[], map: Engine['map']): readonly Unit[] {
  if (!map.isSplit) return units;
  let [runs, end] = [0, units.length];
  let last: number | null = null;
  for (const [at, unit] of units.entries()) {
    const shard = unit.shardIn(map);
    if (shard === null || shard === last) continue;
    last = shard;
    if (++runs >= RUNS_MIN.value) return units;
    if (runs === 2) end = at;
  }
  return units.slice(0, end);
}

/**
 * A call that does not write keeps no answers, and a repeat may answer fewer of its reads. A message after those would go out again
 * in another call, under another id. So reads and messages get separate calls.
 */
function withReadsApart(units: readonly Unit[]): readonly Unit[] {
  if (!units.some(({ mayPublish }) => mayPublish)) return units;
  const publishes = ({ commands }: Unit): boolean =>
    commands.some(({ command }) => command.verb === 'publish');
  const writes = ({ commands }: Unit): boolean =>
    commands.some(({ command }) => command.verb === 'ask' && isWrite(command.request));
  const end = units.findIndex((unit) => publishes(unit) !== publishes(units[0]));
  return end < 0 || units.some(writes) ? units : units.slice(0, end);
}

export function isError(reply: Uint8Array | null): boolean {
  return reply?.[0] === MINUS;
}
