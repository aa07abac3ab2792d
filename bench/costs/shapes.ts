/**
 * A **shape** is one typical use of a command, on the keys of `data.ts`. Each line has one. Where a command uses something up, a
 * second one puts it back, and both count.
 *
 * | word | stands for |
 * |---|---|
 * | `$key`, `$member`, `$index` | a random one of the strings; of a collection's members; of its positions |
 * | `$id`, `$bit`, `$middle` | a random entry of the stream; a random bit of the bitmap; the member in the middle |
 * | `$new`, `$count`, `$own` | a name, and a number, that are new in each round; a key of this connection |
 * | `$value`, `$vector` | 50 bytes; the arguments of a random vector |
 * | `$later`, `$laterMs` | a time in a day |
 * | `a,b*50` | these words, 50 times |
 * | any other | its row in `TEXTS` or `PREPARED` of `data.ts` |
 */

import { FILTERS_AND_SKETCHES, SERIES } from './sketch_shapes.ts';

export interface Shape {
  readonly name: string;
  readonly commands: readonly (readonly string[])[];
  /** Its connection cannot run beside others, or ends. */
  readonly isLone: boolean;
  /** For a shape that needs Redis' modules: what a Redis without them runs in place of each command. */
  readonly standIn?: readonly string[];
}

const STRINGS = `
  GET $key
  SET $key $value
  SET with an expiry: SET $own $value EX 1000
  SETX $key VALUE $value
  SETNX $new $value
  GETSET $key $value
  SETEX $own 1000 $value
  PSETEX $own 1000000 $value
  GETDEL $own; SET $own $value
  GETEX $key PERSIST
  GETREV $key
  APPEND to a growing string: APPEND growing $value
  APPEND $new $value
  STRLEN long
  GETRANGE long 1000 1099
  SUBSTR long 100 200
  SETRANGE long $index $value
  INCR counter
  DECR counter
  INCRBY counter 5
  DECRBY counter 5
  INCRBYFLOAT float 0.5
  MGET $key $key $key $key $key $key $key $key $key $key
  MSET $key $value $key $value $key $value $key $value $key $value
  MSETNX $new $value $new:2 $value
  MSETEX 2 $own $value $own:2 $value EX 1000
  DIGEST $key
  DELEX $own IFEQ $value; SET $own $value
  LCS $key $key
  SETBIT bitmap $bit 1
  GETBIT bitmap $bit
  BITCOUNT bitmap
  BITPOS bitmap 1
  BITOP AND $own:bits bitmap bitmap:2
  BITFIELD bitmap:2 INCRBY u8 #$index 1
  BITFIELD_RO bitmap GET u8 #$index
  PFADD visitors:3 $new
  PFCOUNT visitors
  PFCOUNT of two: PFCOUNT visitors visitors:2
  PFMERGE visitors:4 visitors visitors:2`;

const KEYS = `
  TYPE $key
  DEL $own; SET $own $value
  UNLINK $own; SET $own $value
  EXISTS $key
  TOUCH $key
  RENAME: SET $own $value; RENAME $own $own:2
  RENAMENX: SET $own $value; RENAMENX $own $new
  COPY hash:small $own:copy REPLACE
  MOVE: SET $new $value; MOVE $new 1
  OBJECT ENCODING hash
  MEMORY USAGE hash
  EXPIRE timed 100000
  PEXPIRE timed 100000000
  EXPIREAT timed $later
  PEXPIREAT timed $laterMs
  TTL timed
  PTTL timed
  EXPIRETIME timed
  PEXPIRETIME timed
  PERSIST $key
  SCAN 0 COUNT 100
  SCAN with a pattern: SCAN 0 MATCH *7 COUNT 100
  KEYS key:12*
  RANDOMKEY
  RANGE $key + LIMIT 100
  FEED $revision LIMIT 10
  DBSIZE
  LIST BUCKETS
  SORT list ALPHA LIMIT 0 10
  SORT_RO set:small ALPHA
  DUMP hash:small
  EXPORT hash:small 2
  RESTORE $own:restored 0 $dump REPLACE
  RESTORE-ASKING $own:restored 0 $dump REPLACE`;

