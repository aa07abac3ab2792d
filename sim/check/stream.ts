/**
 * Checks a history while it grows and discards the checked part, so memory stays flat. The verdict equals that of
 * `checkCalls` on the whole history, but a failure can show only the operations still in memory.
 *
 * A scan joins all keys in its range, including keys not used yet. So each range has a name, through which a new key finds
 * its partition. Such a key was empty until then: an operation in flight on it would have prevented the cut.
 *
 * Program order across keys is checked only from the moment that an operation joins them. Use `declare` to join them
 * earlier.
 */
import { tookEffect, wasAnswered } from './check_calls.ts';
import { EmptyHistoryError } from './empty_history.ts';
import { type Call, isInRange, isObserver, keysAnswered, keysOf, type Op } from './model.ts';
import { type PartOptions, StreamPart } from './stream_part.ts';

export type StreamVerdict =
  | { readonly type: 'linearizable' }
  | {
      readonly type: 'not linearizable' | 'gave up';
      readonly keys: readonly string[];
      /** The calls that have not been checked and discarded yet, and those of unknown outcome. */
      readonly calls: readonly Call[];
      /** The keys' possible values before these calls. */
      readonly before: string;
    };

type Scan = Extract<Op, { type: 'scan' }>;

const NO_KEY = '\0';

const LINEARIZABLE: StreamVerdict = { type: 'linearizable' };

export class HistoryStream {
  readonly #options: PartOptions;
  /** By key. */
  readonly #parts = new Map<string, StreamPart>();
  /** The scanned ranges, by name. */
  readonly #ranges = new Map<string, Scan>();
  #addedCount = 0;
  #isAnyAnswered = false;

  constructor(options: PartOptions) {
    this.#options = options;
  }

