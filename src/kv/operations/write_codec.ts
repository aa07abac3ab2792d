/**
 * Encodes writes as payloads of log entries. A payload is a type byte, the leader's time in milliseconds as a varint,
 * and then the fields. Lengths are varints too.
 *
 * - `01 time bucket key value` (SET; the value runs to the end);
 * - `02 time bucket count key...` (DEL);
 * - `03 time request`: as `07`. It is only read;
 * - `04 time edits` (a batch, see `batch.ts`; the edits run to the end);
 * - `05 time request`: an erasing entry, which is a drop or a tick, encoded like `07`;
 * - `06 time session number lane openIndex bucket key value`: a driver's plain put (`lanes.ts`; the value runs to the end);
 * - `07 time request`: any other write, as the MessagePack array that nodes forward.
 *
 * The types `11` to `17` and `31` to `37` are the same with an origin before the time (`origin.ts`).
 */

import { EnvelopeError, toError } from '../../base/errors.ts';
import { copyRange, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { packIntoSharedBuffer } from '../../codec/message_pack.ts';
import { unpack } from '../../codec/message_pack_reader.ts';
import { Scratch } from '../../codec/scratch.ts';
import { VARINT_BYTES_MAX, VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { afterOrigin, type EntryOrigin, ORIGIN_BITS, originBytes, writeOrigin } from '../requests/origin.ts';
import { isPlainPut, plainPut } from '../requests/plain_put.ts';
import { BUCKET_BYTES_MAX, isEvaluated, type Request, TIME_MS_MAX, type Write } from '../requests/request.ts';
import { SetInPayload } from '../requests/set_in_payload.ts';
import { checkEdits } from '../requests/write_batch.ts';
import type { Work } from '../work.ts';
import { CHUNK_BYTES, decodeRequestInSlices, unpackInSlices } from './long_payloads.ts';
import { isAdministration, isWrite } from './operation.ts';
import { decodeRequest, encodeRequest } from './request_codec.ts';

const OpCode = { Set: 1, Delete: 2, OldOther: 3, Batch: 4, Erasing: 5, LanePut: 6, Other: 7 } as const;

/** A write with the leader's timestamp, which is the only time that replicas use. */
export interface TimedWrite {
  readonly timeMs: number;
  readonly write: Write;
}

/** @param timeMs Clamped to whole milliseconds from 0 on: a clock may show anything. */
export function encodeWrite(write: Write, timeMs: number): Uint8Array {
  return lendEncodedWrite(write, timeMs).slice();
}

/** The time as an entry carries it. */
export function entryTimeOf(timeMs: number): number {
  return Math.min(Math.max(0, Math.floor(timeMs)), TIME_MS_MAX);
}

const scratch = new Scratch();

/** Like `encodeWrite`, but the next write or frame that is encoded overwrites the result. The caller must copy it at once. */
export function lendEncodedWrite(
  write: Write,
  timeMs: number,
  origin: EntryOrigin | null = null,
): Uint8Array {
  const time = entryTimeOf(timeMs);
  const headBytes = 1 + VARINT_BYTES_MAX + (origin === null ? 0 : originBytes(origin));
  if (write.type === 'lane-write' && isPlainPut(write.write)) {
    const bucket = encodeBucket(write.write.bucket);
    const { key, value } = write.write;
    const bytes = scratch.lend(headBytes + 6 * VARINT_BYTES_MAX + bucket.length + key.length + value.length);
    let at = writeVarint(bytes, writeHead(bytes, OpCode.LanePut, origin, time), write.session);
    at = writeVarint(
      bytes,
      writeVarint(bytes, writeVarint(bytes, at, write.number), write.lane),
      write.openIndex,
    );
    at = writeBytes(bytes, writeBytes(bytes, at, bucket), key);
    return bytes.subarray(0, copyRange(bytes, at, value, 0, value.length));
  }
  switch (write.type) {
    case 'set': {
      const bucket = encodeBucket(write.bucket);
      const { key, value } = write;
      const bytes = scratch.lend(
        headBytes + 2 * VARINT_BYTES_MAX + bucket.length + key.length + value.length,
      );
      const at = writeBytes(
        bytes,
        writeBytes(bytes, writeHead(bytes, OpCode.Set, origin, time), bucket),
        key,
      );
      return bytes.subarray(0, copyRange(bytes, at, value, 0, value.length));
    }
    case 'delete': {
      const bucket = encodeBucket(write.bucket);
      let size = headBytes + 2 * VARINT_BYTES_MAX + bucket.length;
      for (const key of write.keys) size += VARINT_BYTES_MAX + key.length;
      const bytes = scratch.lend(size);
      let at = writeBytes(bytes, writeHead(bytes, OpCode.Delete, origin, time), bucket);
      at = writeVarint(bytes, at, write.keys.length);
      for (const key of write.keys) at = writeBytes(bytes, at, key);
      return bytes.subarray(0, at);
    }
    case 'batch': {
      const { edits } = write;
      const bytes = scratch.lend(headBytes + edits.length);
      const at = writeHead(bytes, OpCode.Batch, origin, time);
      bytes.set(edits, at);
      return bytes.subarray(0, at + edits.length);
    }
    default: {
      const bytes = packIntoSharedBuffer(
        encodeRequest(write),
        1 + (origin === null ? 0 : originBytes(origin)) + varintSize(time),
      );
      writeHead(bytes, mayErase(write) ? OpCode.Erasing : OpCode.Other, origin, time);
      return bytes;
    }
  }
}

/** Writes all that comes before the fields, and returns its end. */
function writeHead(bytes: Uint8Array, opCode: number, origin: EntryOrigin | null, time: number): number {
  bytes[0] = opCode;
  return writeVarint(bytes, origin === null ? 1 : writeOrigin(bytes, origin), time);
}

function opCodeIn(payload: Uint8Array): number {
  return payload[0] & ~ORIGIN_BITS;
}

/** Whether the payload is a SET or a driver's put, without decoding it. */
export function isPlainSet(payload: Uint8Array): boolean {
  return opCodeIn(payload) === OpCode.Set || opCodeIn(payload) === OpCode.LanePut;
}

/**
 * Keys and values are views of `bytes`.
 * @throws EnvelopeError `FORMAT` when the bytes are not a write.
 */
export function decodeWrite(bytes: Uint8Array): TimedWrite {
  const reader = new VarintReader(bytes, afterOrigin(bytes));
  const timeMs = readTime(reader);
  // The most common entry has a short function, which V8 inlines whole and has no reason to compile again.
  if (opCodeIn(bytes) !== OpCode.Set) return decodeOther(bytes, reader, timeMs);
  const bucket = readBucket(bytes, reader);
  const key = readBytes(bytes, reader);
  return { timeMs, write: { type: 'set', bucket, key, value: bytes.subarray(reader.offset) } };
}

/** Like `decodeWriteInSlices`, for a write that is only applied. */
export function decodeToApply(bytes: Uint8Array): TimedWrite | Work<TimedWrite> {
  return decodeSet(bytes, null) ?? decodeWriteInSlices(bytes);
}

export interface TimedSet extends TimedWrite {
  readonly write: SetInPayload;
}

/** Returns null for any other write. @param view See `SetInPayload`. */
export function decodeSet(bytes: Uint8Array, view: DataView | null): TimedSet | null {
  if (opCodeIn(bytes) !== OpCode.Set) return null;
  const reader = new VarintReader(bytes, afterOrigin(bytes));
  const timeMs = readTime(reader);
  const bucket = readBucket(bytes, reader);
  const length = reader.read();
  if (length < 0 || reader.offset + length > bytes.length) throw malformed('a field is cut short');
  return { timeMs, write: new SetInPayload(bucket, bytes, reader.offset, reader.offset + length, view) };
}

function decodeOther(bytes: Uint8Array, reader: VarintReader, timeMs: number): TimedWrite {
  switch (opCodeIn(bytes)) {
    case OpCode.LanePut: {
      const session = reader.read();
      const number = reader.read();
      const lane = reader.read();
      const openIndex = reader.read();
      if (Math.min(session, number, lane, openIndex) < 0) throw malformed('a field is cut short');
      const write = plainPut(
        readBucket(bytes, reader),
        readBytes(bytes, reader),
        bytes.subarray(reader.offset),
      );
      return { timeMs, write: { type: 'lane-write', session, number, write, lane, openIndex } };
    }
    case OpCode.Delete: {
      const bucket = readBucket(bytes, reader);
      const count = reader.read();
      if (count < 0 || count > bytes.length) throw malformed(`a delete of ${count} keys`);
      const keys: Uint8Array[] = [];
      for (let i = 0; i < count; i++) keys.push(readBytes(bytes, reader));
      if (reader.offset !== bytes.length) throw malformed('bytes behind the last key');
      return { timeMs, write: { type: 'delete', bucket, keys } };
    }
    case OpCode.Batch: {
      const edits = bytes.subarray(reader.offset);
      checkEdits(edits);
      return { timeMs, write: { type: 'batch', edits } };
    }
    case OpCode.Other:
    case OpCode.Erasing:
    case OpCode.OldOther:
      return toTimedWrite(opCodeIn(bytes), timeMs, decodeRequest(unpackList(bytes, reader.offset)));
    default:
      throw malformed(`unknown operation ${bytes[0]}`);
  }
}

/** Like `decodeWrite`, for the node that has encoded this write and still has it. */
export function withTimeOf(bytes: Uint8Array, write: Write): TimedWrite {
  return { timeMs: readTime(new VarintReader(bytes, afterOrigin(bytes))), write };
}

/** As `decodeWrite`. A long payload is returned as work. */
export function decodeWriteInSlices(bytes: Uint8Array): TimedWrite | Work<TimedWrite> {
  const isRequest = opCodeIn(bytes) === OpCode.Other || opCodeIn(bytes) === OpCode.OldOther;
  return isRequest && bytes.length - afterOrigin(bytes) >= CHUNK_BYTES.value
    ? decodeLong(bytes)
    : decodeWrite(bytes);
}

function* decodeLong(bytes: Uint8Array): Work<TimedWrite> {
  const reader = new VarintReader(bytes, afterOrigin(bytes));
  const timeMs = readTime(reader);
  let fields: unknown;
  try {
    fields = yield* unpackInSlices(bytes.subarray(reader.offset));
  } catch (error) {
    throw malformed(toError(error).message);
  }
  if (!Array.isArray(fields)) throw malformed('it is not a list');
  return toTimedWrite(opCodeIn(bytes), timeMs, yield* decodeRequestInSlices(fields));
}

function readTime(reader: VarintReader): number {
  const timeMs = reader.read();
  if (timeMs < 0 || timeMs > TIME_MS_MAX) throw malformed('its time is not one');
  return timeMs;
}

function toTimedWrite(opCode: number, timeMs: number, request: Request): TimedWrite {
  if (!isWrite(request) || isAdministration(request) || isEvaluated(request))
    throw malformed(`'${request.type}' is no write`);
  if (request.type === 'batch') throw malformed('a batch has a form of its own');
  if (mayErase(request) === (opCode === OpCode.Erasing)) return { timeMs, write: request };
  if (opCode === OpCode.Erasing) throw malformed(`'${request.type}' erases nothing`);
  return { timeMs, write: unerasing.convert(request) };
}

/** `src/migrate` knows what a drop or a tick means outside an erasing entry. */
export const unerasing = {
  convert({ type }: Write): Write {
    throw malformed(`'${type}' is in no erasing entry`);
  },
};

function mayErase(write: Write): boolean {
  if (write.type === 'session-write') return mayErase(write.write);
  return write.type === 'drop-bucket' || write.type === 'drop-all' || write.type === 'tick';
}

function unpackList(bytes: Uint8Array, start: number): readonly unknown[] {
  let value: unknown;
  try {
    value = unpack(bytes, start);
  } catch (error) {
    throw malformed(error instanceof Error ? error.message : String(error));
  }
  if (!Array.isArray(value)) throw malformed('it is not a list');
  return value;
}

function writeBytes(target: Uint8Array, offset: number, bytes: Uint8Array): number {
  return copyRange(target, writeVarint(target, offset, bytes.length), bytes, 0, bytes.length);
}

function readBytes(bytes: Uint8Array, reader: VarintReader): Uint8Array {
  return bytes.subarray(skipField(bytes, reader, bytes.length), reader.offset);
}

/** Returns where the field's bytes begin; they end at the reader's offset. */
function skipField(bytes: Uint8Array, reader: VarintReader, bytesMax: number): number {
  const length = reader.read();
  const start = reader.offset;
  if (length < 0 || length > bytesMax || start + length > bytes.length)
    throw malformed('a field is cut short');
  reader.offset = start + length;
  return start;
}

/** Most writes name the same bucket as the one before. */
let lastEncoded = { name: '', bytes: utf8('') };
let lastDecoded = lastEncoded;

function encodeBucket(name: string): Uint8Array {
  if (name !== lastEncoded.name) lastEncoded = { name, bytes: utf8(name) };
  return lastEncoded.bytes;
}

function readBucket(bytes: Uint8Array, reader: VarintReader): string {
  const start = skipField(bytes, reader, BUCKET_BYTES_MAX);
  const known = lastDecoded.bytes;
  let isSame = known.length === reader.offset - start;
  for (let at = 0; isSame && at < known.length; at++) isSame = known[at] === bytes[start + at];
  if (!isSame) {
    const name = bytes.subarray(start, reader.offset);
    lastDecoded = { name: fromUtf8(name), bytes: new Uint8Array(name) };
  }
  return lastDecoded.name;
}

function malformed(what: string): EnvelopeError {
  return new EnvelopeError('FORMAT', `a write is malformed: ${what}`);
}
