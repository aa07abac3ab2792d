/**
 * What a node sends or logs must come back unchanged. A short run has only small indices, terms and lengths, so these scenes take the
 * formats through the values of a long life. The fields of a sample differ, which shows a mix-up.
 */

import { inspect, isDeepStrictEqual } from 'node:util';
import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { concatBytes } from '../../../src/codec/bytes.ts';
import { packIntoSharedBuffer } from '../../../src/codec/message_pack.ts';
import { unpack } from '../../../src/codec/message_pack_reader.ts';
import { CHUNK_BYTES, unpackInSlices } from '../../../src/kv/operations/long_payloads.ts';
import type { RequestBatch } from '../../../src/kv/operations/request_batch.ts';
import { withSharedSources } from '../../../src/kv/operations/shared_sources.ts';
import { decodeToApply, decodeWrite, lendEncodedWrite } from '../../../src/kv/operations/write_codec.ts';
import { decodePredictions, encodePredictions, NUMBERS, placeOf } from '../../../src/kv/requests/origin.ts';
import { plainPut } from '../../../src/kv/requests/plain_put.ts';
import { type Script, TIME_MS_MAX, type Write } from '../../../src/kv/requests/request.ts';
import {
  errorResult,
  FAILURES,
  type FixedReason,
  failure,
  type Result,
} from '../../../src/kv/requests/result.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { finish } from '../../../src/kv/work.ts';
import { EntryKind } from '../../../src/log/entry.ts';
import { type Cursor, RecordKind } from '../../../src/lsm/record.ts';
import { decodeMessage, MessageEncoder, type TimedMessage } from '../../../src/replica/message_codec.ts';
import { RecentResults, ResultBudget, recalledOf } from '../../../src/replica/recent_results.ts';
import {
  decodeSnapshotMessage,
  encodeSnapshotMessage,
  lastKeyIn,
  packRecords,
  RecordUnpacker,
  type SnapshotMessage,
} from '../../../src/replica/transfer/codec.ts';
import { batchFrame, batchOf } from '../../../src/server/cluster/routing/batch_frames.ts';
import { Origins } from '../../../src/server/cluster/routing/origins.ts';
import {
  encodePeerFrame,
  frameBytesMax,
  type PeerFrame,
  PeerFrameReader,
} from '../../../src/server/peers/peer_protocol.ts';
import { scene } from '../rigs/scene.ts';

interface Sample {
  /** Five numbers in a row. */
  readonly numbers: readonly number[];
  readonly bytes: Uint8Array;
  readonly flag: boolean;
}

/** The numbers cross a width of varints or of MessagePack, and the length lies at one. */
const SAMPLES: readonly Sample[] = [
  [0, 0],
  [1, 1],
  [126, 127],
  [254, 128],
  [2 ** 14 - 2, 255],
  [2 ** 16 - 2, 256],
  [2 ** 31 - 2, 2 ** 14],
  [2 ** 32 - 2, 0],
  [2 ** 52, 2 ** 16],
].map(([first, length], at) => ({
  numbers: [0, 1, 2, 3, 4].map((more) => first + more),
  bytes: new Uint8Array(length).map((_zero, place) => 255 - (place % 251)),
  flag: at % 2 === 0,
}));
const SHORT = Uint8Array.of(0, 255);
const EMPTY = new Uint8Array(0);
/** Neighbours share a length or a prefix, since the codec remembers the last one. */
const BUCKETS = ['ab', 'ac', 'bc', 'b', `${'é'.repeat(127)}b`];
/** More than an entry can name as its sender's lag. */
const LATER_BATCHES = 4200;

export const SCENES = [
  ...Object.entries({
    "Raft's messages come back unchanged": sendRaftMessages,
    'the messages of a transfer come back unchanged': sendTransfers,
    'the records of a chunk come back unchanged': sendRecords,
    'frames come back unchanged': sendFrames,
    'forwarded scripts come back unchanged': sendScripts,
    'logged results come back unchanged': logResults,
    'logged writes come back unchanged': logWrites,
  }).map(([title, check]) =>
    scene(title, (t) => {
      for (const sample of SAMPLES) check(t, sample);
    }),
  ),
  scene('a long entry is unpacked in slices', unpackLongEntry),
  scene('a replica that claims to remember knows an old unanswered batch', recallOldBatch),
];

