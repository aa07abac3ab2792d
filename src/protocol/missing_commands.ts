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
  [['MIGRATE'], "use DUMP and RESTORE, or 'envelopedb export'"],
  [
    ['FAILOVER', 'CLUSTER FAILOVER', 'CLIENT PAUSE', 'CLIENT UNPAUSE'],
    'MEMBER TRANSFER chooses another leader, and writes wait for it by themselves',
  ],
  [['SHUTDOWN'], "ask MEMBER CANSTOP, then send SIGTERM to the node's process"],
  [['SWAPDB'], 'let the clients SELECT the other database, or MOVE the keys'],
  [['DEBUG'], "see INFO, MEMORY USAGE and 'envelopedb inspect'"],
  [['CONFIG REWRITE'], 'put lasting settings into the file of --config'],
  [['CONFIG RESETSTAT'], 'counters run from the start of the node; compare two readings of INFO'],
  [['ACL SAVE', 'ACL LOAD'], 'ACL SETUSER stores a user for the whole cluster, and ACL LIST shows all'],
  [['CLIENT REPLY'], 'send a pipeline, and discard its replies'],
  [['SCRIPT DEBUG'], 'a script that raises an error writes nothing, so end a trial run with error()'],
  [
    ['MODULE LOAD', 'MODULE LOADEX', 'MODULE UNLOAD'],
    'JSON, search and vector sets are built in; add code with FUNCTION LOAD',
  ],
  [
    ['MEMORY STATS', 'MEMORY DOCTOR', 'MEMORY MALLOC-STATS', 'MEMORY PURGE'],
    'see INFO memory and TRAFFIC BIGKEYS',
  ],
  [['OBJECT IDLETIME', 'OBJECT REFCOUNT'], 'nothing is evicted or shared; OBJECT FREQ shows recent use'],
  [['CLUSTER MEET', 'CLUSTER REPLICATE'], "add a node with 'envelopedb node --join'"],
  [['CLUSTER FORGET', 'CLUSTER RESET'], "remove a node with 'envelopedb member remove'"],
  [
    ['ADDSLOTS', 'ADDSLOTSRANGE', 'DELSLOTS', 'DELSLOTSRANGE', 'FLUSHSLOTS', 'SETSLOT'].map(
      (word) => `CLUSTER ${word}`,
    ),
    'SHARD SPLIT, SHARD MOVE and SHARD REBALANCE place the slots',
  ],
  [
    ['CLUSTER COUNTKEYSINSLOT', 'CLUSTER GETKEYSINSLOT'],
    'SHARD LIST shows sizes, and SHARD MOVE moves whole shards',
  ],
  [['CLUSTER LINKS'], 'INFO names the unreachable members'],
  [
    ['FT.SPELLCHECK', 'FT.DICTADD', 'FT.DICTDEL', 'FT.DICTDUMP'],
    'spelling is left out; search for similar words, such as %helo%',
  ],
  [['FT.SYNADD'], 'use FT.SYNUPDATE'],
  [['FT.ADD', 'FT.GET', 'FT.MGET'], 'documents are ordinary keys; use HSET and HGETALL'],
  [['FT.DROP'], 'use FT.DROPINDEX'],
  [['FT.CONFIG'], 'search has no settings; give DIALECT and TIMEOUT with each query'],
  [['FT.PROFILE'], 'use FT.EXPLAIN, and see SLOWLOG'],
];

/** By command, in capital letters: `SWAPDB`, `CONFIG REWRITE`. */
export const MISSING_COMMANDS: ReadonlyMap<string, string> = new Map(
  ADVICE.flatMap(([commands, advice]) => commands.map((command) => [command, advice])),
);
