/** Reads commands from a connection's parser, and enforces the limits that apply before login, and to a client that has waited in vain for memory. */

import { bytesOfFields } from '../../../kv/requests/request.ts';
import { fatal } from '../../../protocol/arguments.ts';
import type { ClientParser } from '../../../protocol/client_parser.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { failureReply } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { MEMORY_FULL } from '../../connection/client_memory.ts';
import { ALLOWANCE_BYTES } from '../../connection/read_admission.ts';
import { STRANGER_BYTES_MAX } from '../../options/security.ts';
import type { Conversation } from '../conversation/conversation.ts';

const STRANGER_COMMANDS_MAX = 64;
const TOO_LONG = fatal(
  `more than ${STRANGER_BYTES_MAX} bytes or ${STRANGER_COMMANDS_MAX} commands before AUTH`,
);
const NO_MEMORY = { verb: 'invalid', message: MEMORY_FULL, code: 'overloaded', fatal: false } as const;

export class CommandReader {
  /** `ended`: the client has finished sending. `cut`: the node stops, and will not read the rest. */
  input: 'open' | 'ended' | 'cut' = 'open';
  readonly #client: ClientState<ClientParser>;
  readonly #conversation: Conversation;
  /** How many bytes the client has sent without being logged in. */
  #strangerBytes = 0;
  #strangerCommands = 0;
  /** All bytes received. */
  receivedBytes = 0;

  constructor(client: ClientState<ClientParser>, conversation: Conversation) {
    this.#client = client;
    this.#conversation = conversation;
  }

  push(bytes: Uint8Array): void {
    const { parser, rights, wait, heardAtMs } = this.#client;
    this.#strangerBytes = rights === null ? this.#strangerBytes + bytes.length : 0;
    wait.onData(bytes.length, parser.unreadBytes, heardAtMs);
    parser.push(bytes);
    this.receivedBytes += bytes.length;
  }

  next(): ClientCommand | null {
    const { parser, rights } = this.#client;
    const command = parser.next();
    if (rights !== null) this.#strangerCommands = 0;
    else if (
      command === null
        ? this.#strangerBytes > STRANGER_BYTES_MAX
        : ++this.#strangerCommands > STRANGER_COMMANDS_MAX
    )
      return TOO_LONG;
    // An incomplete last command is the client's error only if the client ended the input.
    return command ?? (this.input === 'ended' ? parser.end() : null);
  }

  /** Like `next`, but refuses long commands. A long command that has arrived only in part also ends the connection. */
  nextShort(): ClientCommand | null {
    const { parser } = this.#client;
    const command = this.next();
    if (command === null) {
      if (parser.heldBytes <= ALLOWANCE_BYTES) return null;
      parser.abandon();
      return { ...NO_MEMORY, fatal: true };
    }
    const { isQueueing, heldBytes } = this.#conversation;
    // EXEC would decode the transaction, which then takes ten times the memory.
    if (command.verb === 'exec' && isQueueing && heldBytes > ALLOWANCE_BYTES)
      this.#conversation.dropTransaction(failureReply('overloaded', MEMORY_FULL));
    const isKept =
      'request' in command ||
      command.verb === 'publish' ||
      (isQueueing && ['say', 'node'].includes(command.verb));
    if (!isKept || heldBytes + bytesOfFields(command) <= ALLOWANCE_BYTES) return command;
    return command.verb === 'watch' ? { ...NO_MEMORY, unwatched: true } : NO_MEMORY;
  }
}
