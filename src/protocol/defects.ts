/** What a client gets whose command has met a defect while it was parsed, or while its reply was made: see `base/defects.ts`. */

import { containDefect } from '../base/defects.ts';
import { isWrite } from '../kv/operations/operation.ts';
import { DEFECT, DEFECT_AFTER_WRITE, DEFECT_MESSAGE, defectResult } from '../kv/requests/defect.ts';
import type { Request } from '../kv/requests/request.ts';
import { plainAnswer } from './answer.ts';
import type { ClientCommand, CommandContext } from './command.ts';
import type { Reply } from './reply.ts';

/** @throws the error, if it cannot be contained. */
export function commandAfterDefect(thrown: unknown, { used }: Pick<CommandContext, 'used'>): ClientCommand {
  if (!containDefect(thrown, 'parse')) throw thrown;
  const command = { verb: 'invalid', message: DEFECT_MESSAGE, code: 'internal', fatal: false } as const;
  return used[0]?.verb === 'WATCH' ? { ...command, unwatched: true } : command;
}

/**
 * For a command that has run, and whose reply cannot be made or encoded.
 * @throws the error, if it cannot be contained.
 */
export function replyAfterDefect(
  thrown: unknown,
  { command, request }: { readonly command: ClientCommand; readonly request: Request | null },
): Reply {
  return plainAnswer(
    defectResult(thrown, 'reply', mayHaveChanged(command, request) ? DEFECT_AFTER_WRITE : DEFECT),
  );
}

/**
 * For a task that only reads, and makes its reply in a later turn. No caller is left there to contain a defect.
 * @throws the error, if it cannot be contained.
 */
export function replyOrDefect(makeReply: () => Reply): Reply {
  try {
    return makeReply();
  } catch (error) {
    return plainAnswer(defectResult(error, 'reply'));
  }
}

function mayHaveChanged(command: ClientCommand, request: Request | null): boolean {
  if (request?.type === 'script') return request.mode === 'write';
  if (request !== null) return isWrite(request);
  return command.verb === 'task' ? command.isRepeatable !== true : command.verb === 'publish';
}
