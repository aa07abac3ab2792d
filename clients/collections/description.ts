/**
 * The typed calls on collections, for all drivers and the embedded store. `generate.ts` turns each into a method in every
 * language. A method builds a command's words and decodes its reply, with a few functions that each driver has by hand.
 */

/** What an argument or a plain reply is. Each language has a type for it, and a function of the same name that encodes it. */
export type Scalar = 'field' | 'value' | 'member' | 'text' | 'integer' | 'real';
export type Argument = Scalar | 'duration' | 'fields' | 'values' | 'members' | 'texts' | 'pairs' | 'scores';

export type Simple = Scalar | 'nothing' | 'flag' | 'pairs' | 'scored' | 'entry';
/** `maybe`: null or an empty list means absent. `page`: a cursor and items. `second`: the reply begins with the key. */
export type Wrapper = 'maybe' | 'list' | 'page' | 'second';
export type Reply = Simple | { readonly wrapper: Wrapper; readonly of: Reply };

export interface Parameter {
  readonly name: string;
  readonly type: Argument;
}

export interface Call {
  readonly name: string;
  /** A call that waits takes the longest wait as its last parameter, which is not among these. */
  readonly mode: 'read' | 'write' | 'wait';
  readonly parameters: readonly Parameter[];
  /** A string is sent as it is, except for `key`. */
  readonly words: readonly (string | Parameter)[];
  readonly reply: Reply;
  readonly doc: string;
  /** Such a read must decode null as the answer for a missing key. Such a write must change only its own key. */
  readonly isInTransactions: boolean;
}

export interface Collection {
  readonly name: string;
  readonly doc: string;
  readonly calls: readonly Call[];
}

/** A parameter's name decides its type. */
const TYPES: Readonly<Record<string, Argument>> = {
  field: 'field',
  destination: 'field',
  value: 'value',
  member: 'member',
  fields: 'fields',
  values: 'values',
  members: 'members',
  entries: 'pairs',
  scores: 'scores',
  ids: 'texts',
  minIdle: 'duration',
  ...each('integer', 'by index start stop offset count length'),
  ...each('real', 'score amount low high'),
  ...each('text', 'cursor first last after group consumer'),
};

function each(type: Argument, names: string): Record<string, Argument> {
  return Object.fromEntries(names.split(' ').map((name) => [name, type]));
}

const [maybe, list, page, second] = (['maybe', 'list', 'page', 'second'] as const).map(
  (wrapper) =>
    (of: Reply): Reply => ({ wrapper, of }),
);

/** @param signature The name, and then the parameters. */
const calls = (mode: Call['mode']) => (signature: string, command: string, reply: Reply, doc: string) => {
  const [name, ...names] = signature.split(' ');
  const parameters = names.map((one) => ({ name: one, type: TYPES[one] }));
  const words = command.split(' ').map((word) => parameters.find((one) => one.name === word) ?? word);
  return { name, mode, parameters, words, reply, doc, isInTransactions: mode !== 'wait' };
};
const [read, write, wait] = [calls('read'), calls('write'), calls('wait')];
const alone = (call: Call): Call => ({ ...call, isInTransactions: false });

const SCAN = 'Reads about `count` more. The first cursor is "0", and so is that of the last page.';
const ENTRIES = list('entry');
const SCORED = list('scored');

