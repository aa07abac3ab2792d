/** What a command may do that the checker cannot model. The server's own parser tells. */

import { encodeCommand } from '../../src/client/command_connection.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { footprintOf } from '../../src/kv/operations/footprint.ts';
import { isWrite } from '../../src/kv/operations/operation.ts';
import { DEFAULT_BUCKET } from '../../src/kv/requests/request.ts';
import { ClientParser } from '../../src/protocol/client_parser.ts';
import { type ClientCommand, DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';

export interface Effects {
  /** Why the playground does not send the command, or null. */
  readonly refusal: string | null;
  /** The keys that it may change. */
  readonly keys: readonly string[] | 'all';
  /** After it, the connection may have another bucket or read level, or get replies out of turn. */
  readonly changesConnection: boolean;
}

export function effectsOf(words: readonly Uint8Array[]): Effects {
  const parser = new ClientParser(DEFAULT_LIMITS, COMMAND_TABLE);
  parser.push(encodeCommand(words));
  const command = parser.next();
  const names = parser.used.map(({ name }) => name);
  return {
    refusal: refusalOf(names, words),
    keys: command === null ? [] : keysChangedBy(command),
    changesConnection: command !== null && changesConnection(command),
  };
}

/** @param names Those of the command and of the commands that it carries. */
function refusalOf(names: readonly string[], words: readonly Uint8Array[]): string | null {
  if (names.some((name) => /^(eval|script)/.test(name)))
    return 'the playground has no Lua; npm start runs a cluster that has';
  if (names[0] === 'hello' && words.length > 1 && fromUtf8(words[1]) === '3')
    return 'this prompt speaks only RESP2';
  if (names[0]?.startsWith('member') && words.length > 1 && fromUtf8(words[1]).toUpperCase() === 'ADD')
    return 'a new member needs a machine: use the button “Add a member”';
  return null;
}

function keysChangedBy(command: ClientCommand): Effects['keys'] {
  if (command.verb !== 'ask' || !isWrite(command.request)) return [];
  const { request } = command;
  if (request.type === 'drop-bucket' && request.bucket !== DEFAULT_BUCKET) return [];
  const footprint = footprintOf(request);
  return footprint === 'all' ? 'all' : footprint.map(({ key }) => fromUtf8(key));
}

function changesConnection(command: ClientCommand): boolean {
  if (command.verb === 'task') return command.name.endsWith('subscribe');
  if (command.verb === 'use') return command.bucket !== DEFAULT_BUCKET;
  return command.verb === 'consistency' && command.terms !== null;
}
