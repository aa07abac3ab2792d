/** Commands that Redis' manual or ours refuses, whatever the keys hold. They are written as in `syntax.ts`, and `K` and `L` are missing keys. */

import type { SimRandom } from '../../env/random.ts';
import { sealed, stringOf } from './commands/payloads.ts';
import { KEY_SLOTS, Syntax, type Words } from './syntax.ts';
import { parse } from './table.ts';

const SLOTS: Readonly<Record<string, readonly string[]>> = {
  /** No number. */
  x: ['x', '', '1 ', '1,5', 'nan', '--1'],
  /** No integer of 64 bits. */
  i: ['x', '', '1.5', '9223372036854775808'],
  /** No count from 0, and none from 1. */
  n: ['x', '-1', '1.5'],
  p: ['x', '-1', '0'],
  id: ['x', '1-x', '1-2-3', '', '18446744073709551616-0', '1-18446744073709551616'],
  json: [
    '',
    '{',
    '[1,]',
    '{"a"}',
    '{"a":1,}',
    'tru',
    '01',
    '1.',
    '1e',
    '"\\x"',
    '"\\u12"',
    '"a',
    '"\n"',
    '1 2',
    '"\xff"',
    `${'['.repeat(513)}${']'.repeat(513)}`,
  ],
  path: [
    '$[',
    '$.',
    '$[1',
    '$[a]',
    '$[1:2:0]',
    '$[?(@.a',
    '$[?(@==)]',
    '$[?(@=~1)]',
    '$[?(@=~"(")]',
    '$[?(@=~"(a{99}){99}")]',
    '$.a]',
    '$.\xff',
    `$[?${'!'.repeat(40)}@]`,
  ],
  lua: ['.a >', '(', '.a == "'],
  long: ['k'.repeat(65_537)],
  ranged: ['*'.repeat(2) + 'a'.repeat(1100)],
  payload: [sealed(`\0${stringOf('v')}\x09\0`)],
  spaced: ['a b', '\n'],
  query: [
    '(a',
    'a)',
    'a) b',
    'a ]',
    '@t:{a',
    '@t:{}',
    '@n:[1',
    '@n:[a b]',
    '@n:[1 2 3]',
    'a |',
    '"a',
    '%a',
    '@:a',
    '$missing',
    '@g:[0 0 1 what]',
    '@g:[200 0 1 m]',
    '@g:[0 0 -1 m]',
    ...['$slop: x', '$slop: -2', '$weight: -1', '$inorder: 2', '$what: 1', '$slop 1'].map(
      (attribute) => `(a b)=>{${attribute}}`,
    ),
    ...[
      '-1 @v $b',
      'x @v $b',
      '1 @v',
      '1 @v $b EF_RUNTIME 0',
      '1 @v $b EPSILON 1',
      '1 @v $b BATCH_SIZE 1',
      '1 @v $b WHAT 1',
      '1 @v $b EF_RUNTIME 1 EF_RUNTIME 1',
    ].map((knn) => `*=>[KNN ${knn}]`),
    ...[
      'HYBRID_POLICY what',
      'BATCH_SIZE 0',
      'HYBRID_POLICY ADHOC_BF BATCH_SIZE 1',
      'HYBRID_POLICY ADHOC_BF EF_RUNTIME 1',
    ].map((knn) => `a=>[KNN 1 @v $b ${knn}]`),
    '@v:[VECTOR_RANGE -1 $b]',
    '@v:[VECTOR_RANGE 1 $b]=>{$epsilon: 0}',
    '@v:[VECTOR_RANGE 1 $b]=>{$ef_runtime: 1}',
    '@s:[WHAT $b]',
  ],
  expression: [
    '',
    '1 +',
    '(1',
    '1)',
    '1 2',
    '"a',
    'what(1)',
    'abs()',
    'abs(1, 2)',
    'substr("a", 1)',
    '@',
    '1 = 1',
  ],
  b: ['b'],
  blob: ['$b'],
  field: ['@f'],
  label: ['a=b'],
  /** No share above 0 and below 1. */
  share: ['x', '0', '1', '-0.5', '2'],
};

