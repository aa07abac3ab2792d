/** Writes the forms in which Redis packs numbers, strings and small collections. Bytes are Latin-1 strings. */
import { type Json, Real } from '../commands/json_values.ts';
import { isInteger } from '../commands/members.ts';
import { lengthOf, stringOf } from '../commands/payloads.ts';
import { textOf } from '../reply.ts';

export function littleEndian(value: number | bigint, bytes: number): string {
  return String.fromCharCode(
    ...Array.from({ length: bytes }, (_none, at) => Number((BigInt(value) >> BigInt(8 * at)) & 255n)),
  );
}

export function bigEndian(value: number | bigint, bytes: number): string {
  return [...littleEndian(value, bytes)].reverse().join('');
}

export function longLengthOf(value: number | bigint): string {
  return value >= 0 && value < 2 ** 32 ? lengthOf(Number(value)) : `\x81${bigEndian(value, 8)}`;
}

/** The first of these widths that holds the integer. Undefined if none does, or if the text is no integer. */
function widthOf(text: string, widths: readonly number[]): number | undefined {
  return isInteger(text)
    ? widths.find((bytes) => `${BigInt.asIntN(8 * bytes, BigInt(text))}` === text)
    : undefined;
}

/** As an integer where that is possible, and otherwise in LZF. */
export function compactString(text: string): string {
  const width = widthOf(text, [1, 2, 4]);
  if (width !== undefined) return littleEndian(0xc0 + (width >> 1), 1) + littleEndian(BigInt(text), width);
  const packed = lzf(text);
  return text === '' ? stringOf(text) : `\xc3${lengthOf(packed.length)}${lengthOf(text.length)}${packed}`;
}

/** A match repeats up to 264 bytes from up to 8,192 before. Other bytes come in runs of up to 32. */
function lzf(text: string): string {
  const seen = new Map<string, number>();
  const literal = (bytes: string): string =>
    bytes.replaceAll(/.{1,32}/gs, (run) => String.fromCharCode(run.length - 1) + run);
  let [packed, done] = ['', 0];
  for (let at = 0; at + 3 <= text.length; at = Math.max(at + 1, done)) {
    const from = seen.get(text.slice(at, at + 3));
    seen.set(text.slice(at, at + 3), at);
    if (from === undefined || at - from > 8192) continue;
    let length = 3;
    while (length < 264 && text[from + length] === text[at + length]) length++;
    const distance = at - from - 1;
    const control = (Math.min(length - 2, 7) << 5) | (distance >> 8);
    packed +=
      literal(text.slice(done, at)) +
      String.fromCharCode(control, ...(length < 9 ? [] : [length - 9]), distance & 255);
    done = at + length;
  }
  return packed + literal(text.slice(done));
}

export function listpack(items: readonly string[]): string {
  const body = items
    .map(listpackItem)
    .map((item) => item + backLengthOf(item.length))
    .join('');
  return `${littleEndian(body.length + 7, 4)}${littleEndian(items.length, 2)}${body}\xff`;
}

function listpackItem(text: string): string {
  const widths = [2, 3, 4, 8];
  const [width, value, { length }] = [widthOf(text, widths), Number(text), text];
  if (width === undefined)
    return (
      (length < 64
        ? bigEndian(0x80 + length, 1)
        : length < 4096
          ? bigEndian(0xe000 + length, 2)
          : `\xf0${littleEndian(length, 4)}`) + text
    );
  if (value >= 0 && value < 128) return bigEndian(value, 1);
  if (value >= -4096 && value < 4096) return bigEndian(0xc000 + (value & 0x1fff), 2);
  return bigEndian(0xf1 + widths.indexOf(width), 1) + littleEndian(BigInt(text), width);
}

export function backLengthOf(length: number): string {
  return length < 128 ? bigEndian(length, 1) : backLengthOf(length >> 7) + bigEndian(length | 128, 1);
}

function shortLengthOf(length: number): string {
  return length < 254 ? littleEndian(length, 1) : `\xfe${littleEndian(length, 4)}`;
}

