/**
 * What a group's state machine knows about sharding: its slots, and its part in transactions over several shards. A group
 * that was never split has no such state. See docs/sharding.md.
 *
 * | key          | value, as MessagePack                                   |
 * | `00 'r'`     | the `ShardRecord`                                       |
 * | `00 'i' txn` | an intent: `[home, epoch, revision, timeMs, patienceMs, keys]`, and `wallOffsetMs`, `stagedSteps` as far as they are not 0 |
 * | `00 'j' txn` | the writes of that intent                               |
 * | `00 'j' txn ' ' n` | the piece that it has staged in step n            |
 * | `00 'o' txn` | a decision to commit: the shards that have yet to learn it, then any writes that it carries for them |
 */
import { decode, encode } from '@msgpack/msgpack';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { packIntoSharedBuffer } from '../../codec/message_pack.ts';
import { slabCopy } from '../../codec/slab.ts';
import type { SlotRange } from '../../codec/slots.ts';
import type { OfKey } from '../requests/request.ts';
import { nameOf } from './key_name.ts';
import { Owner, rangeOf, storeKey, systemKey } from './key_space.ts';
import type { Cells, StoreView } from './key_value_store.ts';

/** The first group's range is empty once it has given its keys to the first shard. */
export interface ShardRecord extends SlotRange {
  /** The index of the cluster's first split. Up to there, all shards have the same log. */
  readonly rootIndex: number;
  /** Keys of other shards may remain from this store key on. Null once ticks have deleted them all. */
  readonly sweepFrom: Uint8Array | null;
  /** A transaction with a lower epoch cannot make this shard its home any more. */
  readonly epoch: number;
  /** This shard has forgotten sessions that were closed as of this index of the first group. */
  readonly sessionsIndex: number;
}

/** The locks that a prepared transaction holds in this shard. */
export interface Intent {
  /** The shard that decides the transaction. */
  readonly home: number;
  readonly epoch: number;
  /** The transaction's writes take effect with this revision, and as of this time. */
  readonly revision: number;
  readonly timeMs: number;
  readonly wallOffsetMs: number;
  /** After this long the leader asks the home shard to decide. */
  readonly patienceMs: number;
  /** How many steps have staged a piece, here or in another shard. Each renews the patience. */
  readonly stagedSteps?: number;
  /** The locked store keys, as `nameOf` gives them. Null locks the whole shard. */
  readonly names: ReadonlySet<string> | null;
}

/** A home's decision to commit. */
export interface Decision {
  /** The transaction's other shards. */
  readonly others: readonly number[];
  /** The encoded writes of each. Empty if their intents hold them. */
  readonly writes: readonly Uint8Array[];
}

/** Never changed in place, so that forks and suspended entries can share it. */
export interface ShardState extends ShardRecord {
  readonly intents: ReadonlyMap<string, Intent>;
  /** The transactions that this shard has committed as their home. */
  readonly decisions: ReadonlyMap<string, Decision>;
  /** Never stored. The commands of a round run on this state, and hold only the keys that they name. */
  readonly isInRound?: true;
}

/** The part of the state that decides whether a request may execute. */
export type Holdings = SlotRange & { readonly intents: ReadonlyMap<string, Pick<Intent, 'names'>> };

const RECORD_KEY = systemKey(Owner.Shard, 0);

/** Like MessagePack's `encode`, without its new buffer for each call. */
export function encodeRecord(fields: readonly unknown[]): Uint8Array {
  return slabCopy(packIntoSharedBuffer(fields));
}

export function transactionKey(owner: number, txn: string): Uint8Array {
  const name = utf8(txn);
  const key = systemKey(owner, name.length);
  key.set(name, 2);
  return key;
}

export function stagedKey(txn: string, step: number): Uint8Array {
  return transactionKey(Owner.IntentWrites, `${txn} ${step}`);
}

export function lockName({ bucket, key }: OfKey): string {
  return nameOf(storeKey(bucket, key));
}

export function saveShardRecord(cells: Cells, record: ShardRecord): void {
  const { first, end, rootIndex, sweepFrom, epoch, sessionsIndex } = record;
  cells.put(RECORD_KEY, encode([first, end, rootIndex, sweepFrom, epoch, sessionsIndex]));
}

export function saveIntent(cells: Cells, txn: string, intent: Intent): void {
  const { home, epoch, revision, timeMs, wallOffsetMs, patienceMs, names, stagedSteps } = intent;
  const fields = [home, epoch, revision, timeMs, patienceMs, names && [...names]];
  if (stagedSteps !== undefined) fields.push(wallOffsetMs, stagedSteps);
  else if (wallOffsetMs !== 0) fields.push(wallOffsetMs);
  cells.put(transactionKey(Owner.Intent, txn), encodeRecord(fields));
}

/** @throws CorruptionError, DiskError */
export function loadShardState(store: StoreView): ShardState | null {
  const bytes = store.get(RECORD_KEY);
  if (bytes === null) return null;
  const [first, end, rootIndex, sweepFrom, epoch, sessionsIndex] = decode(
    new Uint8Array(bytes),
  ) as RecordFields;
  const intents = loadAll(store, Owner.Intent, (fields): Intent => {
    const [home, ownEpoch, revision, timeMs, patienceMs, names, wallOffsetMs = 0, stagedSteps] =
      fields as IntentFields;
    return {
      home,
      epoch: ownEpoch,
      revision,
      timeMs,
      wallOffsetMs,
      patienceMs,
      names: names && new Set(names),
      ...(stagedSteps !== undefined && { stagedSteps }),
    };
  });
  const decisions = loadAll(
    store,
    Owner.Decision,
    (fields): Decision => ({
      others: (fields as unknown[]).filter((one) => typeof one === 'number'),
      writes: (fields as unknown[]).filter((one) => one instanceof Uint8Array),
    }),
  );
  return { first, end, rootIndex, sweepFrom, epoch, sessionsIndex, intents, decisions };
}

type RecordFields = [number, number, number, Uint8Array | null, number, number];
type IntentFields = [number, number, number, number, number, string[] | null, number?, number?];

function loadAll<T>(store: StoreView, owner: number, make: (fields: unknown) => T): Map<string, T> {
  const all = new Map<string, T>();
  const iterator = store.iterator(rangeOf(owner));
  try {
    while (iterator.next())
      all.set(fromUtf8(iterator.key().slice(2)), make(decode(new Uint8Array(iterator.value()))));
  } finally {
    iterator.close();
  }
  return all;
}

/** Whether a prepared transaction holds the store key with this name. */
export function isLocked({ intents }: Holdings, name: string): boolean {
  for (const { names } of intents.values()) if (names === null || names.has(name)) return true;
  return false;
}

/** Whether the group is a shard, as opposed to a group that was never split or has given its keys away. */
export function isShard(state: SlotRange | null): boolean {
  return state !== null && state.end > state.first;
}
