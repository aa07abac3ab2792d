/** Fills into a request what only this node knows: the key of a cursor, the source of a script or function, a seed. */

import type { Random } from '../../../io/random.ts';
import type { Evaluated, Request, Script } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { type ScriptListener, takeTouchedKeys } from '../../../kv/transactions/touched_keys.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { codedReply, errorReply, type Reply } from '../../../protocol/reply.ts';
import { unknownCursor } from '../../../protocol/scan_cursor.ts';
import { takeCursors, withCursors } from '../../../script/script_cursors.ts';
import { textOf } from '../../../script/values.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { readPromotion } from '../../cluster/system_keys.ts';
import { reportsRevision } from '../../connection/command_class.ts';
import type { FrontendParts } from './frontend_parts.ts';

/** After that, an unknown cursor is an error again: a scan whose cursors are evicted would never end otherwise. */
const OLD_CURSORS_MS = 10 * 60_000;

type Asking = Extract<ClientCommand, { request: unknown }>;

export const NO_SCRIPT = codedReply('NOSCRIPT', 'No matching script. Please use EVAL.');

export const NO_FUNCTION = 'Function not found';

/** Takes the cursors and the touched keys out of a script's result. */
export function unwrap(
  { cursors }: FrontendParts,
  client: ClientState,
  request: Evaluated,
  result: Result,
): Result {
  return takeCursors(request, takeTouchedKeys(request, result, scriptListenerOf(client)), cursors);
}

/** The reply to a command that continues a cursor, if it needs no request. */
export function resume(
  { cursors }: FrontendParts,
  { userName, readLevel }: ClientState,
  command: Asking,
): Reply | null {
  if (command.verb !== 'scan-on' || command.resume === undefined) return null;
  const open = cursors.open(command.cursor, userName);
  // Held rows have no revision to report.
  const usesRows = !reportsRevision(command.request.readLevel ?? readLevel);
  return command.resume(open === null || usesRows ? open : { ...open, block: () => undefined });
}

export function bind(parts: FrontendParts, client: ClientState, command: Asking): Request | Reply {
  const { cursors, scripts, shards } = parts;
  switch (command.verb) {
    case 'scan-on': {
      const from = cursors.find(command.cursor, client.userName);
      if (from !== null) return { ...command.request, from };
      // The predecessor's cursors are lost. A SCAN may repeat keys, so it begins again.
      const beginsAgain = command.resume === undefined && isJustPromoted(shards);
      return beginsAgain ? command.request : errorReply(unknownCursor(command.cursor));
    }
    case 'evalsha': {
      const source = scripts.find(command.request.source);
      if (source === null) return NO_SCRIPT;
      return bindScript(parts, client, { ...command.request, source });
    }
    case 'fcall':
      return bindFunction(parts, client, command.request);
    case 'eval':
      scripts.add(command.request.source);
      return bindScript(parts, client, command.request);
    default:
      return withSeeds(command.request, shards.options.random);
  }
}

function isJustPromoted(shards: FrontendParts['shards']): boolean {
  const { heldAtMs = Number.NEGATIVE_INFINITY } = readPromotion(shards)?.plan ?? {};
  return shards.options.clock.wallMs() < heldAtMs + OLD_CURSORS_MS;
}

/** The caller has confirmed this node's copy of the functions. */
function bindFunction(parts: FrontendParts, client: ClientState, call: Script): Request | Reply {
  const found = parts.functions.find(textOf(call.source));
  if (found === undefined) return errorReply(NO_FUNCTION);
  if (found.mayWrite && call.mode === 'read')
    return errorReply('Can not execute a script with write flag using *_ro command.');
  const mode = found.mayWrite ? 'write' : 'read';
  return bindScript(parts, client, { ...call, source: found.source, args: [found.name, ...call.args], mode });
}

function bindScript({ cursors }: FrontendParts, client: ClientState, script: Script): Script {
  const reportsKeys = scriptListenerOf(client) !== null;
  return withCursors(reportsKeys ? { ...script, reportsKeys } : script, client.userName, cursors);
}

/** Fills in the `seed` of a request that draws at random, such as SPOP, and of those that it carries. */
export function withSeeds<Some extends Request>(request: Some, random: Random): Some {
  if ('seed' in request) return { ...request, seed: random.below(2 ** 32) };
  if (request.type === 'session-write') return { ...request, write: withSeeds(request.write, random) };
  if (request.type !== 'transaction') return request;
  const [success, failure] = [request.success, request.failure].map((points) =>
    points.map((point) => withSeeds(point, random)),
  );
  return { ...request, success, failure };
}

function scriptListenerOf({ tracker, scriptKeys }: ClientState): ScriptListener | null {
  return tracker ?? scriptKeys;
}
