/**
 * The changes that are not merged into their lists yet. The newest lie in the **buffer**, a record for each log entry, in any order.
 * Older ones lie in **runs**. A run has one fragment for each list, sorted by name and cut into pages. Its directory has the last name
 * of each page, so a list's changes cost two lookups in each run.
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { TextReader } from '../../../codec/text_reader.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { type Counts, idText, Part, type Records, varintText } from '../records.ts';

/** It decides what an entry writes, so all replicas must have the same value. */
const PAGE_BYTES = size('search-page-bytes', 3072, 24);
/** In microseconds: gathering or writing one fragment. */
const FRAGMENT_COST = 0.25;

export interface Run {
  readonly number: number;
  /** How many full buffers it holds. */
  readonly weight: number;
}

/** The lists whose names are at least `from`, and below `to`. */
export interface Names {
  readonly from: ByteText;
  readonly to: ByteText;
}

/** The names that begin so. */
export function namesFrom(start: ByteText): Names {
  // This character is above every byte.
  return { from: start, to: `${start}\u0100` };
}

export const ALL_NAMES = namesFrom('');

/** By list, its changes. */
export type Gathered = Map<ByteText, ByteText>;

export class Runs {
  /** Oldest first. */
  all: Run[] = [];
  /** So many of the oldest are being merged into the lists. */
  merging = 0;
  /** The lists below this name have the changes of those runs. */
  mergedUpTo: ByteText = '';
  readonly #records: Records;
  readonly #counts: Counts;
  readonly #directories = new Map<Run, Directory>();
  #buffer: ByteText | null = null;

  constructor(records: Records, counts: Counts) {
    this.#records = records;
    this.#counts = counts;
    const stored = counts.runs === 0 ? null : records.get(Part.Runs);
    if (stored === null) return;
    const reader = new VarintReader(stored);
    this.merging = reader.read();
    while (this.all.length < counts.runs) this.all.push({ number: reader.read(), weight: reader.read() });
    this.mergedUpTo = byteTextOf(stored, reader.offset);
  }

  /** The caller saves the counts. */
  save(): void {
    this.#counts.runs = this.all.length;
    const record = new ByteWriter(128);
    record.varint(this.merging);
    for (const { number, weight } of this.all) {
      record.varint(number);
      record.varint(weight);
    }
    record.text(this.mergedUpTo);
    if (this.all.length === 0) this.#records.delete(Part.Runs);
    else this.#records.put(Part.Runs, record.view());
  }

