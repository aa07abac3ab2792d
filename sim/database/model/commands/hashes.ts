/** Hashes. */
import { type Family, read, write } from '../command.ts';
import { type Contents, type Database, TimedFields } from '../database.ts';
import { type Expected, inAnyOrder, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import {
  firstPage,
  isInteger,
  MEMBER_SLOTS,
  many,
  randomPick,
  SCAN,
  SMALL_MEMBERS_MAX,
  save,
} from './members.ts';
import { addDecimals } from './numbers.ts';

declare module '../database.ts' {
  interface Contents {
    /** In the order in which the fields were added. */
    hash: ReadonlyMap<string, string>;
  }
}

export const HASHES: Family = {
  name: 'hash',
  type: 'hash',
  slots: {
    ...MEMBER_SLOTS,
    content: (draws) =>
      draws.random.chance(80)
        ? draws.random.pick(['', '007', ' 1'])
        : draws.word(draws.random.pick(['value', 'value', 'integer', 'decimal'])),
    integer: ({ random }) =>
      random.chance(150)
        ? `${random.pick([2n ** 63n - 1n, -(2n ** 63n), 2n ** 53n])}`
        : `${random.between(-9, 9)}`,
    decimal: ({ random }) => random.pick(['0', '3', '0.1', '-0.1', '0.5', '-2.50', '0.00000000000000001']),
  },
  dump: ({ key, content }) => {
    const timed = content instanceof TimedFields ? [...content.expiries.keys()] : [];
    return [
      ['HGETALL', key],
      ...(timed.length > 0 ? [['HPEXPIRETIME', key, 'FIELDS', `${timed.length}`, ...timed]] : []),
    ];
  },
  commands: [
    write(`HSET key ${many('(member:anyMember content)')}`, setFields),
    write('(HSET|HMSET) key (member content)...', setFields),
    write('HSETNX key member content', (args, db) => (fieldOf(args, db) === null ? setFields(args, db) : 0)),
    write('HDEL key member...', (args, db) => {
      const content = new Map(hashOf(args, db));
      const { length } = args.all('member').filter((field) => content.delete(field));
      if (length > 0) saveHash(args, db, content);
      return length;
    }),
    write('HINCRBY key member integer', (args, db) => {
      const before = fieldOf(args, db) ?? '0';
      if (!isInteger(before)) throw new Refusal('hash value is not an integer');
      const sum = BigInt(before) + BigInt(args.one('integer'));
      if (!isInteger(`${sum}`)) throw new Refusal('would overflow');
      saveField(args, db, `${sum}`);
      return sum;
    }),
    write('HINCRBYFLOAT key member decimal', (args, db) => {
      const sum = addDecimals(fieldOf(args, db) ?? '0', args.one('decimal'), 'hash value is not a float');
      saveField(args, db, sum);
      return sum;
    }),
    read('HGET key member', fieldOf),
    read('HMGET key member...', (args, db) =>
      args.all('member').map((field) => hashOf(args, db).get(field) ?? null),
    ),
    read('HEXISTS key member', (args, db) => Number(fieldOf(args, db) !== null)),
    read('HSTRLEN key member', (args, db) => fieldOf(args, db)?.length ?? 0),
    read('HLEN key', (args, db) => hashOf(args, db).size),
    read('HGETALL key', (args, db) => listed([...hashOf(args, db)])),
    read('HKEYS key', (args, db) => listed(fieldsOf(args, db))),
    read('HVALS key', (args, db) => listed([...hashOf(args, db).values()].map((value) => [value]))),
    read(`HSCAN key ${SCAN} [NOVALUES]`, (args, db) =>
      firstPage(args.has('NOVALUES') ? fieldsOf(args, db) : [...hashOf(args, db)], args, listed),
    ),
    read('HRANDFIELD key [count:signedCount [WITHVALUES]]', (args, db) =>
      randomPick(args.has('WITHVALUES') ? [...hashOf(args, db)] : fieldsOf(args, db), args),
    ),
  ],
};

export function hashOf(args: Arguments, db: Database): Contents['hash'] {
  return db.get(args.one('key'), 'hash') ?? new Map();
}

function fieldOf(args: Arguments, db: Database): string | null {
  return hashOf(args, db).get(args.one('member')) ?? null;
}

function fieldsOf(args: Arguments, db: Database): string[][] {
  return [...hashOf(args, db).keys()].map((field) => [field]);
}

function listed(groups: readonly (readonly string[])[]): Expected {
  return groups.length <= SMALL_MEMBERS_MAX ? groups.flat() : inAnyOrder(groups);
}

export function expiriesOf(args: Arguments, db: Database): Map<string, number> {
  const content = hashOf(args, db);
  return new Map(content instanceof TimedFields ? content.expiries : []);
}

/** Fields whose expiry has passed are left out. */
export function saveHash(
  args: Arguments,
  db: Database,
  fields: Contents['hash'],
  expiries = expiriesOf(args, db),
): void {
  const key = args.one('key');
  const content = expiries.size === 0 ? fields : new TimedFields(fields, expiries).at(db.nowMs(key));
  save(db, key, { type: 'hash', content });
}

function saveField(args: Arguments, db: Database, value: string): void {
  saveHash(args, db, new Map(hashOf(args, db)).set(args.one('member'), value));
}

/** The key gets a new revision even if all values stay the same. The fields lose their expiry. */
function setFields(args: Arguments, db: Database): Expected {
  const before = hashOf(args, db);
  const [content, expiries, values] = [new Map(before), expiriesOf(args, db), args.all('content')];
  for (const [at, field] of args.all('member').entries()) {
    content.set(field, values[at]);
    expiries.delete(field);
  }
  saveHash(args, db, content, expiries);
  return args.has('HMSET') ? 'OK' : content.size - before.size;
}