const COMMON = syntaxesOf(`
SET K V (NX XX|EX 9 PX 9|KEEPTTL EX 9|EX 9 KEEPTTL|GET REV|NX IFEQ A|IFREV n|IFEQ|EX|WHAT|(EX|PX|EXAT|PXAT) p|EX 9223372036854775807)
(SETEX K p V|PSETEX K p V|SETX K NX V|SETX K WHAT VALUE V|MSET K V L|MSETNX K V L|MSET K V long V|GETEX K (EX p|PERSIST EX 9|EX|WHAT))
(INCRBY K i|DECRBY K i|INCRBYFLOAT K (x|INF)|GETRANGE K (0 i|i 0)|SETRANGE K (n|536870912) V|LCS K L (LEN IDX|WHAT|MINMATCHLEN i))
(EXPIRE K (9 NX GT|9 GT LT|9 WHAT|i|9223372036854775807)|COPY K (K|L DB n|L DB 16|L WHAT)|MOVE K (n|16)|MEMORY USAGE K (WHAT|SAMPLES x))
(SCAN (x|0 COUNT p|0 WHAT 1|0 MATCH|0 MATCH ranged)|KEYS ranged|RANGE - + (LIMIT p|LIMIT 10001|WHAT)|FLUSHDB WHAT|FLUSHALL WHAT|DROP WHAT B|DROP BUCKET spaced|USE spaced|LIST WHAT)
(FEED (x|$ LIMIT p|$ WAIT n|$ WAIT 60001|$ WHAT|$ PREFIX|99999999)|(HSCAN|SSCAN|ZSCAN) K (x|0 COUNT p|0 WHAT|0 MATCH ranged))
(SETBIT K (n 1|4294967296 1|0 2)|GETBIT K n|BITCOUNT K (0|0 i|0 1 WHAT)|BITPOS K (2|x|1 i|1 0 i|1 0 1 WHAT)|BITOP (WHAT K L|NOT K L L))
(BITFIELD K [GET I8 0|SET I8 0 1] (GET (U64|I65|I0|Z8) 0|GET I8 n|GET I8|SET I8 0 i|OVERFLOW WHAT|WHAT)|BITFIELD_RO K [GET I8 0] (SET|INCRBY) I8 0 1)
(HSET K F V G|HINCRBY K F i|HINCRBYFLOAT K F (x|INF)|HRANDFIELD K (i|1 WHAT|-9223372036854775808))
(HEXPIRE K (n FIELDS 1 F|9 WHAT FIELDS 1 F|9 FIELDS (p|2) F|9 NX XX FIELDS 1 F|99999999999999999 FIELDS 1 F)|HTTL K (WHAT 1|FIELDS 2) F)
(HGETEX K (EX n|EX 9 PX 9|WHAT) FIELDS 1 F|HSETEX K (FNX FXX|EX n|EX 9 KEEPTTL|WHAT) FIELDS 1 F V|HSETEX K FIELDS 2 F V)
(LPOP K n|LRANGE K 0 i|LTRIM K i 0|LREM K i V|LINSERT K WHAT A B|LMOVE K L (LEFT WHAT|WHAT LEFT)|LPOS K V (RANK (0|i)|COUNT n|MAXLEN n|WHAT 1|RANK))
(LMPOP (p K LEFT|2 K LEFT|1 K WHAT|1 K LEFT COUNT p|1 K LEFT WHAT 1)|BLPOP K (x|-1)|BLMOVE K L LEFT LEFT (x|-1)|BLMPOP (x|-1) 1 K LEFT)
(SPOP K n|SRANDMEMBER K i|(SINTERCARD|ZINTERCARD) (p K|2 K|1 K LIMIT n|1 K WHAT 1)|SORT K (LIMIT 0 i|LIMIT 0|BY|WHAT)|SORT_RO K STORE L)
(ZADD K ([1 N] x M|NX XX 1 M|NX GT 1 M|GT LT 1 M|INCR 1 M 2 N|1 M 2|NX CH)|ZINCRBY K x M|ZPOPMIN K n|ZMPOP 1 K WHAT|ZRANK K M WHAT|ZRANDMEMBER K (i|1 WHAT))
(ZRANGE K (0 i|0 1 LIMIT 0 1|0 Z BYSCORE|A B BYLEX|- + BYLEX WITHSCORES|0 1 BYSCORE LIMIT 0 i|0 1 WHAT)|ZCOUNT K Z 1|ZLEXCOUNT K - Z|ZRANGESTORE L K 0 1 WITHSCORES)
(ZUNION (p K|2 K|1 K WEIGHTS x|2 K L WEIGHTS 1|1 K AGGREGATE WHAT)|ZDIFF 1 K WEIGHTS 1|ZUNIONSTORE L 1 K WITHSCORES)
(GEOADD K ([1 1 N] (181 0|-181 0|0 86|0 -86|x 0) M|0 0 M 1|NX XX 0 0 M)|GEODIST K A B WHAT|GEORADIUS K (0 0 (x|-1) M|0 0 1 WHAT|200 0 1 M|0 0 1 M WITHDIST STORE L)|GEORADIUS_RO K 0 0 1 M STORE L)
GEOSEARCH K (FROMLONLAT 0 0 (BYBOX (-1 1 M|1 x M|1 1 WHAT)|ASC WITHDIST WITHHASH|BYRADIUS 1 M (ANY|COUNT p|BYBOX 1 1 M|FROMMEMBER A|WHAT))|BYRADIUS 1 M ASC WITHDIST)
(XADD K (id F V|0-0 F V|* F V G|MAXLEN n * F V|MINID id * F V|MAXLEN 1 LIMIT 1 * F V|MAXLEN ~ 1 LIMIT n * F V|MAXLEN 1 MINID 1 * F V)|XTRIM K (WHAT 1|MAXLEN n|LIMIT 1))
(XRANGE K (id +|- id|- + COUNT i|- + WHAT 1)|XSETID K (id|1 ENTRIESADDED n|1 MAXDELETEDID (id|2)|1 WHAT 1)|XINFO STREAM K (WHAT|FULL COUNT i|FULL WHAT 1))
(XREAD (COUNT i STREAMS K 0|BLOCK n STREAMS K 0|STREAMS K (id|>|L 0)|NOACK STREAMS K 0|GROUP G C STREAMS K 0|COUNT 1 WHAT)|XREADGROUP (GROUP G C STREAMS K ($|+|id)|COUNT 1 NOACK STREAMS K >))
(XGROUP (CREATE K G (id MKSTREAM|0 MKSTREAM WHAT|0 MKSTREAM ENTRIESREAD (i|-2))|SETID K G id|SETCONSUMER K G C x 0)|XPENDING K G (- +|IDLE i - + 1|id + 1|- + i))
(XCLAIM K G C (i 1|0 1 (IDLE i|TIME i|RETRYCOUNT i|LASTID id|WHAT))|XAUTOCLAIM K G C (i 0|0 id|0 0 COUNT p|0 0 WHAT))
(XCFGSET K (IDMP-DURATION (p|86401)|IDMP-MAXSIZE (p|10001)|WHAT 1)|XADD K (IDMP P I 1-1|IDMPAUTO P 1-1) F V|XDELEX K (WHAT IDS 1 1|IDS (p|2) 1|IDS 1 id)|XNACK K G (WHAT IDS 1 1|FAIL IDS 1 1 RETRYCOUNT n))
(MSETEX (p K V|2 K V|1 K V (NX XX|XX NX|EX p|EX 9 KEEPTTL|WHAT))|DELEX K (WHAT V|IFEQ))
(JSON.SET K $ json|JSET K $ json|JSON.MSET [L $ 1] K $ json)
(JSON.GET K path|JSON.MGET K path|JSON.DEL K path|JSON.GET K (INDENT|FORMAT STRINGS|long))
(JSON.SET K $ 1 (WHAT|NX XX|FPHA|FPHA WHAT|FORMAT BSON)|JSON.MERGE K $ 1 (NX|FORMAT)|JSON.MSET K $ 1 L|JSON.ARRPOP K ($ x|$ 1 2|FORMAT WHAT $|FORMAT EXPAND .)|JSON.ARRINDEX K $ 1 x)
VADD K (VALUES (p 1|2 1 x|3 1) E|FP32 ABC E|WHAT 1 E|REDUCE p VALUES 2 1 1 E|VALUES 1 1 E (WHAT|M p|EF p|METRIC WHAT|M|SETATTR))
(VSIM K (VALUES 1 1 (COUNT p|EF p|EPSILON x|FILTER-EF n|WHAT)|WHAT 1)|VRANGE K (A +|- + i)|VRANDMEMBER K i|VEMB K E WHAT|VINFO K (WHAT|RECALL EF p)|VPROJECT K p)
(VINDEX CREATE Z (PATH V DIM p|PATH V PREFIX P|DIM 3 PREFIX P|PATH V DIM 3 WHAT|ON spaced PATH V DIM 3)|VSEARCH Z (K p VECTOR 1|K 1|VECTOR x))
RESTORE K (0 P|n payload|0 payload (WHAT|IDLETIME n|FREQ (n|256)|IDLETIME 1 FREQ 1))
(CLIENT (SETNAME spaced|SETINFO WHAT V|KILL (ID p|TYPE WHAT|MAXAGE p|WHAT 1|ID 1 ID|NOWHERE:1)|LIST (WHAT|TYPE WHAT|ID x)|UNBLOCK (x|1 WHAT)|NO-EVICT WHAT)|HELLO (x|4|2 WHAT|2 SETNAME spaced))
CLIENT (TRACKING (WHAT|ON (WHAT|PREFIX A|BCAST OPTIN|OPTIN OPTOUT|REDIRECT (x|99999)))|CACHING WHAT)
(CONFIG SET (WHAT 1|PORT 1|MAXCLIENTS p|LOGLEVEL WHAT|TIMEOUT 0 PORT|TIMEOUT 0 NOTIFY-KEYSPACE-EVENTS A|NOTIFY-KEYSPACE-EVENTS ?)|SLOWLOG GET (x|-2)|TRAFFIC (KEYS|BIGKEYS) p|LATENCY GRAPH WHAT)
(WAIT (n 0|0 n)|WAITAOF (2 0 0|0 n 0)|CLUSTER REPLICAS WHAT|SENTINEL (WHAT|FAILOVER M)|SCRIPT (FLUSH WHAT|LOAD lua)|EVAL (lua 0|V n|V 2 K))
(ACL (CAT WHAT|GENPASS p|LOG n|SETUSER (spaced|U WHAT)|DRYRUN NOBODY GET K)|FUNCTION (LOAD [WHAT] V|RESTORE P [WHAT]|FLUSH WHAT|LIST (WHAT|LIBRARYNAME ranged))|FCALL WHAT 0)
(SHARD (SPLIT (AT (p|16384)|INTO (p|1|1025)|WHAT 1|x)|SET (WHAT 1|REPLICAS (p|9)|DEAD-MS n)|MOVE (x 1 2|0 9 1|0 1 9))|MEMBER (DRAIN (9|1 WHAT)|CANSTOP (p|9)|TRANSFER 9|PROMOTE 9|REMOVE x|ADD NOWHERE))
BACKUP (HOLD [x]|(READ|HASH) (1 0 1|x 0 1)|MARK (n|251)|CONFIRM [WHAT]|CUT (n|251|0 x)|REPORT (n|1 1)|LOG WHAT (1|1 1 1|x 1 1)|KEEP WHAT [x])
(MERGE ALL|QUIT NOW|SELECT 16|SESSION (BEGIN|DO 1 1 GET K|OPEN PX p)|READ (STALE SET K V|SOON GET K)|EXEC|DISCARD|(SUBSCRIBE|PUBSUB NUMSUB) long|PUBLISH long M)
TXN (GET K|IF (EXISTS K OR EXISTS L|VALUE K < V|REV K = -1) THEN 3 SET K V|IF THEN 2 GET K|THEN (0|3) GET K|THEN 3 SET K V (1 MULTI|2 KEYS *|ELSE 2 GET K ELSE 2 GET K))`);

