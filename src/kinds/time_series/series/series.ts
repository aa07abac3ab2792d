/**
 * A time series, opened for one command. Its first tree has the chunks (`chunks.ts`), and its second the labels, rules and source
 * (`properties.ts`), each under one letter. The latest samples are the **tail** (`tail.ts`), which is empty only if the series is. The
 * `extra` of the head is:
 *
 *     varint  (32 with a horizon) + 4 * policy + (2 if a double follows) + (1 if uncompressed); then perhaps the double `ignoredChange`
 *     varint  retention, chunk size, `ignoredMs`, stored samples, `#trimMs`, perhaps the horizon, samples in the tail, last time
 *     rest    the tail
 *
 * Retention sets a **horizon**. Samples before it are hidden at once, and each write frees a few of their chunks. Before the horizon
 * moves back they are all deleted, so what a series shows never depends on where its chunks begin.
 *
 * A write counts retention back from the **present** sample: the latest one that is not later than the write's log entry. So a sample
 * with a wrong time in the future ends no others, and old history stays however long ago it ends. The head stores that horizon, since
 * time alone must not move it. A series that has had no write with `knowsPresent` counts back from its last sample.
 */

import { size } from '../../../base/sizes.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../../kv/records/live_keys.ts';
import type { StoredValue } from '../../../kv/records/stored_value.ts';
import { toWallMs } from '../../../kv/records/wall_time.ts';
import type { OfKey } from '../../../kv/requests/request.ts';
import { DONE, type Work } from '../../../kv/work.ts';
import { extraOf } from '../../collection/collection_head.ts';
import { LAYOUTS, StoredCollection } from '../../collection/stored_collection.ts';
import { Chunks, deleteSamples } from './chunks.ts';
import { FieldReader } from './field_reader.ts';
import { decodeLabels, decodeRules, encodeLabels, encodeRules, type Label, type Rule } from './properties.ts';
import { countBefore, type Sample, type Samples, sliceOf, writeDouble } from './samples.ts';
import { DEFAULT_SETTINGS, POLICIES, type Policy, resolveDuplicate, type Settings } from './settings.ts';
import { Tail } from './tail.ts';

/** The answer of TYPE, and the name of the type in Redis' files. */
export const SERIES_TYPE = 'TSDB-TYPE';
export const SERIES_LAYOUT = LAYOUTS[SERIES_TYPE];
export const NO_SERIES = 'TSDB: the key does not exist';

// These decide what a log entry writes, so their normal values must never change.
const TAIL_SAMPLES = size('series-tail-samples', 32, 3);
const TRIMMED_CHUNKS = size('series-trimmed-chunks', 64, 2);
const TRIMMED_CHUNKS_BY_ALTER = size('series-altered-chunks', 4096, 3);

const [LABELS, RULES, SOURCE] = ['l', 'r', 's'].map(utf8);
const EMPTY: Uint8Array = new Uint8Array(0);
const HAS_HORIZON = 32;

/** A write of samples or of the retention. */
export interface TimedWrite {
  /** Retention counts back from the present sample, and rules sum up each bucket once (`rules/compaction.ts`). */
  readonly knowsPresent?: boolean | undefined;
}

/** The time of the log entry, on the scale of samples. */
export function entryTime({ state }: LiveKeys): number {
  return Math.floor(toWallMs(state, state.nowMs));
}

export type Outcome = 'appended' | 'upserted' | 'ignored' | 'too-old' | 'blocked';

export class Series {
  readonly chunks: Chunks;
  readonly #keys: LiveKeys;
  readonly #stored: StoredCollection;
  readonly #tail: Tail;
  #settings: Settings;
  /** With the hidden ones. */
  #count = 0;
  /** The start of what follows the first chunk, which can go once the horizon is there. 0 without chunks. */
  #trimMs = 0;
  /** Whether `#trimMs` may be out of date. */
  #isRearranged = false;
  /** Null if it follows the last sample. */
  #horizonMs: number | null = null;
  /** The time of the present sample, or 0 if there is none. Null until it is needed. */
  #presentMs: number | null = null;