const HASHES = `
  HSET hash $member $value
  HMSET hash $member $value $member $value $member $value
  HSETNX hash $member $value
  HDEL hash $own; HSET hash $own $value
  HINCRBY hash counter 1
  HINCRBYFLOAT hash float 0.5
  HGET hash $member
  HEXISTS hash $member
  HSTRLEN hash $member
  HMGET hash $member $member $member $member $member
  HLEN hash
  HGETALL hash
  HGETALL of ten: HGETALL hash:small
  HKEYS hash
  HVALS hash
  HSCAN hash 0 COUNT 100
  HRANDFIELD hash 5
  HEXPIRE hash:timed 100000 FIELDS 1 $member
  HPEXPIRE hash:timed 100000000 FIELDS 1 $member
  HEXPIREAT hash:timed $later FIELDS 1 $member
  HPEXPIREAT hash:timed $laterMs FIELDS 1 $member
  HTTL hash:timed FIELDS 1 $member
  HPTTL hash:timed FIELDS 1 $member
  HEXPIRETIME hash:timed FIELDS 1 $member
  HPEXPIRETIME hash:timed FIELDS 1 $member
  HPERSIST hash:timed FIELDS 1 $member
  HGETEX hash:timed EX 100000 FIELDS 1 $member
  HSETEX hash:timed EX 100000 FIELDS 1 $member $value
  HGETDEL hash FIELDS 1 $own; HSET hash $own $value`;

const LISTS = `
  LPUSH $own:list $value
  RPUSH $own:list $value
  LPUSHX $own:list $value
  RPUSHX $own:list $value
  LPOP queue; RPUSH queue $value
  RPOP queue; LPUSH queue $value
  BLPOP queue 1; RPUSH queue $value
  BRPOP queue 1; LPUSH queue $value
  LMPOP 1 queue LEFT; RPUSH queue $value
  BLMPOP 1 1 queue LEFT; RPUSH queue $value
  LMOVE queue queue LEFT RIGHT
  BLMOVE queue queue LEFT RIGHT 1
  RPOPLPUSH queue queue
  BRPOPLPUSH queue queue 1
  LLEN list
  LINDEX list $index
  LRANGE list 0 99
  LPOS list $member
  LSET queue 50 $value
  LINSERT list BEFORE $middle $own; LREM list 1 $own
  LREM: RPUSH list $own; LREM list -1 $own
  LTRIM capped 0 99; LPUSH capped $value`;

const SETS = `
  SADD $own:set $new
  SREM set $own; SADD set $own
  SPOP pool; SADD pool $new
  SMOVE pool:2 pool:3 $own; SADD pool:2 $own
  SCARD set
  SISMEMBER set $member
  SMISMEMBER set $member $member $member $member $member
  SMEMBERS set
  SSCAN set 0 COUNT 100
  SRANDMEMBER set
  SUNION set set:small
  SINTER set set:small
  SDIFF set:small set
  SUNIONSTORE $own:stored set set:small
  SINTERSTORE $own:stored set set:small
  SDIFFSTORE $own:stored set:small set
  SINTERCARD 2 set set:2`;