  /** The number of operations in memory, including those of unknown outcome. */
  get size(): number {
    let size = 0;
    for (const part of this.#distinct()) size += part.held.length + part.open.length;
    return size;
  }

  /** The operations whose outcome is still unknown. */
  open(): Call[] {
    return this.#distinct().flatMap((part) => part.open);
  }

  /** Adds an operation that returned or was abandoned. It must not have returned before the last `advance`. */
  add(call: Call): void {
    this.#addedCount++;
    this.#isAnyAnswered ||= wasAnswered(call);
    if (!tookEffect(call)) return;
    const part = this.#partOf(this.#namesOf(call.op, keysAnswered(call.op, call.result)));
    // A read of unknown outcome constrains nothing.
    if (call.return !== null || !isObserver(call.op, call.result)) part.add(call);
  }

  /** Joins the keys of a future operation into one partition now. */
  declare(op: Op): void {
    this.#partOf(this.#namesOf(op, []));
  }

  /** Records that an operation of unknown outcome took effect by `at`, which is after the last `advance`. */
  settle(call: Call, at: number): void {
    const [key] = keysOf(call.op);
    this.#parts.get(key)?.settle(call, at);
  }

  /** Records that an operation of unknown outcome did not take effect and never will. */
  discard(call: Call): void {
    const [key] = keysOf(call.op);
    this.#parts.get(key)?.discard(call);
  }

  /** Records that an operation of unknown outcome can no longer take effect. If this returns false, retry later. */
  retire(call: Call): boolean {
    const [key] = keysOf(call.op);
    const part = this.#parts.get(key);
    return part?.retire(call) ?? true;
  }

  /** Whether the history so far allows the key to hold this value. */
  mayHold(key: string, value: string): boolean {
    return this.#parts.get(key)?.mayHold(key, value) ?? false;
  }

  /**
   * Checks and discards the operations that overlap nothing in flight.
   *
   * @param pending The operations in flight.
   * @param least The smallest piece to check. Defaults to the partition's own minimum.
   */
  advance(now: number, pending: Iterable<Pick<Call, 'op' | 'call'>>, least?: number): StreamVerdict {
    const busySince = this.#touchedBy(pending);
    for (const part of this.#distinct()) {
      const outcome = part.cut(this.#options, Math.min(now, busySince.get(part) ?? now), least);
      if (outcome !== 'found') return verdictOf(part, outcome);
    }
    return LINEARIZABLE;
  }

  /** Checks the remaining operations at the end of the history. @throws EmptyHistoryError if none was ever answered. */
  finish(): StreamVerdict {
    if (!this.#isAnyAnswered) throw new EmptyHistoryError(this.#addedCount);
    return this.finishPiece();
  }

  /** Like `finish`, for callers that make sure in another way that something was tested. */
  finishPiece(): StreamVerdict {
    for (const part of this.#distinct()) {
      const outcome = part.finish(this.#options);
      if (outcome !== 'found') return verdictOf(part, outcome);
    }
    return LINEARIZABLE;
  }

  /** For each partition with an operation in flight, the earliest call time of such an operation. */
  #touchedBy(pending: Iterable<Pick<Call, 'op' | 'call'>>): ReadonlyMap<StreamPart, number> {
    const since = new Map<StreamPart, number>();
    for (const { op, call } of pending) {
      const names =
        op.type === 'scan' ? this.#keysIn(op) : keysOf(op).flatMap((key) => [key, ...this.#rangesOf(key)]);
      for (const name of names) {
        const part = this.#parts.get(name);
        if (part !== undefined) since.set(part, Math.min(call, since.get(part) ?? call));
      }
    }
    return since;
  }

  /** The names of the keys and ranges that an operation joins. */
  #namesOf(op: Op, answered: readonly string[]): string[] {
    const names = new Set([...keysOf(op), ...answered]);
    if (op.type === 'scan') {
      names.add(this.#nameOf(op));
      for (const key of this.#keysIn(op)) names.add(key);
    }
    // An operation without keys, such as an empty transaction, still has an answer to check.
    if (names.size === 0) return [NO_KEY];
    for (const name of [...names]) {
      if (!this.#parts.has(name)) for (const range of this.#rangesOf(name)) names.add(range);
    }
    return [...names];
  }

  #keysIn(scan: Scan): string[] {
    return [...this.#parts.keys()].filter((name) => isKeyInRange(scan, name));
  }

  #nameOf(scan: Scan): string {
    const name = `\0${JSON.stringify([scan.prefix, scan.from, scan.to])}`;
    this.#ranges.set(name, scan);
    return name;
  }

  #rangesOf(key: string): string[] {
    const found: string[] = [];
    for (const [name, scan] of this.#ranges) if (isKeyInRange(scan, key)) found.push(name);
    return found;
  }

  #distinct(): StreamPart[] {
    return [...new Set(this.#parts.values())];
  }

  #partOf(keys: readonly string[]): StreamPart {
    let part = this.#parts.get(keys[0]);
    if (part === undefined) {
      part = new StreamPart(this.#options.pieceMin);
      this.#name(part, keys[0]);
    }
    for (const key of keys.slice(1)) {
      const other = this.#parts.get(key);
      if (other === part) continue;
      if (other === undefined) this.#name(part, key);
      else {
        part.absorb(other);
        for (const moved of other.keys) this.#parts.set(moved, part);
      }
    }
    return part;
  }

  #name(part: StreamPart, key: string): void {
    part.keys.add(key);
    this.#parts.set(key, part);
  }
}

/** Whether `name` is a key within the scan's range. It may also name another range, which never counts. */
function isKeyInRange(scan: Scan, name: string): boolean {
  return !name.startsWith(NO_KEY) && isInRange(scan, name);
}

function verdictOf(part: StreamPart, outcome: 'none' | 'gave up'): StreamVerdict {
  return {
    type: outcome === 'none' ? 'not linearizable' : 'gave up',
    keys: [...part.keys].filter((key) => !key.startsWith(NO_KEY)),
    calls: [...part.held, ...part.open],
    before: part.describePlaces(),
  };
}
