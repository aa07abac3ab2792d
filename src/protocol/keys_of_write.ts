/** Tells a tool exactly which keys a command names, without a node. */

import { isPointWrite, keysOf } from '../kv/operations/operation.ts';
import { type Commands, DEFAULT_LIMITS } from './command.ts';
import { makeCommand } from './command_table.ts';
import { DATABASES_MAX } from './databases.ts';

const LIMITS = {
  ...DEFAULT_LIMITS,
  databases: DATABASES_MAX,
  commonRevision: () => Number.POSITIVE_INFINITY,
};

/** Returns the keys, or why the command is no valid write of named keys. */
export function keysOfWrite(
  [verb, ...args]: readonly Uint8Array[],
  commands: Commands,
): Uint8Array[] | string {
  const command = makeCommand(verb, args, { ...LIMITS, commands, bucket: '', used: [] });
  if (command.verb === 'invalid') return command.message;
  if (command.verb !== 'ask' || !isPointWrite(command.request)) return 'it is no write of named keys';
  return keysOf(command.request).map(({ key }) => key);
}
