/**
 * Keeps the log entries of FT.DROPINDEX ... DD bounded. The drop itself deletes all documents of its index. So the client's node first
 * has each shard delete them in lots, until at most one lot is left (`server/cluster/long_drops.ts`).
 */

import { PeerRevision } from '../../base/peer_revision.ts';
import { bytesOfText } from '../../codec/byte_text.ts';
import { concatBytes, utf8 } from '../../codec/bytes.ts';
import { hasKey } from '../../codec/slots.ts';
import { notify } from '../../kv/changes/key_events.ts';
import { type ApplyContext, type Operation, operation } from '../../kv/operations/operation.ts';
import { keyAfter, keysIn } from '../../kv/records/collections.ts';
import { laneKey, storeKey } from '../../kv/records/key_space.ts';
import type { FollowerHost } from '../../kv/records/kind.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import { isDocument } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Point, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import { answerInLane } from '../../kv/transactions/lanes.ts';
import { loadSession } from '../../kv/transactions/sessions.ts';
import type { Work } from '../../kv/work.ts';
import { findIndex, knownIndex, type SearchIndex } from './define/definition.ts';
import { schemaOf } from './define/schema.ts';
import { Part, Records } from './records.ts';
import { refuse } from './words.ts';
import { isUnchecked, setIndexedJson, takesStrings } from './write/only_documents.ts';
import { DUE_KEYS_MAX, dueKeys, searchUpkeepOf } from './write/upkeep.ts';

declare module '../../kv/requests/request.ts' {
  interface OtherWrites {
    /**
     * Deletes a lot of the index's documents, unless it has no more than that. It answers a list of how many, of where the next
     * request continues, or null if none is needed, and of the index's name. It answers `nothing` if the drop has its answer already.
     */
    'search-delete-lot': {
      readonly bucket: string;
      readonly index: string;
      readonly from: Uint8Array;
      /** The session, number and perhaps lane of the drop. Its repeat must not touch a new index of that name. */
      readonly once: readonly number[];
      /** As for the drop. */
      readonly indexedJson?: IndexedJson | undefined;
    };
  }
}

type Define = RequestOf<'search-define'>;

/** These decide what an entry writes, so they must never change. */
export const LOT_DOCUMENTS = 1024;
const LOT_CATCH_UPS = 4;
/** A transaction has one entry, so it deletes no more than so many lots in a shard. */
const TRANSACTION_LOTS_MAX = 64;
const START = new Uint8Array(0);

export const DELETE_LOT: Operation = operation('search-delete-lot', {
  is: 'other-write',
  fields: {
    bucket: field.text,
    index: field.text,
    from: field.bytes,
    once: field.list(field.number),
    indexedJson: field.optional(field.oneOf('documents', 'strings')),
  },
  peerRevision: ({ indexedJson }) => (indexedJson === undefined ? 0 : PeerRevision.OnlyDocuments),
  apply: deleteLot,
});

function* deleteLot(
  { store, keys }: ApplyContext,
  { bucket, index: name, from, once, indexedJson }: RequestOf<'search-delete-lot'>,
): Work<Result> {
  if (isAnswered(keys, once)) return { type: 'nothing' };
  const index = findIndex(store.state.catalogue, bucket, name);
  if (index === undefined) return resultOf(name, 0, null);
  if (indexedJson !== undefined) setIndexedJson(store, indexedJson);
  const lotResult = (count: number, next: Uint8Array | null): Result => resultOf(index.name, count, next);
  if (isBehind(store, index) || dueIn(store, index).length > 0) {
    for (let left = LOT_CATCH_UPS; left > 0; left--) yield* searchUpkeepOf(store).catchUp();
    const now = knownIndex(store.state.catalogue, bucket, name);
    if (isBehind(store, now)) return lotResult(0, from);
  }
  const records = new Records(store.unwatched, index.id);
  if (records.loadCounts().documents <= LOT_DOCUMENTS) return lotResult(0, null);
  const lot = lotFrom(records, from);
  let deleted = 0;
  for (const key of lot) {
    if (keys.find(bucket, key) !== null) {
      keys.delete(bucket, key);
      deleted++;
      notify(keys, ['g', 'del'], storeKey(bucket, key));
    }
    yield 3 * recordCost(key.length, 0);
  }
  if (deleted === 0 && from.length === 0) return lotResult(0, null);
  return lotResult(deleted, lot.length === 0 ? START : keyAfter(lot[lot.length - 1]));
}

