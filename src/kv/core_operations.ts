/** The operations that belong to no kind: transactions, sessions, batches, drops, ticks, feeds, scripts and membership. */

import { PeerRevision } from '../base/peer_revision.ts';
import { recorderOf } from './changes/recorder.ts';
import { eraseBuckets } from './expiry/erase.ts';
import { pruneExpiryIndex } from './expiry/expiry_index.ts';
import { noteJumps, restoreDeadlines, startRestoring } from './expiry/restore_deadlines.ts';
import { SWEPT_BYTES_PER_KEY, sweep } from './expiry/sweep.ts';
import { endLapsedUndos } from './expiry/undo_leases.ts';
import type { ApplyContext, Operation } from './operations/operation.ts';
import {
  answersValues,
  highestPeerRevision,
  isOnceWrite,
  isStep,
  operation,
  peerRevisionNeeded,
  runWrite,
} from './operations/operation.ts';
import { editsField, nested } from './operations/request_codec.ts';
import { guardsField, pointsField } from './operations/transaction_fields.ts';
import { noteDrop } from './records/deletion_notes.ts';
import { bucketRange, storeKey } from './records/key_space.ts';
import { saveTime } from './records/wall_time.ts';
import { OK } from './requests/answers.ts';
import * as field from './requests/field_codecs.ts';
import type { RequestOf, ScriptLane, Write } from './requests/request.ts';
import type { Result } from './requests/result.ts';
import { sweepForeignKeys } from './shard/split.ts';
import { applyPackedWrites } from './transactions/packed_writes.ts';
import { closeSession, openSession, writeOnce } from './transactions/sessions.ts';
import { runTransaction } from './transactions/transaction.ts';
import type { Work } from './work.ts';
import { applyEdits } from './write_batch_apply.ts';

const owner = field.optional(field.text);
const cursor: field.Codec<{ readonly cursor: number; readonly key: Uint8Array }> = {
  encode: ({ cursor, key }) => [cursor, key],
  decode: (raw) => {
    const [cursor, key] = field.decodeList(raw);
    return { cursor: field.decodeNumber(cursor), key: field.decodeBytes(key) };
  },
};

const once = field.optional<ScriptLane>({
  encode: ({ session, number, openIndex, lane, isRepeated }) => [
    session,
    number,
    openIndex,
    lane,
    Number(isRepeated),
  ],
  decode: (raw) => {
    const [session, number, openIndex, lane, repeated] = field.decodeList(raw).map(field.decodeNumber);
    return { session, number, openIndex, lane, isRepeated: repeated === 1 };
  },
});