  /** All unmerged changes of one list. */
  changesOf(list: ByteText): ByteText {
    let changes = '';
    for (const run of this.all.slice(list < this.mergedUpTo ? this.merging : 0)) {
      const directory = this.directoryOf(run);
      const page = directory.pageOf(list);
      if (page < directory.pages) changes += changesIn(this.#page(run, page), list);
    }
    this.#buffer ??= this.readBuffer();
    return changes + changesIn(this.#buffer, list);
  }

  /** All unmerged changes of the lists that `accepts` selects among the names. */
  *select(names: Names, accepts: Accepts): Work<Gathered> {
    const gathered: Gathered = new Map();
    const unmerged = { ...names, from: names.from > this.mergedUpTo ? names.from : this.mergedUpTo };
    yield* this.gather(gathered, this.all.slice(0, this.merging), unmerged, accepts);
    yield* this.gather(gathered, this.all.slice(this.merging), names, accepts);
    this.#buffer ??= this.readBuffer();
    yield gatherFragments(gathered, this.#buffer, names, accepts);
    return gathered;
  }

  /** Appends the changes that those runs have for the names. */
  *gather(to: Gathered, runs: readonly Run[], names: Names, accepts?: Accepts): Work<void> {
    for (const run of names.from < names.to ? runs : []) {
      const directory = this.directoryOf(run);
      const last = Math.min(directory.pageOf(names.to), directory.pages - 1);
      for (let page = directory.pageOf(names.from); page <= last; page++)
        yield gatherFragments(to, this.#page(run, page), names, accepts);
    }
  }

  readBuffer(): ByteText {
    let text = '';
    for (let at = 0; at < this.#counts.buffered; at++) text += this.#read(bufferName(at));
    return text;
  }

  /** Writes a run. The caller adds it to `all`. */
  *write(gathered: Gathered, weight: number): Work<Run> {
    const run = { number: ++this.#counts.lastRun, weight };
    const [page, names] = [new ByteWriter(2 * PAGE_BYTES.value), new ByteWriter(256)];
    const ends: number[] = [];
    const lists = yield* sortedNames(gathered);
    for (let [at, first] = [0, 0]; at < lists.length; at++) {
      page.sizedText(lists[at]);
      page.sizedText(gathered.get(lists[at]) ?? '');
      if (page.length < PAGE_BYTES.value && at + 1 < lists.length) continue;
      this.#records.put(pageName(run, ends.length), page.view());
      names.text(lists[at]);
      ends.push(names.length);
      yield recordCost(0, page.length) + FRAGMENT_COST * (at - first);
      [page.length, first] = [0, at];
    }
    this.#records.put(directoryName(run), Directory.encode(ends, names.view()));
    return run;
  }

  /** Deletes the pages that end among the names, and with the last one the directory. The caller removes the run from `all`. */
  erase(run: Run, { from, to }: Names): void {
    const directory = this.directoryOf(run);
    for (let page = directory.pageOf(from), end = directory.pageOf(to); page < end; page++)
      this.#records.delete(pageName(run, page));
    if (to === ALL_NAMES.to) this.#records.delete(directoryName(run));
  }

  directoryOf(run: Run): Directory {
    let directory = this.#directories.get(run);
    if (directory === undefined) {
      directory = new Directory(this.#read(directoryName(run)));
      this.#directories.set(run, directory);
    }
    return directory;
  }

  #page(run: Run, page: number): ByteText {
    return this.#read(pageName(run, page));
  }

  #read(name: ByteText): ByteText {
    return byteTextOf(this.#records.need(name));
  }
}

type Accepts = (list: ByteText, changes: ByteText) => boolean;

/** The number of pages | where each page's last name ends | those names. A number has three bytes, so a search needs no decoding. */
class Directory {
  readonly pages: number;
  readonly #text: ByteText;

  constructor(text: ByteText) {
    this.#text = text;
    this.pages = this.#number(0);
  }

  static encode(ends: readonly number[], names: Uint8Array): Uint8Array {
    const record = new ByteWriter(3 + 3 * ends.length + names.length);
    for (const number of [ends.length, ...ends]) record.text(idText(number), 3);
    record.range(names, 0, names.length);
    return record.view();
  }

  lastNameOf(page: number): ByteText {
    const start = 3 + 3 * this.pages;
    return this.#text.slice(start + (page === 0 ? 0 : this.#number(page)), start + this.#number(page + 1));
  }

  /** The only page that can have the list. It is `pages` if none can. */
  pageOf(list: ByteText): number {
    let [low, high] = [0, this.pages];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.lastNameOf(middle) < list) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #number(at: number): number {
    const text = this.#text;
    return (text.charCodeAt(3 * at) << 16) | (text.charCodeAt(3 * at + 1) << 8) | text.charCodeAt(3 * at + 2);
  }
}

/** The names come as a sorted sequence from each run, which V8's sort only merges. */
export function* sortedNames(gathered: Gathered): Work<ByteText[]> {
  if (gathered.size > 0) yield FRAGMENT_COST * gathered.size;
  return [...gathered.keys()].sort();
}

/** Returns its cost. */
export function gatherFragments(to: Gathered, fragments: ByteText, names: Names, accepts?: Accepts): number {
  let count = 0;
  for (const reader = new TextReader(fragments); reader.hasMore; count++) {
    const list = reader.sizedText();
    const start = reader.skipSized();
    if (names !== ALL_NAMES && (list < names.from || list >= names.to)) continue;
    const changes = fragments.slice(start, reader.offset);
    if (accepts?.(list, changes) ?? true) to.set(list, (to.get(list) ?? '') + changes);
  }
  return recordCost(0, fragments.length) + FRAGMENT_COST * count;
}

function changesIn(fragments: ByteText, list: ByteText): ByteText {
  let changes = '';
  if (!fragments.includes(varintText(list.length) + list)) return changes;
  for (const reader = new TextReader(fragments); reader.hasMore; ) {
    const start = reader.skipSized();
    if (reader.offset - start === list.length && fragments.startsWith(list, start))
      changes += reader.sizedText();
    else reader.skipSized();
  }
  return changes;
}

export function bufferName(at: number): ByteText {
  return Part.Buffer + varintText(at);
}

function directoryName({ number }: Run): ByteText {
  return Part.Runs + idText(number);
}

function pageName(run: Run, page: number): ByteText {
  return directoryName(run) + idText(page).slice(3);
}
