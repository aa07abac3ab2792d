/** Lists. */
import { type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { indexRange, MEMBER_SLOTS, pickForRun, save } from './members.ts';

declare module '../database.ts' {
  interface Contents {
    list: readonly string[];
  }
}

const MULTI_POP = '#(key...) (LEFT|RIGHT) [COUNT count]';
const MOVE = 'source destination (LEFT|RIGHT) (LEFT|RIGHT)';

export const LISTS: Family = {
  name: 'list',
  type: 'list',
  slots: {
    ...MEMBER_SLOTS,
    element: (draws) =>
      draws.word(
        draws.random.chance(pickForRun(draws, [0, 100, 700]))
          ? 'value'
          : draws.random.pick(['member', 'anyMember']),
      ),
    rank: ({ random }) => `${random.pick([1, 2, 3, -1, -2, -3])}`,
  },
  dump: ({ key }) => [['LRANGE', key, '0', '-1']],
  commands: [
    write('LPUSH key element...', push),
    write('RPUSH key element...', push),
    write('(LPUSHX|RPUSHX) key element...', (args, db) => listOf(args, db).length && push(args, db)),
    write('(LPOP|RPOP) key [count:countOrZero]', (args, db) => {
      const taken = popFirst(args, db)?.[1] ?? null;
      return args.has('count') ? taken : (taken?.[0] ?? null);
    }),
    write('(BLPOP|BRPOP) key... timeout', (args, db) => popFirst(args, db)?.flat() ?? null, 'blocks'),
    write(`LMPOP ${MULTI_POP}`, popFirst),
    write(`BLMPOP timeout ${MULTI_POP}`, popFirst, 'blocks'),
    write(`(LMOVE ${MOVE}|RPOPLPUSH source destination)`, move),
    write(`(BLMOVE ${MOVE}|BRPOPLPUSH source destination) timeout`, move, 'blocks'),
    write('LSET key index element', (args, db) => {
      const [list, index] = [listOf(args, db), args.number('index')];
      if (list.length === 0) throw new Refusal('no such key');
      if (list.at(index) === undefined) throw new Refusal('index out of range');
      saveList(db, args.one('key'), list.with(index, args.one('element')));
      return 'OK';
    }),
    write('LINSERT key (BEFORE|AFTER) member element', (args, db) => {
      const list = listOf(args, db);
      const at = list.indexOf(args.one('member'));
      if (at < 0) return list.length === 0 ? 0 : -1;
      return saveList(
        db,
        args.one('key'),
        list.toSpliced(at + Number(args.has('AFTER')), 0, args.one('element')),
      );
    }),
    write('LREM key count:signedCount member', (args, db) => {
      const [list, count] = [listOf(args, db), args.number('count')];
      const found = indexesOf(list, args.one('member'));
      const removed = count > 0 ? found.slice(0, count) : found.slice(count);
      if (removed.length > 0)
        saveList(
          db,
          args.one('key'),
          list.filter((_element, at) => !removed.includes(at)),
        );
      return removed.length;
    }),
    write('LTRIM key start stop', (args, db) => {
      const kept = indexRange(listOf(args, db), args);
      if (kept.length < listOf(args, db).length) saveList(db, args.one('key'), kept);
      return 'OK';
    }),
    read('LLEN key', (args, db) => listOf(args, db).length),
    read('LINDEX key index', (args, db) => listOf(args, db).at(args.number('index')) ?? null),
    read('LRANGE key start stop', (args, db) => indexRange(listOf(args, db), args)),
    read(
      'LPOS key member [RANK rank] [COUNT count:countOrZero] [MAXLEN compared:countOrZero]',
      (args, db) => {
        const [list, rank] = [listOf(args, db), args.number('rank', 1)];
        const compared = args.number('compared', 0) || list.length;
        const all = indexesOf(list, args.one('member'));
        const seen =
          rank > 0
            ? all.filter((at) => at < compared)
            : all.filter((at) => at >= list.length - compared).reverse();
        const found = seen.slice(Math.abs(rank) - 1);
        return args.has('count') ? found.slice(0, args.number('count') || found.length) : (found[0] ?? null);
      },
    ),
  ],
};

function listOf(args: Arguments, db: Database): readonly string[] {
  return db.get(args.one('key'), 'list') ?? [];
}

function saveList(db: Database, key: string, content: readonly string[]): number {
  return save(db, key, { type: 'list', content });
}

function indexesOf(list: readonly string[], element: string): number[] {
  return [...list.keys()].filter((at) => list[at] === element);
}

function isLeft(args: Arguments): boolean {
  return ['LPUSH', 'LPUSHX', 'LPOP', 'BLPOP', 'LEFT'].some((word) => args.has(word));
}

function push(args: Arguments, db: Database): number {
  const [list, elements] = [listOf(args, db), args.all('element')];
  return saveList(
    db,
    args.one('key'),
    isLeft(args) ? [...elements.reverse(), ...list] : [...list, ...elements],
  );
}

/** Returns the first key that exists, and the elements taken from it. */
function popFirst(args: Arguments, db: Database): [string, string[]] | null {
  const count = args.number('count', 1);
  for (const key of args.all('key')) {
    const list = db.get(key, 'list');
    if (list === undefined) continue;
    if (count > 0) saveList(db, key, isLeft(args) ? list.slice(count) : list.slice(0, -count));
    return [key, (isLeft(args) ? list : list.toReversed()).slice(0, count)];
  }
  return null;
}

function move(args: Arguments, db: Database): Expected {
  const [source, destination] = [args.one('source'), args.one('destination')];
  const [from = 'RIGHT', to = 'LEFT'] = args.list
    .map(({ name }) => name)
    .filter((name) => /^(LEFT|RIGHT)$/.test(name));
  const rest = [...(db.get(source, 'list') ?? [])];
  const element = from === 'LEFT' ? rest.shift() : rest.pop();
  if (element === undefined) return null;
  // A list that is rotated keeps its expiry, even if it has only one element.
  if (source !== destination) saveList(db, source, rest);
  const target = source === destination ? rest : (db.get(destination, 'list') ?? []);
  saveList(db, destination, to === 'LEFT' ? [element, ...target] : [...target, element]);
  return element;
}
