/** What a log entry is about to delete, as far as its commands tell. The state after it shows whether it has. */

import { byteTextOf } from '../../codec/byte_text.ts';
import { isPointWrite, keysOf, runPoint } from '../../kv/operations/operation.ts';
import { lentStoreKey } from '../../kv/records/key_space.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKey, OfKeys, RequestOf, Write } from '../../kv/requests/request.ts';
import { decodeIntentWrites, loadWrites } from '../../kv/shard/intents.ts';
import { isWork } from '../../kv/slices.ts';
import { Draft } from '../../kv/transactions/draft.ts';
import type { Work } from '../../kv/work.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import { deletedBy, type Signature, signatureOf } from '../archiver/deletions.ts';
import { droppedBy, leavesOf } from '../archiver/drops.ts';
import type { ReplayedGroup } from '../restore/replay.ts';
import type { Origin } from './candidates.ts';

/** The store key as a byte text. */
export function textOfKey({ bucket, key }: OfKey): string {
  return byteTextOf(lentStoreKey(bucket, key, 0, key.length));
}

/** The commands that an entry executes, unless it is refused. A transaction over shards executes them when it ends. */
export function executedBy(write: Write, { machine, store }: ReplayedGroup): Write[] {
  if (!('txn' in write)) return [...leavesOf(write)];
  const commits =
    write.type === 'txn-commit' ? write.others !== null : write.type === 'txn-finish' && write.commits;
  if (!commits || !machine.shard?.intents.has(write.txn)) return [];
  const carried =
    write.type === 'txn-commit' ? write.writes?.at(-1) : (write as RequestOf<'txn-finish'>).writes;
  const writes = carried
    ? decodeIntentWrites(carried)
    : loadWrites(new LiveKeys(store, machine.state), write.txn);
  return writes.flatMap((one) => [...leavesOf(one)]);
}

/** Whether only some of its commands are executed. */
export function hasBranches(write: Write): boolean {
  if (write.type === 'transaction') return write.failure.some(isPointWrite);
  return 'write' in write && write.write !== undefined && hasBranches(write.write);
}

export function signaturesIn(leaves: readonly Write[]): Signature['kind'][] {
  return leaves.flatMap((leaf) =>
    leaf.type === 'delete' ? leaf.keys.flatMap((key) => signatureOf(key)?.kind ?? []) : [],
  );
}

/** For each key that the commands name, by its text: the signature of the undo that alone names it, or null. */
export function authorsIn(leaves: readonly Write[]): Map<string, Signature | null> {
  const authors = new Map<string, Signature | null>();
  let author: Signature | null = null;
  for (const leaf of leaves.filter(isPointWrite))
    for (const named of keysOf(leaf)) {
      const signature = leaf.type === 'delete' ? signatureOf(named.key) : null;
      if (signature !== null)
        author = signature.kind === 'writes' || signature.kind === 'copies' ? signature : null;
      else {
        const text = textOfKey(named);
        authors.set(text, authors.has(text) && authors.get(text) !== author ? null : author);
      }
    }
  return authors;
}

export function deletesDocuments(leaf: Write): boolean {
  return (
    leaf.type === 'search-delete-lot' ||
    (leaf.type === 'search-define' && leaf.action === 'drop-with-documents')
  );
}

export interface EntryPlace {
  readonly group: GroupId;
  readonly index: Index;
  readonly write: Write;
  readonly wallMs: number;
}

/** What makes the losses of these commands of an entry. @param ordinal Tells one command from the others in it. */
export function originOf(
  { group, index, write, wallMs }: EntryPlace,
  leaves: readonly Write[],
  ordinal = 0,
): Origin {
  const name = 'txn' in write ? write.txn : `${group} ${index}`;
  const buckets = [...new Set(leaves.flatMap(droppedBy))];
  if (buckets.length > 0) {
    const part = !('txn' in write) && { part: { group, buckets: JSON.stringify(buckets) } };
    return { kind: 'drop', name, wallMs, ...part };
  }
  // The documents of a large index go in many entries.
  const defining = leaves.find((leaf) => leaf.type === 'search-define' || leaf.type === 'search-delete-lot');
  if (defining !== undefined) return { kind: 'index', name: `${defining.bucket} ${defining.index}`, wallMs };
  return { kind: 'command', name: `${name} ${ordinal}`, wallMs };
}

/** The keys that the command deletes by name, also for a FLUSHDB in a script. */
export function namedBy(leaf: Write, wallMs: number): OfKeys | null {
  return leaf.type === 'flush-keys' ? leaf : deletedBy(leaf, wallMs);
}

/**
 * An entry may hold a script, a pipeline, or the commands of several clients, and so write a key before it deletes it. Then this runs
 * its commands on a draft, without the deletions that no later command needs. The draft has each deleted key with its last value.
 * @returns null if the entry writes no key before deleting it.
 */
export function* draftBeforeDeletions(
  before: LiveKeys,
  leaves: readonly Write[],
  { index, timeMs, wallMs }: { readonly index: Index; readonly timeMs: number; readonly wallMs: number },
): Work<LiveKeys | null> {
  if (leaves.length < 2 || !(yield* deletesWritten(leaves, wallMs))) return null;
  const state = { ...before.state, nowMs: Math.max(before.state.nowMs, timeMs) };
  const drafted = new LiveKeys(new Draft(before.cells), state);
  const deferred = new Set<string>();
  drafted.revision = index;
  for (const leaf of leaves.filter(isPointWrite)) {
    const named = namedBy(leaf, wallMs);
    if (named !== null) for (const key of named.keys) deferred.add(textOfKey({ ...named, key }));
    else {
      for (const own of keysOf(leaf))
        if (deferred.delete(textOfKey(own))) drafted.delete(own.bucket, own.key);
      drafted.touchedBytes = 0;
      const started = runPoint(drafted, leaf);
      if (isWork(started)) yield* started;
    }
    yield 4;
  }
  return drafted;
}

function* deletesWritten(leaves: readonly Write[], wallMs: number): Work<boolean> {
  const written = new Set<string>();
  for (const leaf of leaves.filter(isPointWrite)) {
    const named = namedBy(leaf, wallMs);
    if (named === null) for (const own of keysOf(leaf)) written.add(textOfKey(own));
    else if (written.size > 0 && named.keys.some((key) => written.has(textOfKey({ ...named, key }))))
      return true;
    yield 1;
  }
  return false;
}
