/** One group's entries in a backlog (`backlog.ts`), cut into stretches. Each entry of two-phase commit is a stretch by itself. */

import { isPlainSet } from '../../kv/operations/write_codec.ts';
import type { Write } from '../../kv/requests/request.ts';
import type { Entry, Index } from '../../log/entry.ts';
import { EntryCursor, type EntryRun, packEntries } from '../../wire/backup/history_transfer.ts';
import { writeIn } from '../archiver/drops.ts';

const TYPES = ['txn-prepare', 'txn-continue', 'txn-write', 'txn-commit', 'txn-finish', 'txn-forget'] as const;

export interface Stretch {
  readonly run: EntryRun;
  readonly write: Extract<Write, { type: (typeof TYPES)[number] }> | null;
}

export class Stretches {
  readonly #runs: Index[];
  readonly #read: (run: Index) => EntryRun;
  readonly #aheadBytes: number;
  readonly #ahead: Stretch[] = [];
  #bytes = 0;
  /** The last entry that has been read ahead. */
  #lastIndex: Index = 0;

  /** @param runs There is at least one. @param aheadBytes It holds up to about twice as much. */
  constructor(runs: readonly Index[], read: (run: Index) => EntryRun, aheadBytes: number) {
    this.#runs = runs.toReversed();
    this.#read = read;
    this.#aheadBytes = aheadBytes;
    this.#fill();
  }

  get first(): Stretch {
    return this.#ahead[0];
  }

  /** Drops the first stretch. Returns whether there is another. */
  advance(): boolean {
    this.#bytes -= this.first.run.entries.length;
    this.#ahead.shift();
    this.#fill();
    return this.#ahead.length > 0;
  }

  /** Whether an entry that prepares the transaction may still come. */
  mayPrepare(txn: string): boolean {
    const next = this.#ahead.find(({ write }) => write?.txn === txn);
    return next === undefined ? this.#runs.length > 0 : next.write?.type !== 'txn-finish';
  }

  #fill(): void {
    while (this.#runs.length > 0 && this.#bytes < this.#aheadBytes) this.#readMore();
  }

  /** It copies the entries, since a thousand groups cannot each hold a whole run. */
  #readMore(): void {
    const { group, firstIndex, entries } = this.#read(this.#runs[this.#runs.length - 1]);
    const add = (taken: readonly Entry[], write: Stretch['write']): void => {
      if (taken.length === 0) return;
      const run = { group, firstIndex: taken[0].index, entries: packEntries(taken) };
      this.#ahead.push({ run, write });
      this.#bytes += run.entries.length;
    };
    const cursor = new EntryCursor(entries, firstIndex);
    const plain: Entry[] = [];
    for (let bytes = 0; bytes < this.#aheadBytes && cursor.next();) {
      if (cursor.index <= this.#lastIndex) continue;
      const entry = cursor.entry();
      const write = stepOfCommitIn(entry);
      bytes += entry.payload.length;
      this.#lastIndex = entry.index;
      if (write === null) plain.push(entry);
      else {
        add(plain.splice(0), null);
        add([entry], write);
      }
    }
    add(plain, null);
    if (cursor.rest().length === 0) this.#runs.pop();
  }
}

function stepOfCommitIn(entry: Entry): Stretch['write'] {
  const write = isPlainSet(entry.payload) ? undefined : writeIn(entry)?.write;
  return TYPES.some((type) => type === write?.type) ? (write as Stretch['write']) : null;
}
