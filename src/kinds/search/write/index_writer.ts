/**
 * Makes an index agree with what a key holds now. It compares the document's entries with those that it has stored for the key, and
 * writes the difference. So it needs neither the old value nor the command.
 */

import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { equalBytes, utf8 } from '../../../codec/bytes.ts';
import { TextReader } from '../../../codec/text_reader.ts';
import { type LiveKeys, Refused } from '../../../kv/records/live_keys.ts';
import { memberTimesOf, TIMED_TAG } from '../../../kv/records/member_times.ts';
import { NEVER, type StoredValue } from '../../../kv/records/stored_value.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { bytesOf, componentProblem } from '../../../vector/floats.ts';
import type { SearchIndex } from '../define/definition.ts';
import { type Field, type Schema, schemaOf } from '../define/schema.ts';
import type { Added } from '../postings/changes.ts';
import type { ListWriter } from '../postings/list_writer.ts';
import { type Counts, idText, Part, type Records } from '../records.ts';
import { openDocument } from './document.ts';
import { type Entries, entriesOf } from './entries.ts';

/** Sets or removes a document's vector in the graph of a field. Returns whether the graph has it now. */
export type GraphWriter = (graph: number, id: number, vector: Uint8Array | null) => boolean;

/** Where an index's writes go. */
export interface IndexTarget {
  readonly records: Records;
  readonly counts: Counts;
  readonly lists: ListWriter;
  readonly writeGraph: GraphWriter;
}

const NO_ENTRIES: Entries = { length: 0, named: new Map(), vectors: new Map() };
const ENTRIES_PER_PAUSE = 64;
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
  /** Of the writes since the last pause. */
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
    const hasFilter = this.#schema.filter !== null;
    const isLeftOut = problem !== null || (hasFilter && entries === null && found?.tag === TIMED_TAG);
    if (isLeftOut || wasSkipped || hasFilter)
      this.#noteLeftOut(name, found && isLeftOut ? dueTimeOf(found) : NEVER);
    const bytes = yield* this.#replace(name, entries);
    yield 4 * recordCost(key.length, bytes);
    return bytes;
  }

  *save(): Work<void> {
    yield* this.#lists.flush('entry');
    if (this.#hasChanged) this.#records.saveCounts(this.#counts);
  }

  *#entriesOf(key: Uint8Array, found: StoredValue): Work<Entries | null> {
    const schema = this.#schema;
    const dueMs = dueTimeOf(found);
    const place = { bucket: this.#index.bucket, key };
    const document = yield* openDocument(this.#keys, place, found, schema.definition.on, schema.paths);
    const entries = document && (yield* entriesOf(schema, key, document));
    if (dueMs !== NEVER) entries?.named.set(Part.Due + idText(dueMs), byteTextOf(key));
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
    const stored = view && new TextReader(byteTextOf(view));
    const id = stored?.varint() ?? ++counts.lastId;
    const oldLength = stored?.varint() ?? 0;
    const { length, named, vectors } = entries ?? NO_ENTRIES;
    const kept = new Set<ByteText>();
    let [steps, hasChanged] = [0, false];
    while (stored?.hasMore === true) {
      const name = stored.sizedText();
      const old = stored.sizedText();
      const value = named.get(name);
      if (value !== undefined) kept.add(name);
      if (value !== old) this.#write(name, id, value ?? '', value === undefined ? -1 : 0);
      hasChanged ||= value !== old;
      if (++steps % ENTRIES_PER_PAUSE === 0) yield* this.#pause('changes');
    }
    const record = new ByteWriter(32 + 16 * named.size);
    record.varint(id);
    record.varint(length);
    for (const [name, value] of named) {
      record.sizedText(name);
      record.sizedText(value);
      if (kept.size === 0 || !kept.has(name)) this.#write(name, id, value, 1);
      if (++steps % ENTRIES_PER_PAUSE === 0) yield* this.#pause('changes');
    }
    let bytes = record.length;
    for (const field of this.#schema.fields) {
      if (field.vector === undefined) continue;
      this.#writeVector(field, id, vectors.get(field.ordinal));
      bytes += field.vector.dimensions;
    }
    if (!hasChanged && kept.size === named.size) return bytes;
    if (entries === null) this.#records.delete(Part.Document + key);
    else this.#records.put(Part.Document + key, record.view());
    counts.documents += Number(entries !== null) - Number(stored !== null);
    counts.length += length - oldLength;
    this.#hasChanged = true;
    yield* this.#pause('document');
    return bytes;
  }

  *#pause(end: 'changes' | 'document'): Work<void> {
    const cost = this.#cost + ENTRIES_PER_PAUSE / 8;
    this.#cost = 0;
    yield cost;
    yield* this.#lists.flush(end);
  }

  #write(name: ByteText, id: number, value: ByteText, added: Added): void {
    const counts = this.#counts;
    if (name.charCodeAt(0) === HEAD) {
      this.#lists.change(name, id, value, added);
      this.#cost += this.#lists.changeCost;
      counts.postings += added;
      return;
    }
    if (name[0] === Part.Due) counts.timed += added;
    if (added < 0) this.#records.delete(name + idText(id));
    else this.#records.put(name + idText(id), bytesOfText(value));
    this.#cost += recordCost(name.length, value.length);
  }

  /** A graph cannot take huge components, so such a vector is stored as those of a flat field are. */
  #writeVector(field: Field, id: number, vector: Float32Array | undefined): void {
    const graph = this.#index.graphs[field.ordinal];
    const fits = graph !== 0 && vector !== undefined && componentProblem(vector) === null;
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
  if (found.tag !== TIMED_TAG) return found.expiresAtMs;
  const dueMs = memberTimesOf(found).dueAtMs;
  return found.expiresAtMs === NEVER ? dueMs : Math.min(dueMs, found.expiresAtMs);
}
