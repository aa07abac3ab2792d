/** Sets. */
import { type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, inAnyOrder } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { firstPage, isInteger, limited, MEMBER_SLOTS, many, randomPick, SCAN, save } from './members.ts';

declare module '../database.ts' {
  interface Contents {
    set: ReadonlySet<string>;
  }
}

const SORTED_MEMBERS_MAX = 512;

export const SETS: Family = {
  name: 'set',
  type: 'set',
  slots: MEMBER_SLOTS,
  dump: ({ key }) => [['SMEMBERS', key]],
  commands: [
    write(`SADD key ${many('member:anyMember')}`, (args, db) => add(db, args.one('key'), args.all('member'))),
    write('SREM key member...', (args, db) => remove(db, args.one('key'), args.all('member'))),
    write('SPOP key [count:countOrZero]', pop, 'random'),
    write('SMOVE source destination member', (args, db) => {
      const [source, destination, member] = [args.one('source'), args.one('destination'), args.one('member')];
      // A missing source hides the destination's type, but a missing member does not.
      if (setOf(db, source).size > 0) setOf(db, destination);
      if (!setOf(db, source).has(member)) return 0;
      if (source !== destination) remove(db, source, [member]);
      add(db, destination, [member]);
      return 1;
    }),
    write('(SUNIONSTORE|SINTERSTORE|SDIFFSTORE) destination key...', (args, db) =>
      save(db, args.one('destination'), { type: 'set', content: new Set(combine(args, db)) }, null),
    ),
    read('SCARD key', (args, db) => setOf(db, args.one('key')).size),
    read('SISMEMBER key member', (args, db) => Number(setOf(db, args.one('key')).has(args.one('member')))),
    read('SMISMEMBER key member...', (args, db) =>
      args.all('member').map((member) => Number(setOf(db, args.one('key')).has(member))),
    ),
    read('SMEMBERS key', (args, db) => listed([...setOf(db, args.one('key'))])),
    read('(SUNION|SINTER|SDIFF) key...', (args, db) => listed(combine(args, db))),
    read('SINTERCARD #(key...) [LIMIT limit:countOrZero]', (args, db) =>
      limited(combine(args, db).length, args),
    ),
    read(`SSCAN key ${SCAN}`, (args, db) => firstPage(singly(setOf(db, args.one('key'))), args)),
    read('SRANDMEMBER key [count:signedCount]', (args, db) =>
      randomPick(singly(setOf(db, args.one('key'))), args),
    ),
  ],
};

function setOf(db: Database, key: string): ReadonlySet<string> {
  return db.get(key, 'set') ?? new Set();
}

function singly(members: Iterable<string>): string[][] {
  return [...members].map((member) => [member]);
}

function add(db: Database, key: string, members: readonly string[]): number {
  return change(db, key, [...setOf(db, key), ...members]);
}

function remove(db: Database, key: string, members: readonly string[]): number {
  return change(
    db,
    key,
    [...setOf(db, key)].filter((member) => !members.includes(member)),
  );
}

/** Returns by how many members the set has grown or shrunk. */
function change(db: Database, key: string, members: readonly string[]): number {
  const content = new Set(members);
  const changed = Math.abs(content.size - setOf(db, key).size);
  if (changed > 0) save(db, key, { type: 'set', content });
  return changed;
}

/** Takes the product's pick if it is valid. Otherwise it takes the first members, so that the answers differ. */
function pop(args: Arguments, db: Database): Expected {
  const set = setOf(db, args.one('key'));
  const count = Math.min(args.number('count', 1), set.size);
  const valid = [...new Set(db.draft.moment.chosen)].filter((member) => set.has(member));
  const taken = valid.length === count ? valid : [...set].slice(0, count);
  remove(db, args.one('key'), taken);
  return args.has('count') ? taken : (taken[0] ?? null);
}

/** The members of the union, intersection or difference that the verb names. */
export function combineMembers(
  verb: string,
  inputs: readonly (ReadonlySet<string> | ReadonlyMap<string, number>)[],
): string[] {
  if (verb.includes('UNION')) return [...new Set(inputs.flatMap((input) => [...input.keys()]))];
  const [first, ...others] = inputs;
  return [...first.keys()].filter((member) =>
    others.every((other) => other.has(member) === verb.includes('INTER')),
  );
}

function combine(args: Arguments, db: Database): string[] {
  return combineMembers(
    args.list[0].word,
    args.all('key').map((key) => setOf(db, key)),
  );
}

function listed(members: readonly string[]): Expected {
  if (members.length > SORTED_MEMBERS_MAX) return inAnyOrder(singly(members));
  if (!members.every(isInteger)) return members.toSorted();
  return members.toSorted((one, other) => Number(BigInt(one) - BigInt(other)));
}
