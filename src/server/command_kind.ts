/** What commands of one connection may travel together, and what they weigh. */
import { isPoint, isWrite, type Request, answersValues as requestAnswersValues } from '../kv/request.ts';
import type { ClientCommand } from '../protocol/command.ts';

/** `local`: it is answered at once and only keeps its place among the answers; `alone`: nothing travels with it. */
export type Kind = 'read' | 'write' | 'alone' | 'local';

export function kindOf(command: ClientCommand): Kind {
  switch (command.verb) {
    case 'ask':
      return kindOfRequest(command.request);
    case 'scan-on':
    case 'watch':
    case 'exec':
    case 'merge':
    case 'flush':
    case 'group':
      return 'alone';
    default:
      return 'local';
  }
}

function kindOfRequest(request: Request): Kind {
  if (request.type === 'session-write') return kindOfRequest(request.write);
  if (isPoint(request)) return isWrite(request) ? 'write' : 'read';
  return request.type === 'transaction' ? 'write' : 'alone';
}

/** Whether the answer may be as long as a value, or longer. */
export function answersValues(command: ClientCommand): boolean {
  return command.verb === 'exec' || (command.verb === 'ask' && requestAnswersValues(command.request));
}

/** Bytes of keys and values in a command. */
export function bytesOfCommand(command: ClientCommand): number {
  if (command.verb === 'say') return bytesOf(command.reply);
  if (command.verb !== 'ask') return 0;
  const { request } = command;
  // The usual ones: the others are looked through field by field.
  if (request.type === 'get') return request.key.length;
  return request.type === 'set' ? request.key.length + request.value.length : bytesOf(request);
}

/** Paths and JSON are strings; the names that are counted with them are short. */
function bytesOf(part: unknown): number {
  if (part instanceof Uint8Array || typeof part === 'string') return part.length;
  if (typeof part !== 'object' || part === null) return 0;
  let bytes = 0;
  for (const field of Array.isArray(part) ? part : Object.values(part)) bytes += bytesOf(field);
  return bytes;
}