function expectSame(t: Talk, found: unknown, given: unknown): void {
  if (isDeepStrictEqual(found, given)) return;
  const [before, after] = [given, found].map((value) => inspect(value, { depth: 4, maxArrayLength: 8 }));
  t.fail(`${before} has come back as ${after}`);
}

function overWire(fields: readonly unknown[]): unknown[] {
  return unpack(new Uint8Array(packIntoSharedBuffer(fields))) as unknown[];
}

function sendRaftMessages(t: Talk, { numbers: [a, b, c, d, term], bytes, flag }: Sample): void {
  const entries = [
    { index: b, term: c, kind: EntryKind.Configuration, payload: SHORT },
    { index: c, term: d, kind: EntryKind.Command, payload: bytes },
    { index: d, term, kind: EntryKind.Noop, payload: EMPTY },
  ];
  const replaced = entries.map((entry) => ({ ...entry, term }));
  const timed: TimedMessage[] = [
    { type: 'vote-reply', term, granted: flag },
    { type: 'heartbeat', term, commitIndex: a, round: b, sentAtMs: c },
    { type: 'read-index-reply', term, id: b, index: a },
    ...[entries, entries, entries.slice(0, 2), entries, replaced, []].map(
      (some): TimedMessage => ({
        type: 'append',
        term,
        prevIndex: a,
        prevTerm: b,
        commitIndex: c,
        entries: some,
      }),
    ),
  ];
  const messages: TimedMessage[] = [
    ...timed,
    ...timed.map((message) => ({ ...message, time: { timeMs: d, isSettled: !flag } })),
    { type: 'pre-vote', term, lastIndex: a, lastTerm: b },
    { type: 'pre-vote-reply', term, granted: flag },
    { type: 'vote', term, lastIndex: a, lastTerm: b, transfer: flag },
    { type: 'append-accepted', term, matchIndex: a },
    { type: 'append-rejected', term, rejectedIndex: c, hintIndex: a, hintTerm: b },
    { type: 'heartbeat-reply', term, round: b, sentAtMs: flag ? a : null },
    { type: 'snapshot-offer', term, index: b, snapshotTerm: c },
    { type: 'refetch-request', term, indices: [b, d], terms: [c, c] },
    {
      type: 'refetch-reply',
      term,
      entries: flag ? [entries[0], entries[2]] : [],
      absent: [c],
      cannotSay: [term],
      snapshotIndex: a,
      snapshotTerm: b,
    },
    { type: 'timeout-now', term },
    { type: 'read-index', term, id: a, basis: flag ? 'lease' : 'round' },
  ];
  const encoder = new MessageEncoder();
  for (const message of messages)
    expectSame(
      t,
      { time: undefined, clock: undefined, ...decodeMessage(overWire(encoder.encode(message))) },
      { time: undefined, clock: undefined, ...message },
    );
}

function sendTransfers(t: Talk, { numbers: [a, b, c, index, term], bytes, flag }: Sample): void {
  const chunk = { index, term, number: a - 1, records: bytes, isLast: flag };
  const messages: (SnapshotMessage & SnapshotMessage)[] = [
    { type: 'range-chunk', request: b, ...chunk },
    {
      type: 'range-fetch',
      request: b,
      low: SHORT,
      end: flag ? null : Uint8Array.of(255),
      atLeast: c,
      number: a,
      after: bytes,
    },
    {
      type: 'state-digests',
      windowEntries: b,
      windows: [
        { index: c, digest: 2 ** 32 - 1 },
        { index, digest: 0 },
      ],
    },
    { type: 'state-differs', index, digest: a, told: b },
    { type: 'state-question', windowEntries: b, index },
    { type: 'state-answer', windowEntries: b, index, digest: a },
  ];
  for (const message of messages)
    expectSame(t, decodeSnapshotMessage(overWire(encodeSnapshotMessage(message))), message);
}