  /** @param settings For a new series. */
  constructor(keys: LiveKeys, stored: StoredCollection, settings = DEFAULT_SETTINGS) {
    this.#keys = keys;
    this.#stored = stored;
    if (stored.extra.length === 0) {
      this.#settings = settings;
      this.chunks = new Chunks(stored.members, settings);
      this.#tail = new Tail(EMPTY, 0, 0, 0);
      return;
    }
    const reader = new FieldReader(stored.extra);
    const flags = reader.varint();
    this.#settings = {
      policy: POLICIES[(flags % HAS_HORIZON) >> 2],
      isCompressed: (flags & 1) === 0,
      ignoredChange: flags & 2 ? reader.double() : 0,
      retentionMs: reader.varint(),
      chunkBytes: reader.varint(),
      ignoredMs: reader.varint(),
    };
    this.chunks = new Chunks(stored.members, this.#settings);
    this.#count = reader.varint();
    this.#trimMs = reader.varint();
    if (flags & HAS_HORIZON) this.#horizonMs = reader.varint();
    const tailCount = reader.varint();
    const lastMs = reader.varint();
    this.#tail = new Tail(stored.extra, reader.offset, tailCount, lastMs);
  }

  /** Null if the key is missing. @throws WrongType */
  static find(keys: LiveKeys, key: OfKey): Series | null {
    const stored = StoredCollection.find(keys, key, SERIES_LAYOUT);
    return stored && new Series(keys, stored);
  }

  /** @throws Refused if the key is missing, WrongType */
  static existing(keys: LiveKeys, key: OfKey): Series {
    const series = Series.find(keys, key);
    if (series === null) throw new Refused(NO_SERIES);
    return series;
  }

  /** @param found The key's value, which is a series. */
  static of(keys: LiveKeys, key: OfKey, found: StoredValue): Series {
    return new Series(keys, new StoredCollection(keys, key, SERIES_LAYOUT, found));
  }

  /** Saving it replaces whatever the key holds. */
  static create(keys: LiveKeys, key: OfKey, settings: Settings): Series {
    return new Series(keys, StoredCollection.create(keys, key, SERIES_LAYOUT), settings);
  }

  get settings(): Settings {
    return this.#settings;
  }