export function ziplist(items: readonly string[]): string {
  const marks: Record<number, string> = { 1: '\xfe', 2: '\xc0', 3: '\xf0', 4: '\xd0', 8: '\xe0' };
  let [body, last] = ['', ''];
  for (const text of items) {
    const width = widthOf(text, [1, 2, 3, 4, 8]);
    const item =
      width === undefined
        ? stringOf(text)
        : /^(\d|1[0-2])$/.test(text)
          ? bigEndian(0xf1 + Number(text), 1)
          : marks[width] + littleEndian(BigInt(text), width);
    last = shortLengthOf(last.length) + item;
    body += last;
  }
  return `${littleEndian(body.length + 11, 4)}${littleEndian(body.length + 10 - last.length, 4)}${littleEndian(items.length, 2)}${body}\xff`;
}

/** Each value is followed by one unused byte. */
export function zipmap(pairs: readonly (readonly [string, string])[]): string {
  const body = pairs.map(
    ([name, value]) => `${shortLengthOf(name.length)}${name}${shortLengthOf(value.length)}\x01${value}?`,
  );
  return `${littleEndian(Math.min(pairs.length, 254), 1)}${body.join('')}\xff`;
}

export function intset(members: readonly string[]): string {
  const width = Math.max(...members.map((text) => widthOf(text, [2, 4, 8]) ?? 8));
  const sorted = BigInt64Array.from(members, BigInt).sort();
  return (
    littleEndian(width, 4) +
    littleEndian(members.length, 4) +
    Array.from(sorted, (value) => littleEndian(value, width)).join('')
  );
}

export function floatsOf(values: readonly number[], bytes: number): string {
  return textOf(new Uint8Array((bytes === 4 ? Float32Array : Float64Array).from(values).buffer));
}

/** RFC 8949. An array of numbers of one type is a tagged string (RFC 8746), whose integers have 2 ** `order` bytes. */
export function cbor(value: Json, order: number): string {
  const head = (major: number, count: number): string =>
    count < 24
      ? bigEndian(32 * major + count, 1)
      : count < 256
        ? bigEndian(32 * major + 24, 1) + bigEndian(count, 1)
        : count < 2 ** 32
          ? bigEndian(32 * major + 26, 1) + bigEndian(count, 4)
          : bigEndian(32 * major + 27, 1) + bigEndian(count, 8);
  const tagged = (tag: number, bytes: string): string => head(6, tag) + head(2, bytes.length) + bytes;
  const isShort = (item: Json): boolean => Number.isInteger(4 * Number(item)) && Math.abs(Number(item)) < 1e5;
  const floatBytes =
    order < 3 && [value].flat().every((item) => !(item instanceof Real) || isShort(item)) ? 4 : 8;
  if (value === null || typeof value === 'boolean') return value === null ? '\xf6' : value ? '\xf5' : '\xf4';
  if (typeof value === 'number') return value < 0 ? head(1, -1 - value) : head(0, value);
  if (typeof value === 'string') return head(3, value.length) + value;
  if (value instanceof Real)
    return (
      (floatBytes === 4 ? '\xfa' : '\xfb') + [...floatsOf([Number(value)], floatBytes)].reverse().join('')
    );
  if (!Array.isArray(value))
    return (
      head(5, Object.keys(value).length) +
      Object.entries(value)
        .map(([name, item]) => cbor(name, order) + cbor(item, order))
        .join('')
    );
  if (value.every((item) => item instanceof Real))
    return tagged(floatBytes === 4 ? 85 : 86, floatsOf(value.map(Number), floatBytes));
  if (!value.every((item) => typeof item === 'number' && Math.abs(item) < 128))
    return head(4, value.length) + value.map((item) => cbor(item, order)).join('');
  const tag = (value.some((item) => Number(item) < 0) ? 72 : 64) + (order && 4 + order);
  return tagged(tag, value.map((item) => littleEndian(Number(item), 2 ** order)).join(''));
}
