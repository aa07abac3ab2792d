/**
 * Backs up a running cluster into a directory: fetches the tables of one moment (`cluster/held_moment.ts`), and replays the log
 * that leads from them to its cut.
 *
 * Each attempt takes a fresh moment, so the nodes keep nothing between attempts.
 */

import { formatAddress } from '../base/address.ts';
import { CorruptionError, toError } from '../base/errors.ts';
import { listStore } from '../directory/file_list.ts';
import { shardOfPath } from '../directory/paths.ts';
import type { Target } from '../directory/target.ts';
import type { Clock } from '../io/clock.ts';
import type { Compression } from '../io/compression.ts';
import type { Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';
import { shardOfGroup } from '../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../log/entry.ts';
import { verify } from '../tools/inspect/verify.ts';
import { CutTaker } from './cluster/cut_taker.ts';
import { type HeldMoment, holdMoment, type MomentParts } from './cluster/held_moment.ts';
import { HeldTables } from './cluster/held_tables.ts';
import { NodeLinks } from './cluster/node_links.ts';
import { isRetryable, type RemoteOptions } from './cluster/remote_tables.ts';
import { TableFetcher } from './cluster/table_fetcher.ts';
import { Replay } from './restore/replay.ts';
import { writeStore } from './restore/store_writing.ts';
import { Waits } from './waits.ts';

const ATTEMPTS_MAX = 10;
const RETRY_MS = 1000;

export interface FetchOptions extends RemoteOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The directory of an earlier backup, or null. */
  readonly base: string | null;
  readonly bytesPerSecond: number;
  readonly compressions: readonly Compression[];
  readonly onProgress: (what: 'fetching' | 'checking', bytes: number, of: number) => void;
  readonly onRetry: (error: Error) => void;
}

export interface Fetched {
  /** The last entry of each group that the backup has: the first group, then any shards. */
  readonly positions: readonly { readonly group: GroupId; readonly index: Index }[];
  /** The tables that the nodes held. */
  readonly tables: number;
  readonly bytes: number;
  /** Bytes of tables that crossed the network. */
  readonly fetchedBytes: number;
}

/** Fetches a backup and renames it into place. On an error the fetched tables are kept for the next call. */
export function fetchBackup(target: Target, options: FetchOptions): Steps<Fetched> {
  return new BackupFetcher(target, options).run();
}

class BackupFetcher {
  readonly #target: Target;
  readonly #options: FetchOptions;
  readonly #parts: MomentParts;
  readonly #fetcher: TableFetcher;

  constructor(target: Target, options: FetchOptions) {
    this.#target = target;
    this.#options = options;
    const waits = new Waits(options.clock);
    const parts = { ...options, waits, cuts: new CutTaker(options, waits), links: new NodeLinks(options) };
    this.#parts = { ...parts, tables: new HeldTables(parts) };
    const onProgress = (bytes: number, of: number): void => options.onProgress('fetching', bytes, of);
    this.#fetcher = new TableFetcher(
      { ...options, directory: target.partial, onProgress },
      this.#parts.tables,
    );
  }

  *run(): Steps<Fetched> {
    yield* this.#target.begin('keep-tables');
    const moment = yield* this.#takeTables();
    yield* this.#writeChecked(moment);
    yield* listStore(this.#options.disk, this.#target.partial);
    yield* this.#target.commit();
    return {
      positions: moment.log?.cut.entries ?? moment.groups,
      tables: moment.groups.flatMap(({ tables }) => tables).length,
      bytes: this.#fetcher.totalBytes,
      fetchedBytes: this.#fetcher.fetchedBytes,
    };
  }

  *#writeChecked(moment: HeldMoment): Steps<void> {
    const { disk, compressions, onProgress } = this.#options;
    const { partial } = this.#target;
    try {
      yield* this.#write(moment);
      const [damage] = verify(disk, partial, {
        compressions,
        onProgress: (bytes, of) => onProgress('checking', bytes, of),
      }).damage;
      if (damage !== undefined) throw new CorruptionError(damage.path, damage.offset, damage.what);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      const damaged = shardOfPath(error.path.slice(partial.length + 1));
      const { link } = moment.groups.find(({ group }) => shardOfGroup(group) === damaged) ?? moment.groups[0];
      error.message += `; it may be damaged at ${formatAddress(link.address)}: back up another node`;
      throw error;
    }
  }

  *#write({ groups, log }: HeldMoment): Steps<void> {
    const directory = this.#target.partial;
    const held = groups.map(({ group, index, tables, mark = 0 }) => ({
      shard: shardOfGroup(group),
      index,
      tables,
      mark,
    }));
    if (log === null) return yield* writeStore(this.#options, directory, held);
    const { cut, runs } = log;
    const source = `the log of ${formatAddress(this.#options.from)}`;
    using replay = new Replay({ ...this.#options, directory, groups: cut.entries.length });
    yield* replay.open(held);
    for (const run of runs) yield* replay.apply(run, source);
    replay.assertAt(cut.entries, source);
    replay.endTransactions();
    const mark = Math.max(cut.mark, ...held.map((group) => group.mark));
    yield* replay.finish(`${cut.history}-${cut.timeMs}`, mark);
  }

  *#takeTables(): Steps<HeldMoment> {
    const { cuts, links, waits } = this.#parts;
    for (let attempt = 1; ; attempt++) {
      try {
        const moment = yield* holdMoment(this.#parts);
        const { groups } = moment;
        cuts.close();
        yield* this.#fetcher.fetch(groups);
        return moment;
      } catch (error) {
        if (!isRetryable(error) || attempt === ATTEMPTS_MAX) throw error;
        this.#options.onRetry(toError(error));
      } finally {
        cuts.close();
        links.close();
      }
      yield* waits.pause(RETRY_MS);
    }
  }
}
