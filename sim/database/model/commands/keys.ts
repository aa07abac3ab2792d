/** Commands for keys of any type, and their expiry. */

import { type Command, type Draws, type Family, read, type Slots, write } from '../command.ts';
import { Database, type Stored, TimedFields, type Value } from '../database.ts';
import { type Expected, Matcher, Refusal, UNPARSABLE } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { drawPayload, PAYLOADS } from './payloads.ts';
import { parseInteger } from './scalars.ts';
import { onRenamed, withoutLinks } from './series_rules.ts';

const EMBEDDED_BYTES_MAX = 44;
/** With tiny sizes, a longer string may be stored in chunks, which leave out its zeros. */
const PLAIN_BYTES_MAX = 48;
/** Which one applies depends on stored bytes that the model does not know. The types of Redis' modules are `raw`. */
const ENCODINGS: Readonly<Record<string, readonly string[]>> = {
  sketch: ['embstr', 'raw'],
  hash: ['listpack', 'listpackex', 'hashtable'],
  list: ['listpack', 'quicklist'],
  set: ['listpack', 'hashtable'],
  zset: ['listpack', 'skiplist'],
  stream: ['stream'],
};

/** All are positive, as SET requires. The absolute ones may have passed, or equal the key's expiry. */
export const EXPIRY_SLOTS: Slots = {
  seconds: ({ random }) => `${random.pick([1, 1, 2, 1000])}`,
  ms: ({ random }) => `${random.between(1, random.pick([5, 100, 1500, 1_000_000, 1_000_000]))}`,
  atSeconds: (draws) => `${Math.ceil(drawTimeMs(draws) / 1000)}`,
  atMs: (draws) => `${drawTimeMs(draws)}`,
};

const CONDITIONS = '[NX|XX|GT|LT|XX GT|XX LT]';

/** An isolated family lists these too, to draw them for its own keys. */
export const TRANSFERS: readonly Command[] = [
  write('RENAME source destination', (args, db) => {
    rename(args, db);
    return 'OK';
  }),
  write('RENAMENX source destination', (args, db) => {
    checkTransfer(args, db);
    if (db.find(args.one('source')) && db.find(args.one('destination'))) return 0;
    rename(args, db);
    return 1;
  }),
  write('COPY source destination [DB database] [REPLACE]', copy),
];

export const KEYS: Family = {
  name: 'keys',
  type: null,
  slots: {
    ...EXPIRY_SLOTS,
    payload: drawPayload,
    anySeconds: (draws) => drawDuration(draws, 'seconds'),
    anyMs: (draws) => drawDuration(draws, 'ms'),
  },
  commands: [
    write('(DEL|UNLINK) anyKey...', (args, db) => args.all('anyKey').filter((key) => db.delete(key)).length),
    read('(EXISTS|TOUCH) anyKey...', (args, db) => args.all('anyKey').filter((key) => db.find(key)).length),
    inspect('TYPE anyKey', 'none', typeOf),
    inspect('OBJECT ENCODING anyKey', null, encodingOf),
    inspect('MEMORY USAGE anyKey [SAMPLES count]', null, usageOf),
    // `execute.ts` gives the script's later commands that database.
    read('SELECT database', () => 'OK', 'only-in-script'),
    ...TRANSFERS,
    ...PAYLOADS,
    write('MOVE anyKey database', (args, db) => {
      const key = args.one('anyKey');
      const [stored, target] = [db.find(key), new Database(db.draft, args.number('database'))];
      if (target.number === db.number) throw UNPARSABLE;
      if (stored === undefined || target.find(key)) return 0;
      db.delete(key);
      target.put(key, withoutLinks(stored), stored.expiresAtMs);
      return 1;
    }),
    write(`EXPIRE anyKey seconds:anySeconds ${CONDITIONS}`, expire),
    write(`PEXPIRE anyKey ms:anyMs ${CONDITIONS}`, expire),
    write(`EXPIREAT anyKey atSeconds ${CONDITIONS}`, expire),
    write(`PEXPIREAT anyKey atMs ${CONDITIONS}`, expire),
    write('PERSIST anyKey', (args, db) => {
      const stored = db.find(args.one('anyKey'));
      if (stored === undefined || stored.expiresAtMs === null) return 0;
      db.put(stored.key, stored, null);
      return 1;
    }),
    inspect('(TTL|PTTL) anyKey', -2, ({ key, expiresAtMs }, args, db) => {
      if (expiresAtMs === null) return -1;
      return Math.round(Math.max(0, expiresAtMs - db.nowMs(key)) / (args.has('TTL') ? 1000 : 1));
    }),
    inspect('(EXPIRETIME|PEXPIRETIME) anyKey', -2, ({ key, expiresAtMs }, args, db) =>
      expiresAtMs === null
        ? -1
        : db.pointOf(key, expiresAtMs, (ms) => Math.round(ms / (args.has('EXPIRETIME') ? 1000 : 1))),
    ),
  ],
};

/** What TYPE answers. To the product a HyperLogLog is a string. */
export function typeOf({ type, isDocument }: Stored): string {
  if (isDocument) return 'ReJSON-RL';
  return type === 'sketch' ? 'string' : type;
}

