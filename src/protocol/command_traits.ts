/**
 * What COMMAND says about a command beyond its definition: Redis' flags, its tips for cluster clients, and the key specifications.
 * Most of it follows from the definition's access, categories and keys. The tables below hold the rest, by the command's name.
 * Nothing here changes how a command executes.
 */
import type { FoundCommand } from './command.ts';

/** In Redis' order. */
const FLAGS = words(`
  write readonly denyoom admin pubsub noscript blocking loading stale skip_monitor skip_slowlog asking fast no_auth
  no_mandatory_keys no_async_loading no_multi movablekeys allow_busy`);
const CATEGORY_FLAGS = ['admin', 'pubsub', 'blocking', 'fast'];

/** A name that ends in a bar stands for all its subcommands. */
const OTHER_FLAGS = byName({
  denyoom: `
    set setx setnx getset setex psetex append setrange copy incrbyfloat incr decr incrby decrby mset msetnx msetex jset jincr
    hset hmset hsetnx hincrby hincrbyfloat lpush rpush lpushx rpushx lmove blmove rpoplpush brpoplpush lset linsert
    restore sadd sunionstore sinterstore sdiffstore zadd zincrby zrangestore zunionstore zinterstore zdiffstore
    xadd xidmprecord xsetid xgroup|create xgroup|createconsumer sort setbit bitop bitfield pfadd pfmerge vadd
    json.set json.mset json.merge json.strappend json.arrappend json.arrinsert
    hsetex geoadd georadius georadiusbymember geosearchstore
    bf.reserve bf.add bf.madd bf.insert bf.loadchunk cf.reserve cf.add cf.addnx cf.insert cf.insertnx cf.loadchunk
    cms.initbydim cms.initbyprob cms.incrby cms.merge topk.reserve topk.add topk.incrby
    tdigest.create tdigest.add tdigest.merge tdigest.reset ts.create ts.alter ts.add ts.madd ts.incrby ts.decrby
    bf.sethead bf.setbytes cf.sethead cf.setbytes cms.sethead cms.setbytes topk.sethead topk.setbytes topk.setitem
    tdigest.setstate ts.setlinks`,
  blocking: 'wait',
  'loading stale': `
    select info time lastsave echo readonly readwrite publish spublish command command| cluster| slowlog| pubsub| traffic|
    acl|help function|help client|help config|help latency|help module|help script|help xgroup|help xinfo|help`,
  'noscript no_async_loading no_multi': 'save',
  'noscript no_async_loading': 'bgsave bgrewriteaof',
  noscript: 'script|exists script|flush module|list function|list function|dump',
  'noscript stale': 'script|load',
  'noscript allow_busy': 'script|kill function|kill function|stats',
  'noscript loading stale':
    'role monitor acl| client| config| latency| unsubscribe punsubscribe sunsubscribe',
  'noscript loading stale denyoom': 'subscribe psubscribe ssubscribe',
  'noscript loading stale allow_busy': 'multi discard watch unwatch',
  'noscript loading stale allow_busy no_auth': 'hello auth reset quit succession',
  'noscript loading stale skip_slowlog': 'exec',
  'noscript stale skip_monitor no_mandatory_keys': 'eval evalsha fcall',
  'noscript stale skip_monitor no_mandatory_keys readonly': 'eval_ro evalsha_ro fcall_ro',
  'noscript write': 'function|delete function|flush',
  'noscript write denyoom': 'function|load function|restore',
  'denyoom asking': 'restore-asking',
});

/** Redis also tells clients to split MSET, MGET, DEL and the like by slot. Here they are atomic over all slots. */
const TIPS = byName({
  nondeterministic_output: `
    object|encoding object|freq ttl pttl time lastsave client|info client|list hscan hrandfield httl hpttl spop sscan srandmember zrandmember zscan
    cluster|slots cluster|shards cluster|nodes cluster|info cluster|myshardid cluster|replicas
    dump xadd xtrim xpending xclaim xautoclaim xinfo|consumers`,
  nondeterministic_output_order: `
    command command|docs command|info command|list module|list function|list hgetall hkeys hvals smembers sunion sinter sdiff`,
  'nondeterministic_output request_policy:all_shards response_policy:special':
    'info randomkey function|stats',
  'nondeterministic_output request_policy:special response_policy:special': 'scan',
  'nondeterministic_output request_policy:all_nodes':
    'slowlog|get traffic|keys traffic|bigkeys traffic|slots traffic|walk',
  'nondeterministic_output request_policy:all_nodes response_policy:agg_sum': 'slowlog|len',
  'nondeterministic_output request_policy:all_nodes response_policy:special':
    'latency|latest latency|history latency|graph latency|doctor latency|histogram',
  'request_policy:all_nodes response_policy:agg_sum': 'latency|reset',
  'nondeterministic_output_order request_policy:all_shards': 'keys',
  'request_policy:all_nodes response_policy:all_succeeded': `
    config|set slowlog|reset client|setname client|setinfo script|load script|flush acl|setuser acl|deluser`,
  'request_policy:all_shards response_policy:agg_logical_and': 'script|exists',
  'request_policy:special': 'ft.cursor|read ft.cursor|del',
  'request_policy:all_shards response_policy:agg_min': 'wait waitaof',
  'request_policy:all_shards response_policy:agg_sum': 'dbsize',
  'request_policy:all_shards response_policy:all_succeeded':
    'flushdb flushall ping function|load function|restore function|delete function|flush',
  'request_policy:all_shards response_policy:one_succeeded': 'script|kill function|kill',
});

