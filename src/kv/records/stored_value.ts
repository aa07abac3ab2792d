/**
 * The record of a key: a small header, then the value.
 *
 * | bytes  | field                                                             |
 * | 1      | bits 0-1: 1 if it never expires, 2 if it does; bits 2-7: the kind's tag |
 * | varint | revision: the index of the log entry that wrote it                |
 * | varint | only if it expires: when, in milliseconds since the epoch         |
 * | varint | only if the tag is not 0: the id of its collection, or 0 for none |
 * | rest   | the value. For a tag other than 0, the kind decides what it means |
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { concatBytes, copyRange, copyWords, WORDS_BYTES_MAX } from '../../codec/bytes.ts';
import { Scratch } from '../../codec/scratch.ts';
import { slabBytes } from '../../codec/slab.ts';
import { VARINT_BYTES_MAX, VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import type { Index } from '../../log/entry.ts';
import { DecodedRecord } from '../../lsm/decoded_record.ts';
import { type AnyValue, headOf, LargeValue, wholeOf } from '../../lsm/large_value.ts';
import type { ValuePlace } from '../../lsm/value_place.ts';

const Form = { Lasting: 1, Expiring: 2 } as const;
const FORM_MASK = 3;
const TAG_SHIFT = 2;
export const TAG_MAX = 0xff >> TAG_SHIFT;
const HEADER_BYTES_MAX = 1 + 2 * VARINT_BYTES_MAX;

/** Most values fit into this buffer, so encoding them allocates not even a view. The store copies its input. */
const SCRATCH_BYTES = 16 * 1024;
const scratch = new Uint8Array(SCRATCH_BYTES);
const longScratch = new Scratch();
const scratchView = new DataView(scratch.buffer);
/** The view returned last. It is reused, since consecutive values often have the same length. */
let lent = scratch.subarray(0, 0);

const EMPTY = new Uint8Array(0);

export const NEVER = 0;

/** The kind of a value, and where its members are. */
export interface Head {
  readonly tag: number;
  /** The id of the collection that holds the members; 0: the value has none outside its record. */
  readonly collection: number;
}

/** The header of a plain string value, which has no type tag and no collection. */
export const PLAIN: Head = { tag: 0, collection: 0 };

/** Marks a string that a `JSON.*` command has written. It is decoded with the tag of a plain string, so it is one to all other commands. */
export const DOCUMENT: Head = { tag: 9, collection: 0 };

export interface Header extends Head {
  readonly revision: Index;
  /** `NEVER` or a point in time. */
  readonly expiresAtMs: number;
}

/** The record of a key, as its kind works with it. */
export abstract class DecodedValue extends DecodedRecord implements Header {
  abstract readonly tag: number;
  abstract readonly collection: number;
  abstract readonly revision: Index;
  abstract readonly expiresAtMs: number;

  /** The length of the encoded header. */
  get start(): number {
    const { tag, revision, expiresAtMs, collection } = this;
    return (
      1 +
      varintSize(revision) +
      (expiresAtMs === NEVER ? 0 : varintSize(expiresAtMs)) +
      (tag === PLAIN.tag ? 0 : varintSize(collection))
    );
  }

  /** The same value under another header. */
  abstract withHeader(header: Header): DecodedValue;

  /** The last bytes of the value, as many as its kind keeps in one piece. */
  abstract get tail(): Uint8Array;

  /** Writes the header at the start of `bytes`, and returns its end. */
  protected writeHeader(bytes: Uint8Array): number {
    const { tag, revision, expiresAtMs, collection } = this;
    const end = writePlainHeader(bytes, revision, expiresAtMs);
    bytes[0] |= tag << TAG_SHIFT;
    return tag === PLAIN.tag ? end : writeVarint(bytes, end, collection);
  }
}

export class StoredValue implements Head {
  readonly revision: Index;
  /** `NEVER` or a point in time. */
  readonly expiresAtMs: number;
  /** The value is `bytes[start, end)`. */
  readonly start: number;
  readonly end: number;
  /** Set if the record is large. It is read when `bytes` are first needed. */
  readonly large: LargeValue | null;
  #record: AnyValue;
  readonly tag: number;
  readonly collection: number;

