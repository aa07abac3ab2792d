/**
 * Writes the ticks that search indexes need, as a cluster's leader does: they index the keys that are older than an index, and remove
 * expired documents. Compaction drops an expired key, but not its entries in an index. A store without an index writes none.
 */
import { EnvelopeError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { byteTextOf } from '../codec/byte_text.ts';
import { searchIndexes } from '../kinds/search/define/definition.ts';
import { Records } from '../kinds/search/records.ts';
import { dueKeys } from '../kinds/search/write/upkeep.ts';
import { hasBacklog } from '../kv/records/followed_index.ts';
import { MergePace } from '../kv/records/merge_pace.ts';
import { written } from './bucket.ts';
import type { Engine } from './engine.ts';
import { nextTurn } from './turns.ts';

/** Writes and searches look for expired documents at most this often. */
const REVIEW_MS = 1000;

export class SearchTicks {
  readonly #engine: Engine;
  #ticking: Promise<void> | null = null;
  #reviewAtMs = 0;
  readonly #mergePace = new MergePace();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  get hasIndexes(): boolean {
    return searchIndexes(this.#engine.machine.state.catalogue).length > 0;
  }

  /** Writes one tick, in a turn of its own. Concurrent callers share it. */
  tick(merges?: true): Promise<void> {
    this.#ticking ??= this.#tick(merges).finally(() => {
      this.#ticking = null;
    });
    return this.#ticking;
  }

  /** Removes the documents that have expired by now. */
  async sweep(signal?: Signal): Promise<void> {
    const { timeMs } = this.#engine;
    // A hash stays due while it has expired fields, so the loop also ends when a tick has not helped.
    for (let last = '', due = this.#firstDue(timeMs); due !== last && due !== '';) {
      signal?.throwIfAborted();
      await this.tick();
      [last, due] = [due, this.#firstDue(timeMs)];
    }
  }

  /** May start a sweep in the background. A failure is left for the next write or search to report. */
  review(): void {
    if (!this.hasIndexes || this.#engine.clock.monotonicMs() < this.#reviewAtMs) return;
    this.#reviewAtMs = Number.POSITIVE_INFINITY;
    void nextTurn(this.#engine.clock)
      .then(() => this.#catchUp())
      .catch(() => {})
      .then(() => {
        this.#reviewAtMs = this.#engine.clock.monotonicMs() + REVIEW_MS;
      });
  }

  async #catchUp(): Promise<void> {
    const { machine } = this.#engine;
    while (machine.hasOldForms || machine.state.catalogue.staleKeys) await this.tick();
    await this.sweep();
    while (this.#mergePace.isDue(this.#engine.clock.monotonicMs(), machine.unmergedBytes))
      await this.tick(true);
  }

  async #tick(merges?: true): Promise<void> {
    await nextTurn(this.#engine.clock);
    const { outOfSpace, machine } = this.#engine;
    // A tick may use the disk's reserve, which is meant for deletions.
    const isBuilding = searchIndexes(machine.state.catalogue).some(hasBacklog);
    if (outOfSpace !== null && (isBuilding || merges))
      throw new EnvelopeError('NO_SPACE', `a search index cannot be built: ${outOfSpace.message}`);
    await written(
      this.#engine,
      { type: 'tick', ...(machine.hasOldForms && { migrates: true }), ...(merges && { merges }) },
      'buffered',
    );
  }

  /** Names the first expired document of each index. Empty if there is none. */
  #firstDue(timeMs: number): string {
    const { keys, view } = this.#engine.reading();
    try {
      return searchIndexes(keys.state.catalogue)
        .flatMap(({ id }) =>
          dueKeys(new Records(keys.cells, id), timeMs, 1).map((key) => `${id} ${byteTextOf(key)}`),
        )
        .join();
    } finally {
      view.release();
    }
  }
}
