/**
 * Events as lines of JSON. A key's fields that are null or empty are left out, and bytes that are not text go into a `_base64`
 * field, as in an export.
 *
 * The lines are written straight into bytes: joining strings took 4 µs for a small SET, mostly to decode its key and values and
 * to flatten the result.
 */

import { copyWords, utf8 } from '../codec/bytes.ts';
import type { MemberChange, MemberFields } from '../protocol/kind_changes.ts';
import { formatField } from '../tools/exchange/json_format.ts';
import type { EventEncoder, PlainSet, StreamEvent } from './stream/event.ts';
import { entryId, FIRST_EVENT } from './stream/event_id.ts';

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

/** The line of a plain SET up to its key. Consecutive ones mostly differ in the last digits of the index, which it has three times. */
class SetHead {
  readonly #op: string;
  #last: PlainSet | null = null;
  #bytes: Uint8Array = new Uint8Array(0);
  /** Where each index ends. */
  #ends: readonly number[] = [];

  constructor(op: string) {
    this.#op = op;
  }

  of(event: PlainSet): Uint8Array {
    const last = this.#last;
    const rest = event.index % 1000;
    const isAlike =
      last !== null &&
      event.index >= 1000 &&
      last.index - (last.index % 1000) === event.index - rest &&
      last.timeMs === event.timeMs &&
      last.shard === event.shard &&
      last.history === event.history &&
      last.set.bucket === event.set.bucket;
    if (!isAlike) return this.#format(event);
    const bytes = this.#bytes;
    for (const end of this.#ends) {
      bytes[end - 3] = ZERO + Math.floor(rest / 100);
      bytes[end - 2] = ZERO + (Math.floor(rest / 10) % 10);
      bytes[end - 1] = ZERO + (rest % 10);
    }
    return bytes;
  }

  forget(): void {
    this.#last = null;
  }

  #format(event: PlainSet): Uint8Array {
    const id = LINE_START + entryId(event);
    const position = `${id}${FIRST_EVENT}${positionPiece(event.history, event.shard)}${event.index}`;
    const transaction = position + timePiece(event.timeMs) + entryId(event);
    this.#last = event;
    this.#ends = [id.length, position.length, transaction.length];
    this.#bytes = utf8(transaction + opPiece(this.#op, event.set.bucket));
    return this.#bytes;
  }
}

/** Consecutive values of a field mostly lie in one buffer, so they share its view. */
class Field {
  readonly name: string;
  readonly opening: DataView;
  #buffer: ArrayBufferLike = new ArrayBuffer(0);
  #view = new DataView(this.#buffer);
  #bytes: Uint8Array | null = null;

  constructor(name: string) {
    this.name = name;
    this.opening = viewOf(utf8(`,"${name}":"`));
  }

  viewOf(bytes: Uint8Array): DataView {
    // Reading `buffer` is a call into V8's runtime.
    if (bytes === this.#bytes) return this.#view;
    this.#bytes = bytes;
    const { buffer } = bytes;
    if (buffer !== this.#buffer) {
      this.#buffer = buffer;
      this.#view = new DataView(buffer);
    }
    return this.#view;
  }

  forget(): void {
    this.viewOf(START);
  }
}

const START = utf8(LINE_START);
const PLAIN_WRITE = utf8(typePiece('string', 'write'));

/** The server makes ids, transactions and types, of ASCII characters that JSON need not escape. */
export class LineEncoder implements EventEncoder {
  /** One is filled while the other is written. */
  readonly #usual = [Buffer.allocUnsafe(BUFFER_BYTES), Buffer.allocUnsafe(BUFFER_BYTES)];
  #buffer = this.#usual[0];
  #view = viewOf(this.#buffer);
  #length = 0;
  readonly #key = new Field('key');
  readonly #before = new Field('before');
  readonly #after = new Field('after');
  readonly #shard = new Piece(positionPiece);
  readonly #time = new Piece<number, null>(timePiece);
  /** Creates and updates alternate, so each op has its own. */
  readonly #ops = new Map<string, Piece<string, string | null>>();
  readonly #type = new Piece(typePiece);
  readonly #setHeads = [new SetHead('create'), new SetHead('update')];

