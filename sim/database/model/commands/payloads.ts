/**
 * DUMP and RESTORE. The model knows the plain encodings of Redis' payloads: a type, strings, a version and a CRC-64. The packed ones,
 * and those of streams and expiring fields, are tested against real servers.
 */
import { type Command, type Draws, read, write } from '../command.ts';
import { type Stored, TimedFields, type Value } from '../database.ts';
import { bytesOf, describe, type Expected, Matcher, Refusal, textOf } from '../reply.ts';

/** A module's value, the id of version 3 of ReJSON-RL, and the tag of a string. */
const DOCUMENT_HEAD = '\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05';
/** The plain types, by their first byte. */
const TYPES = ['string', 'list', 'set', null, 'hash', 'zset'] as const;
const VERSION = '\x09\x00';
const CHECKSUM_BYTES = 8;
const SCORE_BYTES = 8;
/** Each in two halves, the lower first. */
const REMAINDERS = new Int32Array(
  BigUint64Array.from({ length: 256 }, (_none, byte) => {
    let remainder = BigInt(byte);
    for (let bit = 0; bit < 8; bit++)
      remainder = (remainder >> 1n) ^ ((remainder & 1n) * 0x95ac9329ac4bc9b5n);
    return remainder;
  }).buffer,
);

export const PAYLOADS: readonly Command[] = [
  read('DUMP anyKey', (args, db) => {
    const stored = db.find(args.one('anyKey'));
    return stored === undefined ? null : payloadOf(stored);
  }),
  write(
    '(RESTORE|RESTORE-ASKING) destination (0 payload|ms payload|atMs payload ABSTTL) [REPLACE]',
    (args, db) => {
      const key = args.one('destination');
      if (db.find(key) && !args.has('REPLACE')) throw new Refusal('BUSYKEY');
      const afterMs = args.has('ms') ? db.nowMs(key) + args.number('ms') : null;
      const atMs = args.has('atMs') ? args.number('atMs') + db.wallOffsetMs(key) : afterMs;
      db.put(key, decoded(args.one('payload')), atMs);
      return 'OK';
    },
    'not-in-txn',
  ),
];

export function drawPayload(draws: Draws): string {
  const { random } = draws;
  const type = random.pick(TYPES.filter((one) => one !== null));
  const members = [
    ...new Set(Array.from({ length: Number(draws.word('count')) }, () => draws.word('member'))),
  ];
  const value = (): string => stringOf(draws.word('value'));
  const score = (): string => textOf(new Uint8Array(Float64Array.of(random.between(-8, 8) / 2).buffer));
  const itemOf = (member: string): string =>
    type === 'list'
      ? value()
      : stringOf(member) + (type === 'hash' ? value() : type === 'zset' ? score() : '');
  const body = type === 'string' ? value() : lengthOf(members.length) + members.map(itemOf).join('');
  return sealed(String.fromCharCode(TYPES.indexOf(type)) + body + VERSION);
}

function payloadOf(stored: Stored): Expected {
  if (stored.type === 'vectorset') throw new Refusal('cannot write a vectorset');
  if (stored.isDocument) return sealed(`${DOCUMENT_HEAD}${stringOf(`${stored.content}`)}\0${VERSION}`);
  const hasExpiries = stored.content instanceof TimedFields && stored.content.expiries.size > 0;
  const isKnown = TYPES.some((type) => type === stored.type) && !hasExpiries;
  return new Matcher(
    () => `a payload of ${isKnown ? describe(itemsOf(stored)) : `a ${stored.type}`}`,
    (reply) => {
      if (typeof reply !== 'string' || reply !== sealed(reply.slice(0, -CHECKSUM_BYTES))) return false;
      const type = TYPES[reply.charCodeAt(0)];
      if (!isKnown) return (type ?? 'other') === (stored.type === 'sketch' ? 'string' : 'other');
      return (
        type === stored.type && JSON.stringify(itemsOf(decoded(reply))) === JSON.stringify(itemsOf(stored))
      );
    },
  );
}

/** Equal values have equal items. */
function itemsOf(value: Value): readonly string[] {
  if (value.type === 'string') return [value.content];
  if (value.type === 'list') return value.content;
  return [...(value.content as Iterable<unknown>)].map(String).sort();
}

function decoded(payload: string): Value {
  const bytes = Buffer.from(bytesOf(payload));
  let at = 1;
  const take = (count: number): Buffer => {
    at += count;
    return bytes.subarray(at - count, at);
  };
  const length = (): number => {
    const [first] = take(1);
    if (first < 0x40) return first;
    return first < 0x80 ? ((first & 0x3f) << 8) | take(1)[0] : take(4).readUInt32BE();
  };
  const string = (): string => textOf(take(length()));
  const many = <T>(one: () => T): T[] => Array.from({ length: length() }, one);
  const type = TYPES[bytes[0]];
  if (type === 'list') return { type, content: many(string) };
  if (type === 'set') return { type, content: new Set(many(string)) };
  if (type === 'hash') return { type, content: new Map(many(() => [string(), string()])) };
  if (type !== 'zset') return { type: 'string', content: string() };
  const entries = many(() => [string(), take(SCORE_BYTES).readDoubleLE()] as const);
  entries.sort(([one, low], [other, high]) => low - high || (one < other ? -1 : 1));
  return { type, content: new Map(entries) };
}

export function lengthOf(length: number): string {
  if (length < 0x40) return String.fromCharCode(length);
  if (length < 0x4000) return String.fromCharCode(0x40 | (length >> 8), length & 0xff);
  return textOf(Uint8Array.of(0x80, length >> 24, length >> 16, length >> 8, length));
}

export function stringOf(text: string): string {
  return lengthOf(text.length) + text;
}

export function sealed(text: string): string {
  let [low, high] = [0, 0];
  for (let at = 0; at < text.length; at++) {
    const row = 2 * ((low ^ text.charCodeAt(at)) & 0xff);
    low = REMAINDERS[row] ^ (low >>> 8) ^ (high << 24);
    high = REMAINDERS[row + 1] ^ (high >>> 8);
  }
  return text + textOf(new Uint8Array(Int32Array.of(low, high).buffer));
}
