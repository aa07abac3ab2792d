/**
 * Decoders for a get, a put, a relay and their answers, for which the library takes 1 to 2 µs each. They know only the usual form:
 * fields in ascending order, and numbers below 2^49. For anything else they return null, and the library decides. Tests
 * compare the two.
 */
import { strictUtf8 } from '../codec/bytes.ts';
import type { Once, Operation, Relayed, Request, Response } from './envelopedb_pb.ts';

const UINT32_MAX = 2 ** 32 - 1;
/** Seven bytes of a varint. */
const NUMBER_LIMIT = 2 ** 49;
const EMPTY: Uint8Array = new Uint8Array(0);
const GET: Operation['kind'] = { case: 'get', value: { $typeName: 'envelopedb.v1.Get' } };
const NO_CONDITION = { case: undefined };

/** Reads the fields of one message in order. A field that is not next has its default value. */
class Fields {
  /** Something was not in the usual form. */
  isUnusual = false;
  at = 0;
  #bytes = EMPTY;

  start(bytes: Uint8Array): void {
    this.#bytes = bytes;
    this.at = 0;
    this.isUnusual = false;
  }

  /** Returns whether the whole message was read, and lets go of its bytes. */
  finish(): boolean {
    const isWhole = !this.isUnusual && this.at === this.#bytes.length;
    this.#bytes = EMPTY;
    return isWhole;
  }

  /** @param end Where the enclosing message ends. */
  integer(field: number, end: number, max = NUMBER_LIMIT): number {
    if (this.at >= end || this.#bytes[this.at] !== 8 * field) return 0;
    this.at++;
    const value = this.#varint(end);
    this.isUnusual ||= value > max;
    return value;
  }

  /** Moves into a nested message and returns its end, or -1 if it is absent. */
  enter(field: number, end: number): number {
    const tag = 8 * field + 2;
    // Tags from 128 to 255 are themselves, and then a 1.
    const width = tag < 0x80 ? 1 : 2;
    if (
      this.at + width > end ||
      this.#bytes[this.at] !== tag ||
      (width === 2 && this.#bytes[this.at + 1] !== 1)
    )
      return -1;
    this.at += width;
    const length = this.#varint(end);
    this.isUnusual ||= this.at + length > end;
    return Math.min(this.at + length, end);
  }

  leave(end: number): void {
    this.isUnusual ||= this.at !== end;
  }

  bytes(field: number, end: number): Uint8Array {
    const own = this.enter(field, end);
    if (own < 0) return EMPTY;
    const bytes = this.#bytes.subarray(this.at, own);
    this.at = own;
    return bytes;
  }

  list(field: number, end: number): Uint8Array[] {
    const items: Uint8Array[] = [];
    while (this.at < end && this.#bytes[this.at] === 8 * field + 2 && !this.isUnusual)
      items.push(this.bytes(field, end));
    return items;
  }

  #varint(end: number): number {
    let value = 0;
    for (let scale = 1; scale < NUMBER_LIMIT && this.at < end; scale *= 128) {
      const byte = this.#bytes[this.at++];
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    this.isUnusual = true;
    return 0;
  }
}

const fields = new Fields();

export function readRequest(message: Uint8Array): Request | null {
  const end = message.length;
  fields.start(message);
  const id = fields.integer(1, end, UINT32_MAX);
  const timeoutMs = fields.integer(2, end, UINT32_MAX);
  const once = readOnce(fields.enter(3, end));
  const relayEnd = fields.enter(19, end);
  const body = relayEnd < 0 ? readOperation(fields.enter(5, end)) : readRelay(relayEnd);
  if (!fields.finish() || body === null) return null;
  return { $typeName: 'envelopedb.v1.Request', id, timeoutMs, once, body };
}

export function readResponse(message: Uint8Array): Response | null {
  fields.start(message);
  const id = fields.integer(1, message.length, UINT32_MAX);
  const relayedEnd = fields.enter(12, message.length);
  if (relayedEnd >= 0) return readRelayed(id, relayedEnd);
  const end = fields.enter(2, message.length);
  const ok = fields.integer(1, end, 1) === 1;
  const bytes = fields.bytes(2, end);
  const revision = BigInt(fields.integer(3, end));
  fields.leave(end);
  if (!fields.finish()) return null;
  const value = { $typeName: 'envelopedb.v1.Result', ok, value: bytes, revision, number: 0n } as const;
  return { $typeName: 'envelopedb.v1.Response', id, body: { case: 'result', value } };
}

function readOnce(end: number): Once | undefined {
  if (end < 0) return undefined;
  const session = BigInt(fields.integer(1, end));
  const lane = fields.integer(2, end, UINT32_MAX);
  const number = BigInt(fields.integer(3, end));
  fields.leave(end);
  return { $typeName: 'envelopedb.v1.Once', session, lane, number, repeated: false };
}

function readOperation(end: number): Request['body'] | null {
  const bucket = readText(1, end);
  const key = fields.bytes(2, end);
  const kind = readKind(end);
  fields.leave(end);
  if (bucket === null || kind === null) return null;
  return { case: 'operation', value: { $typeName: 'envelopedb.v1.Operation', bucket, key, kind } };
}

function readRelay(end: number): Request['body'] | null {
  const bucket = readText(1, end);
  const input = fields.bytes(2, end);
  const resp3 = fields.integer(3, end, 1) === 1;
  const spareMs = fields.integer(4, end, UINT32_MAX);
  const settings = fields.bytes(5, end);
  const tracks = fields.integer(10, end, 1) === 1;
  const arrival = readText(11, end);
  fields.leave(end);
  if (bucket === null || arrival === null) return null;
  return {
    case: 'relay',
    value: {
      $typeName: 'envelopedb.v1.Relay',
      bucket,
      input,
      resp3,
      spareMs,
      settings,
      watched: [],
      sources: [],
      anchor: [],
      checksOnly: false,
      tracks,
      arrival,
    },
  };
}

function readRelayed(id: number, end: number): Response | null {
  const replies = fields.list(1, end);
  const arrival = readText(7, end);
  fields.leave(end);
  if (!fields.finish() || arrival === null) return null;
  const value: Relayed = {
    $typeName: 'envelopedb.v1.Relayed',
    replies,
    status: 0,
    bucket: '',
    watched: [],
    anchor: [],
    arrival,
  };
  return { $typeName: 'envelopedb.v1.Response', id, body: { case: 'relayed', value } };
}

function readText(field: number, end: number): string | null {
  const bytes = fields.bytes(field, end);
  if (bytes.length === 0) return '';
  // The library drops a leading byte order mark.
  return bytes[0] === 0xef ? null : strictUtf8(bytes);
}

function readKind(outerEnd: number): Operation['kind'] | null {
  const getEnd = fields.enter(3, outerEnd);
  if (getEnd >= 0) return getEnd === fields.at ? GET : null;
  const end = fields.enter(4, outerEnd);
  if (end < 0) return null;
  const value = fields.bytes(1, end);
  const ttlMs = BigInt(fields.integer(2, end));
  fields.leave(end);
  return { case: 'put', value: { $typeName: 'envelopedb.v1.Put', value, ttlMs, condition: NO_CONDITION } };
}