/** The time that an argument named like one of `EXPIRY_SLOTS` gives, or null if there is none. */
export function expiryIn(args: Arguments, db: Database, key: string): number | null {
  if (!['seconds', 'ms', 'atSeconds', 'atMs'].some((slot) => args.has(slot))) return null;
  const nowMs = db.nowMs(key);
  if (args.has('seconds')) return nowMs + 1000 * args.number('seconds');
  if (args.has('ms')) return nowMs + args.number('ms');
  return (
    (args.has('atSeconds') ? 1000 * args.number('atSeconds') : args.number('atMs')) + db.wallOffsetMs(key)
  );
}

function drawTimeMs({ random, stored, nowMs }: Draws): number {
  const reach = random.pick([30, 1500, 1_000_000]);
  const drawn = Math.max(1, Math.floor(nowMs) + random.between(-10, reach));
  return random.chance(250) ? (stored?.expiresAtMs ?? drawn) : drawn;
}

function drawDuration(draws: Draws, slot: string): string {
  return draws.random.chance(60) ? draws.random.pick(['0', '-1']) : draws.word(slot);
}

function inspect(
  syntax: string,
  ifMissing: Expected,
  answer: (stored: Stored, args: Arguments, db: Database) => Expected,
): Command {
  return read(syntax, (args, db) => {
    const stored = db.find(args.one('anyKey'));
    return stored === undefined ? ifMissing : answer(stored, args, db);
  });
}

function encodingOf(stored: Stored): Expected {
  if (stored.type === 'string') {
    if (parseInteger(stored.content) !== null) return 'int';
    return stored.content.length <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
  }
  const encodings = ENCODINGS[stored.type] ?? ['raw'];
  return new Matcher(
    () => encodings.join(' or '),
    (reply) => typeof reply === 'string' && encodings.includes(reply),
  );
}

function usageOf(stored: Stored): Expected {
  const { length } = stored.key;
  if (stored.type === 'string' && stored.content.length <= PLAIN_BYTES_MAX)
    return length + stored.content.length;
  return new Matcher(
    () => `at least ${length}`,
    (reply) => typeof reply === 'number' && reply >= length,
  );
}

/** A script may hide this refusal with `pcall`. */
function checkTransfer(args: Arguments, db: Database): void {
  const { shard } = db.draft.moment;
  const source = args.one('source');
  if (db.find(source)?.type === 'vectorset' && shard?.(source) !== shard?.(args.one('destination')))
    throw new Refusal('a vector set cannot move');
}

/** A value keeps its points in time as clients see them, also in a shard with another offset. */
function putMoved(db: Database, key: string, stored: Stored): void {
  const byMs = db.wallOffsetMs(key) - db.wallOffsetMs(stored.key);
  const expiresAtMs = stored.expiresAtMs === null ? null : stored.expiresAtMs + byMs;
  db.put(key, byMs === 0 ? stored : shifted(stored, byMs), expiresAtMs);
}

function shifted(value: Value, byMs: number): Value {
  const mapped = <Key, Item>(map: ReadonlyMap<Key, Item>, change: (item: Item) => Item): Map<Key, Item> =>
    new Map([...map].map(([key, item]) => [key, change(item)]));
  const moved = (ms: number): number => (ms < 0 ? ms : Math.max(0, ms + byMs));
  if (value.content instanceof TimedFields)
    return { type: 'hash', content: new TimedFields(value.content, mapped(value.content.expiries, moved)) };
  if (value.type !== 'stream') return value;
  const groups = mapped(value.content.groups, (group) => ({
    ...group,
    consumers: mapped(group.consumers, (one) => ({
      seenAtMs: moved(one.seenAtMs),
      activeAtMs: moved(one.activeAtMs),
    })),
    pending: mapped(group.pending, (one) =>
      one.consumer === null ? one : { ...one, deliveredAtMs: moved(one.deliveredAtMs) },
    ),
  }));
  return { type: 'stream', content: { ...value.content, groups } };
}

function rename(args: Arguments, db: Database): void {
  checkTransfer(args, db);
  const [stored, destination] = [db.find(args.one('source')), args.one('destination')];
  if (stored === undefined) throw new Refusal('no such key');
  if (stored.key === destination) return;
  db.delete(stored.key);
  putMoved(db, destination, stored);
  onRenamed(db, stored.key, destination);
}

function copy(args: Arguments, db: Database): number {
  const [source, destination] = [args.one('source'), args.one('destination')];
  const [stored, target] = [db.find(source), new Database(db.draft, args.number('database', db.number))];
  if (source === destination && target.number === db.number) throw UNPARSABLE;
  checkTransfer(args, db);
  if (stored === undefined || (target.find(destination) && !args.has('REPLACE'))) return 0;
  putMoved(target, destination, withoutLinks(stored));
  return 1;
}

function expire(args: Arguments, db: Database): number {
  const stored = db.find(args.one('anyKey'));
  if (stored === undefined) return 0;
  const never = Number.POSITIVE_INFINITY;
  const [before, after] = [stored.expiresAtMs ?? never, expiryIn(args, db, stored.key) ?? never];
  const conditions = { NX: before === never, XX: before !== never, GT: after > before, LT: after < before };
  if (Object.entries(conditions).some(([option, holds]) => args.has(option) && !holds)) return 0;
  db.put(stored.key, stored, after);
  return 1;
}