const SORTED_SETS = `
  ZADD scores $index $member
  ZINCRBY scores 1 $member
  ZREM scores $own; ZADD scores $index $own
  ZCARD zset
  ZSCORE zset $member
  ZMSCORE zset $member $member $member $member $member
  ZRANK zset $member
  ZREVRANK zset $member
  ZRANDMEMBER zset
  ZSCAN zset 0 COUNT 100
  ZRANGE zset 0 99 WITHSCORES
  ZREVRANGE zset 0 9 WITHSCORES
  ZRANGEBYSCORE zset $index +inf LIMIT 0 10
  ZREVRANGEBYSCORE zset $index -inf LIMIT 0 10
  ZRANGEBYLEX words [$member + LIMIT 0 10
  ZREVRANGEBYLEX words [$member - LIMIT 0 10
  ZRANGESTORE $own:stored zset 0 9
  ZCOUNT zset $index +inf
  ZLEXCOUNT words [$member +
  ZREMRANGEBYRANK scores 0 0; ZADD scores $index $new
  ZREMRANGEBYSCORE zset -inf -1; ZADD zset -1 $own
  ZREMRANGEBYLEX words [$own [$own; ZADD words 0 $own
  ZPOPMIN scores; ZADD scores $index $new
  ZPOPMAX scores; ZADD scores $index $new
  BZPOPMIN scores 1; ZADD scores $index $new
  BZPOPMAX scores 1; ZADD scores $index $new
  ZMPOP 1 scores MIN; ZADD scores $index $new
  BZMPOP 1 1 scores MIN; ZADD scores $index $new
  ZUNION 2 zset zset:small
  ZINTER 2 zset zset:small
  ZDIFF 2 zset:small zset
  ZUNIONSTORE $own:stored 2 zset zset:small
  ZINTERSTORE $own:stored 2 zset zset:small
  ZDIFFSTORE $own:stored 2 zset:small zset
  ZINTERCARD 2 zset zset:small
  GEOADD places:2 13.$index 52.$index $member
  GEOPOS places $member
  GEOHASH places $member
  GEODIST places $member $member
  GEOSEARCH places FROMMEMBER $member BYRADIUS 2 km ASC
  GEORADIUS places 13.5 52.5 2 km
  GEORADIUS_RO places 13.5 52.5 2 km
  GEORADIUSBYMEMBER places $member 2 km
  GEORADIUSBYMEMBER_RO places $member 2 km
  GEOSEARCHSTORE $own:stored places FROMMEMBER $member BYRADIUS 2 km`;

const STREAMS = `
  XADD events * field $value
  XADD with a limit: XADD events:capped MAXLEN ~ 1000 * field $value
  XTRIM events:capped MAXLEN 1000; XADD events:capped * field $value
  XDEL: XADD $own:stream 1-$count field $value; XDEL $own:stream 1-$count
  XDELEX: XADD $own:stream 1-$count field $value; XDELEX $own:stream IDS 1 1-$count
  XSETID stream 2-0
  XLEN stream
  XRANGE stream $id + COUNT 10
  XREVRANGE stream + - COUNT 10
  XREAD COUNT 10 STREAMS stream $id
  XREADGROUP GROUP workers $own COUNT 1 STREAMS work >; XADD work * field $value
  XGROUP CREATECONSUMER stream group $own; XGROUP DELCONSUMER stream group $own
  XACK stream acking $id; XCLAIM stream acking $own 0 $id FORCE JUSTID
  XPENDING stream group
  XCLAIM stream group claimer 0 $id
  XAUTOCLAIM stream group claimer 0 $id COUNT 10
  XINFO STREAM stream
  XACKDEL work workers IDS 1 1-1
  XNACK stream group FAIL IDS 1 $id
  XCFGSET stream IDMP-MAXSIZE 100
  XIDMPRECORD stream producer $new $id`;

const DOCUMENTS = `
  JGET document name
  JSET document name "other"
  JDEL document extra; JSET document extra 1
  JINCR document count 1
  JSON.GET document $.items[$index]
  JSON.GET of all: JSON.GET document
  JSON.MGET document document $.name
  JSON.TYPE document $.items
  JSON.STRLEN document $.name
  JSON.ARRLEN document $.items
  JSON.OBJLEN document $
  JSON.OBJKEYS document $
  JSON.RESP document $.items[0]
  JSON.ARRINDEX document $.tags "b"
  JSON.DEBUG MEMORY document $.name
  JSON.SET document $.items[$index].n 1
  JSON.MERGE document $.items[$index] {"n":2}
  JSON.MSET document $.name "a" document $.count 1
  JSON.NUMINCRBY document $.count 1
  JSON.NUMMULTBY document $.count 1
  JSON.NUMPOWBY document $.count 1
  JSON.TOGGLE document $.flag
  JSON.STRAPPEND document $.name "a"; JSON.SET document $.name "a"
  JSON.ARRAPPEND document $.tags "c"; JSON.ARRPOP document $.tags
  JSON.ARRINSERT document $.tags 0 "c"; JSON.ARRTRIM document $.tags 0 2
  JSON.DEL document $.extra; JSON.SET document $.extra 1
  JSON.FORGET document $.extra; JSON.SET document $.extra 1
  JSON.CLEAR document $.count`;

