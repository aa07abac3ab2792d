/**
 * Lists what an old primary's node did after the positions at which its standby was promoted.
 *
 * A key was written if its revision is later. A deletion may have left no trace, so it is found from the other side: the new cluster
 * still has the key as it was promoted, and the old node lacks it.
 */

import { linkTables } from '../../backup/follower/checkpoint.ts';
import { Replay, type ReplayedGroup, type ReplayOptions } from '../../backup/restore/replay.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { exportStoredKey } from '../../changes/undo/stored_key.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { hasKey, SLOTS, slotOf } from '../../codec/slots.ts';
import { copyFile } from '../../directory/file_copy.ts';
import { DIRECTORIES, shardDirectory, shardsWithDirectory, storeFiles } from '../../directory/paths.ts';
import { silentLogger } from '../../io/logger.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { storeKey, userKeyOf, userRange } from '../../kv/records/key_space.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { DEFAULT_BUCKET, type OfKey, SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import { Slices } from '../../kv/slices.ts';
import { Log } from '../../log/log.ts';
import { readState } from '../../lsm/store_files.ts';
import { type Entry, type KindRecord, toBuffer } from '../../tools/exchange/record.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import { HISTORY_KEY, packEntries } from '../../wire/backup/history_transfer.ts';
import { CARRIED_BYTES_MAX, type GroupIndex, type Promotion } from '../../wire/backup/promotion.ts';
import { bytesIn, itemsIn, type PromotionLink } from './promotion_link.ts';

const WAIT_MS = 60_000;
const RUN_BYTES = 1024 * 1024;
const KEYS_PER_STEP = 1000;
/** The keys of the system bucket that clients change. */
const SETTINGS = ['users', 'functions'];

/** In an export, an expiry in the past deletes the key. */
const DELETION = { value: Buffer.alloc(0), expiresAtMs: 1e12 };

export type Unfollowed =
  | ({ readonly change: 'written' | 'deleted' } & OfKey)
  | { readonly change: 'setting'; readonly name: string };

export interface UnfollowedOptions extends Pick<ReplayOptions, 'disk' | 'clock' | 'compressions'> {
  /** The old node's. It is only read. */
  readonly directory: string;
  /** Does not exist yet. The caller removes it. */
  readonly scratch: string;
  /** To the new cluster. */
  readonly link: PromotionLink;
  readonly onFound: (found: Unfollowed) => Steps<void>;
  readonly onProgress: (text: string) => void;
  /** Gets the export that repeats the writes and deletions. Without it, no value is read. */
  readonly values?: ValueReceiver;
}

export interface ValueReceiver {
  /** The record is valid only during the call. */
  onRecord(bucket: string, record: Entry | KindRecord): void;
  onWarning(message: string): void;
}

interface Slots {
  readonly first: number;
  readonly end: number;
}

type Held = ReplayedGroup & Slots & { readonly keys: LiveKeys };

/** Returns the slots of which another node may have more: this one has no replica, or one that had not retired yet. */
export function* listUnfollowed(options: UnfollowedOptions): Steps<Slots[]> {
  const { link, directory, scratch } = options;
  const state = yield* link.ask({ type: 'state' }, WAIT_MS);
  const promotion = state.role === 'primary' ? state.promotion : null;
  if (promotion === null) throw new EnvelopeError('USAGE', `${link.name} is no node of a promoted cluster`);
  using replay = new Replay({
    ...options,
    directory: `${scratch}/stores`,
    groups: promotion.plan.positions.length,
  });
  yield* recover(replay, options);
  const first = replay.groups.get(GROUP);
  const system = (name: string) => {
    const record = first?.store.get(storeKey(SYSTEM_BUCKET, utf8(name)));
    return record ? decodeStored(record) : null;
  };
  const history = system(HISTORY_KEY);
  if (history === null || !promotion.plan.history.startsWith(fromUtf8(history.value)))
    throw new EnvelopeError('USAGE', `${link.name} was not promoted from the cluster of ${directory}`);
  // It refused all writes before the last moment.
  if (promotion.plan.retired !== null) return [];
  for (const name of SETTINGS)
    if ((system(name)?.revision ?? 0) > promotion.plan.positions[0].index)
      yield* options.onFound({ change: 'setting', name });
  const held = heldIn(replay);
  yield* listWritten(held, promotion, options);
  yield* listDeleted(held, promotion, options);
  const whole = held.filter(({ machine }) => machine.state.retirement !== undefined);
  const ends = [0, ...whole.map(({ end }) => end)];
  return ends
    .map((end, at) => ({ first: end, end: whole[at]?.first ?? SLOTS }))
    .filter(({ first, end }) => first < end);
}

/** Applies the node's whole log, whose last entries may never have been acknowledged. */
function* recover(
  replay: Replay,
  { disk, clock, directory, scratch, onProgress }: UnfollowedOptions,
): Steps<void> {
  onProgress("reading the node's log");
  const groups = [null, ...shardsWithDirectory(disk, directory)].flatMap((shard) => {
    const path = `${shardDirectory(directory, shard)}/tables`;
    if (!disk.exists(path)) return [];
    const { flushedIndex: index, tables } = readState(disk, path);
    return { shard, index, tables };
  });
  for (const name of DIRECTORIES) disk.makeDirectory(`${replay.directory}/${name}`);
  yield* linkTables(disk, { from: directory, to: replay.directory }, groups);
  yield* replay.open(groups);
  // Opening a log writes to it.
  disk.makeDirectory(`${scratch}/log`);
  for (const file of storeFiles(disk, directory).files)
    if (file.startsWith('log/'))
      yield* copyFile(disk, `${directory}/${file}`, `${scratch}/${file}`, () => {});
  const log = yield* resultOf<Log>(
    (done) =>
      Log.open(
        { disk, clock, directory: `${scratch}/log`, logger: silentLogger, preallocate: 'never' },
        done,
      ),
    (opened) => opened.close(() => {}),
  );
  try {
    for (const group of [...log.knownGroups()].sort((a, b) => a - b)) {
      const [entries, store] = [log.group(group), replay.groups.get(group)?.store];
      // Without its tables, the replica was being removed or was waiting for a raft snapshot.
      if (store === undefined || entries.firstIndex > store.appliedIndex + 1) continue;
      while (store.appliedIndex < entries.lastIndex) {
        const firstIndex = store.appliedIndex + 1;
        const run = packEntries(entries.entries(firstIndex, entries.lastIndex + 1, RUN_BYTES));
        yield* replay.apply({ group, firstIndex, entries: run }, `${directory}/log`);
      }
    }
  } finally {
    yield (done) => log.close(() => done(null));
  }
  replay.endTransactions();
}

/** The replicas that have keys of their own, in the order of their slots. */
function heldIn(replay: Replay): Held[] {
  return [...replay.groups]
    .flatMap(([group, { store, machine }]) => {
      const slots = machine.shard ?? (group === GROUP ? { first: 0, end: SLOTS } : null);
      if (slots?.first !== (shardOfGroup(group) ?? 0) || slots.end === 0) return [];
      return { store, machine, first: slots.first, end: slots.end, keys: new LiveKeys(store, machine.state) };
    })
    .sort((a, b) => a.first - b.first);
}

/** That of the group that had the key then. A later shard continues its indices. */
function positionOf({ plan }: Promotion, key: Uint8Array): GroupIndex {
  const slot = slotOf(key);
  return plan.positions.findLast(({ group }) => (shardOfGroup(group) ?? 0) <= slot) ?? plan.positions[0];
}

function* listWritten(held: readonly Held[], promotion: Promotion, options: UnfollowedOptions): Steps<void> {
  let count = 0;
  for (const replica of held) {
    using iterator = replica.store.iterator(userRange);
    while (iterator.next()) {
      const { bucket, key } = userKeyOf(iterator.key().slice());
      const isOwn = bucket !== SYSTEM_BUCKET && hasKey(replica, key);
      const revision = (isOwn && replica.keys.live(bucket, iterator.peek())?.revision) || 0;
      const { group, index } = positionOf(promotion, key);
      // A transaction's writes have the revision at which it locked their keys.
      if (
        revision > index ||
        promotion.aborted.some((one) => one.group === group && one.index === revision)
      ) {
        yield* options.onFound({ change: 'written', bucket, key });
        if (options.values) yield* exportKey(replica.keys, bucket, toBuffer(key), options.values);
      }
      if (++count % KEYS_PER_STEP > 0) continue;
      options.onProgress(`reading the node's keys: ${count}`);
      yield null;
    }
  }
}

function* exportKey(keys: LiveKeys, bucket: string, key: Buffer, values: ValueReceiver): Steps<void> {
  const found = keys.find(bucket, key);
  if (found === null) return;
  let count = 0;
  const work = exportStoredKey(keys, { bucket, key }, found, {
    onEntry: (entry) => values.onRecord(bucket, entry),
    onRecords(records) {
      for (const record of records) values.onRecord(bucket, { ...record, key, isFirst: count++ === 0 });
    },
    onWarning: (message) => values.onWarning(message),
  });
  for (const slices = new Slices(work); slices.next() === 'unfinished';) yield null;
}

function* listDeleted(held: readonly Held[], promotion: Promotion, options: UnfollowedOptions): Steps<void> {
  const { link, onFound, onProgress, values } = options;
  let count = 0;
  for (const name of itemsIn(yield* link.read(['LIST', 'BUCKETS'], DEFAULT_BUCKET, WAIT_MS))) {
    const bucket = fromUtf8(bytesIn(name) ?? new Uint8Array(0));
    const isMissing = (key: Uint8Array): boolean => {
      const replica = held.find((one) => hasKey(one, key));
      const isLater = replica !== undefined && replica.store.appliedIndex > positionOf(promotion, key).index;
      return isLater && replica.keys.find(bucket, key) === null;
    };
    let cursor = '0';
    do {
      const [next, page] = itemsIn(
        yield* link.read(['SCAN', cursor, 'COUNT', `${KEYS_PER_STEP}`], bucket, WAIT_MS),
      );
      cursor = fromUtf8(bytesIn(next) ?? utf8('0'));
      const scanned = itemsIn(page).flatMap((item) => bytesIn(item) ?? []);
      for (const keys of inBatches(scanned.filter(isMissing))) {
        const revisions = yield* link.ask({ type: 'revisions', bucket, keys }, WAIT_MS);
        for (const [at, key] of keys.entries())
          if (revisions[at] > 0 && revisions[at] <= positionOf(promotion, key).index) {
            yield* onFound({ change: 'deleted', bucket, key });
            values?.onRecord(bucket, { ...DELETION, key: toBuffer(key) });
          }
      }
      count += scanned.length;
      onProgress(`reading the new cluster's keys: ${count}`);
    } while (cursor !== '0');
  }
}

function inBatches(keys: readonly Uint8Array[]): Uint8Array[][] {
  const batches: Uint8Array[][] = [];
  let bytes = CARRIED_BYTES_MAX;
  for (const key of keys) {
    if (bytes >= CARRIED_BYTES_MAX) [batches[batches.length], bytes] = [[], 0];
    batches[batches.length - 1].push(key);
    bytes += key.length;
  }
  return batches;
}
