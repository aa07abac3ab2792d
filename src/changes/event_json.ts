/**
 * Events as lines of JSON. A key's fields that are null or empty are left out, and bytes that are not text go into a `_base64`
 * field, as in an export.
 *
 * The lines are written straight into bytes: joining strings took 4 µs for a small SET, mostly to decode its key and values and
 * to flatten the result.
 */

import { copyRange, utf8 } from '../codec/bytes.ts';
import type { MemberChange, MemberFields } from '../protocol/kind_changes.ts';
import { formatField } from '../tools/exchange/json_format.ts';
import type { StreamEvent } from './stream/event.ts';

/** Every line begins with this. */
export const LINE_START = '{"id":"';

const QUOTE = 0x22;
const ZERO = 0x30;
const FOUR_SPACES = 0x20202020;
/** Node's own functions are faster for longer values. */
const LOOP_BYTES_MAX = 1024;
/** Holds a usual batch. A larger buffer is not kept. */
const BUFFER_BYTES = 2 * 1024 * 1024;

/** The text for two values that consecutive events mostly share. */
class Piece<One, Other> {
  readonly #format: (one: One, other: Other) => string;
  #one: One | undefined;
  #other: Other | undefined;
  #bytes: Uint8Array = new Uint8Array(0);

  constructor(format: (one: One, other: Other) => string) {
    this.#format = format;
  }

  of(one: One, other: Other): Uint8Array {
    if (one !== this.#one || other !== this.#other) {
      this.#bytes = utf8(this.#format(one, other));
      this.#one = one;
      this.#other = other;
    }
    return this.#bytes;
  }
}

const START = utf8(LINE_START);
const [KEY, BEFORE, AFTER] = ['key', 'before', 'after'].map((name) => ({
  name,
  start: utf8(`,"${name}":"`),
}));

/** The server makes ids, transactions and types, of ASCII characters that JSON need not escape. */
export class LineEncoder {
  readonly #usual = Buffer.allocUnsafe(BUFFER_BYTES);
  #buffer = this.#usual;
  #view = viewOf(this.#usual);
  #length = 0;
  readonly #shard = new Piece<string, number | null>(
    (history, shard) => `","position":{"history":"${history}","shard":${shard},"index":`,
  );
  readonly #time = new Piece<number, null>((ms) => `},"time_ms":${ms},"transaction":"`);
  /** Creates and updates alternate, so each op has its own. */
  readonly #ops = new Map<string, Piece<string, string | null>>();
  readonly #type = new Piece<string, string>((type, cause) => `,"type":"${type}","cause":"${cause}"`);

  /** The result is valid until the next call. */
  encode(events: readonly StreamEvent[]): Buffer {
    this.#length = 0;
    for (const event of events) this.#line(event);
    const lines = this.#buffer.subarray(0, this.#length);
    this.#use(this.#usual);
    return lines;
  }

  #line(event: StreamEvent): void {
    const { position, op } = event;
    this.#bytes(START);
    this.#ascii(event.id);
    this.#bytes(this.#shard.of(position.history, position.shard));
    this.#digits(position.index);
    this.#bytes(this.#time.of(event.timeMs, null));
    this.#ascii(event.transaction);
    this.#bytes(this.#opPiece(op).of(op, event.bucket));
    if (event.key !== null) {
      this.#field(KEY, event.key);
      this.#bytes(this.#type.of(event.type, event.cause));
      if (event.before !== null) this.#field(BEFORE, event.before);
      if (event.after !== null) this.#field(AFTER, event.after);
      if (event.members.length > 0) this.#text(`,"members":${formatMembers(event.members)}`);
      if (event.expiresBeforeMs !== null) this.#ascii(`,"expires_before_ms":${event.expiresBeforeMs}`);
      if (event.expiresAtMs !== null) this.#ascii(`,"expires_at_ms":${event.expiresAtMs}`);
      if (event.continues) this.#ascii(',"continues":true');
    } else if ('commands' in event) {
      const commands = event.commands.map((words) => `{${formatField('words', words)}}`);
      this.#text(`,"name":${JSON.stringify(event.name)},"commands":[${commands.join()}]`);
    }
    this.#ascii('}\n');
  }

  #opPiece(op: string): Piece<string, string | null> {
    let piece = this.#ops.get(op);
    if (piece === undefined) {
      piece = new Piece((name, bucket) => `","op":"${name}","bucket":${JSON.stringify(bucket)}`);
      this.#ops.set(op, piece);
    }
    return piece;
  }

  #field({ name, start }: typeof KEY, value: Uint8Array): void {
    if (value.length <= LOOP_BYTES_MAX) {
      const buffer = this.#reserve(start.length + value.length + 4);
      let at = this.#length;
      for (let from = 0; from < start.length; from++) buffer[at++] = start[from];
      const end = copyRange(buffer, at, value, 0, value.length);
      this.#view.setInt32(end, FOUR_SPACES);
      if (isPlain(this.#view, at, end)) {
        buffer[end] = QUOTE;
        this.#length = end + 1;
        return;
      }
    }
    this.#text(`,${formatField(name, value)}`);
  }

  #digits(number: number): void {
    let count = 1;
    for (let limit = 10; limit <= number; limit *= 10) count++;
    const buffer = this.#reserve(count);
    this.#length += count;
    for (let rest = number, at = this.#length - 1; count > 0; count--) {
      const tens = Math.floor(rest / 10);
      buffer[at--] = ZERO + (rest - 10 * tens);
      rest = tens;
    }
  }

  #ascii(text: string): void {
    const buffer = this.#reserve(text.length);
    let at = this.#length;
    for (let unit = 0; unit < text.length; unit++) buffer[at++] = text.charCodeAt(unit);
    this.#length = at;
  }

  #text(text: string): void {
    this.#length += this.#reserve(Buffer.byteLength(text)).write(text, this.#length);
  }

  #bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length).set(bytes, this.#length);
    this.#length += bytes.length;
  }

  #reserve(bytes: number): Buffer {
    if (this.#length + bytes > this.#buffer.length)
      this.#use(Buffer.concat([this.#buffer.subarray(0, this.#length)], 2 * this.#length + bytes));
    return this.#buffer;
  }

  #use(buffer: Buffer<ArrayBuffer>): void {
    this.#buffer = buffer;
    this.#view = viewOf(buffer);
  }
}

function viewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}

/**
 * Whether the bytes are printable ASCII without a quote or a backslash. It tests four at a time, and so up to three after the end.
 * Each term sets a byte's high bit: for one of 0x80 or more, for 0x7f, below a space, for a quote, for a backslash.
 */
function isPlain(view: DataView, start: number, end: number): boolean {
  let flags = 0;
  for (let at = start; at < end; at += 4) {
    const word = view.getInt32(at, true);
    flags |= word | (word + 0x01010101) | (word - FOUR_SPACES);
    flags |= ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101);
  }
  return (flags & 0x80808080) === 0;
}

export function formatMembers(members: readonly MemberChange[]): string {
  const texts = members.map(
    ({ part, before, after }) =>
      `{"part":"${part}","before":${formatMember(before)},"after":${formatMember(after)}}`,
  );
  return `[${texts.join()}]`;
}

function formatMember(fields: MemberFields | null): string {
  if (fields === null) return 'null';
  const texts = Object.entries(fields).map(([name, value]) => formatField(name, value));
  return `{${texts.join()}}`;
}