/** By the name of their family. `Z` is a missing index. */
const OWN: Readonly<Record<string, readonly Syntax[]>> = {
  search: syntaxesOf(`
FT.CREATE Z (ON WHAT|PREFIX (n|9) A|FILTER expression|LANGUAGE WHAT|SCORE (Z|-1|1.5)|STOPWORDS n|INDEXALL WHAT|TEMPORARY 1|NOFIELDS MAXTEXTFIELDS|WHAT) SCHEMA F TAG
FT.CREATE Z SCHEMA [G TAG] F (WHAT|TEXT (WEIGHT (Z|-1)|PHONETIC WHAT|CASESENSITIVE)|TAG (SEPARATOR AB|NOSTEM|F TEXT)|NUMERIC (NOINDEX INDEXMISSING|INDEXEMPTY)|GEOSHAPE WHAT)
FT.CREATE Z SCHEMA F VECTOR (WHAT 0|FLAT (n|5 TYPE FLOAT32 DIM 3 DISTANCE_METRIC|#(TYPE (WHAT DIM 3|FLOAT32 DIM (p|99999999)) DISTANCE_METRIC L2|TYPE FLOAT32 DIM 3 [DISTANCE_METRIC (WHAT|L2 M 4)]|(DIM 3|TYPE INT8) DISTANCE_METRIC IP)))
FT.CREATE Z SCHEMA F VECTOR (HNSW #(TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2 ((M|EF_CONSTRUCTION|EF_RUNTIME) (n|99999999)|EPSILON Z))|SVS-VAMANA #(DIM 3 DISTANCE_METRIC L2 TYPE (INT8|FLOAT32 (COMPRESSION (WHAT|LVQ8 TRAINING_THRESHOLD 1023)|TRAINING_THRESHOLD 1024|REDUCE 2))))
(FT.CREATE Z ON JSON SCHEMA path AS F TAG|FT.ALTER Z (SCHEMA WHAT F TAG|SCHEMA ADD F WHAT)|FT.DROPINDEX Z WHAT|FT.CURSOR READ Z (x|1))
(FT.SEARCH|FT.AGGREGATE|FT.EXPLAIN) Z query PARAMS 2 b V DIALECT 2
(FT.SEARCH|FT.AGGREGATE|FT.EXPLAIN) Z query PARAMS 2 b V DIALECT 2
(FT.SEARCH|FT.AGGREGATE) Z * (LIMIT (n 1|0 n|1 0|1000001 1|0)|DIALECT (p|5)|(SCORER|EXPANDER|LANGUAGE|FORMAT) WHAT|SLOP (i|-2)|TIMEOUT n|BM25STD_TANH_FACTOR (p|10001)|PARAMS (1 A|4 A B A B|2 A B PARAMS 2 C D)|FORMAT EXPAND DIALECT 2|WHAT)
FT.SEARCH Z * (LIMIT 0 1000001|SORTBY F (SORTBY G|MAX 1)|RETURN (n|2 F|2 F AS|3 F AS AS)|EXPLAINSCORE|ADDSCORES|FILTER F (Z 1|1 Z|1)|GEOFILTER F (0 0 1 WHAT|Z 0 1 M|0 0 1)|INKEYS (n|2 K)|SUMMARIZE (FRAGS|LEN) n|HIGHLIGHT TAGS A)
FT.AGGREGATE Z * (APPLY expression AS A|FILTER expression|LOAD (n|2 field)|SORTBY (n|1 field MAX n)|HIGHLIGHT|WITHCURSOR (COUNT|MAXIDLE) n|GROUPBY (n|2 field|1 field REDUCE (WHAT 0|COUNT 1 field|SUM 0|QUANTILE (1 field|2 field (Z|-1|1.5))|RANDOM_SAMPLE 2 field n)))
FT.HYBRID Z SEARCH * VSIM field blob (KNN (2 K p|1 K|4 K 1 K 1|2 WHAT 1|2 SHARD_K_RATIO (0|2))|RANGE (0|2 RADIUS (Z|-1))|FILTER 3 * POLICY WHAT|COMBINE (WHAT|RRF 2 (WINDOW p|CONSTANT -1|ALPHA 1)|LINEAR 2 (ALPHA|BETA) 1|RRF 0 COMBINE RRF 0)|DIALECT 2|WITHCURSOR|NOSORT SORTBY 1 field) PARAMS 2 b V`),
  suggestions: syntaxesOf(
    '(FT.SUGADD K V (Z|1 WHAT|1 PAYLOAD)|FT.SUGADD K long 1|FT.SUGGET K V (MAX p|WHAT)|FT.SUGRANGE K V n)',
  ),
  series: syntaxesOf(`
(TS.CREATE K|TS.ADD K 1 1|TS.INCRBY K 1) (RETENTION n|CHUNK_SIZE (p|40|49|1048584)|ENCODING WHAT|DUPLICATE_POLICY WHAT|IGNORE (n 1|1 (x|-1)))
(TS.ADD K (n 1|9007199254740992 1|1 Z|1 1 ON_DUPLICATE WHAT)|TS.INCRBY K (Z|1 TIMESTAMP n)|TS.MADD K 1 1 L|TS.DEL K (Z 1|1 Z)|TS.CREATERULE K (K AGGREGATION SUM 1|L AGGREGATION (WHAT 1|SUM p|SUM 1 n)))
(TS.RANGE|TS.REVRANGE) K (Z +|- Z|- + (COUNT p|AGGREGATION (WHAT 1|SUM p|SUM 1 BUCKETTIMESTAMP WHAT)|ALIGN (1|(Z|-|+) AGGREGATION SUM 1)|FILTER_BY_VALUE (Z 1|1 Z|1)|FILTER_BY_TS Z))
(TS.QUERYINDEX (A|A=|A!=B)|TS.MGET (FILTER (A|A=)|WITHLABELS SELECTED_LABELS A FILTER label)|TS.MRANGE - + (COUNT 1|FILTER label GROUPBY A (REDUCE (WHAT|FIRST|TWA)|WHAT SUM)))`),
  bloom: syntaxesOf(
    '(BF.RESERVE K (share 10|0.1 (p|1073741825)|0.1 10 (EXPANSION n|EXPANSION 2 NONSCALING))|BF.INSERT K (CAPACITY p|ERROR share|WHAT) ITEMS V|BF.SCANDUMP K i)',
  ),
  cuckoo: syntaxesOf(
    '(CF.RESERVE K (p|100 (BUCKETSIZE (p|256)|MAXITERATIONS (p|65536)|EXPANSION (n|32769)))|CF.INSERT K (CAPACITY p|WHAT) ITEMS V)',
  ),
  'count-min': syntaxesOf(
    '(CMS.INITBYDIM K (p 1|1 p|1 1025|2147483648 2)|CMS.INITBYPROB K (share 0.1|0.1 share)|CMS.INCRBY K V (i|1 W)|CMS.MERGE K (p L|2 L|1 L WEIGHTS (i|1 1)))',
  ),
  'top-k': syntaxesOf(
    '(TOPK.RESERVE K (p|100001|1 (p 1 0.5|1 p 0.5|1 1025 0.5|1 1 (x|0|2)|1))|TOPK.INCRBY K V (n|1 W)|TOPK.LIST K WHAT)',
  ),
  't-digest': syntaxesOf(
    '(TDIGEST.CREATE K (COMPRESSION (p|50001)|WHAT 1)|TDIGEST.ADD K (x|INF)|TDIGEST.QUANTILE K (x|-1|2)|TDIGEST.BYRANK K n|TDIGEST.TRIMMED_MEAN K (x 1|0 2|0.5 0.5)|TDIGEST.MERGE K (p L|2 L|1 L (WHAT|COMPRESSION p)))',
  ),
};
const ALL = [...COMMON, ...Object.values(OWN).flat()];
const OWN_PERMILLE = 700;

/** @param family The name of the one whose mistakes are preferred. */
export function drawMistake(random: SimRandom, family = ''): Words {
  const syntax = random.pick(family in OWN && random.chance(OWN_PERMILLE) ? OWN[family] : ALL);
  return syntax.draw({ random, word: (slot) => random.pick(SLOTS[slot]), repeats: () => 1 });
}

function syntaxesOf(lines: string): Syntax[] {
  return lines
    .trim()
    .split('\n')
    .map((line) => new Syntax(line));
}

/** The command with one of its keys made too long, or null if it names none. */
export function withLongKey(words: Words, random: SimRandom): Words | null {
  const places = parse(words).args.list.flatMap(({ slot }, at) => (KEY_SLOTS.has(slot) ? at : []));
  return places.length === 0 ? null : words.with(random.pick(places), SLOTS.long[0]);
}
