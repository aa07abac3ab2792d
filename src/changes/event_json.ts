/**
 * Events as lines of JSON. A key's fields that are null or empty are left out, and bytes that are not text go into a `_base64`
 * field, as in an export.
 *
 * The lines are written straight into bytes: joining strings took 4 µs for a small SET, mostly to decode its key and values and
 * to flatten the result.
 */
import type { ChangeEvent } from '../backup/changes/event.ts';
import { utf8 } from '../codec/bytes.ts';
import type { MemberChange, MemberFields } from '../protocol/kind_changes.ts';
import { formatField } from '../tools/exchange/json_format.ts';

/** Every line begins with this. */
export const LINE_START = '{"id":"';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** Node's own functions are faster for longer values. */
const LOOP_BYTES_MAX = 1024;
const LINE_BYTES_GUESS = 320;

/** Caches the text of what consecutive events mostly share. */
class Piece<Value> {
  readonly #format: (value: Value) => string;
  #value: Value | undefined;
  #bytes: Uint8Array = new Uint8Array(0);

  constructor(format: (value: Value) => string) {
    this.#format = format;
  }

  of(value: Value): Uint8Array {
    if (value !== this.#value) this.#bytes = utf8(this.#format(value));
    this.#value = value;
    return this.#bytes;
  }
}

const history = new Piece<string>((name) => `","position":{"history":"${name}","shard":`);
const time = new Piece<number>((ms) => `},"time_ms":${ms},"transaction":"`);
const bucket = new Piece<string | null>((name) => `","bucket":${JSON.stringify(name)}`);

/** The server makes ids, transactions and types, of ASCII characters that JSON need not escape. */
export function formatLines(events: readonly ChangeEvent[]): Buffer {
  const out = new Output(events.length * LINE_BYTES_GUESS);
  for (const event of events) {
    const { position } = event;
    out.ascii(LINE_START).ascii(event.id).bytes(history.of(position.history));
    out.ascii(String(position.shard)).ascii(',"index":').ascii(String(position.index));
    out.bytes(time.of(event.timeMs)).ascii(event.transaction);
    out.ascii('","op":"').ascii(event.op).bytes(bucket.of(event.bucket));
    if (event.op !== 'drop') {
      out.field('key', event.key);
      out.ascii(',"type":"').ascii(event.type).ascii('","cause":"').ascii(event.cause).ascii('"');
      if (event.before !== null) out.field('before', event.before);
      if (event.after !== null) out.field('after', event.after);
      if (event.members.length > 0) out.ascii(',"members":').text(formatMembers(event.members));
      if (event.expiresBeforeMs !== null) out.ascii(`,"expires_before_ms":${event.expiresBeforeMs}`);
      if (event.expiresAtMs !== null) out.ascii(`,"expires_at_ms":${event.expiresAtMs}`);
      if (event.continues) out.ascii(',"continues":true');
    }
    out.ascii('}\n');
  }
  return out.written;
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

class Output {
  #buffer: Buffer;
  #length = 0;

  constructor(bytes: number) {
    this.#buffer = Buffer.allocUnsafe(bytes);
  }

  get written(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  ascii(text: string): this {
    const buffer = this.#reserve(text.length);
    let at = this.#length;
    for (let unit = 0; unit < text.length; unit++) buffer[at++] = text.charCodeAt(unit);
    this.#length = at;
    return this;
  }

  text(text: string): void {
    this.#length += this.#reserve(Buffer.byteLength(text)).write(text, this.#length);
  }

  bytes(bytes: Uint8Array): this {
    this.#reserve(bytes.length).set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  field(name: string, value: Uint8Array): void {
    if (isPlain(value)) this.ascii(',"').ascii(name).ascii('":"').bytes(value).ascii('"');
    else this.ascii(',').text(formatField(name, value));
  }

  #reserve(bytes: number): Buffer {
    if (this.#length + bytes > this.#buffer.length)
      this.#buffer = Buffer.concat([this.written], 2 * this.#length + bytes);
    return this.#buffer;
  }
}

/** Whether the value is short, and stands between quotes as it is. */
function isPlain(value: Uint8Array): boolean {
  if (value.length > LOOP_BYTES_MAX) return false;
  for (let at = 0; at < value.length; at++) {
    const byte = value[at];
    if (byte < 0x20 || byte > 0x7e || byte === QUOTE || byte === BACKSLASH) return false;
  }
  return true;
}
