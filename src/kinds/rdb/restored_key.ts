/** What the two requests of RESTORE share. */

import { Draft } from '../../kv/drafts/draft.ts';
import { isPointWrite } from '../../kv/operations/operation.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import type { OfKey, PointWrite } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { cutLinks } from '../../kv/transactions/reach.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid } from '../../protocol/arguments.ts';
import type { CommandContext } from '../../protocol/command.ts';
import { makeCommand } from '../../protocol/command_table.ts';
import { WRONG_PAYLOAD } from './payload.ts';
import { keepingDeleted } from './restored_pending.ts';

export const BAD_FORMAT = 'Bad data format';

export function describeDamage(why: string): string {
  return why === WRONG_PAYLOAD ? why : `${BAD_FORMAT}: ${why}`;
}

export function notWhole(why: string): string {
  return `the value cannot be restored whole: ${why}`;
}

export function writeOf(
  [verb, ...args]: readonly Uint8Array[],
  context: CommandContext,
): PointWrite | Invalid {
  // The user needs only the right to RESTORE. Requests may not hold a Buffer, whose `slice` does not copy.
  const command = makeCommand(
    verb,
    args.map((word) => new Uint8Array(word)),
    { ...context, used: [] },
  );
  if (command.verb === 'invalid') return command;
  if (command.verb !== 'ask' || !isPointWrite(command.request)) return invalid(BAD_FORMAT);
  return keepingDeleted(command.request);
}

/** Like a transaction, but to subscribers it is one write. @param build Writes the value, or throws `Refused`. */
export function* replaceKey(
  keys: LiveKeys,
  { bucket, key, replaces }: OfKey & { readonly replaces: boolean },
  build: (drafted: LiveKeys) => Work<void>,
): Work<Result> {
  if (!replaces && keys.find(bucket, key) !== null)
    return errorResult('invalid', 'BUSYKEY Target key name already exists.');
  const draft = new Draft(keys.cells);
  const drafted = new LiveKeys(draft, keys.state);
  drafted.revision = keys.revision;
  try {
    yield* build(drafted);
    yield* cutLinks(drafted, { bucket, key });
  } finally {
    keys.touchedBytes += drafted.touchedBytes;
  }
  yield* draft.commit();
  return OK;
}