  constructor(
    record: AnyValue,
    start: number,
    end: number,
    revision: Index,
    expiresAtMs: number,
    tag: number,
    collection: number,
  ) {
    this.tag = tag;
    this.collection = collection;
    this.#record = record;
    this.large = record instanceof LargeValue ? record : null;
    this.start = start;
    this.end = end;
    this.revision = revision;
    this.expiresAtMs = expiresAtMs;
  }

  /** @throws CorruptionError, DiskError if the record is large, as do `value` and `copy`. */
  get bytes(): Uint8Array {
    const bytes = wholeOf(this.#record);
    this.#record = bytes;
    return bytes;
  }

  /** The record as its kind last saved it, if the store or a draft still has it in that form. */
  get decoded(): DecodedValue | null {
    return this.#record instanceof DecodedValue ? this.#record : null;
  }

  get length(): number {
    return this.end - this.start;
  }

  /** A view of the store's memory, valid for this turn. */
  get value(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  /** Like `value.subarray(from, to)` with positive numbers. It reads only that part of a large value. */
  part(from: number, to: number): Uint8Array {
    const [start, end] = [this.start + from, Math.min(this.end, this.start + to)];
    if (start >= end) return EMPTY;
    return this.#record instanceof LargeValue
      ? this.#record.part(start, end)
      : this.bytes.subarray(start, end);
  }

  /** A copy that stays valid after this turn. See `slab.ts` before keeping it for long. */
  copy(): Uint8Array {
    const copy = slabBytes(this.length);
    copyRange(copy, 0, this.bytes, this.start, this.end);
    return copy;
  }

  /** The same value of a kind with a tag, in a form that stays valid after this turn. */
  detached(): StoredValue {
    if (this.decoded !== null) return this;
    const { length, revision, expiresAtMs, tag, collection } = this;
    return new StoredValue(this.copy(), 0, length, revision, expiresAtMs, tag, collection);
  }
}

/** A class instead of a field, which every read of a key would pay for. */
class StoredDocument extends StoredValue {}

export function isDocument(found: Head | null): boolean {
  return found instanceof StoredDocument;
}

/** The tag as it is stored. */
export function storedTag(head: Head): number {
  return head !== PLAIN && isDocument(head) ? DOCUMENT.tag : head.tag;
}

/** The bytes are valid until the next call. */
export function encodeStored(value: Uint8Array, revision: Index, expiresAtMs: number): Uint8Array {
  return encodeStoredRange(value, 0, value.length, revision, expiresAtMs);
}

/**
 * Like `encodeStored` of `source[start, end)`.
 *
 * @param view Has `source` from `viewAt` on. It makes copying short values faster.
 */
export function encodeStoredRange(
  source: Uint8Array,
  start: number,
  end: number,
  revision: Index,
  expiresAtMs: number,
  view: DataView | null = null,
  viewAt = 0,
): Uint8Array {
  const length = end - start;
  const size = HEADER_BYTES_MAX + length;
  const bytes = size <= SCRATCH_BYTES ? scratch : longScratch.lend(size);
  let at = writePlainHeader(bytes, revision, expiresAtMs);
  if (view !== null && length <= WORDS_BYTES_MAX)
    copyWords(scratchView, at, view, viewAt + start, viewAt + end);
  else copyRange(bytes, at, source, start, end);
  at += length;
  if (bytes !== scratch) return bytes.subarray(0, at);
  if (lent.length !== at) lent = scratch.subarray(0, at);
  return lent;
}

function writePlainHeader(bytes: Uint8Array, revision: Index, expiresAtMs: number): number {
  bytes[0] = expiresAtMs === NEVER ? Form.Lasting : Form.Expiring;
  const at = writeVarint(bytes, 1, revision);
  return expiresAtMs === NEVER ? at : writeVarint(bytes, at, expiresAtMs);
}

/** As `encodeStored`, for a value of any kind. */
export function encodeWithHead(
  head: Head,
  value: Uint8Array,
  revision: Index,
  expiresAtMs: number,
): Uint8Array {
  const tag = storedTag(head);
  if (tag === PLAIN.tag) return encodeStored(value, revision, expiresAtMs);
  const rest = slabBytes(varintSize(head.collection) + value.length);
  rest.set(value, writeVarint(rest, 0, head.collection));
  const bytes = encodeStored(rest, revision, expiresAtMs);
  bytes[0] |= tag << TAG_SHIFT;
  return bytes;
}

/** The record of `found` with another revision and expiry. It is valid until the next call. A large one is not read. */
export function encodeWithExpiry(found: StoredValue, revision: Index, expiresAtMs: number): AnyValue {
  const { large, decoded } = found;
  if (decoded !== null)
    return decoded.withHeader({ tag: decoded.tag, collection: decoded.collection, revision, expiresAtMs });
  if (large === null) return encodeWithHead(found, found.value, revision, expiresAtMs);
  const header = encodeWithHead(found, EMPTY, revision, expiresAtMs);
  return large.withHead(concatBytes([header, large.head.subarray(found.start)]));
}

/** Whether the record has a type tag, that is, holds something other than a plain string. */
export function isTagged(record: AnyValue): boolean {
  if (ArrayBuffer.isView(record)) return record[0] > FORM_MASK;
  if (record instanceof DecodedValue) return record.tag !== PLAIN.tag;
  return record instanceof DecodedRecord || record.head[0] > FORM_MASK;
}

/** The id of the collection that holds the value's members, or 0 if it has none outside its record. */
export function collectionOf(record: AnyValue): number {
  if (!isTagged(record)) return 0;
  return (record instanceof DecodedValue ? record : decodeStored(record)).collection;
}

/** Whether the record has an expiry time. */
export function mayExpire(bytes: Uint8Array): boolean {
  return bytes[0] === Form.Expiring;
}

/** @throws CorruptionError if the header is invalid. */
export function decodeStored(record: AnyValue): StoredValue {
  if (ArrayBuffer.isView(record) || record instanceof LargeValue)
    return decodeRange(record, headOf(record), 0, record.length);
  assert(record instanceof DecodedValue, 'the record of a key has a header');
  const { revision, expiresAtMs, tag, collection } = record;
  if (tag === DOCUMENT.tag)
    return new StoredDocument(record, record.start, record.length, revision, expiresAtMs, PLAIN.tag, 0);
  return new StoredValue(record, record.start, record.length, revision, expiresAtMs, tag, collection);
}

/** Like `decodeStored(place.peeked)`, without creating a view. */
export function decodePlaced({ large, bytes, start, end }: ValuePlace): StoredValue {
  return large === null ? decodeRange(bytes, bytes, start, end) : decodeStored(large);
}

/**
 * Decodes `record[start, end)`, whose header is in `bytes`. The varints are decoded inline, because every read of a key runs
 * this.
 */
function decodeRange(record: AnyValue, bytes: Uint8Array, start: number, end: number): StoredValue {
  const form = start < end ? bytes[start] & FORM_MASK : 0;
  const headerEnd = Math.min(end, start + HEADER_BYTES_MAX);
  let at = start + 1;
  let revision = 0;
  let scale = 1;
  let byte = 0x80;
  while (byte >= 0x80 && at < headerEnd) {
    byte = bytes[at++];
    revision += (byte & 0x7f) * scale;
    scale *= 128;
  }
  let isWhole = byte < 0x80;
  let expiresAtMs = NEVER;
  if (form === Form.Expiring) {
    scale = 1;
    byte = 0x80;
    while (byte >= 0x80 && at < headerEnd) {
      byte = bytes[at++];
      expiresAtMs += (byte & 0x7f) * scale;
      scale *= 128;
    }
    isWhole &&= byte < 0x80;
  } else if (form !== Form.Lasting) isWhole = false;
  if (!isWhole || !Number.isSafeInteger(revision) || !Number.isSafeInteger(expiresAtMs)) {
    throw new CorruptionError('a stored value', 0, 'it has no valid header');
  }
  const tag = bytes[start] >> TAG_SHIFT;
  if (tag === 0) return new StoredValue(record, at, end, revision, expiresAtMs, 0, 0);
  const reader = new VarintReader(bytes, at);
  const collection = reader.read();
  at = Math.min(reader.offset, end);
  if (tag === DOCUMENT.tag) return new StoredDocument(record, at, end, revision, expiresAtMs, PLAIN.tag, 0);
  return new StoredValue(record, at, end, revision, expiresAtMs, tag, collection);
}

/** The tags of the installed kinds. `kind.ts` adds to it. */
export const KNOWN_TAGS = new Set<number>();

export function unknownKind(tag: number): CorruptionError {
  return new CorruptionError('a stored value', 0, `it has the unknown kind ${tag}`);
}