const VECTORS = `
  VADD vectors:2 $vector $new
  VREM vectors $own; VADD vectors $vector $own
  VSETATTR vectors $member {"n":1}
  VSIM vectors $vector
  VCARD vectors
  VDIM vectors
  VEMB vectors $member
  VGETATTR vectors $member
  VISMEMBER vectors $member
  VINFO vectors
  VLINKS vectors $member
  VRANDMEMBER vectors
  VRANGE vectors [$member + 10
  VPROJECT: VADD $new $vector one; VPROJECT $new 64
  VINDEX INFO index
  VSEARCH index VECTOR [1,2,3,4]`;

const SEARCH = `
  FT.SEARCH by a tag: FT.SEARCH products @code:{$index}
  FT.SEARCH by a word: FT.SEARCH products word$index
  FT.AGGREGATE products @code:{$index} GROUPBY 1 @colour REDUCE COUNT 0
  FT.CURSOR DEL products 1
  FT.TAGVALS products colour
  FT.HYBRID products SEARCH word$index VSIM @at $parameter PARAMS 2 point abcd
  FT.INFO products
  FT.EXPLAIN products word$index
  FT.EXPLAINCLI products word$index
  FT.DEL products $own; SET $own $value
  FT._LIST
  FT.SEARCH with highlights: FT.SEARCH products word$index HIGHLIGHT SUMMARIZE
  FT.SYNUPDATE products shades colour color
  FT.SYNDUMP products
  FT.SUGADD suggestions $member 1 INCR
  FT.SUGDEL suggestions $own; FT.SUGADD suggestions $own 1
  FT.SUGGET suggestions m
  FT.SUGGET with a mistake: FT.SUGGET suggestions $member FUZZY
  FT.SUGLEN suggestions
  FT.SUGRANGE suggestions $member 10
  FT.CREATE $own PREFIX 1 none: SCHEMA a TAG; FT.ALTER $own SCHEMA ADD b TAG; FT.DROPINDEX $own
  FT.ALIASADD $own products; FT.ALIASUPDATE $own products; FT.ALIASDEL $own`;

const TRANSACTIONS = `
  MULTI; INCR counter; SET $key $value; EXEC
  DISCARD: MULTI; INCR counter; DISCARD
  WATCH $own; GET $own; MULTI; SET $own $value; EXEC
  UNWATCH: WATCH $key; UNWATCH
  TXN IF EXISTS $key THEN 3 SET $own $value
  SESSION OPEN PX 1000
  EVAL $limiter 1 $own:limit 60
  EVALSHA $limiterDigest 1 $own:limit 60
  EVAL_RO $reader 1 $key
  EVALSHA_RO $readerDigest 1 $key
  FCALL lone 1 $own:limit
  FCALL in a library of 100: FCALL one_of_100 1 $own:limit
  FCALL_RO reader 1 $key
  SCRIPT LOAD $limiter
  FUNCTION LIST LIBRARYNAME lone`;

