/** Looks into log entries, and finds those that empty a bucket, or all buckets. */
import { EnvelopeError } from '../../base/errors.ts';
import { isPointWrite } from '../../kv/operations/operation.ts';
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
export function ifReadable<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof EnvelopeError) return null;
    throw error;
  }
}

function* bucketsOf(write: Write): Generator<string | null> {
  for (const leaf of leavesOf(write)) {
    if (leaf.type === 'drop-all') yield null;
    else if (leaf.type === 'drop-bucket' || leaf.type === 'flush-keys') yield leaf.bucket;
  }
}

/** The commands in a transaction, a script's effects or a session's write, in any branch. Any other write is its own. */
export function* leavesOf(write: Write): Generator<Write> {
  const inner = writesIn(write);
  if (inner === null) yield write;
  else for (const one of inner) yield* leavesOf(one);
}

function writesIn(write: Write): Iterable<Write> | null {
  if (write.type === 'transaction') return [...write.success, ...write.failure].filter(isPointWrite);
  if (write.type === 'packed-writes') return unpackWrites(write);
  if (write.type === 'txn-write' || write.type === 'write-sequence') return write.writes;
  if (write.type === 'txn-commit') return (write.writes ?? []).flatMap(decodeIntentWrites);
  if (write.type === 'txn-continue') return write.points.filter(isPointWrite);
  if (write.type === 'txn-prepare') return write.write ? [write.write] : write.points.filter(isPointWrite);
  // The deletion in a part of a RENAME loses nothing.
  if (write.type === 'named-write') return null;
  return 'write' in write && write.write !== undefined ? [write.write] : null;
}