export const CORE_OPERATIONS: readonly Operation[] = [
  operation('transaction', {
    is: 'large-write',
    fields: { guards: guardsField, success: pointsField, failure: pointsField },
    peerRevision: ({ success, failure }) =>
      Math.max(highestPeerRevision(success), highestPeerRevision(failure)),
    answersValues: ({ success, failure }) => success.some(answersValues) || failure.some(answersValues),
    apply: ({ keys }, transaction) => runTransaction(keys, transaction),
  }),
  operation('packed-writes', {
    is: 'other-write',
    fields: { guards: guardsField, chunks: field.list(field.bytes), peerRevision: field.number },
    peerRevision: ({ peerRevision }) => peerRevision,
    apply: ({ keys }, packed) => applyPackedWrites(keys, packed),
  }),
  operation('drop-bucket', {
    is: 'large-write',
    fields: { bucket: field.text },
    apply: (applying, write) => drop(applying, write, write.bucket),
  }),
  operation('drop-all', {
    is: 'large-write',
    fields: {},
    apply: (applying, write) => drop(applying, write, null),
  }),
  operation('session-open', {
    is: 'other-write',
    fields: { idleMs: field.number, owner },
    apply: ({ keys }, write) => openSession(keys, write.idleMs, write.owner),
  }),
  operation('session-close', {
    is: 'other-write',
    fields: { session: field.number, owner },
    apply: ({ keys }, write) => closeSession(keys, write.session, write.owner),
  }),
  operation('session-write', {
    is: 'other-write',
    fields: { session: field.number, number: field.number, write: nested(isOnceWrite, 'a session'), owner },
    peerRevision: ({ write }) => peerRevisionNeeded(write),
    answersValues: ({ write }) => answersValues(write),
    apply: (applying, write) => writeOnce(applying.keys, write, (once) => runWrite(applying, once)),
  }),
  operation('delete-range', {
    is: 'other-write',
    fields: { bucket: field.text, from: field.bytes, to: field.bytesOrNull },
    apply: (applying, { bucket, from, to }) => {
      const end = to === null ? bucketRange(bucket).lt : storeKey(bucket, to);
      applying.store.deleteRange(storeKey(bucket, from), end);
      applying.restartJournal();
      return OK;
    },
  }),
  operation('batch', {
    is: 'other-write',
    fields: { edits: editsField },
    apply: ({ keys }, { edits }) => {
      applyEdits(keys, edits);
      return OK;
    },
  }),
  operation('tick', {
    is: 'other-write',
    fields: {
      pruneFrom: field.optional(field.bytes),
      keepsExpired: field.optional(field.flag),
      wallOffsetMs: field.optional(field.number),
      jumpedMs: field.optional(field.number),
      restores: field.optional(field.flag),
      migrates: field.optional(field.flag),
      merges: field.optional(field.flag),
      indexedJson: field.optional(field.oneOf('documents', 'strings')),
    },
    peerRevision: ({ indexedJson }) => (indexedJson === undefined ? 0 : PeerRevision.OnlyDocuments),
    apply: applyTick,
  }),
  // The state machine answers a feed from its journal, and the replica executes the requests below.
  operation('feed', {
    is: 'key-scan',
    fields: {
      bucket: field.text,
      since: field.numberOrNull,
      prefix: field.bytes,
      limit: field.number,
      visible: field.patterns,
      withTypes: field.optional(field.flag),
      of: field.optional(field.oneOf('events', 'keys')),
    },
  }),
  operation('script', {
    is: 'evaluated',
    fields: {
      ...field.ofKeys,
      source: field.bytes,
      args: field.list(field.bytes),
      mode: field.oneOf('read', 'write'),
      rules: field.optional(field.list(field.text)),
      user: field.optional(field.text),
      cursors: field.optional(field.list(cursor)),
      knowsForms: field.optional(field.flag),
      takesMessages: field.optional(field.flag),
      sourceAt: field.optional(field.number),
      once,
      reportsKeys: field.optional(field.flag),
    },
    answersValues: true,
  }),
  operation('program', {
    is: 'evaluated',
    fields: { guards: guardsField, steps: field.list(nested(isStep, 'a program')), once },
    peerRevision: ({ steps }) => highestPeerRevision(steps),
    answersValues: true,
  }),
  operation('script-kill', { is: 'administration', fields: {} }),
  operation('recall', {
    is: 'administration',
    fields: { sender: field.number, numbers: field.list(field.number) },
  }),
  operation('txn-run', {
    is: 'administration',
    fields: {
      txn: field.text,
      sequence: field.number,
      action: field.oneOf('call', 'undo', 'keep', 'discard', 'lane'),
      step: field.optional(nested(isStep, 'a locked shard')),
      once,
    },
    peerRevision: ({ step }) => (step === undefined ? 0 : peerRevisionNeeded(step)),
  }),
  operation('member-list', { is: 'administration', fields: {} }),
  operation('member-add', {
    is: 'administration',
    fields: { address: field.text, identity: field.number, id: field.optional(field.number) },
  }),
  operation('member-remove', {
    is: 'administration',
    fields: { id: field.number, votersMin: field.optional(field.number) },
  }),
  operation('member-promote', { is: 'administration', fields: { id: field.number } }),
  operation('member-transfer', { is: 'administration', fields: { id: field.number } }),
];

/** @param bucket Null: all buckets of clients. */
function* drop({ store, keys }: ApplyContext, write: Write, bucket: string | null): Work<Result> {
  yield* recorderOf(keys)?.noteDrop(keys, write, [bucket]) ?? [];
  eraseBuckets(store, keys, bucket);
  noteDrop(store, keys.state, bucket, keys.revision);
  return OK;
}

export function* applyTick(
  applying: ApplyContext,
  {
    pruneFrom,
    keepsExpired,
    wallOffsetMs,
    jumpedMs,
    restores,
    migrates,
    merges,
    indexedJson,
  }: Omit<RequestOf<'tick'>, 'type'>,
  sweptBytesPerKey = SWEPT_BYTES_PER_KEY,
): Work<Result> {
  const { store, keys } = applying;
  if (migrates === true) store.migrate();
  if (indexedJson !== undefined)
    for (const follower of store.followers) follower.setIndexedJson?.(indexedJson);
  if (jumpedMs !== undefined) noteJumps(applying, jumpedMs);
  if (wallOffsetMs !== undefined) {
    if (wallOffsetMs > keys.state.wallOffsetMs) startRestoring(applying);
    keys.state.wallOffsetMs = wallOffsetMs;
    saveTime(store, keys.revision, keys.state);
  }
  const restored = restores === true ? restoreDeadlines(applying) : OK;
  const expired = keepsExpired === true ? 'kept' : 'pruned';
  const result: Result =
    pruneFrom === undefined
      ? restored
      : { type: 'value', value: pruneExpiryIndex(store, keys, pruneFrom, expired) };
  sweep(store, keys, sweptBytesPerKey);
  sweepForeignKeys(applying);
  endLapsedUndos(applying);
  for (const follower of store.followers) if (follower.catchUp) yield* follower.catchUp();
  if (merges === true) for (const follower of store.followers) if (follower.merge) yield* follower.merge();
  return result;
}
