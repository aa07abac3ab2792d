/** Fetches from other nodes what a connection's next command needs before it can begin a batch: functions, cursors, users or a leader. */
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { CursorLookup } from '../../features/cursors/cursor_lookup.ts';
import type { FrontDoor } from '../../front/front_door.ts';
import type { CommandReader } from './command_reader.ts';

export class Preparation {
  readonly #client: ClientState;
  readonly #door: FrontDoor;
  readonly #reader: CommandReader;
  readonly #cursors: CursorLookup;
  /** The functions were confirmed after the input up to here had arrived. So a pipeline of calls needs one confirmation. */
  #confirmedBytes = 0;
  /** The SENTINEL command that has had its wait for a leader. */
  #waited: ClientCommand | null = null;

  constructor(client: ClientState, door: FrontDoor, reader: CommandReader) {
    this.#client = client;
    this.#door = door;
    this.#reader = reader;
    this.#cursors = new CursorLookup(client, door);
  }

  /** Whether the command, which was parsed last, needs more than the users. */
  isNeeded(command: ClientCommand): boolean {
    return (
      command.verb !== 'ask' &&
      (this.#needsFunctions(command) || this.#cursors.isNeeded(command) || this.#needsLeader(command))
    );
  }

  /** @param done Gets the result of confirming the users, if any, and the command to go on with. */
  start(command: ClientCommand, done: (confirmation: Result | null, command: ClientCommand) => void): void {
    const { wait } = this.#client;
    const { receivedBytes } = this.#reader;
    const onFunctions = (result: Result): void => {
      if (result.type !== 'error') this.#confirmedBytes = receivedBytes;
      // The call must not be looked up in an old copy, nor be queued.
      if (result.type === 'error')
        done(null, { verb: 'invalid', message: result.message, code: 'unavailable', fatal: false });
      else done(result, command);
    };
    if (this.#needsFunctions(command)) this.#door.confirm('functions', onFunctions, wait);
    else if (this.#cursors.isNeeded(command)) this.#cursors.start(command, () => done(null, command));
    else if (this.#needsLeader(command)) {
      this.#waited = command;
      this.#door.awaitLeader(() => done(null, command), wait);
    } else this.#door.confirm('users', (result) => done(result, command), wait);
  }

  get #parsedBytes(): number {
    return this.#reader.receivedBytes - this.#client.parser.unreadBytes;
  }

  #needsLeader(command: ClientCommand): boolean {
    if (command.verb !== 'node' || command.name !== 'sentinel') return false;
    return command !== this.#waited && this.#client.rights !== null && this.#door.sentinel.expectsElection;
  }

  #needsFunctions({ verb }: ClientCommand): boolean {
    return verb === 'fcall' && this.#client.rights !== null && this.#parsedBytes > this.#confirmedBytes;
  }
}
