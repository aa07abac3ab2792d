/**
 * Makes an index agree with what a key holds now. It compares the document's entries with those that it has stored for the key, and
 * writes the difference. So it needs neither the old value nor the command.
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { equalBytes, utf8 } from '../../../codec/bytes.ts';
import { slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { pack } from '../../../kv/records/collections.ts';
import { type LiveKeys, Refused } from '../../../kv/records/live_keys.ts';
import { memberTimesOf, TIMED_TAG } from '../../../kv/records/member_times.ts';
import { NEVER, type StoredValue } from '../../../kv/records/stored_value.ts';
import { TIME_MS_MAX } from '../../../kv/requests/request.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { bytesOf, componentProblem } from '../../../vector/floats.ts';
import type { SearchIndex } from '../define/definition.ts';
import { type Field, type Schema, schemaOf } from '../define/schema.ts';
import type { Added } from '../postings/changes.ts';
import { FragmentCursor } from '../postings/fragments.ts';
import type { ListWriter } from '../postings/list_writer.ts';
import { type Counts, ENDING, idText, Part, type Records } from '../records.ts';
import { openDocument } from './document.ts';
import { type Entries, entriesOf } from './entries.ts';
import { countFailure } from './failures.ts';

/** Sets or removes a document's vector in the graph of a field. Returns whether the graph has it now. */
export type GraphWriter = (graph: number, id: number, vector: Uint8Array | null) => boolean;

/** Where an index's writes go. */
export interface IndexTarget {
  readonly records: Records;
  readonly counts: Counts;
  readonly lists: ListWriter;
  readonly writeGraph: GraphWriter;
}

const NO_ENTRIES: Omit<Entries, 'named'> = { length: 0, vectors: new Map() };
const EMPTY = new Uint8Array(0);
const ENTRIES_PER_PAUSE = 128;
/** In microseconds. It decides where runs end, so all replicas must have the same value. */
const PAUSE_COST = size('search-pause-cost', 256, 0);
const HEAD = Part.Head.charCodeAt(0);

export class IndexWriter {
  readonly #index: SearchIndex;
  readonly #records: Records;
  readonly #counts: Counts;
  readonly #lists: ListWriter;
  readonly #schema: Schema;
  readonly #keys: LiveKeys;
  readonly #writeGraph: GraphWriter;
  #hasChanged = false;
  #writes = 0;
  /** The cost of the writes since the last pause, in microseconds. */
  #cost = 0;

  constructor(index: SearchIndex, keys: LiveKeys, { records, counts, lists, writeGraph }: IndexTarget) {
    this.#index = index;
    this.#records = records;
    this.#counts = counts;
    this.#lists = lists;
    this.#schema = schemaOf(index, records);
    this.#keys = keys;
    this.#writeGraph = writeGraph;
  }

