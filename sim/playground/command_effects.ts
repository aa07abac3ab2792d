/** What a typed command may do that the checker cannot model. When in doubt, the answer is "anything". */

const READS_AND_ADMINISTRATION = setOf(`
  GET GETREV GETRANGE STRLEN MGET EXISTS TYPE TTL PTTL EXPIRETIME PEXPIRETIME OBJECT MEMORY JGET READ KEYS SCAN RANGE DBSIZE
  RANDOMKEY LIST FEED WATCH PING ECHO INFO ROLE TIME COMMAND CLIENT CLUSTER MEMBER SHARD FLUSH MERGE USE PUBLISH SUBSCRIBE`);

/** These change keys that they do not name. */
const WIDE = setOf('FLUSHDB FLUSHALL DROP SWAPDB');

/** After these, a connection has another bucket or read level, queues commands, or gets replies out of turn. */
const MODES = setOf(`
  USE SELECT GROUP MULTI CONSISTENCY SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE`);

/** These contain other commands. */
const WRAPPERS = setOf('SESSION TXN READ');

const SCRIPTS = setOf('EVAL EVALSHA EVAL_RO EVALSHA_RO SCRIPT');

export function keysAtRisk(words: readonly string[]): readonly string[] | 'all' {
  if (READS_AND_ADMINISTRATION.has(words[0].toUpperCase())) return [];
  return verbsOf(words).some((verb) => WIDE.has(verb)) ? 'all' : words.slice(1);
}

export function changesConnection(words: readonly string[]): boolean {
  return MODES.has(words[0].toUpperCase());
}

/** Why the playground does not send this command, or null. */
export function refusalOf(words: readonly string[]): string | null {
  const verbs = verbsOf(words);
  if (verbs.some((verb) => SCRIPTS.has(verb)))
    return 'the playground has no Lua; npm start runs a cluster that has';
  if (verbs[0] === 'MEMBER' && words[1]?.toUpperCase() === 'ADD')
    return 'a new member needs a machine: use the button “Add a member”';
  return null;
}

/** The words that may be verbs. */
function verbsOf(words: readonly string[]): string[] {
  const upper = words.map((word) => word.toUpperCase());
  return WRAPPERS.has(upper[0]) ? upper : [upper[0]];
}

function setOf(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
