/** Strings. */
import { type Command, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, Matcher, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { EXPIRY_SLOTS, expiryIn } from './keys.ts';
import { getString, orderedSpanOf, overwrite, putString, STRING_BYTES_MAX, storedString } from './scalars.ts';
import { sketchWith } from './sketch_bytes.ts';

const EXPIRIES = 'EX seconds|PX ms|EXAT atSeconds|PXAT atMs';
const SET_OPTIONS = `[NX|XX|IFEQ current|IFREV revision] [${EXPIRIES}|KEEPTTL] [GET|REV]`;
const ODD_TEXTS = ['', '7', '-0', '\0', '\xff\r\n\0 \xc3', 'e'.repeat(44), 'r'.repeat(45)];
/** The model does not compute XXH3. It knows what Redis answers for these values, and that no other value has their digests. */
const DIGESTS = new Map([
  ['', '2d06800538d394c2'],
  ['7', '06eed105b82285fa'],
  ['-0', '773d18eedb6ed630'],
  ['e'.repeat(44), 'db04653e6a3f7ae8'],
]);
const ANY_DIGEST = new Matcher(
  () => 'a digest',
  (reply) => typeof reply === 'string' && /^[0-9a-f]{16}$/.test(reply),
);
const PAIR = 'key value:text';
const COMPARISONS = 'IFNE current|IFDEQ digest|IFDNE digest';
const LCS_CELLS_MAX = 2 ** 27;

export const GET = read('GET key', (args, db) => db.get(args.one('key'), 'string') ?? null);

export const STRINGS: Family = {
  name: 'string',
  type: 'string',
  slots: {
    ...EXPIRY_SLOTS,
    text: (draws) => (draws.random.chance(120) ? draws.random.pick(ODD_TEXTS) : draws.word('value')),
    suffix: (draws) => (storedString(draws).length > STRING_BYTES_MAX ? '' : draws.word('text')),
    offset: (draws) => {
      const length = Math.min(storedString(draws).length, STRING_BYTES_MAX);
      return `${draws.random.between(0, length + draws.random.pick([0, 3, 300]))}`;
    },
    // A value in capitals could be parsed as an option.
    current: (draws) => (draws.random.chance(800) ? storedString(draws).replace(/^[A-Z]+$/, '') : 'other'),
    digest: (draws) => DIGESTS.get(storedString(draws)) ?? draws.random.pick([...DIGESTS.values()]),
    revision: ({ random, stored }) => `${random.chance(800) ? (stored?.revision ?? 0) : random.below(2)}`,
  },
  dump: ({ key }) => [['GETREV', key]],
  commands: [
    GET,
    read('GETREV key', (args, db) => {
      const key = args.one('key');
      const value = db.get(key, 'string');
      return value === undefined ? null : [db.find(key)?.revision ?? 0, value];
    }),
    read('MGET key...', (args, db) =>
      args.all('key').map((key) => {
        const stored = db.find(key);
        if (stored?.type === 'sketch') return sketchWith(stored.content);
        return stored?.type === 'string' ? stored.content : null;
      }),
    ),
    setTo('text'),
    write(`SET key value:text ${SET_OPTIONS}`, set),
    write(`SETX key ${SET_OPTIONS} VALUE value:text`, set),
    write('(SETEX key seconds|PSETEX key ms) value:text', set),
    write('GETSET key value:text', set),
    write('SETNX key value:text', setAllIfMissing),
    write('MSETNX (key value:text)...', setAllIfMissing),
    write('MSET (key value:text)...', setAll),
    write('GETDEL key', (args, db) => {
      const value = db.get(args.one('key'), 'string');
      db.delete(args.one('key'));
      return value ?? null;
    }),
    write(`GETEX key [${EXPIRIES}|PERSIST]`, (args, db) => {
      const key = args.one('key');
      const [content, expiry] = [db.get(key, 'string'), expiryIn(args, db, key)];
      if (content === undefined) return null;
      if ((expiry !== null || args.has('PERSIST')) && expiry !== db.find(key)?.expiresAtMs)
        db.put(key, { type: 'string', content }, expiry);
      return content;
    }),
    read('STRLEN key', (args, db) => getString(db, args.one('key')).length),
    write('APPEND key suffix', (args, db) => {
      const value = getString(db, args.one('key')) + args.one('suffix');
      putString(db, args.one('key'), value);
      return value.length;
    }),
    read('(GETRANGE|SUBSTR) key start:index end:index', (args, db) => {
      const value = getString(db, args.one('key'));
      return value.slice(...orderedSpanOf(value.length, args.number('start'), args.number('end')));
    }),
    write('SETRANGE key offset text', (args, db) => {
      const [key, text] = [args.one('key'), args.one('text')];
      if (text !== '') putString(db, key, overwrite(getString(db, key), args.number('offset'), text));
      return getString(db, key).length;
    }),
    read('LCS key key [LEN|IDX] [MINMATCHLEN count] [WITHMATCHLEN]', lcs),
    write(`SET key value:text (${COMPARISONS}) [${EXPIRIES}|KEEPTTL] [GET|REV]`, set),
    write(
      `MSETEX (1 ${PAIR}|2 ${PAIR} ${PAIR}|3 ${PAIR} ${PAIR} ${PAIR}) [NX|XX] [${EXPIRIES}|KEEPTTL]`,
      setAllExpiring,
    ),
    write(`DELEX key [IFEQ current|${COMPARISONS}]`, deleteCompared),
    read('DIGEST key', (args, db) => {
      const value = db.get(args.one('key'), 'string');
      return value === undefined ? null : (DIGESTS.get(value) ?? ANY_DIGEST);
    }),
  ],
};

/** A plain SET, with which a family gives its keys values that suit it. */
export function setTo(slot: string): Command {
  return write(`SET key value:${slot}`, set);
}

function set(args: Arguments, db: Database): Expected {
  const key = args.one('key');
  const stored = db.find(key);
  const answersOld = args.has('GET') || args.has('GETSET');
  const old = answersOld || compares(args) ? (db.get(key, 'string') ?? null) : null;
  const isPrevented =
    args.has(stored === undefined ? 'XX' : 'NX') ||
    (compares(args) && !holds(args, old)) ||
    (args.has('IFREV') && (stored?.revision ?? 0) !== args.number('revision'));
  if (isPrevented) return answersOld ? old : null;
  const expiry = args.has('KEEPTTL') ? 'keep' : expiryIn(args, db, key);
  db.put(key, { type: 'string', content: args.one('value') }, expiry);
  if (answersOld) return old;
  return args.has('REV') ? db.draft.moment.revision(key) : 'OK';
}

function compares(args: Arguments): boolean {
  return args.has('current') || args.has('digest');
}

function holds(args: Arguments, value: string | null): boolean {
  const isEqual =
    value !== null &&
    (args.has('digest') ? DIGESTS.get(value) === args.one('digest') : value === args.one('current'));
  return isEqual === (args.has('IFEQ') || args.has('IFDEQ'));
}

function deleteCompared(args: Arguments, db: Database): number {
  const key = args.one('key');
  const stored = db.find(key);
  if (stored === undefined) return 0;
  if (compares(args) && stored.type !== 'string') throw new Refusal('should be of string type');
  if (compares(args) && !holds(args, getString(db, key))) return 0;
  db.delete(key);
  return 1;
}

function setAllExpiring(args: Arguments, db: Database): number {
  const [keys, values] = [args.all('key'), args.all('value')];
  if (keys.some((key) => args.has(db.find(key) === undefined ? 'XX' : 'NX'))) return 0;
  for (const [at, key] of keys.entries())
    db.put(
      key,
      { type: 'string', content: values[at] },
      args.has('KEEPTTL') ? 'keep' : expiryIn(args, db, key),
    );
  return 1;
}

function setAll(args: Arguments, db: Database): Expected {
  const values = args.all('value');
  for (const [at, key] of args.all('key').entries())
    db.put(key, { type: 'string', content: values[at] }, null);
  return 'OK';
}

function setAllIfMissing(args: Arguments, db: Database): number {
  if (args.all('key').some((key) => db.find(key))) return 0;
  setAll(args, db);
  return 1;
}

function lcs(args: Arguments, db: Database): Expected {
  if (args.all('key').some((key) => (db.find(key)?.type ?? 'string') !== 'string'))
    throw new Refusal('must contain string values');
  const [one, other] = args.all('key').map((key) => getString(db, key));
  if (one.length * other.length > LCS_CELLS_MAX) throw new Refusal('max LCS cells');
  const matches = commonParts(one, other);
  const common = matches.reduce((rest, { inOne, length }) => one.slice(inOne, inOne + length) + rest, '');
  if (!args.has('IDX')) return args.has('LEN') ? common.length : common;
  const listed = matches
    .filter(({ length }) => length >= args.number('count', 0))
    .map(({ inOne, inOther, length }) => [
      [inOne, inOne + length - 1],
      [inOther, inOther + length - 1],
      ...(args.has('WITHMATCHLEN') ? [length] : []),
    ]);
  return ['matches', listed, 'len', common.length];
}

interface Match {
  inOne: number;
  inOther: number;
  length: number;
}

/**
 * The parts of the longest common subsequence that Redis picks, last first. Each row of the usual table is one integer, which
 * has a zero bit where the length grows (Crochemore et al. 2001, "A fast and practical bit-vector algorithm for the LCS problem").
 */
function commonParts(one: string, other: string): Match[] {
  const places = new Map<string, bigint>();
  for (const [at, byte] of [...other].entries())
    places.set(byte, (places.get(byte) ?? 0n) | (1n << BigInt(at)));
  let row = -1n;
  const rows = [...one].map((byte) => {
    const matched = row & (places.get(byte) ?? 0n);
    row = (row + matched) | (row - matched);
    return row;
  });
  const matches: Match[] = [];
  for (let [inOne, inOther] = [one.length - 1, other.length - 1]; inOne >= 0 && inOther >= 0;) {
    if (one[inOne] === other[inOther]) {
      const last = matches.at(-1);
      const joined = last?.inOne === inOne + 1 && last.inOther === inOther + 1 ? matches.pop() : undefined;
      matches.push({ inOne: inOne--, inOther: inOther--, length: 1 + (joined?.length ?? 0) });
    } else if ((rows[inOne] >> BigInt(inOther)) & 1n) inOther--;
    else inOne--;
  }
  return matches;
}
