/** What INFO shows of how a replica looks after what it holds. */
import type { Store } from '../lsm/store.ts';
import type { Replica } from '../replica/replica.ts';

export function maintenanceStatus(
  { tableRepair, comparison, repair }: Replica,
  store: Store,
): Record<string, string | number> {
  const { tableBytes, scrubbedBytes, scrubs } = store.statistics();
  return {
    table_bytes: tableBytes,
    damaged_tables: store.quarantined.length,
    mending: tableRepair.phase,
    mending_bytes: tableRepair.fetchedBytes,
    mended_tables: tableRepair.mended,
    rebuilt: tableRepair.rebuilt,
    scrubbed_bytes: scrubbedBytes,
    scrubs,
    compared_index: comparison?.comparedIndex ?? 0,
    diverged_index: comparison?.divergedIndex ?? 0,
    diverged_with: comparison?.divergedWith.join(' ') || 'none',
    odd_one_out: repair.phase,
  };
}
