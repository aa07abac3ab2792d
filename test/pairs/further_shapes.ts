/**
 * Examples that the cost benchmark leaves out: subcommands whose arguments cannot be guessed, clauses that no syntax spells out,
 * and pops that wait. They are written as in `bench/costs/shapes.ts`, and `·` is a space within a word.
 */
import type { Words } from './lines.ts';

const LINES = `
  CLIENT SETINFO LIB-NAME name
  CLIENT KILL ID 4000
  CLIENT NO-EVICT ON
  CLIENT NO-TOUCH ON
  CLIENT TRACKING ON BCAST PREFIX a
  CLIENT TRACKING ON OPTIN; CLIENT CACHING YES
  CONFIG SET slowlog-max-len 10
  ACL SETUSER user on ~key:1 +get
  ACL DRYRUN app MGET $key
  ACL GETUSER app
  COMMAND GETKEYS MGET $key
  BACKUP FOLLOWS standby name temporary 1
  SUCCESSION ASK digest
  SUCCESSION TELL id
  BACKUP KEEP - 1; BACKUP HOLD
  BACKUP MARK 1; BACKUP CONFIRM
  SHARD SET DEAD-MS 600000
  FUNCTION LOAD REPLACE $library
  FUNCTION DELETE lone
  FUNCTION RESTORE $functions REPLACE
  VINDEX CREATE other PATH at DIM 4
  VINDEX DROP index
  BLMPOP 0.1 1 absent LEFT
  BZPOPMIN absent 0.1
  XDEL stream $id
  XDELEX stream IDS 1 $id
  XACKDEL stream group IDS 1 $id
  XGROUP CREATE stream other 0
  XGROUP SETID stream group 0
  XGROUP DESTROY stream group
  XGROUP SETCONSUMER stream group claimer 1 1
  XGROUP DELCONSUMER stream group claimer
  XINFO GROUPS stream
  XINFO CONSUMERS stream group
  XPENDING stream group - + 10
  JSON.DEBUG TYPE document
  EXPORTS OPEN BUCKET key
  UNDO END checks; UNDO BEGIN checks; UNDO CHECK checks $key
  UNDO END asks; UNDO BEGIN asks; UNDO TOUCHED asks $key
  UNDO END sets; UNDO BEGIN sets; UNDO SET sets $key $value
  UNDO BEGIN renews; UNDO RENEW renews
  UNDO RESTORES run $key
  UNDO COPIES run $key
  FT.CURSOR READ products 4503599627370496
  FT.SEARCH products *=>[KNN·10·@at·$parameter] PARAMS 2 point abcd DIALECT 2
  FT.AGGREGATE products * LOAD 1 @code APPLY upper(@code) AS a FILTER exists(@a) SORTBY 1 @a`;

export const FURTHER_SHAPES: readonly (readonly Words[])[] = LINES.trim()
  .split(/\s*\n\s*/)
  .map((line) =>
    line.split('; ').map((command) => command.split(' ').map((word) => word.replaceAll('·', ' '))),
  );

/** No example reaches the state that these subcommands need. They meet every way with an input that is refused. */
export const NEVER_ACCEPTED: Readonly<Record<string, string>> = {
  'SCRIPT KILL': 'a running script',
  'FUNCTION KILL': 'a running function',
  'CLUSTER REPLICAS': "a node's name",
  'LATENCY GRAPH': 'an event that was slow',
  'FT.CURSOR READ': "an open cursor's number",
  'EXPORTS READ': "an open export's number",
  'SHARD SPLIT': 'nothing, but the search would make thousands of shards',
  'SHARD MOVE': 'shards',
  'SHARD REBALANCE': 'shards',
  'BACKUP READ': "a table's number",
  'BACKUP HASH': "a table's number",
  'BACKUP LOG': "the history's name",
  'BACKUP ORIGIN': "the history's name",
  'BACKUP STANDBY': 'a digest',
};
