/** SORT, on the keys of the other families. */
import { type Command, type Family, read, type Trait, write } from '../command.ts';
import type { Database } from '../database.ts';
import { describe, type Expected, groupsOf, Matcher, matches, Refusal, type Reply } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { byBytes, MEMBER_SLOTS, membersOf, save } from './members.ts';

/** An element: what it is sorted by, and what the answer has for it. */
interface Row {
  readonly number: number;
  readonly text: string;
  readonly items: readonly (string | null)[];
}

const LIMIT = '[LIMIT offset:start count:signedCount]';
/** A slot matches any word, so the place of the direction tells these two apart. Only the second reads other keys. */
const PLAIN = `[ASC|DESC] [ALPHA|ALPHA|BY by:fixed] ${LIMIT} [(GET get:fixed)...]`;
const WITH_PATTERNS = `(BY by:lookup [(GET get)...]|(GET get)...) (ASC|DESC) ${LIMIT}`;
/** The manual's limits. Each GET multiplies the items, and STORE feeds them back, so short lists can reach these. */
const ANSWER_BYTES_MAX = 24 * 1024 * 1024;
const BUILT_BYTES_MAX = 32 * 1024 * 1024;
const ITEM_BYTES = 16;
const NUMBER = /^\s*[+-]?((\d+\.?\d*|\.\d+)(e[+-]?\d+)?|inf(inity)?)$/i;

export const SORT: Family = {
  name: 'sort',
  type: null,
  slots: {
    ...MEMBER_SLOTS,
    fixed: ({ random }) => random.pick(['#', '#', 'nosort']),
    /** The generator numbers the keys of each family, so small integers as elements name them. */
    lookup: (draws) =>
      draws.random.pick(['', '{t}']) +
      draws.random.pick(['string*', 'number*', 'hash*', `hash*->${draws.word('anyMember')}`]),
    get: (draws) => draws.word(draws.random.pick(['lookup', 'lookup', 'fixed'])),
  },
  commands: [
    ...readingCommands(PLAIN),
    ...readingCommands(`${WITH_PATTERNS} [ALPHA]`, 'unsplit'),
    write(`SORT key ${PLAIN} STORE destination`, store),
    // With BY and ALPHA the order of equal weights is free, so the model could not tell what is stored.
    write(`SORT key (${WITH_PATTERNS}|(GET get)... (ASC|DESC) ALPHA) STORE destination`, store, 'unsplit'),
  ],
};

function readingCommands(options: string, ...traits: Trait[]): Command[] {
  // SORT counts as a write, since a script that may only read refuses the verb. But a session refuses it as a read.
  return [
    read(`SORT_RO key ${options}`, answer, ...traits),
    write(`SORT key ${options}`, answer, 'not-in-session', ...traits),
  ];
}

function answer(args: Arguments, db: Database): Expected {
  const rows = sortedRows(args, db);
  const wanted = withinLimit(rows, args);
  const items = wanted.flatMap((row) => row.items);
  if (ITEM_BYTES + bytesOf(items) > ANSWER_BYTES_MAX) throw new Refusal('max answer bytes');
  if (!args.has('ALPHA') || wanted.length === 0 || !args.optional('by')?.includes('*')) return items;
  return new Matcher(
    () => `${describe(items)}, or with other elements of the same weights`,
    (reply) => {
      if (!Array.isArray(reply) || reply.length !== items.length) return false;
      const unused = new Set(rows);
      return groupsOf<Reply>(reply, wanted[0].items.length).every((group, at) => {
        const row = [...unused].find((some) => compare(some, wanted[at]) === 0 && matches(some.items, group));
        return row !== undefined && unused.delete(row);
      });
    },
  );
}

function store(args: Arguments, db: Database): number {
  const content = withinLimit(sortedRows(args, db), args).flatMap(({ items }) =>
    items.map((item) => item ?? ''),
  );
  if (bytesOf(content) > BUILT_BYTES_MAX) throw new Refusal('max built collection bytes');
  return save(db, args.one('destination'), { type: 'list', content }, null);
}

export function bytesOf(items: readonly unknown[]): number {
  return items.reduce(
    (bytes: number, item) => bytes + ITEM_BYTES + (typeof item === 'string' ? item.length : 0),
    0,
  );
}

function withinLimit(rows: readonly Row[], args: Arguments): Row[] {
  const [offset, count] = [Math.max(0, args.number('offset', 0)), args.number('count', -1)];
  return rows.slice(offset, count < 0 ? undefined : offset + count);
}

function sortedRows(args: Arguments, db: Database): Row[] {
  const stored = db.find(args.one('key'));
  if (stored !== undefined && !['list', 'set', 'zset'].includes(stored.type)) throw new Refusal('WRONGTYPE');
  const by = args.optional('by');
  const patterns = args.has('get') ? args.all('get') : ['#'];
  const isSorted = by === undefined || by.includes('*');
  const rows = membersOf(stored).map((element) => {
    const items = patterns.map((pattern) => lookUp(db, pattern, element));
    if (!isSorted) return { number: 0, text: stored?.type === 'set' ? element : '', items };
    const weight = lookUp(db, by ?? '#', element);
    if (args.has('ALPHA')) return { number: Number(weight !== null), text: weight ?? '', items };
    return { number: numberOf(weight ?? ''), text: element, items };
  });
  rows.sort(compare);
  return args.has('DESC') ? rows.reverse() : rows;
}

function compare(one: Row, other: Row): number {
  return one.number - other.number || byBytes(one.text, other.text);
}

function numberOf(weight: string): number {
  if (weight !== '' && !NUMBER.test(weight)) throw new Refusal("can't be converted into double");
  return Number(weight.replace(/inf.*/i, 'Infinity'));
}

function lookUp(db: Database, pattern: string, element: string): string | null {
  if (!pattern.includes('*')) return pattern === '#' ? element : null;
  const [name, field] = pattern.split(/->(.+)/s);
  const stored = db.find(name.replace('*', () => element));
  if (field === undefined) return stored?.type === 'string' ? stored.content : null;
  return stored?.type === 'hash' ? (stored.content.get(field) ?? null) : null;
}
