/**
 * Keeps in the store where a backup's cluster and its standbys are. After a switch, the nodes that the user has named may be
 * gone, or be a standby, and a restarted backup must still find the cluster. Several clusters may share a store, so a note is
 * only for backups that were given the same nodes.
 */
import { type Address, formatAddress } from '../../base/address.ts';
import type { Steps } from '../../io/steps.ts';
import type { Cut } from '../cluster/cut_taker.ts';
import { encodeContent, type NodesObject } from '../history/contents.ts';
import type { HistoryStore } from '../history/history_store.ts';
import { FOLDERS, nodesName, parseNodesName } from '../history/names.ts';

const FINGERPRINT_DIGITS = 12;

export class KnownNodes {
  readonly #store: HistoryStore;
  readonly #fingerprint: string;
  /** The time of the newest note. */
  #timeMs = 0;
  #stored: NodesObject | null = null;

  /** @param machine See `ArchiverOptions`. */
  constructor(store: HistoryStore, named: readonly Address[], machine: string) {
    this.#store = store;
    const text = `nodes ${machine} ${named.map(formatAddress).sort()}`;
    this.#fingerprint = store.objects.fingerprint(text).slice(0, FINGERPRINT_DIGITS);
  }

  /** Null if there is no note, or it is damaged. */
  *load(): Steps<NodesObject | null> {
    const notes = yield* this.#store.list(FOLDERS.bases, parseNodesName);
    const newest = notes.findLast(({ fingerprint }) => fingerprint === this.#fingerprint);
    if (newest === undefined) return null;
    this.#timeMs = newest.timeMs;
    this.#stored = yield* this.#store.readIfWhole<NodesObject>(nodesName(newest));
    return this.#stored;
  }

  /** Stores a note if the cut tells something new. A cluster that has nothing to do with standbys needs none. */
  *save({ history, timeMs, members, standbys, successor, ancestors }: Cut): Steps<void> {
    if (this.#timeMs === 0 && standbys.length + successor.length + ancestors.length === 0) return;
    const note = {
      history,
      ancestors: ancestors.map((one) => one.history),
      members: members.map(({ address }) => address).sort(),
      standbys: [...new Set([...standbys, ...successor])].sort(),
    };
    if (this.#stored !== null && textOf(this.#stored) === textOf(note)) return;
    const name = { timeMs: Math.max(timeMs, this.#timeMs + 1), fingerprint: this.#fingerprint };
    yield* this.#store.put(nodesName(name), encodeContent(note));
    [this.#timeMs, this.#stored] = [name.timeMs, note];
  }
}

function textOf({ history, members, standbys }: NodesObject): string {
  return `${history} ${members} ${standbys}`;
}
