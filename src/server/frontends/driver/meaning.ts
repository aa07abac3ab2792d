import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientCommand, FoundCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { Body } from '../calls/errors.ts';

/** What a driver's request means in terms of the command table. */
export interface Meaning {
  readonly command: ClientCommand;
  /** The table entries whose rights it needs. The first names it in statistics. */
  readonly used: readonly FoundCommand[];
  /** Makes the response from a result that is no error. Null for a generic command, which is answered as in RESP3. */
  readonly respond: ((result: Result) => Body) | null;
  /** Runs in place of the command's request, once the user's rights allow the command. */
  readonly substitute?: Request | undefined;
  /** Runs in place of the handler of a command that is a task. */
  readonly task?: (args: readonly Uint8Array[], done: (reply: Reply) => void) => void;
}
