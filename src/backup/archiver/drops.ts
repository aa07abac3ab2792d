/** Finds the log entries that empty a bucket, or all buckets. */
import { EnvelopeError } from '../../base/errors.ts';
import { decodeWrite, type TimedWrite } from '../../kv/operations/write_codec.ts';
import type { Write } from '../../kv/requests/request.ts';
import { decodeIntentWrites } from '../../kv/shard/intents.ts';
import { unpackWrites } from '../../kv/transactions/packed_writes.ts';
import { type Entry, EntryKind } from '../../log/entry.ts';
import '../../migrate/index.ts';

/** Null stands for all buckets. */
export type Buckets = readonly (string | null)[];

export function writeIn({ kind, payload }: Entry): TimedWrite | null {
  return kind === EntryKind.Command ? ifReadable(() => decodeWrite(payload)) : null;
}

/** The write may be refused when it is applied, or only be prepared for a transaction. */
export function droppedBy(write: Write): Buckets {
  return ifReadable(() => [...new Set(bucketsOf(write))]) ?? [];
}

/** An entry that cannot be read here must still be backed up. */
function ifReadable<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof EnvelopeError) return null;
    throw error;
  }
}

function* bucketsOf(write: Write): Generator<string | null> {
  if (write.type === 'drop-all') yield null;
  else if (write.type === 'drop-bucket' || write.type === 'flush-keys') yield write.bucket;
  else for (const inner of writesIn(write)) yield* bucketsOf(inner);
}

function writesIn(write: Write): Iterable<Write> {
  if (write.type === 'transaction') return write.success as readonly Write[];
  if (write.type === 'packed-writes') return unpackWrites(write);
  if (write.type === 'txn-write' || write.type === 'write-sequence') return write.writes;
  if (write.type === 'txn-commit') return (write.writes ?? []).flatMap(decodeIntentWrites);
  return 'write' in write && write.write !== undefined ? [write.write] : [];
}
