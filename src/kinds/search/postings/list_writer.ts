/**
 * Writes changes of posting lists, as Lucene and FTS5 do: a document costs one small record, and not a lookup and a write for each word.
 *
 *     buffer  --full-->  run  --8 of a size-->  larger run  --MERGED_WEIGHT in all-->  heads and blocks
 *
 * Each full buffer also pays for a step of the merge into the lists, which so keeps up with any rate of writes, and rewrites a list
 * once for thousands of documents. When writes slow down, ticks merge the rest, so that a search finds each list in one place.
 */

import { size } from '../../../base/sizes.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { UNREPORTED_COST } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { type Counts, hasUnmerged, type Records } from '../records.ts';
import { type Added, Changes, writeChange } from './changes.ts';
import type { FragmentCursor } from './fragments.ts';
import { mergeList } from './merge_list.ts';
import { bufferName, FRAGMENT_BYTE_COST, LAST_NAME, pagesOf, type Run, Runs } from './runs.ts';
import { sortFragments } from './sort_fragments.ts';

/** These decide what an entry writes, so all replicas must have the same values. */
const BUFFER_BYTES = size('search-buffer-bytes', 64 * 1024, 64);
const BUFFER_RECORDS = 128;
/** An entry with more changes than so many buffers hold writes several runs. */
const ENTRY_BUFFERS = 8;
const RUNS_JOINED = size('search-runs-joined', 8, 2);
const MERGED_WEIGHT = size('search-merged-weight', 384, 6);
/** A step of the merge takes the changes of so many buffers. */
const STEP_BUFFERS = 2;
/** In microseconds: reading and writing a head. */
const LIST_COST = 5;

export interface ListWriter {
  /** The cost of one change, in microseconds. */
  readonly changeCost: number;
  /** @param entry Has the name of the list's head, and the payload. */
  change(entry: FragmentCursor, id: number, added: Added): void;
  /** Call it every few hundred changes, and last with `entry`. It may change the counts. */
  flush(end: 'changes' | 'entry'): Work<void>;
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

  change(entry: FragmentCursor, id: number, added: Added): void {
    writeChange(this.#changes, entry, id, added);
  }

  *flush(end: 'changes' | 'entry'): Work<void> {
    const [counts, changes] = [this.#counts, this.#changes];
    if (changes.length === 0) return;
    const bytesMax = BUFFER_BYTES.value * (end === 'changes' ? ENTRY_BUFFERS : 1);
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
    const fragments = new ByteWriter(counts.bufferedBytes + this.#changes.length);
    runs.readBuffer(fragments);
    fragments.range(this.#changes.view(), 0, this.#changes.length);
    // The next entries write over the buffer's records, which spares a tombstone for each.
    [counts.buffered, counts.bufferedBytes, this.#changes.length] = [0, 0, 0];
    const sorted = sortFragments(fragments.view());
    yield FRAGMENT_BYTE_COST * fragments.length;
    const run = yield* runs.write([sorted], Math.max(1, Math.round(fragments.length / BUFFER_BYTES.value)));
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
    const whole = yield* runs.write(pagesOf(runs.listsOf(joined)), weightOf(joined));
    for (const run of joined) runs.erase(run, '', LAST_NAME);
    runs.all.splice(first, joined.length, whole);
  }

  /** Merges the next lists of the merging runs. */
  *#mergeStep(): Work<void> {
    const runs = this.#runs;
    const merging = runs.all.slice(0, runs.merging);
    const lists = runs.listsOf(merging);
    let hasMore = lists.next();
    for (
      let [left, cost] = [STEP_BUFFERS * BUFFER_BYTES.value, 0];
      hasMore && left > 0;
      hasMore = lists.next()
    ) {
      const [list, changes] = [lists.name, lists.changes()];
      const blocks = mergeList(this.#records, this.#counts, list, new Changes(changes));
      if (blocks !== null) yield* blocks;
      left -= list.length + changes.length;
      cost += LIST_COST + FRAGMENT_BYTE_COST * changes.length;
      if (cost < UNREPORTED_COST.value) continue;
      yield cost;
      cost = 0;
    }
    const to = hasMore ? lists.name : LAST_NAME;
    for (const run of merging) runs.erase(run, runs.mergedUpTo, to);
    if (hasMore) runs.mergedUpTo = to;
    else [runs.all, runs.merging, runs.mergedUpTo] = [runs.all.slice(runs.merging), 0, ''];
    if (runs.all.length + this.#counts.buffered > 0) return;
    for (let at = 0; this.#records.get(bufferName(at)) !== null; at++) this.#records.delete(bufferName(at));
  }
}

function weightOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { weight }) => sum + weight, 0);
}