const CONNECTION_AND_NODE = `
  PING
  ECHO $value
  HELLO 2
  AUTH app secret
  CLIENT SETNAME $own
  CLIENT LIST: CLIENT LIST
  RESET
  SELECT 0
  USE default
  READ STALE GET $key
  CONSISTENCY LINEARIZABLE
  ERRORS PLAIN
  READONLY
  READWRITE
  ASKING
  WAIT 0 0
  WAITAOF 1 0 0
  MEMBER LIST
  CLUSTER KEYSLOT $key
  SHARD LIST
  SENTINEL MASTERS
  INFO
  INFO of one section: INFO memory
  ROLE
  TIME
  LASTSAVE
  SLOWLOG GET 10
  LATENCY LATEST
  TRAFFIC KEYS
  CONFIG GET maxmemory
  ACL WHOAMI
  MODULE LIST
  COMMAND INFO GET
  COMMAND DOCS: COMMAND DOCS
  PUBLISH channel $value
  SPUBLISH channel $value
  SUBSCRIBE $own; UNSUBSCRIBE $own
  PSUBSCRIBE $own*; PUNSUBSCRIBE $own*
  SSUBSCRIBE $own; SUNSUBSCRIBE $own
  PUBSUB NUMSUB channel`;

/** After the suites of Redis' own benchmarks, `redis/redis-benchmarks-specification`, where they differ from the shapes above. */
const WIDE = `
  MGET of 80: MGET $key*80
  MSET of 50: MSET $key,$value*50
  SET with GET: SET $key $value GET
  HSET of 20 fields: HSET $new $member,$value*20
  HMGET of 100: HMGET hash $member*100
  HEXPIRE of 5: HEXPIRE hash:timed 100000 FIELDS 5 $member*5
  SCAN of a type: SCAN 0 TYPE string
  LRANGE of all: LRANGE list 0 -1
  SMISMEMBER of 50: SMISMEMBER set $member*50
  SRANDMEMBER of 100: SRANDMEMBER set 100
  ZMSCORE of 50: ZMSCORE zset $member*50
  ZSCAN with a pattern: ZSCAN zset 0 MATCH *7 COUNT 100
  XREVRANGE of 100: XREVRANGE stream + - COUNT 100
  CLIENT INFO: CLIENT INFO
  INFO of everything: INFO everything`;

/** Each runs on one connection. They come last, since they rewrite or delete the data. */
const LONE = `
  MONITOR; RESET
  QUIT
  BACKUP KEEP - 1
  EXPORTS CLOSE 1 0
  UNDO BEGIN run; UNDO END run
  STANDBY $stateDigest $stateQuestion
  SUCCESSION ASK digest
  SAVE
  BGSAVE
  BGREWRITEAOF
  FLUSH: SET $own $value; FLUSH
  MERGE
  DROP: USE dropped; SET $own $value; DROP BUCKET dropped
  FLUSHDB: SELECT 2; SET $own $value; FLUSHDB
  FLUSHALL: SET $own $value; FLUSHALL`;

export const SHAPES: readonly Shape[] = [
  ...[
    STRINGS,
    KEYS,
    HASHES,
    LISTS,
    SETS,
    SORTED_SETS,
    STREAMS,
    DOCUMENTS,
    VECTORS,
    SEARCH,
    TRANSACTIONS,
    CONNECTION_AND_NODE,
    WIDE,
  ]
    .flatMap(linesOf)
    .map((line) => ({ ...parse(line), isLone: false })),
  ...ofModules(FILTERS_AND_SKETCHES, 'SETBIT bitmap $bit 1'),
  ...ofModules(SERIES, 'XADD $own:stream * value $index'),
  ...linesOf(LONE).map((line) => ({ ...parse(line), isLone: true })),
];

function ofModules(table: string, standIn: string): Shape[] {
  return linesOf(table).map((line) => ({ ...parse(line), isLone: false, standIn: standIn.split(' ') }));
}

function linesOf(table: string): string[] {
  return table.trim().split(/\s*\n\s*/);
}

/** A line without a name has that of its first command. */
function parse(line: string): Pick<Shape, 'name' | 'commands'> {
  const [, name, rest] = /^(?:([\w. ]+): )?(.*)$/.exec(line) ?? [];
  const commands = rest.split('; ').map((command) => command.split(' ').flatMap(repeat));
  return { name: name ?? commands[0][0], commands };
}

function repeat(word: string): string[] {
  const [, words, times] = /^(\$.*)\*(\d+)$/.exec(word) ?? [];
  return words === undefined ? [word] : Array.from({ length: Number(times) }, () => words.split(',')).flat();
}