function sendRecords(t: Talk, { numbers, bytes }: Sample): void {
  const records = numbers.map((sequence, at) => ({
    key: concatBytes([Uint8Array.of(at), at === 2 ? bytes : EMPTY]),
    sequence,
    value: at % 2 === 0 ? EMPTY : bytes,
  }));
  for (const chunkBytes of [1, 300]) {
    let at = 0;
    const moveTo = (place: number): void => {
      at = place;
      Object.assign(cursor, records[at], { isValid: at < records.length });
    };
    const rewind = (): void => moveTo(0);
    const cursor: Cursor = {
      ...records[0],
      kind: RecordKind.Put,
      isValid: true,
      next: () => moveTo(at + 1),
      seek: rewind,
      seekToFirst: rewind,
    };
    const found: typeof records = [];
    for (let left = records.length; left > 0 && cursor.isValid; left--) {
      const chunk = packRecords(cursor, chunkBytes);
      for (const reader = new RecordUnpacker(chunk); reader.next();)
        found.push({ key: reader.key, sequence: reader.sequence, value: reader.value });
      expectSame(t, lastKeyIn(chunk), found.at(-1)?.key);
    }
    expectSame(t, found, records);
  }
}

function sendFrames(t: Talk, { numbers: [a, b, c, id, group], bytes, flag }: Sample): void {
  const fields = ['value', SHORT];
  const batch = {
    kind: 'batch',
    group,
    id,
    requests: [fields, ['tick']],
    term: c,
    abandoned: undefined,
    origin: undefined,
  } as const;
  const frames: PeerFrame[] = [
    {
      kind: 'hello',
      cluster: a,
      from: b,
      to: c,
      address: 'node1:1',
      identity: id,
      revision: group,
      founders: flag ? '' : 'é',
    },
    { kind: 'raft', group, message: [bytes] },
    { kind: 'snapshot', group, message: fields },
    { ...batch, term: flag ? c : undefined },
    { ...batch, abandoned: [a, b] },
    {
      ...batch,
      origin: { sender: b % NUMBERS, number: c % NUMBERS, settled: a % NUMBERS, predictions: null },
    },
    { kind: 'outcome', group, id, results: [], refusal: null, isLast: false },
    { kind: 'outcome', group, id, results: [['ok']], refusal: fields, isLast: true },
    { kind: 'pubsub', sender: b, id, questions: [fields, []], last: a },
    { kind: 'tally', id, answers: [[], fields] },
    { kind: flag ? 'refused' : 'turned-away', why: 'a reason' },
    {
      kind: 'goodbye',
      lastRead: new Map(
        flag
          ? [
              [group, a],
              [b, id],
              [c, id],
            ]
          : [],
      ),
    },
    { kind: 'pong', revision: a },
  ];
  const reader = new PeerFrameReader(frameBytesMax(0));
  reader.push(concatBytes(frames.map(encodePeerFrame)));
  for (const frame of [...frames, null]) expectSame(t, reader.next(), frame);
}

function sendScripts(t: Talk, { bytes }: Sample): void {
  const [a, b, c] = [bytes, SHORT, SHORT.toReversed()].map(
    (source): Script => ({ type: 'script', bucket: 'b', keys: [], source, args: [], mode: 'write' }),
  );
  const batch: RequestBatch = [
    { type: 'tick' },
    a,
    a,
    b,
    { type: 'program', guards: [], steps: [b, c, a] },
    { ...c, args: [SHORT] },
  ];
  const frame = batchFrame(1, 1, withSharedSources(batch));
  expectSame(t, frame.kind === 'batch' && batchOf(frame), batch);
}

function logResults(t: Talk, { numbers: [a, b, c], bytes, flag }: Sample): void {
  const items: Result[] = [
    { type: 'nothing' },
    { type: 'list', items: [] },
    { type: 'value', value: null },
    { type: 'ok' },
  ];
  const results: Result[] = [
    { type: 'value', value: bytes },
    { type: 'count', count: flag ? a : -b },
    { type: 'integer', value: flag ? 2n ** 63n - 1n : -(2n ** 63n) },
    { type: 'names', names: ['', ...BUCKETS] },
    { type: 'flag', value: flag },
    { type: 'map', items },
    { type: 'transaction', branch: flag ? 'success' : 'failure', results: items },
    { type: 'pieces', form: flag ? 'pairs' : 'bytes', length: a, sources: [{ node: b, id: c }], items },
    ...[a + 0.1, 1e300, -1 / 0].map((value): Result => ({ type: 'double', value })),
    ...(Object.keys(FAILURES) as FixedReason[]).map(failure),
    ...(['aborted', 'overloaded', 'unknown', 'corruption', 'internal'] as const).map((code) =>
      errorResult(code, 'é'),
    ),
  ];
  const found: Result[] = [];
  decodePredictions(encodePredictions(a % 300, results), found);
  for (const [at, result] of results.entries()) expectSame(t, found[(a % 300) + at], result);
}