  /** The lines of the events that were added since the last call, and of these. They are valid until the next call has ended. */
  encode(events: readonly StreamEvent[]): Buffer {
    for (const event of events) this.add(event);
    const lines = this.#buffer.subarray(0, this.#length);
    this.#length = 0;
    this.#use(this.#usual.reverse()[0]);
    // They would keep a memtable or a long value alive.
    for (const one of [this.#key, this.#before, this.#after, ...this.#setHeads]) one.forget();
    return lines;
  }

  /** It writes what `add` does for that event, in half of the time. */
  addSet(event: PlainSet): void {
    const { set, before } = event;
    const { payload, keyStart, keyEnd } = set;
    const view = set.view ?? this.#key.viewOf(payload);
    this.#bytes(this.#setHeads[before === null ? 0 : 1].of(event));
    this.#field(this.#key, payload, keyStart, keyEnd, view);
    this.#bytes(PLAIN_WRITE);
    if (before !== null) this.#field(this.#before, before.bytes, before.start, before.end);
    this.#field(this.#after, payload, keyEnd, payload.length, view);
    this.#ascii('}\n');
  }

  add(event: StreamEvent): void {
    const { position, op } = event;
    this.#bytes(START);
    this.#ascii(event.id);
    this.#bytes(this.#shard.of(position.history, position.shard));
    this.#digits(position.index);
    this.#bytes(this.#time.of(event.timeMs, null));
    this.#ascii(event.transaction);
    this.#bytes(this.#opPiece(op).of(op, event.bucket));
    if (event.key !== null) {
      this.#field(this.#key, event.key);
      this.#bytes(this.#type.of(event.type, event.cause));
      if (event.before !== null) this.#field(this.#before, event.before);
      if (event.after !== null) this.#field(this.#after, event.after);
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
      piece = new Piece(opPiece);
      this.#ops.set(op, piece);
    }
    return piece;
  }

  /** @param view Of the whole buffer of `bytes`. */
  #field(field: Field, bytes: Uint8Array, start = 0, end = bytes.length, view = field.viewOf(bytes)): void {
    const [opening, length] = [field.opening, end - start];
    if (length <= LOOP_BYTES_MAX) {
      const buffer = this.#reserve(opening.byteLength + length + 1);
      copyWords(this.#view, this.#length, opening, 0, opening.byteLength);
      const at = this.#length + opening.byteLength;
      if (copyIfPlain(this.#view, at, view, bytes.byteOffset + start, length)) {
        buffer[at + length] = QUOTE;
        this.#length = at + length + 1;
        return;
      }
    }
    this.#text(`,${formatField(field.name, bytes.subarray(start, end))}`);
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

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

function positionPiece(history: string, shard: number | null): string {
  return `","position":{"history":"${history}","shard":${shard},"index":`;
}

function timePiece(ms: number): string {
  return `},"time_ms":${ms},"transaction":"`;
}

function opPiece(op: string, bucket: string | null): string {
  return `","op":"${op}","bucket":${JSON.stringify(bucket)}`;
}

function typePiece(type: string, cause: string): string {
  return `,"type":"${type}","cause":"${cause}"`;
}

/** Copies the bytes, and returns whether they are printable ASCII without a quote or a backslash. */
function copyIfPlain(target: DataView, at: number, source: DataView, start: number, length: number): boolean {
  let flags = 0;
  let done = 0;
  for (; done + 4 <= length; done += 4) {
    const word = source.getInt32(start + done, true);
    target.setInt32(at + done, word, true);
    flags |= flagsOf(word);
  }
  for (; done < length; done++) {
    const byte = source.getUint8(start + done);
    target.setUint8(at + done, byte);
    flags |= flagsOf((FOUR_SPACES << 8) | byte);
  }
  return (flags & 0x80808080) === 0;
}

/** Each term sets a byte's high bit: for one of 0x80 or more, for 0x7f, below a space, for a quote, for a backslash. */
function flagsOf(word: number): number {
  const special = ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101);
  return word | (word + 0x01010101) | (word - FOUR_SPACES) | special;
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
