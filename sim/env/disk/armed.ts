/**
 * One-shot faults. Each strikes the n-th matching operation after it was armed. Its effect is fixed when it is armed, apart
 * from seeded details such as the length of a short write, so a list of them replays a run.
 */
import { assert } from '../../../src/base/assert.ts';
import { type FileKind, fileKindOf } from './file_kind.ts';

/** Selects the operation that a fault strikes. */
export interface Aim {
  /** Strike the n-th matching operation from now, counting from 1. Default 1. */
  readonly after?: number;
  /** Only count operations on files of this kind. By default all count. A directory has the kind `other`. */
  readonly kind?: FileKind;
}

/**
 * When a lost write becomes visible: after a power loss (`at-crash`), or at the next read because its page was evicted
 * (`at-once`).
 */
export type Seen = 'at-crash' | 'at-once';

export type ArmedFault =
  /**
   * The sync fails with EIO, and its pages are marked clean but never written. ext4 in `ordered` mode and XFS keep the new
   * pages in memory, while Btrfs reverts to the old data (Rebello et al., "Can applications recover from fsync failures?",
   * USENIX ATC 2020).
   */
  | { readonly what: 'sync'; readonly seen: Seen }
  | { readonly what: 'read' }
  /** The sync succeeds, and `damage` strikes the file before the process hears of it. */
  | { readonly what: 'synced'; readonly damage: (path: string) => void }
  /** EIO after writing a prefix, which may be empty. */
  | { readonly what: 'write' }
  /** The append is acknowledged but never stored. */
  | { readonly what: 'append'; readonly goes: 'nowhere'; readonly seen: Seen }
  /** The append overwrites another place on the disk. */
  | { readonly what: 'append'; readonly goes: 'same-file' | 'other-file' };

interface Armed {
  readonly fault: ArmedFault;
  readonly kind: FileKind | null;
  left: number;
}

export class ArmedFaults {
  #armed: Armed[] = [];

  /** A cheap check to make before `take`. */
  get isEmpty(): boolean {
    return this.#armed.length === 0;
  }

  arm(fault: ArmedFault, { after = 1, kind }: Aim): void {
    assert(Number.isInteger(after) && after >= 1, 'operations are counted from 1', { after });
    this.#armed.push({ fault, kind: kind ?? null, left: after });
  }

  /** Counts an operation and returns the fault that strikes it, if any. If several are due, the oldest strikes. */
  take<What extends ArmedFault['what']>(
    what: What,
    path: string,
  ): Extract<ArmedFault, { what: What }> | null {
    let struck: Armed | null = null;
    for (const armed of this.#armed) {
      if (armed.fault.what !== what || (armed.kind !== null && armed.kind !== fileKindOf(path))) continue;
      // A due fault waits for the next operation if an older fault strikes this one.
      if (armed.left > 1) armed.left--;
      else struck ??= armed;
    }
    if (struck === null) return null;
    this.#armed = this.#armed.filter((armed) => armed !== struck);
    return struck.fault as Extract<ArmedFault, { what: What }>;
  }

  clear(): void {
    this.#armed = [];
  }
}
