/** The keyspace events of each command, from Redis' manual and docs/types/notifications.md. */

import { expiryIn } from './commands/keys.ts';
import { EMPTY, type Stream } from './commands/stream_content.ts';
import { type Database, nameOf, type Stored } from './database.ts';
import { type Expected, Refusal } from './reply.ts';
import type { Arguments } from './syntax.ts';
import type { Parsed } from './table.ts';

/** What one command has made of one key. */
interface KeyChange {
  readonly args: Arguments;
  readonly before: Stored | undefined;
  readonly after: Stored | undefined;
  readonly key: string;
  readonly db: Database;
  readonly answer: Expected;
}

type Rule = readonly [verbs: RegExp, names: string | ((change: KeyChange, verb: string) => string)];

/** These send their event for an existing key even if they change nothing. */
const EVEN_IDLE = /^(LTRIM|PFMERGE|XSETID)$/;
/** Their target is `new` even if it replaces a key. */
const RECREATING = /^(RENAME|MOVE|COPY|RESTORE)/;
/** If these leave no key, they send only `del`. */
const REPLACING =
  /^(SETX?|[PM]?SETEX|GET(EX|DEL)|DEL(EX)?|UNLINK|P?EXPIRE(AT)?|BITOP|SORT|GEORADIUS.*|.*STORE(-ASKING)?)$/;
/** These send no `del` when they remove a key. */
const SILENTLY_REMOVING = /^(RENAME|MOVE|JSON\.)/;
const SILENT = /^(V|FT\.SUG|FLUSH|DROP|XCFGSET|XIDMPRECORD)/;

/** Names are separated by spaces. The first rule for a verb counts, and a verb without one sends its own name. */
const RULES: readonly Rule[] = [
  [/^(SETX?|P?SETEX)$/, ({ args, db, key }) => (expiryIn(args, db, key) === null ? 'set' : 'set expire')],
  [
    /^MSET/,
    ({ args, db, key }) =>
      args
        .all('key')
        .map((one) => (one !== key ? '' : expiryIn(args, db, key) === null ? 'set' : 'expire set'))
        .join(' '),
  ],
  [/^(GETSET|SETNX|BITOP)$/, 'set'],
  [/^(INCR|DECR|DECRBY)$/, 'incrby'],
  [/^BITFIELD$/, 'setbit'],
  [/^PFMERGE$/, 'pfadd'],
  [/^(P?EXPIRE|GETEX)/, ({ args }) => (args.has('PERSIST') ? 'persist' : 'expire')],
  [/^(RENAME|MOVE|COPY)/, ({ after }, verb) => `${verb.replace('nx', '')}_${after ? 'to' : 'from'}`],
  [/^RESTORE/, 'restore'],
  [/^JSET$/, 'json.set'],
  [/^(JDEL|JSON\.FORGET)$/, 'json.del'],
  [/^JINCR$/, 'json.numincrby'],
  [
    /^TS\.MADD$/,
    // A rule may have written a key whose own samples were all refused.
    ({ args, key, answer }) => {
      const own = (answer as readonly Expected[]).filter((_one, at) => args.all('key')[at] === key);
      return own.every((one) => one instanceof Refusal) ? '' : 'ts.add '.repeat(own.length);
    },
  ],
  [/^TS\..*RULE$/, ({ args, key }, verb) => `${verb}:${key === args.one('source') ? 'src' : 'dest'}`],
  [/^(BF|CF|CMS|TOPK|TDIGEST)\./, ''],
  [/^(HMSET|HSETNX)$/, 'hset'],
  [/^HGETDEL$/, 'hdel'],
  [/^(HP?EXPIRE|HGETEX)/, (change) => fieldExpiryOf(change) || 'hpersist'],
  [/^HSETEX$/, (change) => `hset ${fieldExpiryOf(change)}`],
  [/^([LR]PUSHX|B[LR]POP|BZPOP.*)$/, (_change, verb) => verb.replace(/^b|(?<=push)x/, '')],
  [/^B?LMPOP$/, ({ args }) => (args.has('LEFT') ? 'lpop' : 'rpop')],
  [/^B?(LMOVE|RPOPLPUSH)$/, listMoveOf],
  [/^SORT$/, 'sortstore'],
  [/^SMOVE$/, ({ args, key }) => (key === args.one('source') ? 'srem' : 'sadd')],
  [/^(ZADD|GEOADD|ZINCRBY)$/, ({ args }) => (args.has('INCR') || args.has('ZINCRBY') ? 'zincr' : 'zadd')],
  [/^B?ZMPOP$/, ({ args }) => (args.has('MIN') ? 'zpopmin' : 'zpopmax')],
  [/^GEORADIUS/, 'georadiusstore'],
  [
    /^XADD$/,
    ({ before, after }) =>
      streamOf(after).entries.size > streamOf(before).entries.size ? 'xadd' : 'xadd xtrim',
  ],
  [
    /^X(DELEX|ACKDEL)$/,
    ({ before, after }) => (streamOf(after).entries.size < streamOf(before).entries.size ? 'xdel' : ''),
  ],
  [/^XGROUP$/, ({ args }) => (args.has('SETCONSUMER') ? '' : `xgroup-${args.list[1].word.toLowerCase()}`)],
  [
    /^X(READGROUP|CLAIM|AUTOCLAIM|N?ACK)$/,
    ({ before, after }) => (consumersOf(after) > consumersOf(before) ? 'xgroup-createconsumer' : ''),
  ],
];

