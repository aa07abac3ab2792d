/**
 * Up to 1.2.0, `backup --node` locked all shards with one transaction, and copied their tables meanwhile. Those tables hold its
 * locks, and the id in `shards.json` is its name. A restore deletes them, or the first requests would wait for their end.
 */
import { Owner } from '../../kv/records/key_space.ts';
import { transactionKey } from '../../kv/records/shard_state.ts';

/** The keys of the lock in each shard, in order. Empty for a backup that was made from a cut. */
export function backupLockKeys(id: string): Uint8Array[] {
  if (!id.startsWith('backup.')) return [];
  return [Owner.Intent, Owner.IntentWrites].map((owner) => transactionKey(owner, id));
}