  /** Returns about how many bytes it has indexed. */
  *update(key: Uint8Array): Work<number> {
    const name = byteTextOf(key);
    const found = this.#keys.find(this.#index.bucket, key);
    let entries: Entries | null = null;
    let problem: string | null = null;
    try {
      entries = found && (yield* this.#entriesOf(key, found));
    } catch (error) {
      if (!(error instanceof Refused) || error.result.type !== 'error') throw error;
      problem = error.result.message;
    }
    const wasSkipped = this.#noteSkipped(name, problem);
    if (problem !== null) countFailure(this.#records, this.#schema, this.#keys.state, { key, why: problem });
    const hasFilter = this.#schema.filter !== null;
    const isLeftOut = problem !== null || (hasFilter && entries === null && found?.tag === TIMED_TAG);
    if (isLeftOut || wasSkipped || hasFilter)
      this.#noteLeftOut(name, found && isLeftOut ? dueTimeOf(found) : NEVER);
    const bytes = yield* this.#replace(name, entries);
    this.#cost += 4 * recordCost(key.length, bytes);
    if (this.#cost >= PAUSE_COST.value) yield* this.#pause();
    return bytes;
  }

  *save(): Work<void> {
    yield this.#cost;
    yield* this.#lists.flush('entry');
    if (this.#hasChanged) this.#records.saveCounts(this.#counts);
  }

  *#entriesOf(key: Uint8Array, found: StoredValue): Work<Entries | null> {
    const schema = this.#schema;
    const dueMs = dueTimeOf(found);
    const place = { bucket: this.#index.bucket, key };
    const document = yield* openDocument(this.#keys, place, found, schema.definition.on, schema.paths);
    const entries = document && (yield* entriesOf(schema, key, document));
    if (dueMs !== NEVER && entries !== null) {
      const isEnding = dueMs === found.expiresAtMs && this.#keys.state.catalogue.searchLayout !== undefined;
      entries.named.sizedText(Part.Due + idText(dueMs) + (isEnding ? ENDING + idText(entries.length) : ''));
      entries.named.sizedText(byteTextOf(key));
    }
    return entries;
  }

  /** Returns whether the key was skipped before. */
  #noteSkipped(key: ByteText, problem: string | null): boolean {
    const counts = this.#counts;
    const wasSkipped = counts.skipped > 0 && this.#records.get(Part.Skipped + key) !== null;
    if (problem !== null) this.#records.put(Part.Skipped + key, utf8(problem));
    else if (wasSkipped) this.#records.delete(Part.Skipped + key);
    counts.skipped += Number(problem !== null) - Number(wasSkipped);
    this.#hasChanged ||= wasSkipped !== (problem !== null);
    return wasSkipped;
  }

  /** A key that is skipped or filtered out is due too: it may become a document when a field expires. */
  #noteLeftOut(key: ByteText, dueMs: number): void {
    const [records, counts] = [this.#records, this.#counts];
    const stored = counts.timed > 0 ? records.get(Part.LeftOut + key) : null;
    const [old, time] = [stored && byteTextOf(stored), dueMs === NEVER ? null : idText(dueMs)];
    if (time === old) return;
    if (old !== null) records.delete(Part.Due + old + idText(0) + key);
    if (time === null) records.delete(Part.LeftOut + key);
    else {
      records.put(Part.LeftOut + key, bytesOfText(time));
      records.put(Part.Due + time + idText(0) + key, bytesOfText(key));
    }
    counts.timed += Number(time !== null) - Number(old !== null);
    this.#hasChanged = true;
  }

  /** @param entries Null removes the document. */
  *#replace(key: ByteText, entries: Entries | null): Work<number> {
    const counts = this.#counts;
    const view = this.#records.get(Part.Document + key);
    if (view === null && entries === null) return 0;
    const header = view && new VarintReader(view);
    const id = header?.read() ?? ++counts.lastId;
    const oldLength = header?.read() ?? 0;
    const old = view === null ? EMPTY : slabCopy(view.subarray(header?.offset));
    const { length, vectors } = entries ?? NO_ENTRIES;
    const named = entries?.named.view() ?? EMPTY;
    // Entries that only come in another order are no change.
    const writes = this.#writes;
    if (!equalBytes(old, named)) yield* this.#writeDifference(id, old, named);
    const record = pack([id, length], named);
    let bytes = record.length;
    for (const field of this.#schema.fields) {
      if (field.vector === undefined) continue;
      this.#writeVector(field, id, vectors.get(field.ordinal));
      bytes += Math.max(field.vector.dimensions, vectors.get(field.ordinal)?.length ?? 0);
    }
    if (this.#writes === writes) return bytes;
    if (entries === null) this.#records.delete(Part.Document + key);
    else this.#records.put(Part.Document + key, record);
    counts.documents += Number(entries !== null) - Number(view !== null);
    counts.length += length - oldLength;
    this.#hasChanged = true;
    return bytes;
  }

  /** Entries have the layout of fragments. */
  *#writeDifference(id: number, old: Uint8Array, named: Uint8Array): Work<void> {
    const isReplaced = old.length > 0 && named.length > 0;
    const [oldText, text] = isReplaced ? [byteTextOf(old), byteTextOf(named)] : ['', ''];
    /** The old values whose names have not come again. */
    const left = new Map<ByteText, ByteText>();
    let steps = 0;
    for (const at = FragmentCursor.of(old); isReplaced && at.advance();) {
      left.set(oldText.slice(at.nameStart, at.nameEnd), oldText.slice(at.start, at.end));
      if (++steps % ENTRIES_PER_PAUSE === 0) yield ENTRIES_PER_PAUSE / 4;
    }
    for (const at = FragmentCursor.of(named); at.advance();) {
      const name = isReplaced ? text.slice(at.nameStart, at.nameEnd) : '';
      const value = isReplaced ? left.get(name) : undefined;
      if (value === undefined) this.#write(at, id, 1);
      else if (left.delete(name) && value !== text.slice(at.start, at.end)) this.#write(at, id, 0);
      if (++steps % ENTRIES_PER_PAUSE === 0) yield* this.#pause();
    }
    for (const at = FragmentCursor.of(old); at.advance();) {
      if (!isReplaced || left.has(oldText.slice(at.nameStart, at.nameEnd))) this.#write(at, id, -1);
      if (++steps % ENTRIES_PER_PAUSE === 0) yield* this.#pause();
    }
  }

  *#pause(): Work<void> {
    const cost = this.#cost + ENTRIES_PER_PAUSE / 8;
    this.#cost = 0;
    yield cost;
    yield* this.#lists.flush('changes');
  }

  #write(entry: FragmentCursor, id: number, added: Added): void {
    const counts = this.#counts;
    const { bytes, nameStart, nameEnd, start, end } = entry;
    this.#writes++;
    if (bytes[nameStart] === HEAD) {
      this.#lists.change(entry, id, added);
      this.#cost += this.#lists.changeCost;
      counts.postings += added;
      return;
    }
    const name = byteTextOf(bytes, nameStart, nameEnd);
    if (name[0] === Part.Due) counts.timed += added;
    if (added < 0) this.#records.delete(name + idText(id));
    else this.#records.put(name + idText(id), bytes.subarray(start, end));
    this.#cost += recordCost(name.length, end - start);
  }

  /** A graph cannot take huge components, nor several vectors of one document. These are stored as those of a flat field are. */
  #writeVector(field: Field, id: number, vector: Float32Array | undefined): void {
    const graph = this.#index.graphs[field.ordinal];
    const fits =
      graph !== 0 &&
      vector !== undefined &&
      vector.length === field.vector?.dimensions &&
      componentProblem(vector) === null;
    const isInGraph = graph !== 0 && this.#writeGraph(graph, id, fits ? bytesOf(vector) : null);
    const name = Part.Vector + field.text + idText(id);
    const old = this.#records.get(name);
    if (vector === undefined || isInGraph) {
      if (old !== null) this.#records.delete(name);
    } else if (old === null || !equalBytes(old, bytesOf(vector))) this.#records.put(name, bytesOf(vector));
  }
}

/**
 * When the document next changes without a write. While a hash has expired fields that are not swept, its record does not tell when
 * the next one expires. It then stays due.
 */
function dueTimeOf(found: StoredValue): number {
  // The time never gets further, and a later deadline might not fit the record's six bytes.
  const endsAtMs = Math.min(found.expiresAtMs, TIME_MS_MAX);
  if (found.tag !== TIMED_TAG) return endsAtMs;
  const dueMs = memberTimesOf(found).dueAtMs;
  return endsAtMs === NEVER ? dueMs : Math.min(dueMs, endsAtMs);
}
