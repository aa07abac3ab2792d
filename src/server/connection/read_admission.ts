/**
 * Decides which connections may go on while the memory for clients is tight, or while bulk waits for credit
 * (`write_admission.ts`). The others stop reading, as TCP intends, and get no error. A connection with little input is never affected.
 *
 * A connection with more needs a **permit**, and keeps it until a batch of its commands is answered. Permits are given in order of
 * arrival, a few at a time. While memory is full only the oldest permit counts. So the oldest partial command or transaction can
 * always finish, and each pause waits for something that drains without the paused client's help.
 *
 * A connection is refused only if it has waited past its deadline and there is still no room, or there is no room even to wait.
 */
import { sometimes } from '../../base/rare.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { BULK_BYTES } from './write_admission.ts';

/** Each connection may use this much even while memory is full. */
export const ALLOWANCE_BYTES = 16 * 1024;
/** The socket reads ahead about this much before a pause takes effect. */
const PAUSED_BYTES = 128 * 1024;
const PERMITS_MAX = 8;
/** Executing commands takes several times their memory again. So no permit counts while this much input executes. */
const EXECUTING_BYTES_MAX = 32 * 1024 * 1024;
/** Those who have a permit may be slow to send. So one more gets a permit at this interval, unless memory is full. */
const TICK_MS = 100;
/** A connection that has sent nothing for so many ticks loses its permit, unless memory is full. */
const SILENT_TICKS_MAX = 2;

export interface Reader {
  /** The memory of the commands that it has received and not answered. */
  readonly inputBytes: number;
  /** Its commands are executing, so their memory drains by itself. */
  readonly isBusy: boolean;
  /** Its pause may be over. */
  wake(): void;
}

export interface Pressure<R> {
  /** From the lowest pressure to the highest. The first concerns only connections with bulk. */
  readonly isBacklogged: boolean;
  readonly isTight: boolean;
  readonly allowsOneReader: boolean;
  readonly isFull: boolean;
  readonly hasNoRoomToWait: boolean;
  count(reader: R): void;
  /** Counts all connections again, and closes those that have stalled. */
  review(): void;
}

interface Place {
  readonly deadlineMs: number;
  isPaused: boolean;
  executingBytes: number;
  /** It is paused with input to come, which its socket reads ahead. */
  isCounted: boolean;
  /** The ticks since it last asked. */
  silentTicks: number;
}

export class ReadAdmission<R extends Reader> {
  /** The input of the connections here that are executing. */
  executingBytes = 0;
  #paused = 0;
  #counted = 0;
  readonly #permits = new Map<R, Place>();
  readonly #waiting = new Map<R, Place>();
  /** They read without a permit, and are refused while memory is full or much input executes. */
  readonly #late = new Set<R>();
  readonly #memory: Pressure<R>;
  readonly #clock: Clock;
  readonly #waitMs: number;
  /** Both end with the last place, so that a node or proxy whose clients have left holds no timer. */
  #tickTimer: Timer | null = null;
  #reviewTimer: Timer | null = null;