/** For COMMAND DOCS: the version of Redis' search module that brought a command, and what the command costs here. */
const SEARCH_DOCS: Readonly<Partial<Record<string, { since: string; complexity: string }>>> = {
  'ft.create': { since: '1.0', complexity: 'O(fields), and O(keys) in the background' },
  'ft.alter': { since: '1.0', complexity: 'O(fields), and O(keys) in the background' },
  'ft.dropindex': { since: '2.0', complexity: 'O(1), or O(documents) with DD' },
  'ft.info': { since: '1.0', complexity: 'O(fields), or O(documents) if some are hidden from the user' },
  'ft.search': { since: '1.0', complexity: 'O(postings of the words and tags in the query)' },
  'ft.aggregate': { since: '1.1', complexity: 'That of FT.SEARCH, and O(matches) for each step' },
  'ft.hybrid': { since: '8.4', complexity: 'That of two FT.SEARCH' },
  'ft.tagvals': { since: '1.0', complexity: 'O(tags)' },
};

const READ = ['RO', 'access'];
const UPDATE = ['RW', 'access', 'update'];

/** What a command does to its first key, if it is not `READ` or `UPDATE`. */
const FIRST_KEY_FLAGS = byName({
  RO: 'strlen type exists touch object|encoding object|freq memory|usage watch hexists hstrlen hlen llen scard sismember zcard xlen',
  'RO access': 'copy sort xreadgroup georadius georadiusbymember',
  'OW insert': 'setnx msetnx',
  'OW update':
    'restore restore-asking setex psetex mset msetex zunionstore zinterstore zdiffstore sunionstore sinterstore sdiffstore zrangestore geosearchstore bitop',
  'RM delete': 'del unlink',
  'RW access': 'pfcount',
  'RW access delete': `
    hgetdel getdel lpop rpop blpop brpop lmpop blmpop spop zpopmin zpopmax bzpopmin bzpopmax zmpop bzmpop
    rename renamenx lmove blmove rpoplpush brpoplpush smove`,
  'RW access insert': 'pfmerge',
  'RW access update variable_flags': 'set bitfield',
  'RW delete': `
    hdel lrem ltrim srem zrem zremrangebyrank zremrangebyscore zremrangebylex
    xtrim xdel xdelex xgroup|destroy xgroup|delconsumer xautoclaim`,
  'RW insert':
    'append hsetnx lpush rpush lpushx rpushx linsert sadd xgroup|create xgroup|createconsumer pfadd',
  'RW update': `
    setrange expire pexpire expireat pexpireat persist hset hmset lset zadd xadd xsetid xgroup|setid xack xnack xclaim
    hexpire hpexpire hexpireat hpexpireat hpersist hsetex geoadd xcfgset xidmprecord`,
  'RW delete variable_flags': 'delex',
  'RW update delete': 'xackdel',
  not_key: 'spublish ssubscribe sunsubscribe',
});

/** What a command does to its other keys, if that differs. */
const OTHER_KEY_FLAGS = byName({
  'RO access':
    'zunionstore zinterstore zdiffstore sunionstore sinterstore sdiffstore zrangestore geosearchstore bitop pfmerge cms.merge tdigest.merge',
  'OW insert': 'renamenx',
  'OW update': 'copy rename sort',
  'RW insert': 'lmove blmove rpoplpush brpoplpush smove',
});

/** Where keys are among a command's words. The verb is word 0. */
export type KeyPlace =
  /** A negative `last` counts from the end. */
  | { readonly type: 'range'; readonly first: number; readonly last: number; readonly step: number }
  /** The keys follow their number. */
  | { readonly type: 'keynum'; readonly at: number; readonly step: number }
  /** The keys are the first half of the words after STREAMS. */
  | { readonly type: 'streams'; readonly from: number }
  | { readonly type: 'unknown' };

