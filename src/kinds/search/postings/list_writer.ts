/**
 * Writes changes of posting lists, as Lucene and FTS5 do: a document costs one small record, and not a lookup and a write for each word.
 *
 *     buffer  --full-->  run  --8 of a size-->  larger run  --MERGED_WEIGHT in all-->  heads and blocks
 *
 * Each full buffer also pays for a step of the merge into the lists, which so keeps up with any rate of writes, and rewrites a list
 * once for thousands of documents. When writes slow down, ticks merge the rest, so that a search finds each list in one place.
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import type { Work } from '../../../kv/work.ts';
import { type Counts, hasUnmerged, type Records } from '../records.ts';
import { type Added, Changes, writeChange } from './changes.ts';
import { mergeList } from './merge_list.ts';
import {
  ALL_NAMES,
  bufferName,
  type Gathered,
  gatherFragments,
  type Run,
  Runs,
  sortedNames,
} from './runs.ts';

/** These decide what an entry writes, so all replicas must have the same values. */
const BUFFER_BYTES = size('search-buffer-bytes', 32 * 1024, 64);
const BUFFER_RECORDS = 64;
/** A document with more changes than so many buffers hold is written in several runs. */
const DOCUMENT_BUFFERS = 8;
const RUNS_JOINED = size('search-runs-joined', 8, 2);
const MERGED_WEIGHT = size('search-merged-weight', 384, 6);
/** They hold about twice as much as a buffer. */
const STEP_PAGES = size('search-step-pages', 20, 4);

export interface ListWriter {
  /** Of one change, in microseconds. */
  readonly changeCost: number;
  /** @param head The name of the list's head. */
  change(head: ByteText, id: number, payload: ByteText, added: Added): void;
  /** Call it every few dozen changes, after each document, and last with `entry`. It may change the counts. */
  flush(end: 'changes' | 'document' | 'entry'): Work<void>;
}

export class BufferedLists implements ListWriter {
  readonly changeCost = 0.3;
  readonly #records: Records;
  readonly #counts: Counts;
  readonly #mayMerge: () => boolean;
  readonly #changes = new ByteWriter(1024);
  #loaded: Runs | null = null;

  /** @param mayMerge False once the log entry has written enough. A later one then catches up. */
  constructor(records: Records, counts: Counts, mayMerge: () => boolean) {
    this.#records = records;
    this.#counts = counts;
    this.#mayMerge = mayMerge;
  }

  get #runs(): Runs {
    this.#loaded ??= new Runs(this.#records, this.#counts);
    return this.#loaded;
  }

  change(head: ByteText, id: number, payload: ByteText, added: Added): void {
    writeChange(this.#changes, head, id, added < 0 ? '' : payload, added);
  }

  *flush(end: 'changes' | 'document' | 'entry'): Work<void> {
    const [counts, changes] = [this.#counts, this.#changes];
    if (changes.length === 0) return;
    const bytesMax = BUFFER_BYTES.value * (end === 'changes' ? DOCUMENT_BUFFERS : 1);
    if (counts.bufferedBytes + changes.length >= bytesMax || counts.buffered >= BUFFER_RECORDS) {
      const { weight } = yield* this.#seal();
      yield* this.#keepUp(weight);
    } else if (end === 'entry') {
      this.#records.put(bufferName(counts.buffered++), changes.view());
      counts.bufferedBytes += changes.length;
      changes.length = 0;
    }
  }

  /** Merges a part of all changes into the lists, however few they are. */
  *mergeSome(steps: number): Work<void> {
    const runs = this.#runs;
    for (let left = steps; left > 0 && hasUnmerged(this.#counts) && this.#mayMerge(); left--) {
      if (runs.merging === 0 && this.#counts.buffered > 0) yield* this.#seal();
      runs.merging ||= runs.all.length;
      yield* this.#mergeStep();
      runs.save();
    }
  }

  /** Turns the buffer, and the changes that are not in it yet, into a run. */
  *#seal(): Work<Run> {
    const [runs, counts] = [this.#runs, this.#counts];
    const fragments = runs.readBuffer() + byteTextOf(this.#changes.view());
    while (counts.buffered > 0) this.#records.delete(bufferName(--counts.buffered));
    [counts.bufferedBytes, this.#changes.length] = [0, 0];
    const gathered: Gathered = new Map();
    yield gatherFragments(gathered, fragments, ALL_NAMES);
    const run = yield* runs.write(gathered, Math.max(1, Math.round(fragments.length / BUFFER_BYTES.value)));
    runs.all.push(run);
    return run;
  }

  *#keepUp(newWeight: number): Work<void> {
    const runs = this.#runs;
    for (const weight of [RUNS_JOINED.value, RUNS_JOINED.value ** 2])
      if (this.#mayMerge()) yield* this.#joinRuns(weight);
    const waiting = weightOf(runs.all.slice(runs.merging));
    if (runs.merging === 0 && waiting >= MERGED_WEIGHT.value) runs.merging = runs.all.length;
    // Entries with huge documents skip steps. Later entries make up for them.
    const steps = newWeight * (1 + Math.floor(waiting / MERGED_WEIGHT.value));
    for (let left = steps; left > 0 && runs.merging > 0 && this.#mayMerge(); left--) yield* this.#mergeStep();
    runs.save();
  }

  /** Joins neighbouring runs that are lighter than `weight` into one of at least that weight, if there are enough. */
  *#joinRuns(weight: number): Work<void> {
    const runs = this.#runs;
    const first = Math.max(runs.merging, 1 + runs.all.findLastIndex((run) => run.weight >= weight));
    let end = first;
    while (end < runs.all.length && weightOf(runs.all.slice(first, end)) < weight) end++;
    const joined = runs.all.slice(first, end);
    if (weightOf(joined) < weight) return;
    const gathered: Gathered = new Map();
    yield* runs.gather(gathered, joined, ALL_NAMES);
    for (const run of joined) runs.erase(run, ALL_NAMES);
    runs.all.splice(first, joined.length, yield* runs.write(gathered, weightOf(joined)));
  }

  /** Merges the next lists of the merging runs. */
  *#mergeStep(): Work<void> {
    const runs = this.#runs;
    const merging = runs.all.slice(0, runs.merging);
    const from = runs.mergedUpTo;
    const ends = merging.flatMap((run) => {
      const directory = runs.directoryOf(run);
      const first = directory.pageOf(from);
      const length = Math.min(STEP_PAGES.value + 1, directory.pages - first);
      return Array.from({ length }, (_none, at) => directory.lastNameOf(first + at));
    });
    const to = ends.length > STEP_PAGES.value ? `${ends.sort()[STEP_PAGES.value - 1]}\0` : ALL_NAMES.to;
    const gathered: Gathered = new Map();
    yield* runs.gather(gathered, merging, { from, to });
    for (const list of yield* sortedNames(gathered))
      yield* mergeList(this.#records, this.#counts, list, new Changes(gathered.get(list) ?? ''));
    for (const run of merging) runs.erase(run, { from, to });
    runs.mergedUpTo = to;
    if (to === ALL_NAMES.to)
      [runs.all, runs.merging, runs.mergedUpTo] = [runs.all.slice(runs.merging), 0, ''];
  }
}

function weightOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { weight }) => sum + weight, 0);
}
