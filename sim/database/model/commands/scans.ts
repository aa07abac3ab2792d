/** Commands that list, count or empty whole databases. */
import { DATABASES, type Draws, type Family, read, write } from '../command.ts';
import { Database, type Draft, type Stored } from '../database.ts';
import { globOf } from '../glob.ts';
import { describe, type Expected, Matcher, matches } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { typeOf } from './keys.ts';
import { onFlushed } from './search.ts';

const TYPES = ['string', 'string', 'hash', 'list', 'set', 'zset', 'stream', 'vectorset', 'unknown'];
const WILDCARDS = ['*', '*', '?', '[0-2]', '[^1s]', '[a-m]*', '[t-h{]', '\\*'];
const BUCKETS = DATABASES.map((number) => `db${number}`);
const SKETCH = new Matcher(
  () => 'a HyperLogLog',
  (reply) => typeof reply === 'string' && reply.startsWith('HYLL'),
);

export const SCANS: Family = {
  name: 'scans',
  type: null,
  slots: {
    pattern: drawPattern,
    bound: (draws) => draws.word('anyKey').slice(0, draws.random.pick([1, 4, 99, 99])),
    type: ({ random }) => random.pick(TYPES),
    bucket: ({ random }) => random.pick(BUCKETS),
  },
  commands: [
    read('KEYS pattern', (args, db) => keysOf(db.visible()).filter(globOf(args.one('pattern'))), 'scans'),
    read('SCAN 0 [MATCH pattern] [COUNT count] [TYPE type]', scan, 'scans'),
    read('RANGE (-|from:bound) (+|to:bound) [LIMIT count] [REVERSE]', range, 'scans'),
    read('DBSIZE', (_args, db) => db.visible().length, 'scans'),
    read('RANDOMKEY', randomKey, 'scans'),
    read('LIST BUCKETS', listBuckets, 'scans'),
    write('FLUSHDB [ASYNC|SYNC]', (_args, db) => drop([db]), 'scans', 'rare'),
    write(
      'DROP BUCKET bucket',
      (args, db) => drop([new Database(db.draft, Number(args.one('bucket').slice(2)))]),
      'scans',
      'rare',
    ),
    write(
      'FLUSHALL [ASYNC|SYNC]',
      (_args, { draft }) => drop(databasesOf(draft)),
      'scans',
      'flushes-all',
      'alone',
      'rare',
    ),
  ],
};

/** A key in which a part is replaced by a wildcard, or escaped. */
function drawPattern(draws: Draws): string {
  const { random } = draws;
  if (random.chance(200)) return '*';
  const key = draws.word('anyKey');
  const at = random.pick([0, key.length - 1, random.below(key.length)]);
  const rest = random.pick([key.slice(at + 1), key.slice(-1), '*']);
  return key.slice(0, at) + random.pick([...WILDCARDS, `\\${key[at]}`]) + rest;
}

function keysOf(records: readonly Stored[]): string[] {
  return records.map(({ key }) => key);
}

/** COUNT limits the keys that each shard reads, so with shards a filtered page may reach further than without. */
function scan(args: Arguments, db: Database): Expected {
  const [pattern, count] = [args.optional('pattern') ?? '*', args.number('count', 10)];
  const prefix = /^(\\.|[^*?[])*/s.exec(pattern)?.[0] ?? '';
  const [isRead, isMatch] = [globOf(`${prefix}*`), globOf(pattern)];
  const isWanted = (stored: Stored): boolean =>
    isMatch(stored.key) && (!args.has('type') || typeOf(stored) === args.one('type'));
  const records = db.visible().filter(({ key }) => isRead(key));
  const wanted = keysOf(records.filter(isWanted));
  if (records.length <= count) return ['0', wanted];
  const least = records.slice(0, count).filter(isWanted).length;
  return new Matcher(
    () => `a cursor and the first ${least} to ${count} of ${describe(wanted)}`,
    (reply) => {
      const [cursor, page] = Array.isArray(reply) && reply.length === 2 ? reply : [];
      if (typeof cursor !== 'string' || !/^\d+$/.test(cursor) || !Array.isArray(page)) return false;
      const expected = cursor === '0' ? wanted : wanted.slice(0, page.length);
      return page.length >= least && page.length <= count && matches(expected, page);
    },
  );
}

function range(args: Arguments, db: Database): Expected {
  const [from, to, limit] = [args.optional('from') ?? '', args.optional('to'), args.number('count', 100)];
  const records = db.visible().filter(({ key }) => key >= from && (to === undefined || key < to));
  if (args.has('REVERSE')) records.reverse();
  // In reverse the next key becomes `to`, which is exclusive.
  const next = records.length > limit ? records[args.has('REVERSE') ? limit - 1 : limit].key : null;
  const shownValue = (stored: Stored): Expected =>
    stored.type === 'string' ? stored.content : stored.type === 'sketch' ? SKETCH : null;
  return [next, records.slice(0, limit).flatMap((stored) => [stored.key, shownValue(stored)])];
}

function randomKey(_args: Arguments, db: Database): Expected {
  const keys = keysOf(db.visible());
  if (keys.length === 0) return null;
  return new Matcher(
    () => `one of ${describe(keys)}`,
    (reply) => typeof reply === 'string' && keys.includes(reply),
  );
}

/** The model does not know the buckets of other clients. */
function listBuckets(_args: Arguments, db: Database): Expected {
  const { rights } = db.draft;
  const shown = db.draft.all().filter(({ database, key }) => rights.mayUse(database) && rights.mayRead(key));
  const always = rights.mayUse(0) ? ['default'] : [];
  const own = [...new Set(shown.map(({ database }) => `db${database}`)), ...always].sort();
  const isKnown = (name: string): boolean => name === 'default' || BUCKETS.includes(name);
  return new Matcher(
    () => `${describe(own)} and the buckets of other clients`,
    (reply) => Array.isArray(reply) && matches(own, reply.filter(isKnown)),
  );
}

function databasesOf(draft: Draft): Database[] {
  const numbers = new Set([...DATABASES, ...draft.all().map(({ database }) => database)]);
  return [...numbers].map((number) => new Database(draft, number));
}

function drop(databases: readonly Database[]): Expected {
  for (const db of databases) {
    for (const { key } of db.all()) db.delete(key);
    onFlushed(db);
  }
  return 'OK';
}