  /** @param waitMs How long a connection waits for its permit. */
  constructor(memory: Pressure<R>, clock: Clock, waitMs: number) {
    this.#memory = memory;
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  /** What the sockets of the paused connections hold. */
  get pausedBytes(): number {
    return PAUSED_BYTES * this.#counted;
  }

  /** Whether the connection may read, and start its next commands. Otherwise it is woken later. */
  admits(reader: R): boolean {
    if (reader.inputBytes <= ALLOWANCE_BYTES) {
      if (this.#hasAny) this.#remove(reader);
      return true;
    }
    if (this.#late.has(reader)) return true;
    this.#memory.count(reader);
    const place = this.#placeOf(reader) ?? this.#join(reader);
    if (place === null) return true;
    const executingBytes = reader.isBusy ? reader.inputBytes : 0;
    if (executingBytes < place.executingBytes) this.#planReview();
    this.executingBytes += executingBytes - place.executingBytes;
    place.executingBytes = executingBytes;
    place.silentTicks = 0;
    this.#setPaused(place, !this.#mayGoOn(reader));
    if (place.isPaused) sometimes('a connection waits for a permit');
    return !place.isPaused;
  }

  /** Whether the connection's long commands get `overloaded`. */
  refuses(reader: R): boolean {
    const memory = this.#memory;
    // Many become late together. Each would decode its transaction, only to be refused for lack of credit.
    if (this.#late.size > 0 && this.#late.has(reader))
      return memory.allowsOneReader || this.executingBytes >= EXECUTING_BYTES_MAX;
    return memory.isFull && memory.hasNoRoomToWait && this.#placeOf(reader) === undefined;
  }

  isPaused(reader: R): boolean {
    return this.#placeOf(reader)?.isPaused === true;
  }

  /** A batch of the connection is answered, or it has closed. With more input it goes to the end of the line. */
  leave(reader: R): void {
    if (!this.#hasAny) return;
    if (this.isPaused(reader)) this.#clock.later(() => reader.wake());
    this.#remove(reader);
  }

  get #hasAny(): boolean {
    return this.#permits.size + this.#waiting.size + this.#late.size > 0;
  }

  #placeOf(reader: R): Place | undefined {
    return this.#permits.get(reader) ?? this.#waiting.get(reader);
  }

  /** Null if it needs no place, or gets none. */
  #join(reader: R): Place | null {
    const memory = this.#memory;
    const isHeavy = Math.max(reader.inputBytes, this.executingBytes) >= EXECUTING_BYTES_MAX;
    const isBehindBulk =
      reader.inputBytes >= BULK_BYTES && (isHeavy || this.#waiting.size > 0 || memory.isBacklogged);
    if (!memory.isTight && !isBehindBulk) return null;
    if (!reader.isBusy && memory.isFull && memory.hasNoRoomToWait) return null;
    const place = {
      deadlineMs: this.#clock.monotonicMs() + this.#waitMs,
      isPaused: false,
      executingBytes: 0,
      isCounted: false,
      silentTicks: 0,
    };
    (this.#waiting.size === 0 && this.#hasFreePermit() ? this.#permits : this.#waiting).set(reader, place);
    this.#planTick();
    return place;
  }

  #hasFreePermit(): boolean {
    const { isBacklogged, isTight, allowsOneReader } = this.#memory;
    return (!isBacklogged && !isTight) || this.#permits.size < (allowsOneReader ? 1 : PERMITS_MAX);
  }

  #mayGoOn(reader: R): boolean {
    if (!this.#permits.has(reader) || this.executingBytes >= EXECUTING_BYTES_MAX) return false;
    return !this.#memory.allowsOneReader || this.#permits.keys().next().value === reader;
  }

  #setPaused(place: Place, isPaused: boolean): void {
    this.#paused += Number(isPaused) - Number(place.isPaused);
    place.isPaused = isPaused;
    const isCounted = isPaused && place.executingBytes === 0;
    this.#counted += Number(isCounted) - Number(place.isCounted);
    place.isCounted = isCounted;
  }

  #remove(reader: R): void {
    this.#late.delete(reader);
    const place = this.#placeOf(reader);
    if (place === undefined) return;
    this.#setPaused(place, false);
    this.executingBytes -= place.executingBytes;
    this.#permits.delete(reader);
    this.#waiting.delete(reader);
    if (this.#permits.size + this.#waiting.size > 0) {
      this.#planReview();
      return;
    }
    this.#tickTimer?.cancel();
    this.#reviewTimer?.cancel();
    this.#tickTimer = null;
    this.#reviewTimer = null;
  }

  #planReview(): void {
    if (this.#reviewTimer !== null || this.#paused === 0) return;
    // After a timer the sockets are read, so each new permit shows its memory before the next is given.
    this.#reviewTimer = this.#clock.after(0, () => {
      this.#reviewTimer = null;
      this.#review();
    });
  }

  #review(): void {
    if (this.#hasFreePermit() && this.#givePermit()) this.#planReview();
    for (const [reader, { isPaused }] of [...this.#permits])
      if (isPaused && this.#mayGoOn(reader)) reader.wake();
  }

  #givePermit(): boolean {
    for (const [reader, place] of this.#waiting) {
      this.#waiting.delete(reader);
      this.#permits.set(reader, place);
      return true;
    }
    return false;
  }

  #planTick(): void {
    if (this.#tickTimer !== null || this.#permits.size + this.#waiting.size === 0) return;
    this.#tickTimer = this.#clock.after(TICK_MS, this.#onTick);
  }

  readonly #onTick = (): void => {
    this.#tickTimer = null;
    if (this.#paused > 0) this.#memory.review();
    for (const [reader, place] of this.#memory.isFull ? [] : this.#permits)
      if (!place.isPaused && !reader.isBusy && ++place.silentTicks > SILENT_TICKS_MAX) this.#remove(reader);
    if (!this.#memory.allowsOneReader) this.#givePermit();
    this.#review();
    const nowMs = this.#clock.monotonicMs();
    for (const [reader, { isPaused, deadlineMs }] of [...this.#permits, ...this.#waiting]) {
      if (!isPaused || reader.isBusy || nowMs < deadlineMs || !this.isPaused(reader)) continue;
      this.#remove(reader);
      this.#late.add(reader);
      reader.wake();
    }
    this.#planTick();
  };
}
