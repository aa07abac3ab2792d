/**
 * Encodes the messages for state transfer and digest comparison (`state_comparison.ts`) as arrays for MessagePack.
 *
 * A chunk holds records sorted by key: varint key length, key, varint sequence number, varint value length, value.
 */
import { EnvelopeError } from '../../base/errors.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import type { WindowDigest } from '../../kv/state_digest.ts';
import type { Index, Term } from '../../log/entry.ts';
import { type Cursor, RecordKind } from '../../lsm/record.ts';

export type SnapshotMessage = RangeFetch | RangeChunk | DigestMessage;

/** Requests chunk `number` of the live keys in `[low, end)`, starting after the key `after`. */
export interface RangeFetch {
  readonly type: 'range-fetch';
  /** A random id for each attempt, so that late replies to earlier attempts are ignored. */
  readonly request: number;
  readonly low: Uint8Array;
  /** Null for no upper bound. */
  readonly end: Uint8Array | null;
  /** The state must cover at least this index. */
  readonly atLeast: Index;
  readonly number: number;
  readonly after: Uint8Array;
}

export interface RangeChunk {
  readonly type: 'range-chunk';
  readonly request: number;
  /** Index and term of the last entry that the state covers. */
  readonly index: Index;
  readonly term: Term;
  /** The chunk's number, or -1 if the sender cannot serve this request. */
  readonly number: number;
  readonly records: Uint8Array;
  readonly isLast: boolean;
}

export type DigestMessage =
  /** The sender's digests of its latest windows: see `StateDigest`. */
  | {
      readonly type: 'state-digests';
      readonly windowEntries: number;
      /** Sorted by index. */
      readonly windows: readonly WindowDigest[];
    }
  /** Reports a mismatch in the window that ends at `index`. */
  | {
      readonly type: 'state-differs';
      readonly index: Index;
      /** The sender's digest. */
      readonly digest: number;
      /** The digest that the receiver had announced. */
      readonly told: number;
    }
  /** Requests the receiver's digest of the window that ends at `index`. */
  | { readonly type: 'state-question'; readonly windowEntries: number; readonly index: Index }
  | {
      readonly type: 'state-answer';
      readonly windowEntries: number;
      readonly index: Index;
      /** The sender's digest. */
      readonly digest: number;
    };

/** Whether the message is for `StateComparison`. */
export function isAboutDigests(message: SnapshotMessage): message is DigestMessage {
  return message.type.startsWith('state-');
}

const RANGE_FETCH = 12;
const RANGE_CHUNK = 13;
const STATE_DIGESTS = 18;
const STATE_DIFFERS = 19;
const STATE_QUESTION = 20;
const STATE_ANSWER = 21;
/** The most digests that one message may carry. */
const WINDOWS_MAX = 64;

export function encodeSnapshotMessage(message: SnapshotMessage): unknown[] {
  switch (message.type) {
    case 'range-fetch': {
      const { request, low, end, atLeast, number, after } = message;
      return [RANGE_FETCH, request, low, end, atLeast, number, after];
    }
    case 'range-chunk': {
      const { request, index, term, number, records, isLast } = message;
      return [RANGE_CHUNK, request, index, term, number + 1, records, isLast];
    }
    case 'state-digests': {
      const indices = message.windows.map(({ index }) => index);
      return [STATE_DIGESTS, message.windowEntries, indices, message.windows.map(({ digest }) => digest)];
    }
    case 'state-differs':
      return [STATE_DIFFERS, message.index, message.digest, message.told];
    case 'state-question':
      return [STATE_QUESTION, message.windowEntries, message.index];
    case 'state-answer':
      return [STATE_ANSWER, message.windowEntries, message.index, message.digest];
  }
}

/**
 * @returns null for a message type of a later version. Raft needs none of those, so they must not break the connection.
 * @throws EnvelopeError `FORMAT`
 */
