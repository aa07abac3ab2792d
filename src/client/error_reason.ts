/** Classifies a node's error replies. Clients and tools branch on the reason, not on the text. */

/** The reply prefixes for each reason. Connections without `ERRORS CODES` get those that start with `ERR`. */
const PREFIXES = [
  // The command may or may not have been executed.
  ['unknown-outcome', ['UNKNOWN ', 'ERR unknown outcome']],
  // The command was not executed, and a retry may succeed.
  [
    'unavailable',
    [
      'UNAVAILABLE ',
      'OVERLOADED ',
      'ERR no leader',
      'ERR the leader ',
      'ERR overloaded',
      'ERR max number of clients reached',
      'ERR too many connections',
      'ERR the node is stopping',
      'ERR this node',
      'ERR what this node holds',
      'ERR leadership is being handed over',
      'ERR the disk of the leader has no space',
      'ERR the key has moved to another shard',
      'ERR a transaction over several shards',
      'ERR the shard needs a later proof',
      'ERR others keep changing the settings',
    ],
  ],
  ['membership-busy', ['ERR another change of membership', 'ERR no majority would answer']],
  ['no-login', ['NOAUTH ']],
  ['wrong-password', ['WRONGPASS ']],
  ['no-permission', ['NOPERM ', 'DENIED ']],
  ['wrong-type', ['WRONGTYPE ']],
] as const;

export type ErrorReason = (typeof PREFIXES)[number][0] | 'other';

/** An error reply for a person: without the code, unless that names the cause. */
export function messageOf(error: string): string {
  return error.replace(/^(ERR|TRYAGAIN|CLUSTERDOWN|OOM) /, '');
}

export function reasonOf(error: string): ErrorReason {
  // The same messages come with Redis' codes, where those apply.
  const text = error.replace(/^(TRYAGAIN|CLUSTERDOWN|OOM) /, 'ERR ');
  return PREFIXES.find(([, prefixes]) => prefixes.some((prefix) => text.startsWith(prefix)))?.[0] ?? 'other';
}

/** Whether a retry may succeed. Only reads and the numbered writes of a session are always safe to retry. */
export function isTransient(text: string): boolean {
  return ['unavailable', 'unknown-outcome'].includes(reasonOf(text));
}

export function isDenied(text: string): boolean {
  return ['no-login', 'wrong-password', 'no-permission'].includes(reasonOf(text));
}