export interface KeySpec {
  readonly flags: readonly string[];
  readonly place: KeyPlace;
}

const RANGES = {
  first: [1, 1, 1],
  second: [2, 2, 1],
  two: [1, 2, 1],
  all: [1, -1, 1],
  'all-but-first': [2, -1, 1],
  'pairs-after-first': [2, -1, 2],
  'all-but-last': [1, -2, 1],
  pairs: [1, -1, 2],
  triples: [1, -1, 3],
} as const;

/** The position of the number of keys. */
const KEY_COUNT_AT = byName({
  1: 'sintercard zunion zinter zdiff zintercard lmpop zmpop msetex',
  2: 'eval evalsha eval_ro evalsha_ro fcall fcall_ro blmpop bzmpop zunionstore zinterstore zdiffstore cms.merge tdigest.merge',
});
const STREAMS_FROM = byName({ 1: 'xread', 4: 'xreadgroup' });

export type Described = Pick<
  FoundCommand,
  'name' | 'access' | 'categories' | 'keys' | 'args' | 'subcommands'
>;

export function flagsOf({ name, access, categories, keys, subcommands }: Described): string[] {
  const flags = new Set(OTHER_FLAGS.get(name) ?? OTHER_FLAGS.get(name.slice(0, name.indexOf('|') + 1)));
  // Scripts and transactions are neither reads nor writes by themselves.
  if (subcommands === null && !flags.has('noscript') && (access === 'read' || access === 'write'))
    flags.add(access === 'read' ? 'readonly' : 'write');
  for (const category of categories) if (CATEGORY_FLAGS.includes(category)) flags.add(category);
  if (name === 'role' || name === 'lastsave') flags.delete('admin');
  if (keys === 'carried') flags.add('movablekeys');
  return FLAGS.filter((flag) => flags.has(flag));
}

export function furtherDocsOf({ name }: Pick<Described, 'name'>): Readonly<Record<string, string>> {
  return SEARCH_DOCS[name] ?? {};
}

/** Redis shows the commands of its search module in capitals. */
export function shownNameOf({ name }: Pick<Described, 'name'>): string {
  return name.startsWith('ft.') ? name.toUpperCase() : name;
}

export function tipsOf({ name }: Described): readonly string[] {
  return TIPS.get(name) ?? [];
}

/** What the command does to its key number `at`. */
export function keyFlagsOf({ name, access }: Described, at: number): readonly string[] {
  const others = at === 0 ? undefined : OTHER_KEY_FLAGS.get(name);
  return others ?? FIRST_KEY_FLAGS.get(name) ?? (access === 'read' ? READ : UPDATE);
}

export function keySpecsOf(command: Described): KeySpec[] {
  return placesOf(command).map((place, at) => ({ place, flags: keyFlagsOf(command, at) }));
}

/** The first key, last key and step, which describe the keys to clients that read no specifications. */
export function keyRangeOf({ name, keys }: Described): readonly number[] {
  if (keys === 'carried') return OTHER_KEY_FLAGS.has(name) ? RANGES.first : [0, 0, 0];
  if (keys === 'none') return [0, 0, 0];
  const [first, last, step] = RANGES[keys];
  const offset = name.includes('|') ? 1 : 0;
  return [first + offset, last < 0 ? last : last + offset, step];
}

function placesOf(command: Described): KeyPlace[] {
  const { name, keys } = command;
  const [first, last, step] = keyRangeOf(command);
  const range = (from: number, to: number): KeyPlace => ({ type: 'range', first: from, last: to, step });
  if (keys === 'none') return [];
  if (keys !== 'carried') {
    const isDivided = OTHER_KEY_FLAGS.has(name) && first !== last;
    return isDivided ? [range(first, first), range(first + 1, last)] : [range(first, last)];
  }
  const [at, from] = [KEY_COUNT_AT, STREAMS_FROM].map((table) => Number(table.get(name)?.[0] ?? 0));
  if (at > 0)
    return [
      ...(first > 0 ? [range(first, last)] : []),
      { type: 'keynum', at, step: name === 'msetex' ? 2 : 1 },
    ];
  return [from > 0 ? { type: 'streams', from } : { type: 'unknown' }];
}

function byName(names: Readonly<Record<string, string>>): ReadonlyMap<string, readonly string[]> {
  return new Map(
    Object.entries(names).flatMap(([traits, list]) =>
      words(list).map((name) => [name, words(traits)] as const),
    ),
  );
}

function words(text: string): string[] {
  return text.trim().split(/\s+/);
}