export function decodeSnapshotMessage(fields: readonly unknown[]): SnapshotMessage | null {
  const [type] = fields;
  if (typeof type === 'number' && type > STATE_ANSWER) return null;
  const uint = (at: number): number => unsigned(fields[at]);
  if (type === RANGE_FETCH && fields.length === 7) {
    return {
      type: 'range-fetch',
      request: uint(1),
      low: bytes(fields[2]),
      end: fields[3] === null ? null : bytes(fields[3]),
      atLeast: uint(4),
      number: uint(5),
      after: bytes(fields[6]),
    };
  }
  if (type === RANGE_CHUNK && fields.length === 7) {
    return {
      type: 'range-chunk',
      request: uint(1),
      index: uint(2),
      term: uint(3),
      number: uint(4) - 1,
      records: bytes(fields[5]),
      isLast: fields[6] === true,
    };
  }
  if (type === STATE_DIGESTS && fields.length === 4) {
    const indices = integers(fields[2]);
    const digests = integers(fields[3]);
    if (indices.length !== digests.length) throw malformed('not a digest for each window');
    const windows = indices.map((index, at) => ({ index, digest: digests[at] }));
    return { type: 'state-digests', windowEntries: uint(1), windows };
  }
  if (type === STATE_DIFFERS && fields.length === 4)
    return { type: 'state-differs', index: uint(1), digest: uint(2), told: uint(3) };
  if (type === STATE_QUESTION && fields.length === 3)
    return { type: 'state-question', windowEntries: uint(1), index: uint(2) };
  if (type === STATE_ANSWER && fields.length === 4)
    return { type: 'state-answer', windowEntries: uint(1), index: uint(2), digest: uint(3) };
  throw malformed(`unknown type ${String(type)}`);
}

/** Extra room, so that a chunk's last record usually fits without reallocating. */
const OVERSHOOT_BYTES = 4096;

/** Packs live records from the cursor until they reach `bytesMax`, and leaves the cursor after them. */
export function packRecords(records: Cursor, bytesMax: number): Uint8Array {
  let target: Uint8Array = new Uint8Array(bytesMax + OVERSHOOT_BYTES);
  let at = 0;
  for (; records.isValid && at < bytesMax; records.next()) {
    if (records.kind === RecordKind.Tombstone) continue;
    const { key, sequence, value } = records;
    const end = at + key.length + value.length + 3 * VARINT_BYTES_MAX;
    if (end > target.length) target = copyToLargerBuffer(target, at, end);
    at = writeVarint(target, at, key.length);
    target.set(key, at);
    at = writeVarint(target, at + key.length, sequence);
    at = writeVarint(target, at, value.length);
    target.set(value, at);
    at += value.length;
  }
  return target.subarray(0, at);
}

function copyToLargerBuffer(bytes: Uint8Array, used: number, size: number): Uint8Array {
  const larger = new Uint8Array(size);
  larger.set(bytes.subarray(0, used));
  return larger;
}

/** A copy of the chunk's last key, or null if it is empty. @throws EnvelopeError `FORMAT` when a record is malformed. */
export function lastKeyIn(packed: Uint8Array): Uint8Array | null {
  const reader = new VarintReader(packed);
  let start = 0;
  let end = -1;
  while (reader.offset < packed.length) {
    const keyLength = reader.read();
    start = reader.offset;
    end = keyLength < 0 ? Number.POSITIVE_INFINITY : start + keyLength;
    reader.offset = end;
    const sequence = reader.read();
    const valueLength = reader.read();
    reader.offset += valueLength;
    if (sequence < 0 || valueLength < 0 || reader.offset > packed.length)
      throw malformed('a record is cut short');
  }
  return end < 0 ? null : packed.slice(start, end);
}

/** Iterates over the records of a chunk. @throws EnvelopeError `FORMAT` */
export class RecordUnpacker {
  key: Uint8Array = new Uint8Array(0);
  sequence: Index = 0;
  value: Uint8Array = new Uint8Array(0);
  readonly #bytes: Uint8Array;
  readonly #reader: VarintReader;

  constructor(packed: Uint8Array) {
    this.#bytes = packed;
    this.#reader = new VarintReader(packed);
  }

  /** Moves to the next record. Returns false at the end. */
  next(): boolean {
    if (this.#reader.offset === this.#bytes.length) return false;
    this.key = this.#take(this.#reader.read());
    this.sequence = this.#reader.read();
    this.value = this.#take(this.#reader.read());
    if (this.sequence < 0) throw malformed('a record is cut short');
    return true;
  }

  #take(length: number): Uint8Array {
    const start = this.#reader.offset;
    if (length < 0 || start + length > this.#bytes.length) throw malformed('a record is cut short');
    this.#reader.offset = start + length;
    return this.#bytes.subarray(start, start + length);
  }
}

function unsigned(value: unknown): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw malformed('a field is not an unsigned integer');
}

function integers(value: unknown): number[] {
  if (!Array.isArray(value) || value.length > WINDOWS_MAX) throw malformed('a field is not a short list');
  return value.map(unsigned);
}

function bytes(value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value;
  throw malformed('a field is not a byte string');
}

function malformed(what: string): EnvelopeError {
  return new EnvelopeError('FORMAT', `a snapshot message is malformed: ${what}`);
}
