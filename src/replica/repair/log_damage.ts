/**
 * A replica's handling of log damage, apart from refetching (`raft/refetch.ts`): it fences a log that lost entries, drops
 * damaged entries that tables cover, and reports the damage.
 */
import { CorruptionError } from '../../base/errors.ts';
import { rarely } from '../../base/rare.ts';
import type { Logger } from '../../io/logger.ts';
import type { LogDamage } from '../../log/damage.ts';
import type { Index } from '../../log/entry.ts';
import type { GroupLog } from '../../log/group_log.ts';
import type { Store } from '../../lsm/store.ts';
import type { NodeId } from '../../raft/message.ts';
import type { HardState } from '../../raft/output.ts';
import type { RefetchStatus } from '../../raft/refetch.ts';

/** Interval between log lines about damaged entries. */
const REPORT_MS = 10_000;

/**
 * Call first at startup. If the log may have lost unidentified entries, appends a fence record, which the caller must flush.
 * The saved `term` is at least that of any entry that this node acknowledged.
 */
export function fenceIfEntriesLost(log: GroupLog, { term }: HardState, logger: Logger): void {
  if (!log.isOpen) return;
  rarely('a log has forgotten entries and is fenced off');
  const fenceTerm = Math.max(term, log.lastTerm);
  logger.log('warn', 'log-entries-forgotten', { lastIndex: log.lastIndex, term: fenceTerm });
  log.fence(fenceTerm);
}

/** Compacts away damaged entries that tables cover. A follower that needs them gets a snapshot. */
export function dropFlushedDamagedEntries(log: GroupLog, store: Pick<Store, 'flushedIndex'>): void {
  let highest: Index = 0;
  for (let index = log.firstDamaged; index <= store.flushedIndex; index = log.damagedFrom(index + 1)) {
    highest = index;
  }
  if (highest === 0) return;
  rarely('damaged entries that tables cover are dropped');
  log.compact(highest);
}

/** @throws CorruptionError when some entries are neither in the tables nor in the log. */
export function checkLogContinuesTables(
  log: Pick<GroupLog, 'firstIndex' | 'lastIndex'>,
  { flushedIndex }: Pick<Store, 'flushedIndex'>,
): void {
  if (flushedIndex > log.lastIndex) {
    throw new CorruptionError(
      'log',
      0,
      `the tables cover index ${flushedIndex}, the log ends at ${log.lastIndex}: log records are missing, its last segments maybe: put them back, or replace the node`,
    );
  }
  if (flushedIndex < log.firstIndex - 1) {
    throw new CorruptionError(
      'log',
      0,
      `the log begins after index ${log.firstIndex - 1}, the tables cover ${flushedIndex}: log records are missing, its first segments maybe: put them back, or replace the node`,
    );
  }
}

/** Logs which entries are damaged, which peers have not answered, and when the log is intact again. */
export class DamageReport {
  readonly #node: NodeId;
  readonly #logger: Logger;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #damaged = 0;

  constructor(node: NodeId, logger: Logger) {
    this.#node = node;
    this.#logger = logger;
  }

  review(status: RefetchStatus | null, damage: LogDamage, nowMs: number): void {
    if (status === null) {
      if (this.#damaged === 0) return;
      this.#logger.log('info', 'log-whole', { node: this.#node });
      this.#damaged = 0;
      return;
    }
    if (this.#damaged > 0 && nowMs - this.#reportedAtMs < REPORT_MS) return;
    this.#damaged = status.damaged;
    this.#reportedAtMs = nowMs;
    this.#logger.log('warn', 'log-mending', { node: this.#node, ...describeRefetch(status, damage) });
  }
}

/** The fields for INFO and for log lines. */
export function describeRefetch(
  status: RefetchStatus | null,
  { isFenced, fenceTerm }: LogDamage,
): Record<string, string | number> {
  const fence = isFenced ? { fenced_term: fenceTerm } : {};
  if (status === null) return { damaged_entries: 0, ...fence };
  const { damaged, index, unheard, cannotSay } = status;
  return {
    ...fence,
    damaged_entries: damaged,
    mending_index: index,
    mending_unheard: unheard.join(' ') || 'none',
    mending_cannot_say: cannotSay.join(' ') || 'none',
  };
}
