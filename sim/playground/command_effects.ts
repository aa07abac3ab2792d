/** What a command may do that the checker cannot model. The server's own parser tells. */

import { PEER_REVISION } from '../../src/base/peer_revision.ts';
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
  /** After it, the connection may have another bucket or read level. */
  readonly changesReads: boolean;
  /** After it, the node may send what answers no command. */
  readonly listens: boolean;
}

/** With the default revision, the newest commands would pass for mistakes that change nothing. */
const LIMITS = { ...DEFAULT_LIMITS, commonRevision: () => PEER_REVISION };

export function effectsOf(words: readonly Uint8Array[]): Effects {
  const parser = new ClientParser(LIMITS, COMMAND_TABLE);
  parser.push(encodeCommand(words));
  const command = parser.next();
  const names = parser.used.map(({ name }) => name);
  return {
    refusal: refusalOf(names, words),
    keys: command === null ? [] : keysChangedBy(command),
    changesReads: command !== null && changesReads(command),
    listens: command?.verb === 'task' && /^monitor$|subscribe$/.test(command.name),
  };
}

/** @param names Those of the command and of the commands that it carries. */
function refusalOf(names: readonly string[], words: readonly Uint8Array[]): string | null {
  if (names.some((name) => /^(eval|script|fcall|function)/.test(name)))
    return 'the playground has no Lua; npm start runs a cluster that has';
  if (names[0] === 'hello' && words.length > 1 && Number(fromUtf8(words[1])) === 3)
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

function changesReads(command: ClientCommand): boolean {
  if (command.verb === 'use') return command.bucket !== DEFAULT_BUCKET;
  return command.verb === 'consistency' && command.readLevel !== null;
}