/**
 * The writes that take the place of a definition in a transaction. There the drop deletes its documents by name, since the index
 * learns of the transaction's other writes only when the entry ends. So it can spare the strings of an index even before an upgrade is finished.
 * @throws Refused
 */
export function* stepsOfDefine(store: FollowerHost, write: Define): Work<(Point | Define)[]> {
  if (write.action !== 'drop-with-documents') return [write];
  const { bucket } = write;
  const indexNow = (): SearchIndex => knownIndex(store.state.catalogue, bucket, write.index);
  const records = new Records(store.unwatched, indexNow().id);
  const check = (lots: number): void => {
    if (lots < TRANSACTION_LOTS_MAX) return;
    refuse('the index has too many documents for FT.DROPINDEX DD in a transaction or script: send it alone');
  };
  if (write.indexedJson !== undefined) setIndexedJson(store, write.indexedJson);
  // An expired field may have made a document of a key, or none.
  if (dueIn(store, indexNow()).length > 0) yield* searchUpkeepOf(store).catchUp();
  for (let catchUps = 0; isBehind(store, indexNow()); catchUps++) {
    check(catchUps / LOT_CATCH_UPS);
    yield* searchUpkeepOf(store).catchUp();
  }
  const { state } = store;
  const keys = new LiveKeys(store, state);
  const hasStrings = takesStrings(state.catalogue) && schemaOf(indexNow(), records).definition.on === 'JSON';
  const isDeleted = (key: Uint8Array): boolean =>
    hasKey(state.shard, key) && (!hasStrings || isDocument(keys.find(bucket, key)));
  const deletes: Point[] = [];
  for (
    let lot = lotFrom(records, START);
    lot.length > 0;
    lot = lotFrom(records, keyAfter(lot[lot.length - 1]))
  ) {
    check(deletes.length);
    deletes.push({ type: 'delete', bucket, keys: lot.filter(isDeleted) });
    yield lot.length * recordCost(0, 0);
  }
  return [...deletes, { ...write, action: 'drop' }];
}

/**
 * Whether the index lacks some documents, or has many that are none any more. A hash with an expired field stays due until the
 * sweep, which no catching up changes.
 */
function isBehind(store: FollowerHost, index: SearchIndex): boolean {
  const { catalogue } = store.state;
  if (catalogue.staleKeys || index.backlog !== null || isUnchecked(catalogue, index)) return true;
  const keys = new LiveKeys(store, store.state);
  return dueIn(store, index).some((key) => keys.find(index.bucket, key) === null);
}

function dueIn(store: FollowerHost, { id }: SearchIndex): Uint8Array[] {
  return dueKeys(new Records(store.unwatched, id), store.state.nowMs, DUE_KEYS_MAX);
}

function lotFrom(records: Records, from: Uint8Array): Uint8Array[] {
  const { gte, lt } = records.range(Part.Document);
  const found = keysIn(records.cells, { gte: concatBytes([gte, from]), lt }, LOT_DOCUMENTS);
  return found.map((record) => new Uint8Array(bytesOfText(records.nameAfter(Part.Document, record))));
}

function isAnswered(keys: LiveKeys, [session, number, lane]: readonly (number | undefined)[]): boolean {
  if (session === undefined || number === undefined) return false;
  if (lane === undefined) return (loadSession(keys, session)?.last ?? 0) >= number;
  const record = keys.cells.get(laneKey(session, lane));
  return record !== null && answerInLane(record, number) !== null;
}

function resultOf(name: string, count: number, next: Uint8Array | null): Result {
  return {
    type: 'list',
    items: [
      { type: 'count', count },
      { type: 'value', value: next },
      { type: 'value', value: utf8(name) },
    ],
  };
}