  /** Call it before `alter`, `add`, `put`, `load` or `delete`. */
  prepare({ knowsPresent }: TimedWrite): Work<void> {
    const horizonMs = this.#horizonMs;
    if (horizonMs === null && knowsPresent === true) {
      // What a last sample in the future has hidden comes back, unless it is freed.
      this.#horizonMs = 0;
      this.#horizonMs = this.#dueHorizon();
    } else if (horizonMs && horizonMs + this.#settings.retentionMs > entryTime(this.#keys))
      // The clocks were set back.
      return this.#retreat(horizonMs);
    return DONE;
  }

  /** Where the present sample puts the horizon. */
  #dueHorizon(): number {
    const { retentionMs } = this.#settings;
    if (retentionMs === 0) return 0;
    this.#presentMs ??= this.#findPresent();
    return Math.max(0, this.#presentMs - retentionMs);
  }

  #findPresent(): number {
    const [lastMs, nowMs] = [this.last?.ms ?? 0, entryTime(this.#keys)];
    if (lastMs <= nowMs) return lastMs < this.horizonMs ? 0 : lastMs;
    const [samples] = this.read(0, nowMs, -1);
    return samples?.times[0] ?? 0;
  }

  /** Call it after a sample was written. */
  #advance(ms: number): void {
    if (this.#horizonMs === null || this.#settings.retentionMs === 0) return;
    if (this.#presentMs !== null && ms <= entryTime(this.#keys))
      this.#presentMs = Math.max(this.#presentMs, ms);
    this.#horizonMs = Math.max(this.#horizonMs, this.#dueHorizon());
  }

  /** Moves the horizon back from there, if the sample that had set it is gone or lies in the future. */
  *#retreat(horizonMs: number): Work<void> {
    this.#presentMs = null;
    if (this.#horizonMs !== null) this.#horizonMs = Math.min(horizonMs, this.#dueHorizon());
    if (this.horizonMs < horizonMs) yield* this.#deleteStored(0, horizonMs - 1);
  }

  *alter(settings: Settings): Work<void> {
    const { horizonMs } = this;
    this.#settings = settings;
    if (this.#horizonMs !== null) this.#horizonMs = this.#dueHorizon();
    if (this.horizonMs < horizonMs) yield* this.#deleteStored(0, horizonMs - 1);
    else yield* this.#trim(TRIMMED_CHUNKS_BY_ALTER.value);
  }

  get labels(): readonly Label[] {
    return decodeLabels(this.labelBytes);
  }

  set labels(labels: readonly Label[]) {
    this.#setProperty(LABELS, labels.length === 0 ? null : encodeLabels(labels));
  }

  get labelBytes(): Uint8Array {
    return this.#stored.trees[1].get(LABELS) ?? EMPTY;
  }

  get hasRules(): boolean {
    const properties = this.#stored.trees[1];
    return properties.size > 0 && properties.has(RULES);
  }

  /** Whether it names another key, even by a dead link. */
  get isLinked(): boolean {
    return this.hasRules || this.source !== null;
  }

  /** Each call decodes them anew. */
  get rules(): readonly Rule[] {
    return decodeRules(this.#stored.trees[1].get(RULES) ?? EMPTY);
  }

  set rules(rules: readonly Rule[]) {
    this.#setProperty(RULES, rules.length === 0 ? null : encodeRules(rules));
  }

  /** The key of the series whose rule writes this one. */
  get source(): Uint8Array | null {
    return this.#stored.trees[1].get(SOURCE);
  }

  set source(key: Uint8Array | null) {
    this.#setProperty(SOURCE, key);
  }

  #setProperty(name: Uint8Array, value: Uint8Array | null): void {
    if (value === null) this.#stored.trees[1].delete(name);
    else this.#stored.trees[1].set(name, value);
  }

  get last(): Sample | null {
    return this.#tail.last;
  }

  /** The earliest time that a sample may have. */
  get horizonMs(): number {
    const { retentionMs } = this.#settings;
    return retentionMs === 0 ? 0 : (this.#horizonMs ?? Math.max(0, (this.last?.ms ?? 0) - retentionMs));
  }

  /** The time of the first sample, even if it is hidden. 0 if there is none. */
  get firstStoredMs(): number {
    return this.chunks.size > 0 ? this.chunks.startOf(0) : (this.tail.times[0] ?? 0);
  }

  /** The samples that are in no chunk, with hidden ones. The caller must not change them. */
  get tail(): Samples {
    return this.#tail.samples;
  }

  /** The number of samples from the horizon on. */
  *count(): Work<number> {
    const { horizonMs, chunks } = this;
    if (horizonMs === 0) return this.#count;
    const rank = chunks.rankAt(horizonMs);
    const inChunks =
      rank < 0 ? 0 : (yield* chunks.countIn(0, rank)) + countBefore(chunks.samplesOf(rank), horizonMs);
    return this.#count - inChunks - countBefore(this.tail, horizonMs);
  }

  add(ms: number, given: number, policy = this.#settings.policy): Outcome {
    const { last } = this;
    if (last !== null && policy === 'last' && this.#isNegligible(last, ms, given)) return 'ignored';
    return this.put(ms, given, policy);
  }

  /** Adds a sample whatever IGNORE says. */
  put(ms: number, given: number, policy: Policy): Outcome {
    // A request loses the sign of -0 on its way through the log, so no replica may keep it.
    const value = given + 0;
    const { last } = this;
    if (last !== null && ms <= last.ms)
      return ms < this.horizonMs ? 'too-old' : this.#upsert(ms, value, policy);
    if (this.#tail.count >= TAIL_SAMPLES.value) this.#compressTail(this.#tail.count);
    this.#tail.append(ms, value);
    this.#count++;
    this.#advance(ms);
    return 'appended';
  }

  /** Appends those of the samples that are later than the last one. They must be in order. */
  load(samples: Samples): void {
    const from = countBefore(samples, (this.last?.ms ?? -1) + 1);
    for (let at = from; at < samples.times.length; at++)
      this.#tail.append(samples.times[at], samples.values[at] + 0);
    this.#count += samples.times.length - from;
    if (this.#tail.count > TAIL_SAMPLES.value) this.#compressTail(this.#tail.count - 1);
    this.#presentMs = null;
    this.#advance(0);
  }

  #isNegligible(last: Sample, ms: number, value: number): boolean {
    const { ignoredMs, ignoredChange } = this.#settings;
    return ms >= last.ms && ms - last.ms <= ignoredMs && Math.abs(value - last.value) <= ignoredChange;
  }

  #upsert(ms: number, value: number, policy: Policy): Outcome {
    const { chunks, tail } = this;
    const isInTail = ms >= tail.times[0] || chunks.size === 0;
    const rank = isInTail ? -1 : Math.max(0, chunks.rankAt(ms));
    const samples = isInTail ? tail : chunks.samplesOf(rank);
    const at = countBefore(samples, ms);
    if (samples.times[at] === ms) {
      const resolved = resolveDuplicate(policy, samples.values[at], value);
      if (resolved === null) return 'blocked';
      samples.values[at] = resolved;
    } else {
      samples.times.splice(at, 0, ms);
      samples.values.splice(at, 0, value);
      this.#count++;
    }
    if (!isInTail) {
      chunks.replace(rank, samples);
      this.#isRearranged = true;
    } else if (this.#tail.count > TAIL_SAMPLES.value) this.#compressTail(TAIL_SAMPLES.value);
    this.#advance(ms);
    return 'upserted';
  }

  /** Moves the first so many samples of the tail into chunks. */
  #compressTail(count: number): void {
    const { tail, chunks } = this;
    this.#isRearranged ||= chunks.size < 2;
    chunks.append(sliceOf(tail, 0, count));
    this.#tail.samples = sliceOf(tail, count);
  }

  /** Returns the number of deleted samples. Both times are included. */
  *delete(fromMs: number, toMs: number): Work<number> {
    const { horizonMs } = this;
    const count = yield* this.#deleteStored(Math.max(fromMs, horizonMs), toMs);
    yield* this.#retreat(horizonMs);
    return count;
  }

  *#deleteStored(fromMs: number, toMs: number): Work<number> {
    if (fromMs > toMs) return 0;
    const { chunks } = this;
    const count = deleteSamples(this.tail, fromMs, toMs) + (yield* chunks.delete(fromMs, toMs));
    this.#count -= count;
    this.#isRearranged = true;
    if (this.#tail.count === 0 && chunks.size > 0) {
      const samples = chunks.samplesOf(chunks.size - 1);
      chunks.replace(chunks.size - 1, sliceOf(samples, 0, -1));
      this.#tail.samples = sliceOf(samples, -1);
    }
    return count;
  }

  /**
   * The samples between two times, both included, a chunk at a time. The caller owns them, and must not change the series meanwhile.
   * @param horizonMs One that the series has had since it was opened. Only `save` frees what added samples have hidden.
   */
  *read(
    fromMs: number,
    toMs: number,
    direction: 1 | -1 = 1,
    horizonMs = this.horizonMs,
  ): Generator<Samples, void, void> {
    const { chunks, tail } = this;
    const startMs = Math.max(fromMs, horizonMs);
    if (tail.times.length === 0 || startMs > toMs) return;
    // The tail has the rank after the last chunk.
    const rankAt = (ms: number): number => (ms >= tail.times[0] ? chunks.size : chunks.rankAt(ms));
    const [first, last] = [Math.max(0, rankAt(startMs)), rankAt(toMs)];
    for (let rank = direction === 1 ? first : last; rank >= first && rank <= last; rank += direction) {
      let samples = rank === chunks.size ? tail : chunks.samplesOf(rank);
      if (rank === first || rank === last)
        samples = sliceOf(samples, countBefore(samples, startMs), countBefore(samples, toMs + 1));
      if (direction === -1) for (const column of [samples.times, samples.values]) column.reverse();
      // A read in pieces has its own view of the store, so nothing waits for it, and it may pass any number of chunks.
      if (this.#keys.listing !== null) this.#keys.touchedBytes = 0;
      else this.#keys.touchedBytes += samples.times.length;
      if (samples.times.length > 0) yield samples;
    }
  }

  /** Whether the chunks agree with the head, after a repair may have brought older nodes back. */
  isSound(): boolean {
    let [count, lastMs] = [0, -1];
    for (let rank = 0; rank <= this.chunks.size; rank++) {
      const { times } = rank < this.chunks.size ? this.chunks.samplesOf(rank) : this.tail;
      if (times[0] <= lastMs) return false;
      count += times.length;
      lastMs = times[times.length - 1];
    }
    return count === this.#count;
  }

  takeCost(): number {
    return this.chunks.tree.takeCost();
  }

  /** Call it once, after all checks. */
  save(): Work<void> {
    this.#updateTrimTime();
    return this.#trimMs > 0 && this.#trimMs <= this.horizonMs ? this.#trimAndWrite() : this.#write();
  }

  *#trimAndWrite(): Work<void> {
    yield* this.#trim(TRIMMED_CHUNKS.value);
    this.#updateTrimTime();
    yield* this.#write();
  }

  /** Frees chunks that lie before the horizon. */
  *#trim(chunksMax: number): Work<void> {
    const { chunks, horizonMs } = this;
    if (chunks.size === 0) return;
    const passed = this.tail.times[0] <= horizonMs ? chunks.size : Math.max(0, chunks.rankAt(horizonMs));
    const freed = Math.min(passed, chunksMax);
    this.#count -= yield* chunks.countIn(0, freed);
    yield* chunks.tree.removeRange(0, freed);
    this.#isRearranged = true;
  }

  #updateTrimTime(): void {
    if (!this.#isRearranged) return;
    const { chunks } = this;
    if (chunks.size === 0) this.#trimMs = 0;
    else this.#trimMs = chunks.size === 1 ? this.tail.times[0] : chunks.startOf(1);
    this.#isRearranged = false;
  }

  #write(): Work<void> {
    const { policy, isCompressed, ignoredChange, retentionMs, chunkBytes, ignoredMs } = this.#settings;
    const writer = new ByteWriter(this.#stored.extra.length + 48);
    const horizonMs = retentionMs === 0 ? null : this.#horizonMs;
    const flags = 4 * POLICIES.indexOf(policy) + (ignoredChange === 0 ? 0 : 2) + (isCompressed ? 0 : 1);
    writer.varint(horizonMs === null ? flags : HAS_HORIZON + flags);
    if (ignoredChange !== 0) writeDouble(writer, ignoredChange);
    writer.varint(retentionMs);
    writer.varint(chunkBytes);
    writer.varint(ignoredMs);
    writer.varint(this.#count);
    writer.varint(this.#trimMs);
    if (horizonMs !== null) writer.varint(horizonMs);
    writer.varint(this.#tail.count);
    writer.varint(this.last?.ms ?? 0);
    this.#tail.write(writer);
    this.#stored.extra = extraOf(writer.view(), 0, writer.length);
    return this.#stored.save();
  }
}
