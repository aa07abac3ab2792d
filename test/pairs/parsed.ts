/** What the command table says of some words. The test's rules rest on these traits, and not on the names of commands. */
import { PEER_REVISION } from '../../src/base/peer_revision.ts';
import { footprintOf } from '../../src/kv/operations/footprint.ts';
import { type ClientCommand, DEFAULT_LIMITS, type FoundCommand } from '../../src/protocol/command.ts';
import { makeCommand } from '../../src/protocol/command_table.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import type { Key } from './cluster.ts';
import { bytesOf, type Words } from './lines.ts';

export interface Parsed {
  readonly words: Words;
  readonly command: ClientCommand;
  /** The row of the command, or of its subcommand. */
  readonly row: FoundCommand;
  readonly keys: readonly Key[];
}

/** A longer wait for a missing key is right, and would only end the test's patience. */
const WAIT_MS_MAX = 1000;

/** Null if the parser refuses the words. */
export function parse(words: Words): Parsed | null {
  if (words.length === 0) return null;
  const used: FoundCommand[] = [];
  const [verb, ...args] = words.map(bytesOf);
  const context = { ...DEFAULT_LIMITS, commands: COMMAND_TABLE, bucket: 'default', used };
  const command = makeCommand(verb, args, { ...context, commonRevision: () => PEER_REVISION });
  if (command.verb === 'invalid' || (command.verb === 'ask' && command.waitMs > WAIT_MS_MAX)) return null;
  const footprint = 'request' in command ? footprintOf(command.request) : [];
  const keys = (Array.isArray(footprint) ? footprint : []).map(({ bucket, key }) => ({
    bucket,
    key: Buffer.from(key).toString('latin1'),
  }));
  return { words, command, row: used[0], keys };
}

/** Whether it reads keys, or writes those that it names. Other commands may change a node, a connection or all keys. */
export function isOnKeys({ row, command, keys }: Parsed): boolean {
  if (!('request' in command) || command.verb === 'watch') return false;
  return row.access === 'read' || (row.access === 'write' && keys.length > 0);
}
