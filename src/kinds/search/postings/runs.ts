/**
 * The changes that are not merged into their lists yet. The newest lie in the **buffer**, a record for each log entry, in any order.
 * Older ones lie in **runs**. A run has one fragment for each list, sorted by name and cut into pages. Its directory has the last name
 * of each page, so a list's changes cost two lookups in each run.
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { type Counts, idText, Part, type Records, varintText } from '../records.ts';
import { FragmentCursor, MergedFragments } from './fragments.ts';
import { sortFragments } from './sort_fragments.ts';

/** It decides what an entry writes, so all replicas must have the same value. */
const PAGE_BYTES = size('search-page-bytes', 3072, 24);
/** In microseconds: sorting or merging a byte of fragments. */
export const FRAGMENT_BYTE_COST = 0.01;
/** This character is above every byte. */
export const LAST_NAME = '\u0100';

export interface Run {
  readonly number: number;
  /** How many full buffers it holds. */
  readonly weight: number;
}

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
  #buffer: Uint8Array | null = null;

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
  changesOf(list: ByteText): Uint8Array {
    const changes = new ByteWriter(32);
    for (const run of this.all.slice(list < this.mergedUpTo ? this.merging : 0)) {
      const directory = this.#directoryOf(run);
      const page = directory.pageOf(list);
      if (page < directory.pages)
        findChanges(changes, this.#records.need(pageName(run, page)), list, 'sorted');
    }
    findChanges(changes, this.#wholeBuffer(), list, 'unsorted');
    return changes.view();
  }

  /** All unmerged changes, from the first list whose name begins so. Other lists may follow, with only some of theirs. */
  listsFrom(start: ByteText): MergedFragments {
    const buffer = FragmentCursor.of(sortFragments(this.#wholeBuffer(), start));
    return new MergedFragments([...this.#cursors(this.all, start), ...(buffer.next() ? [buffer] : [])]);
  }

  /** The unmerged changes of some neighbouring runs. */
  listsOf(runs: readonly Run[]): MergedFragments {
    return new MergedFragments(this.#cursors(runs, ''));
  }

  readBuffer(to: ByteWriter): void {
    for (let at = 0; at < this.#counts.buffered; at++) {
      const record = this.#records.need(bufferName(at));
      to.range(record, 0, record.length);
    }
  }

  /**
   * Writes a run. The caller adds it to `all`.
   * @param parts Sorted fragments. A part may change once the next is asked for.
   */
  *write(parts: Iterable<Uint8Array>, weight: number): Work<Run> {
    const run = { number: ++this.#counts.lastRun, weight };
    const names = new ByteWriter(256);
    const ends: number[] = [];
    for (const part of parts)
      for (const last = FragmentCursor.of(part); last.end < part.length;) {
        const start = last.end;
        while (last.end - start < PAGE_BYTES.value && last.advance());
        names.range(part, last.nameStart, last.nameEnd);
        this.#records.put(pageName(run, ends.push(names.length) - 1), part.subarray(start, last.end));
        yield recordCost(0, 0) + FRAGMENT_BYTE_COST * (last.end - start);
      }
    this.#records.put(directoryName(run), Directory.encode(ends, names.view()));
    return run;
  }

  /** Deletes the pages whose last names are in `[from, to)`, and with `LAST_NAME` the directory. The caller updates `all`. */
  erase(run: Run, from: ByteText, to: ByteText): void {
    const directory = this.#directoryOf(run);
    for (let page = directory.pageOf(from), end = directory.pageOf(to); page < end; page++)
      this.#records.delete(pageName(run, page));
    if (to === LAST_NAME) this.#records.delete(directoryName(run));
  }

  #cursors(runs: readonly Run[], start: ByteText): FragmentCursor[] {
    return runs.flatMap((run) => {
      const isMerged = start < this.mergedUpTo && this.all.indexOf(run) < this.merging;
      const from = isMerged ? this.mergedUpTo : start;
      const directory = this.#directoryOf(run);
      let page = directory.pageOf(from);
      const cursor = new FragmentCursor(() =>
        page < directory.pages ? slabCopy(this.#records.need(pageName(run, page++))) : null,
      );
      return cursor.seek(from) ? [cursor] : [];
    });
  }

  #directoryOf(run: Run): Directory {
    let directory = this.#directories.get(run);
    if (directory === undefined) {
      directory = new Directory(byteTextOf(this.#records.need(directoryName(run))));
      this.#directories.set(run, directory);
    }
    return directory;
  }

  /** Only for readers, under whom it does not change. */
  #wholeBuffer(): Uint8Array {
    if (this.#buffer === null) {
      const buffer = new ByteWriter(this.#counts.bufferedBytes);
      this.readBuffer(buffer);
      this.#buffer = buffer.view();
    }
    return this.#buffer;
  }
}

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

  #lastNameOf(page: number): ByteText {
    const start = 3 + 3 * this.pages;
    return this.#text.slice(start + (page === 0 ? 0 : this.#number(page)), start + this.#number(page + 1));
  }

  /** The only page that can have the list. It is `pages` if none can. */
  pageOf(list: ByteText): number {
    let [low, high] = [0, this.pages];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#lastNameOf(middle) < list) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #number(at: number): number {
    const text = this.#text;
    return (text.charCodeAt(3 * at) << 16) | (text.charCodeAt(3 * at + 1) << 8) | text.charCodeAt(3 * at + 2);
  }
}

/** The lists, a page at a time. */
export function* pagesOf(lists: MergedFragments): Generator<Uint8Array> {
  const page = new ByteWriter(2 * PAGE_BYTES.value);
  while (lists.next()) {
    lists.writeTo(page);
    if (page.length < PAGE_BYTES.value) continue;
    yield page.view();
    page.length = 0;
  }
  yield page.view();
}

function findChanges(
  to: ByteWriter,
  fragments: Uint8Array,
  list: ByteText,
  order: 'sorted' | 'unsorted',
): void {
  for (const cursor = FragmentCursor.of(fragments); cursor.advance();) {
    if (cursor.nameEnd - cursor.nameStart !== list.length || cursor.compareName(list) !== 0) continue;
    to.range(fragments, cursor.start, cursor.end);
    if (order === 'sorted') return;
  }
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
