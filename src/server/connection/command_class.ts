/** Classifies commands by which others they may share a batch with, and estimates their size. */

import { isCollectionScan, isPoint, isWrite, maxItemsOfScan } from '../../kv/operations/operation.ts';
import { repeatedSourceBytes } from '../../kv/operations/shared_sources.ts';
import { bytesOfFields, type ReadLevel, type Request } from '../../kv/requests/request.ts';
import { bytesOfMessage } from '../../kv/transactions/messages.ts';
import type { Ask, ClientCommand } from '../../protocol/command.ts';

/**
 * A `local` command is answered without the group, and joins any batch. An `alone` command shares its batch with no request. A
 * `publish` may follow requests, but none joins a batch that it begins, since it must not wait for a leader.
 */
export type CommandClass = 'read' | 'write' | 'alone' | 'local' | 'publish';

/** A scan that may return more items than this is not batched with other commands, since batches limit only bytes. */
const SCAN_ITEMS_MAX = 1000;

/** `Conversation.classOf` decides for EXEC and for the commands that MULTI queues. */
export function classOf(command: ClientCommand): CommandClass {
  switch (command.verb) {
    case 'ask':
      return classOfAsk(command);
    case 'eval':
    case 'evalsha':
    case 'fcall':
      return 'write';
    case 'publish':
      return 'publish';
    case 'scan-on':
    case 'watch':
    case 'task':
    case 'reset':
      return 'alone';
    case 'node':
      // INFO counts the keys that earlier commands have written.
      return command.showsKeys || command.name === 'info' ? 'alone' : 'local';
    default:
      return 'local';
  }
}

/** Whether the command waits for something to take or read, as BLPOP does. */
export function isBlocking(command: ClientCommand): boolean {
  return command.verb === 'ask' && command.waitMs > 0 && isPoint(command.request);
}

function classOfAsk(command: Ask): CommandClass {
  const { request } = command;
  // Fast path for the two most common requests.
  if (request.type === 'get') return 'read';
  if (request.type === 'set') return 'write';
  return isBlocking(command) || command.wasCostly === true ? 'alone' : classOfRequest(request);
}

function classOfRequest(request: Request): CommandClass {
  if (request.type === 'set') return 'write';
  if (request.type === 'session-write') return classOfRequest(request.write);
  if (isPoint(request)) return isWrite(request) ? 'write' : 'read';
  if (isCollectionScan(request)) return maxItemsOfScan(request) <= SCAN_ITEMS_MAX ? 'read' : 'alone';
  return request.type === 'transaction' ? 'write' : 'alone';
}

/** Bytes of keys and values in a command. */
export function bytesOfCommand(command: ClientCommand): number {
  if (command.verb === 'publish') return bytesOfMessage(command.message);
  return 'request' in command ? bytesOfRequest(command.request) : 0;
}

export function bytesOfRequest(request: Request): number {
  // Fast path for the two most common requests.
  if (request.type === 'get') return request.key.length;
  if (request.type === 'set') return request.key.length + request.value.length;
  return bytesOfFields(request) - (request.type === 'program' ? repeatedSourceBytes(request.steps) : 0);
}

export function reportsRevision(readLevel: ReadLevel | undefined): boolean {
  return readLevel?.consistency === 'stale' && readLevel.answer === 'with-revision';
}
