/**
 * What to use instead of the Redis commands that are missing on purpose. They stay out of the command table, and their errors
 * still begin with `unknown command`, because libraries detect features by either.
 */

const ADVICE: readonly (readonly [commands: readonly string[], advice: string])[] = [
  [
    ['REPLICAOF', 'SLAVEOF'],
    "add a node with 'envelopedb node --join', or follow a Redis with 'envelopedb import --follow'",
  ],
  [
    ['SYNC', 'PSYNC', 'REPLCONF'],
    "copy the data with 'envelopedb backup' or 'envelopedb export', and follow changes with FEED",
  ],
  [subcommands('BACKUP', 'START STATUS LIST SEAL ABORT CLEANUP'), "use 'envelopedb backup'"],
  [['MIGRATE'], "use DUMP and RESTORE, or 'envelopedb export'"],
  [
    ['FAILOVER', 'CLUSTER FAILOVER', 'CLIENT PAUSE', 'CLIENT UNPAUSE'],
    'MEMBER TRANSFER chooses another leader, and writes wait for it by themselves',
  ],
  [['SHUTDOWN'], "ask MEMBER CANSTOP, then send SIGTERM to the node's process"],
  [['SWAPDB'], 'let the clients SELECT the other database, or MOVE the keys'],
  [['DEBUG', 'FT.DEBUG', '_FT.DEBUG'], "see INFO, MEMORY USAGE and 'envelopedb inspect'"],
  [['CONFIG REWRITE'], 'put lasting settings into the file of --config'],
  [['CONFIG RESETSTAT'], 'counters run from the start of the node; compare two readings of INFO'],
  [['ACL SAVE', 'ACL LOAD'], 'ACL SETUSER stores a user for the whole cluster, and ACL LIST shows all'],
  [['CLIENT REPLY'], 'send a pipeline, and discard its replies'],
  [['SCRIPT DEBUG'], 'a script that raises an error writes nothing, so end a trial run with error()'],
  [
    ['MODULE LOAD', 'MODULE LOADEX', 'MODULE UNLOAD'],
    'JSON, search, vector sets, filters, sketches and time series are built in; add code with FUNCTION LOAD',
  ],
  [
    ['MEMORY STATS', 'MEMORY DOCTOR', 'MEMORY MALLOC-STATS', 'MEMORY PURGE'],
    'see INFO memory and TRAFFIC BIGKEYS',
  ],
  [['OBJECT IDLETIME', 'OBJECT REFCOUNT'], 'nothing is evicted or shared; OBJECT FREQ shows recent use'],
  [['CLUSTER MEET', 'CLUSTER REPLICATE'], "add a node with 'envelopedb node --join'"],
  [['CLUSTER FORGET', 'CLUSTER RESET'], "remove a node with 'envelopedb member remove'"],
  [
    ['CLUSTER COUNTKEYSINSLOT', 'CLUSTER GETKEYSINSLOT'],
    'SHARD LIST shows sizes, and SHARD MOVE moves whole shards',
  ],
  [
    [
      ...subcommands(
        'CLUSTER',
        'ADDSLOTS ADDSLOTSRANGE DELSLOTS DELSLOTSRANGE FLUSHSLOTS SETSLOT MIGRATION SYNCSLOTS',
      ),
      'TRIMSLOTS',
    ],
    'SHARD SPLIT, SHARD MOVE and SHARD REBALANCE place the slots',
  ],
  [
    [
      ...subcommands('CLUSTER', 'BUMPEPOCH SET-CONFIG-EPOCH SAVECONFIG'),
      ...words(
        'TIMESERIES.CLUSTERSET TIMESERIES.REFRESHCLUSTER SEARCH.CLUSTERSET SEARCH.CLUSTERREFRESH SEARCH.CLUSTERINFO',
      ),
    ],
    'the nodes store the layout and agree on it by themselves; SHARD LIST shows it',
  ],
  [['CLUSTER SLAVES'], 'use CLUSTER REPLICAS'],
  [['CLUSTER SLOT-STATS'], 'use TRAFFIC SLOTS'],
  [['HOTKEYS'], 'use TRAFFIC KEYS'],
  [['CLUSTER LINKS', 'CLUSTER COUNT-FAILURE-REPORTS'], 'INFO names the unreachable members'],
  [
    ['FT.SPELLCHECK', 'FT.DICTADD', 'FT.DICTDEL', 'FT.DICTDUMP'],
    'spelling is left out; search for similar words, such as %helo%',
  ],
  [['FT.SYNADD'], 'use FT.SYNUPDATE'],
  [
    ['FT.ADD', 'FT.ADDHASH', 'FT.SAFEADD', 'FT.GET', 'FT.MGET'],
    'documents are ordinary keys; use HSET and HGETALL',
  ],
  [['FT.DROP'], 'use FT.DROPINDEX'],
  [['FT.CONFIG', '_FT.CONFIG'], 'search has no settings; give DIALECT and TIMEOUT with each query'],
  [['FT.PROFILE'], 'use FT.EXPLAIN, and see SLOWLOG'],
  [['FT.ALIASLIST'], 'an alias stays where FT.ALIASUPDATE puts it, and FT.INFO of an alias names its index'],
  [['MEMORY HELP', 'OBJECT HELP', 'SCRIPT HELP', 'JSON.DEBUG HELP'], 'COMMAND DOCS lists the subcommands'],
  [['LOLWUT'], 'INFO server shows the version'],
  [['BLESS'], 'nothing is evicted, so no key needs protection; PERSIST removes an expiry'],
  [['PFDEBUG', 'PFSELFTEST'], 'use PFCOUNT, or GET for the bytes'],
  [['STRALGO'], 'use LCS'],
  [['INCREX'], 'use INCRBY and EXPIRE inside MULTI, or a script for the bounds'],
  [['BITRANGEINTARRAY'], 'use BITPOS for each next bit, or GETRANGE'],
  [['HIMPORT'], 'use DEL and HSET, in a pipeline'],
  [['LMOVEM', 'BLMOVEM'], 'use LMOVE or BLMOVE, several times inside MULTI'],
  [['SDIFFCARD', 'SUNIONCARD'], 'use SDIFFSTORE or SUNIONSTORE, which answer the count'],
  [['ZMOVE', 'BZMOVE', 'ZMOVEMEMBER'], 'use ZPOPMIN or ZREM, and ZADD, in a script'],
  [
    words('SADDEX SEXPIRE SEXPIREAT SPEXPIRE SPEXPIREAT SEXPIRETIME SPEXPIRETIME STTL SPTTL SPERSIST'),
    "a set's members do not expire; use a hash with HSETEX, HEXPIRE and HTTL",
  ],
  [
    words('ARSET ARMSET ARGET ARMGET ARDEL ARDELRANGE ARGETRANGE ARCOUNT ARLEN ARSCAN ARGREP AROP ARINFO'),
    'arrays are left out; use a hash with the index as its field, or a list with LSET and LRANGE',
  ],
  [
    words('ARINSERT ARRING ARNEXT ARSEEK ARLASTITEMS'),
    'arrays are left out; use a list with RPUSH, LTRIM and LRANGE',
  ],
  [['TS.NRANGE', 'TS.NREVRANGE'], 'use TS.MRANGE, or TS.RANGE for each key inside MULTI'],
  [['TS.READ'], 'use TS.RANGE from the last timestamp that you have'],
  [['TS.QUERYLABELS'], 'use TS.MGET with WITHLABELS'],
];

/** By command, in capital letters: `SWAPDB`, `CONFIG REWRITE`. */
export const MISSING_COMMANDS: ReadonlyMap<string, string> = new Map(
  ADVICE.flatMap(([commands, advice]) => commands.map((command) => [command, advice])),
);

function subcommands(verb: string, names: string): string[] {
  return words(names).map((name) => `${verb} ${name}`);
}

function words(text: string): string[] {
  return text.split(' ');
}
