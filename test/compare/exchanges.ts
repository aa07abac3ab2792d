/** Draws pipelines of commands as bytes: mostly valid, some with a missing, extra or wrong argument. */
import type { SimRandom } from '../../sim/env/random.ts';

/** A word of a template that names one of these is replaced by a drawn choice, which may be a template itself. */
const CHOICES: Readonly<Record<string, readonly string[]>> = {
  key: ['a', 'b', 'c', 'n1', 'n2', 'j1', 'j2', 'v1', 'v2', 'a-rather-long-key'],
  keys: ['key', 'key key', 'key key key'],
  set: ['v1', 'v1', 'v2', 'key'],
  doc: ['j1', 'j2', 'key'],
  value: ['x', 'hello', '7', '-3', '1.5', '9223372036854775807', 'é', 'y'.repeat(300), 'json'],
  json: ['{"n":1,"l":[1,{"x":"y"}]}', '[1,2]', '5', '"s"', '{"e":[1,0,2],"n":2}', '{"e":[0,1,1]}', '{bad'],
  path: ['$', 'n', 'l', 'l[0]', 'l[1].x', 'l[2]', 'new', '[0]', '[9]', 'a..b', 'e'],
  int: ['0', '1', '2', '5', '-1', '-4', '100'],
  time: ['1', '2', '50', '700', '100000', '0', '-1', '99999999999'],
  when: ['', '', 'NX', 'XX', 'GT', 'LT', 'XX LT', 'GT LT'],
  expiry: ['', '', 'EX time', 'PX time', 'EXAT time', 'PXAT time', 'KEEPTTL', 'PERSIST'],
  condition: ['', '', 'NX', 'XX', 'IFEQ value', 'IFREV int'],
  answer: ['', '', 'GET', 'REV'],
  pattern: ['*', 'n*', '?1', '[a-c]', '*long*'],
  bucket: ['default', 'default', 'other', '1'],
  element: ['e1', 'e2', 'e3', 'e4'],
  vector: ['VALUES 3 int int int', 'VALUES 3 int int int', 'VALUES 2 int int'],
  similar: ['', 'WITHSCORES', 'WITHATTRIBS', 'COUNT int', 'FILTER .n>1', 'TRUTH', 'NORERANK'],
  scanned: ['', 'MATCH pattern', 'COUNT int', 'TYPE string', 'TYPE vectorset', 'TYPE hash'],
  guard: ['VALUE key = value', 'VALUE key != value', 'REV key > int', 'REV key = int', 'EXISTS key'],
  rule: [
    '+@all',
    '-@write',
    '-@read',
    '+get',
    '-set',
    '~*',
    'resetkeys',
    '~n*',
    '%R~a',
    '-@slow',
    '+@string',
  ],
  category: ['read', 'write', 'string', 'keyspace', 'fast', 'slow', 'admin', 'dangerous', 'connection'],
  verb: ['get', 'set', 'setrange', 'vadd', 'jset', 'copy', 'client', 'txn', 'scan', 'eval', 'nothing'],
  script: [
    'return(redis.call(unpack(ARGV)))',
    'return(redis.pcall(unpack(ARGV)))',
    "redis.call('set','c',1);return({redis.call(unpack(ARGV)),redis.call('keys','*')})",
  ],
  point: `GET key; SET key value; SET key value condition expiry answer; SETNX key value; GETSET key value;
    SETEX key time value; PSETEX key time value; GETDEL key; GETEX key expiry; GETREV key; APPEND key value; STRLEN key;
    GETRANGE key int int; SETRANGE key int value; INCR key; DECR key; INCRBY key int; DECRBY key int; INCRBYFLOAT key value;
    MGET keys; MSET key value key value; MSETNX key value key value; TYPE key; DEL keys; UNLINK keys; EXISTS keys; TOUCH keys;
    RENAME key key; RENAMENX key key; COPY key key; COPY key key DB int REPLACE; OBJECT ENCODING key; MEMORY USAGE key;
    EXPIRE key time when; PEXPIRE key time when; EXPIREAT key time when; PEXPIREAT key time when; TTL key; PTTL key;
    EXPIRETIME key; PEXPIRETIME key; PERSIST key; SET doc json; JGET doc path; JSET doc path json; JDEL doc path;
    JINCR doc path int; VADD set vector element; VADD set vector element SETATTR json; VADD set vector element NOQUANT;
    VREM set element; VSETATTR set element json; VCARD set; VDIM set; VEMB set element; VEMB set element RAW;
    VGETATTR set element; VISMEMBER set element; SETX key condition expiry VALUE value`.split(';'),
  scan: `SCAN 0 scanned scanned; KEYS pattern; RANDOMKEY; RANGE a z; RANGE key key LIMIT int REVERSE; DBSIZE; LIST BUCKETS;
    VSIM set vector similar similar; VSIM set ELE element similar; VINFO set; VLINKS set element; VRANDMEMBER set int;
    VRANGE set - + int; VSEARCH i K int VECTOR int int int; VINDEX INFO i; VINDEX LIST`.split(';'),
  rare: `FLUSHDB; FLUSHALL; DROP BUCKET bucket; VINDEX DROP i; VINDEX CREATE i PREFIX j PATH e DIM 3; FLUSH; MERGE; RESET;
    ACL SETUSER u on >p rule rule rule; ACL SETUSER u on >p ~* +@all rule; AUTH u p; AUTH u wrong; ACL LIST; ACL GETUSER u;
    ACL WHOAMI; ACL CAT category; COMMAND; COMMAND DOCS; COMMAND COUNT; HELLO 2; HELLO 3; ERRORS CODES; ERRORS PLAIN; ROLE;
    CONSISTENCY STALE; CONSISTENCY LINEARIZABLE; CONSISTENCY; MEMBER LIST; CLUSTER KEYSLOT key; WAIT 0 1; READONLY;
    CLIENT SETNAME key; CLIENT GETNAME; SCRIPT LOAD script; SESSION OPEN; SESSION CLOSE session; TIME`.split(
    ';',
  ),
  other:
    `USE bucket; SELECT 0; SELECT int; WATCH keys; UNWATCH; DISCARD; EXEC; PING; ECHO value; COMMAND INFO verb;
    COMMAND DOCS verb; COMMAND GETKEYS point; READ STALE point; READ LEASE scan; FEED int; FEED session LIMIT int; rare; rare;
    rare; rare`.split(';'),
  command: [
    ...Array.from({ length: 10 }, () => 'point'),
    ...'scan; scan; other; other; EVAL script 0 point; EVAL_RO script 0 point; EVAL script 0 scan'.split(';'),
    'SESSION DO session int point',
    'TXN IF guard THEN point ELSE point',
  ],
};

/** @param session The latest number that the node answered to SESSION OPEN. */
export function drawExchange(random: SimRandom, session: string): string {
  const expand = (template: string): string[] =>
    template
      .split(/\s+/)
      .filter((word) => word !== '')
      .flatMap((word) => {
        if (word === 'session') return [session];
        // These choices are final: `set` and `script` are words of their own in them.
        if (word === 'verb' || word === 'script') return [random.pick(CHOICES[word])];
        return Object.hasOwn(CHOICES, word) ? expand(random.pick(CHOICES[word])) : [word];
      });
  const commands = Array.from({ length: random.pick([1, 1, 2, 5]) }, () => {
    const words = expand('command');
    if (random.chance(60))
      words.splice(random.between(1, words.length), random.below(2), ...expand(random.pick(['', 'value'])));
    return words;
  });
  if (random.chance(100)) commands.splice(0, commands.length, ['MULTI'], ...commands, ['EXEC']);
  const isText = random.chance(250);
  return commands.map((words) => (isText ? `${words.join(' ')}\r\n` : encode(words))).join('');
}

function encode(words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`;
}