const FLAGS: readonly (readonly [names: RegExp, flag: string])[] = [
  [/^new$/, 'n'],
  [/^(del|expire|persist|restore|ts\.(in|de)crby|.*_(to|from))$/, 'g'],
  [/^(set|append|incr|pf)/, '$'],
  [/^(json|ts)/, 'd'],
  [/^([lr]|sort)/, 'l'],
  [/^geo/, 'z'],
  [/^x/, 't'],
];

/** Runs a command that may write, and adds its events to those of the draft. */
export function runWithEvents({ row, args, keys }: Parsed, db: Database): Expected {
  const { draft } = db;
  const verb = args.list[0].word;
  const databases = new Set([db.number, args.number('database', db.number)]);
  const named = [...databases].flatMap((database) =>
    [...new Set(keys)].map((key) => ({ database, key, before: draft.written(nameOf(database, key)) })),
  );
  const answer = row.run(args, db);
  for (const { database, key, before } of SILENT.test(verb) ? [] : named) {
    const after = draft.written(nameOf(database, key));
    const isIdle = after === before;
    if (isIdle && !(after && key === keys[0] && (EVEN_IDLE.test(verb) || args.has('SETID')))) continue;
    for (const name of namesOf(verb, { args, key, before, after, db, answer })) {
      const flag = FLAGS.find(([names]) => names.test(name))?.[1] ?? name[0];
      draft.events?.push({ database, key, name, flag, isIdle });
    }
  }
  return answer;
}

function namesOf(verb: string, change: KeyChange): string[] {
  const { before, after } = change;
  if (after === undefined && REPLACING.test(verb)) return ['del'];
  const rule = RULES.find(([verbs]) => verbs.test(verb))?.[1] ?? verb.toLowerCase();
  const own = typeof rule === 'string' ? rule : rule(change, verb.toLowerCase());
  return [
    ...(after && (!before || RECREATING.test(verb)) ? ['new'] : []),
    ...own.split(' ').filter((name) => name !== ''),
    ...(after || SILENTLY_REMOVING.test(verb) ? [] : ['del']),
  ];
}

function fieldExpiryOf({ args, db, key }: KeyChange): string {
  const atMs = expiryIn(args, db, key);
  if (atMs === null) return '';
  return atMs <= db.nowMs(key) ? 'hdel' : 'hexpire';
}

function listMoveOf({ args, key }: KeyChange): string {
  const [from = 'r', to = 'l'] = args.list.flatMap(({ name }) =>
    /^(LEFT|RIGHT)$/.test(name) ? name[0].toLowerCase() : [],
  );
  return `${key === args.one('destination') ? `${to}push` : ''} ${key === args.one('source') ? `${from}pop` : ''}`;
}

function streamOf(stored: Stored | undefined): Stream {
  return stored?.type === 'stream' ? stored.content : EMPTY;
}

function consumersOf(stored: Stored | undefined): number {
  return [...streamOf(stored).groups.values()].reduce((sum, { consumers }) => sum + consumers.size, 0);
}
