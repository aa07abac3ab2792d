/** Where a follower gets its base and its moments: a cluster (`cluster_source.ts`) or a history (`history_source.ts`). */

import { EnvelopeError } from '../../base/errors.ts';
import type { FollowerLag } from '../../base/follower_report.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import type { Marked, MarkedAncestor } from '../../wire/backup/history_transfer.ts';
import type { Position } from '../history/contents.ts';
import type { MomentLog, Reached } from './moment_log.ts';

/** The source no longer has the entries that come next. */
export interface Gap {
  readonly gap: string;
  /** A standby was promoted, and the next base is the successor's. */
  readonly isSwitch?: true;
}

interface TableFiles {
  readonly disk: Disk;
  readonly compressions: readonly Compression[];
}

/** Tables of all groups, each at an index of its own. */
export interface Base {
  readonly history: string;
  /** The first group, then the shards. */
  readonly groups: readonly {
    readonly group: GroupId;
    readonly index: Index;
    readonly tables: readonly TableEntry[];
  }[];
  /** The copy is complete with the first moment that is not before this time. */
  readonly completeAtMs: number;
  /** Set if the tables are the state with which a promoted cluster began. They are a moment by themselves. */
  readonly origin?: Pick<Reached, 'timeMs' | 'mark' | 'members' | 'standbys' | 'isOrigin'>;
  /**
   * Reuses what an earlier attempt has left in `scratch`.
   * @returns the directory that has the tables.
   */
  download(
    files: TableFiles,
    scratch: string,
    onProgress: (bytes: number, of: number) => void,
  ): Steps<string>;
}

/** What a source fills. */
export interface Intake {
  readonly log: MomentLog;
  /** Waits while so many bytes are fetched and not applied. */
  awaitApplied(bytesMax: number): Steps<void>;
  /** The source has a later moment. @param ends Where its latest ends, if that is known. */
  onBehind(ends?: readonly Pick<Position, 'group' | 'index'>[]): void;
  /** The source has sent entries, and may have more. */
  onFetched(): void;
  /** The source has no later moment. With a time, nothing was written until then that the log lacks. */
  onDrained(currentAtMs?: number): void;
}

export interface Contact {
  /** The addresses of the cluster's nodes. */
  readonly addresses: readonly string[];
  /** For how long none has answered. */
  readonly silentMs: number;
  readonly ancestors: readonly MarkedAncestor[];
}

export interface Source {
  /** For messages. */
  readonly address: string;
  /** The clock that names the moments. */
  wallMs(): number;
  /** @param history That of the follower's last copy, or null. @throws EnvelopeError `OTHER_HISTORY` */
  openBase(history: string | null): Steps<Base>;
  /** Adds moment after moment. After an error, another call goes on from there. */
  follow(intake: Intake): Steps<Gap>;
  /** Tells a cluster's source what the copy knows of that cluster. */
  recall?(history: string, members: Marked['members'], standbys: readonly string[]): void;
  /** Tells a cluster how this standby will prove its promotion, and where it listens. */
  enrol?(digest: string, address: string): void;
  /** A cluster's source takes moments more often for a while, since clients wait for the next. */
  hurry?(forMs: number): void;
  /** What it knows of a cluster. */
  contact?(): Contact;
  /** Tells a cluster of its follower. It does not wait. */
  report?(lag: FollowerLag): void;
  /** Ends its requests and its pauses, so that a stopped task notices. It can be used again. */
  interrupt(): void;
}

export function otherHistory(address: string, wanted: string, found: string): EnvelopeError {
  return new EnvelopeError(
    'OTHER_HISTORY',
    `${address} belongs to another cluster: this copy is of history ${wanted}, not of ${found}. Name the right source, or begin in an empty directory`,
  );
}
