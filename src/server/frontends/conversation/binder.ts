/** Fills into a request what only this node knows: the key of a cursor, the source of a script or function, a seed. */

import type { Evaluated, Request, Script } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { type ScriptListener, takeTouchedKeys } from '../../../kv/transactions/touched_keys.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { codedReply, errorReply, type Reply } from '../../../protocol/reply.ts';
import { type FurtherRows, unknownCursor } from '../../../protocol/scan_cursor.ts';
import type { ScriptCache } from '../../../script/script_cache.ts';
import { takeCursors, withCursors } from '../../../script/script_cursors.ts';
import { textOf } from '../../../script/values.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Shards } from '../../cluster/shards.ts';
import { reportsRevision } from '../../connection/command_class.ts';
import type { CursorTable } from '../../features/cursors/cursor_table.ts';
import type { Functions } from '../../features/scripts/functions.ts';
import { withSeeds } from './seeds.ts';

type Asking = Extract<ClientCommand, { request: unknown }>;

const NO_SCRIPT = codedReply('NOSCRIPT', 'No matching script. Please use EVAL.');

export const NO_FUNCTION = 'Function not found';

export interface BinderParts {
  readonly shards: Shards;
  readonly cursors: CursorTable;
  readonly scripts: ScriptCache;
  readonly functions: Functions;
}

export class Binder {
  readonly #parts: BinderParts;

  constructor(parts: BinderParts) {
    this.#parts = parts;
  }

  /** Another object after each change of this node's copy of the functions. */
  get libraries(): object {
    return this.#parts.functions.libraries;
  }

  confirmFunctions(done: (result: Result) => void, requester: Requester | null): void {
    this.#parts.functions.confirm(done, requester);
  }

  /** Takes the cursors and the touched keys out of a script's result. */
  unwrap(client: ClientState, request: Evaluated, result: Result): Result {
    return takeCursors(
      request,
      takeTouchedKeys(request, result, scriptListenerOf(client)),
      this.#parts.cursors,
    );
  }

  /** Returns the cursor with which the client's scan continues at this key. */
  remember({ userName }: ClientState, key: Uint8Array, rows?: FurtherRows): bigint {
    const { cursors } = this.#parts;
    return rows === undefined
      ? cursors.remember(key, userName)
      : cursors.rememberWithRows(key, userName, rows);
  }

  /** The reply to a command that continues a cursor, if it needs no request. */
  resume({ userName, terms }: ClientState, command: Asking): Reply | null {
    if (command.verb !== 'scan-on' || command.resume === undefined) return null;
    const open = this.#parts.cursors.open(command.cursor, userName);
    // Held rows have no revision to report.
    const usesRows = !reportsRevision(command.request.terms ?? terms);
    return command.resume(open === null || usesRows ? open : { ...open, block: () => undefined });
  }

  bind(client: ClientState, command: Asking): Request | Reply {
    const { cursors, scripts, shards } = this.#parts;
    switch (command.verb) {
      case 'scan-on': {
        const from = cursors.find(command.cursor, client.userName);
        return from === null ? errorReply(unknownCursor(command.cursor)) : { ...command.request, from };
      }
      case 'evalsha': {
        const source = scripts.find(command.request.source);
        if (source === null) return NO_SCRIPT;
        return this.#bindScript(client, { ...command.request, source });
      }
      case 'fcall':
        return this.#bindFunction(client, command.request);
      case 'eval':
        scripts.add(command.request.source);
        return this.#bindScript(client, command.request);
      default:
        return withSeeds(command.request, shards.options.random);
    }
  }

  /** The caller has confirmed this node's copy of the functions. */
  #bindFunction(client: ClientState, call: Script): Request | Reply {
    const found = this.#parts.functions.find(textOf(call.source));
    if (found === undefined) return errorReply(NO_FUNCTION);
    if (found.mayWrite && call.mode === 'read')
      return errorReply('Can not execute a script with write flag using *_ro command.');
    const mode = found.mayWrite ? 'write' : 'read';
    return this.#bindScript(client, {
      ...call,
      source: found.source,
      args: [found.name, ...call.args],
      mode,
    });
  }

  #bindScript(client: ClientState, script: Script): Script {
    const reportsKeys = scriptListenerOf(client) !== null;
    return withCursors(
      reportsKeys ? { ...script, reportsKeys } : script,
      client.userName,
      this.#parts.cursors,
    );
  }
}

function scriptListenerOf({ tracker, scriptKeys }: ClientState): ScriptListener | null {
  return tracker ?? scriptKeys;
}