// biome-ignore format: a table, with a call on each line
export const COLLECTIONS: readonly Collection[] = [
  {
    name: 'Hash',
    doc: 'Fields with a value each.',
    calls: [
      read('get field', 'HGET key field', maybe('value'), "Reads a field's value."),
      alone(read('getMany fields', 'HMGET key fields', list(maybe('value')), 'Reads the values of these fields, in their order.')),
      read('getAll', 'HGETALL key', 'pairs', 'Reads all fields and values.'),
      read('has field', 'HEXISTS key field', 'flag', 'Tells whether the field exists.'),
      read('fields', 'HKEYS key', list('field'), 'Reads the names of all fields.'),
      read('size', 'HLEN key', 'integer', 'Counts the fields.'),
      alone(read('scan cursor count', 'HSCAN key cursor COUNT count', page('pairs'), SCAN)),
      write('set field value', 'HSET key field value', 'flag', 'Sets a field. Returns whether it is new.'),
      write('setMany entries', 'HSET key entries', 'integer', 'Sets several fields. Returns how many are new.'),
      write('setIfAbsent field value', 'HSETNX key field value', 'flag', 'Sets a field unless it exists. Returns whether it is new.'),
      write('increment field by', 'HINCRBY key field by', 'integer', 'Adds to a decimal integer, or to 0. Returns the sum.'),
      write('remove fields', 'HDEL key fields', 'integer', 'Removes fields. Returns how many existed.'),
    ],
  },
  {
    name: 'List',
    doc: 'Values in order. Index 0 is the front, and -1 the back.',
    calls: [
      read('get index', 'LINDEX key index', maybe('value'), 'Reads the value at an index.'),
      read('range start stop', 'LRANGE key start stop', list('value'), 'Reads from one index to another, both included.'),
      read('size', 'LLEN key', 'integer', 'Counts the values.'),
      write('pushFront values', 'LPUSH key values', 'integer', 'Adds each value at the front. Returns the new size.'),
      write('pushBack values', 'RPUSH key values', 'integer', 'Adds each value at the back. Returns the new size.'),
      write('popFront', 'LPOP key', maybe('value'), 'Takes the first value.'),
      write('popBack', 'RPOP key', maybe('value'), 'Takes the last value.'),
      write('set index value', 'LSET key index value', 'nothing', 'Replaces the value at an index, which must exist.'),
      write('remove value count', 'LREM key count value', 'integer', 'Removes `count` equal values: from the back if negative, all if 0. Returns how many it found.'),
      write('trim start stop', 'LTRIM key start stop', 'nothing', 'Keeps only the values from one index to another, both included.'),
      alone(write('moveTo destination', 'LMOVE key destination LEFT RIGHT', maybe('value'), 'Moves the first value to the back of a list in the same bucket.')),
      wait('waitPopFront', 'BLPOP key 0', maybe(second('value')), 'Takes the first value, and waits for one if there is none.'),
      wait('waitPopBack', 'BRPOP key 0', maybe(second('value')), 'Takes the last value, and waits for one if there is none.'),
      wait('waitMoveTo destination', 'BLMOVE key destination LEFT RIGHT 0', maybe('value'), 'Moves the first value to the back of a list, and waits for one if there is none.'),
    ],
  },
  {
    name: 'Set',
    doc: 'Distinct members in no order.',
    calls: [
      read('has member', 'SISMEMBER key member', 'flag', 'Tells whether the member exists.'),
      read('members', 'SMEMBERS key', list('member'), 'Reads all members.'),
      read('size', 'SCARD key', 'integer', 'Counts the members.'),
      alone(read('scan cursor count', 'SSCAN key cursor COUNT count', page(list('member')), SCAN)),
      write('add members', 'SADD key members', 'integer', 'Adds members. Returns how many are new.'),
      write('remove members', 'SREM key members', 'integer', 'Removes members. Returns how many existed.'),
    ],
  },
  {
    name: 'SortedSet',
    doc: 'Distinct members in the order of their scores. Rank 0 is the lowest, and -1 the highest.',
    calls: [
      read('score member', 'ZSCORE key member', maybe('real'), "Reads a member's score."),
      read('rank member', 'ZRANK key member', maybe('integer'), "Reads a member's rank."),
      read('range start stop', 'ZRANGE key start stop WITHSCORES', SCORED, 'Reads from one rank to another, both included.'),
      read('rangeReverse start stop', 'ZRANGE key start stop REV WITHSCORES', SCORED, 'Reads from one rank to another, where 0 is the highest.'),
      read('rangeByScore low high offset count', 'ZRANGE key low high BYSCORE LIMIT offset count WITHSCORES', SCORED, 'Reads between two scores, both included. It skips `offset` members; a `count` of -1 reads all.'),
      read('countByScore low high', 'ZCOUNT key low high', 'integer', 'Counts the members between two scores, both included.'),
      read('size', 'ZCARD key', 'integer', 'Counts the members.'),
      write('add member score', 'ZADD key score member', 'flag', "Sets a member's score. Returns whether the member is new."),
      write('addMany scores', 'ZADD key scores', 'integer', 'Sets the scores of several members. Returns how many are new.'),
      write('increment member amount', 'ZINCRBY key amount member', 'real', "Adds to a member's score, or to 0. Returns the sum."),
      write('remove members', 'ZREM key members', 'integer', 'Removes members. Returns how many existed.'),
      write('removeByScore low high', 'ZREMRANGEBYSCORE key low high', 'integer', 'Removes the members between two scores, both included. Returns their number.'),
      write('popMin', 'ZPOPMIN key', maybe('scored'), 'Takes the lowest member.'),
      write('popMax', 'ZPOPMAX key', maybe('scored'), 'Takes the highest member.'),
      wait('waitPopMin', 'BZPOPMIN key 0', maybe('scored'), 'Takes the lowest member, and waits for one if there is none.'),
      wait('waitPopMax', 'BZPOPMAX key 0', maybe('scored'), 'Takes the highest member, and waits for one if there is none.'),
    ],
  },
  {
    name: 'Stream',
    doc: 'A log of entries with rising ids. In a range, "-" is the lowest id and "+" the highest.',
    calls: [
      read('range first last count', 'XRANGE key first last COUNT count', ENTRIES, 'Reads up to `count` entries between two ids, both included.'),
      read('rangeReverse last first count', 'XREVRANGE key last first COUNT count', ENTRIES, 'Reads up to `count` entries between two ids, the newest first.'),
      read('read after count', 'XREAD COUNT count STREAMS key after', second(ENTRIES), 'Reads up to `count` entries after an id. "0" is before all.'),
      read('size', 'XLEN key', 'integer', 'Counts the entries.'),
      write('add entries', 'XADD key * entries', 'text', 'Appends an entry with these fields. Returns its id.'),
      write('remove ids', 'XDEL key ids', 'integer', 'Removes entries. Returns how many existed.'),
      write('trim length', 'XTRIM key MAXLEN length', 'integer', 'Keeps only the newest entries. Returns how many it removed.'),
      write('createGroup group after', 'XGROUP CREATE key group after MKSTREAM', 'nothing', 'Creates a group that reads after an id, or with "$" from now on. It fails if the group exists.'),
      write('removeGroup group', 'XGROUP DESTROY key group', 'flag', 'Removes a group. Returns whether it existed.'),
      alone(write('readGroup group consumer count', 'XREADGROUP GROUP group consumer COUNT count STREAMS key >', second(ENTRIES), 'Takes up to `count` entries that are new to the group. They are pending until acknowledged.')),
      write('acknowledge group ids', 'XACK key group ids', 'integer', 'Marks entries as handled. Returns how many were pending.'),
      alone(write('claim group consumer minIdle cursor count', 'XAUTOCLAIM key group consumer minIdle cursor COUNT count', page(ENTRIES), 'Takes over entries that have been pending for so long. The first and last cursor are "0-0".')),
      wait('waitRead after count', 'XREAD COUNT count BLOCK 0 STREAMS key after', second(ENTRIES), 'Reads up to `count` entries after an id, and waits for one if there is none.'),
      wait('waitReadGroup group consumer count', 'XREADGROUP GROUP group consumer COUNT count BLOCK 0 STREAMS key >', second(ENTRIES), 'Takes up to `count` entries that are new to the group, and waits for one if there is none.'),
    ],
  },
];