function logWrites(t: Talk, { numbers: [a, session, number, lane, openIndex], bytes, flag }: Sample): void {
  const timeMs = Math.min(a, TIME_MS_MAX);
  const [key, value] = flag ? [bytes, EMPTY] : [SHORT, bytes];
  const set = { type: 'set', bucket: 'b', key, value } as const;
  const remove = { type: 'delete', bucket: 'b', keys: [key, SHORT, EMPTY] } as const;
  const guard = { type: 'revision', bucket: 'b', key: SHORT, is: '>', revision: a } as const;
  const transaction = {
    type: 'transaction',
    guards: [guard],
    success: [set],
    failure: [remove, set, remove],
  } as const;
  const writes: Write[] = [
    ...BUCKETS.map((bucket) => ({ ...set, bucket })),
    remove,
    transaction,
    { type: 'session-write', session, number, write: transaction, owner: 'é' },
    { type: 'lane-write', session, number, lane, openIndex, write: transaction },
    { type: 'lane-write', session, number, lane, openIndex, write: plainPut('b', key, value) },
    { type: 'delete-range', bucket: 'b', from: key, to: flag ? null : value },
  ];
  const origin = { sender: a % NUMBERS, number: 0, settled: 0, predictions: null };
  const place = { position: a % 300, predictions: bytes.length > 0 ? bytes : null };
  for (const write of writes)
    for (const from of [null, { origin, place: null }, { origin, place }]) {
      const payload = new Uint8Array(lendEncodedWrite(write, timeMs, from));
      const [whole, started] = [decodeWrite(payload), decodeToApply(payload)];
      expectSame(t, [whole.timeMs, whole.write, placeOf(payload)], [timeMs, write, from?.place ?? null]);
      const applied = isWork(started) ? finish(started) : started;
      if (applied.write.type !== 'set') expectSame(t, applied, whole);
      else expectSame(t, [applied.timeMs, applied.write.key, applied.write.value], [timeMs, key, value]);
    }
}

/** The long value comes last, so the slices must find the end of every other. */
function unpackLongEntry(t: Talk): void {
  const numbers = [1, 32, 33, 127, 128, 129, 256, 2 ** 16, 2 ** 32, 0.1].flatMap((number) => [
    number,
    -number,
  ]);
  const sized = [0, 15, 16, 31, 32, 255, 256].flatMap((length) => [
    'x'.repeat(length),
    new Uint8Array(length).fill(0xc1),
    Array(length).fill(true),
  ]);
  const values = [null, false, ...numbers, ...sized];
  const entry = [values, ...values, [values, new Uint8Array(CHUNK_BYTES.value)], 'x'.repeat(2 ** 16), 0];
  expectSame(t, finish(unpackInSlices(new Uint8Array(packIntoSharedBuffer(entry)))), entry);
}

/** A replica that claims to remember must know an unanswered batch, however many follow. Otherwise the batch would run twice. */
function recallOldBatch(t: Talk): void {
  const origins = new Origins(2 ** 52 - 1);
  const recent = new RecentResults(new ResultBudget(), 0);
  const lost = origins.next(0, null);
  const recall = () =>
    recalledOf(recent.recall({ type: 'recall', sender: lost.sender, numbers: [lost.number] }));
  for (let index = 1; index <= LATER_BATCHES; index++) {
    const origin = index <= 2 ? lost : origins.next(index - 1, null);
    const payload = lendEncodedWrite({ type: 'delete', bucket: 'b', keys: [] }, 0, {
      origin,
      place: null,
    });
    recent.add({ index, term: 1, kind: EntryKind.Command, payload }, { type: 'count', count: index });
    origin.isSettled = origin !== lost;
  }
  recent.dropOlderGeneration();
  const entries = [0, 1].map((position) => ({
    number: lost.number,
    position,
    result: { type: 'count', count: position + 1 },
    predictions: null,
  }));
  expectSame(t, recall(), { forgottenIndex: 0, entries });
  recent.dropOlderGeneration();
  expectSame(t, recall(), { forgottenIndex: LATER_BATCHES, entries: [] });
}
