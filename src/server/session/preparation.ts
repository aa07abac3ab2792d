/** Fetches from other nodes what a connection's next command needs before it can begin a batch: functions, cursors or users. */
import type { Result } from '../../kv/requests/result.ts';
import type { ClientCommand } from '../../protocol/command.ts';
import type { ClientState } from '../front/client_state.ts';
import { CursorLookup } from '../front/cursor_lookup.ts';
import type { FrontDoor } from '../front/front_door.ts';
import type { CommandReader } from './command_reader.ts';

export class Preparation {
  readonly #client: ClientState;
  readonly #door: FrontDoor;
  readonly #reader: CommandReader;
  readonly #cursors: CursorLookup;
  /** The functions were confirmed after the input up to here had arrived. So a pipeline of calls needs one confirmation. */
  #confirmedBytes = 0;

  constructor(client: ClientState, door: FrontDoor, reader: CommandReader) {
    this.#client = client;
    this.#door = door;
    this.#reader = reader;
    this.#cursors = new CursorLookup(client, door);
  }

  /** Whether the command, which was parsed last, needs more than the users. */
  isNeeded(command: ClientCommand): boolean {
    return command.verb !== 'ask' && (this.#needsFunctions(command) || this.#cursors.isNeeded(command));
  }

  /** @param done Gets the result of confirming the users, or a failure. */
  start(command: ClientCommand, done: (confirmation: Result | null) => void): void {
    const { wait } = this.#client;
    const [parsedBytes, { receivedBytes }] = [this.#parsedBytes, this.#reader];
    const onFunctions = (result: Result): void => {
      this.#confirmedBytes = result.type === 'error' ? parsedBytes : receivedBytes;
      done(result);
    };
    if (this.#needsFunctions(command)) this.#door.confirm('functions', onFunctions, wait);
    else if (this.#cursors.isNeeded(command)) this.#cursors.start(command, () => done(null));
    else this.#door.confirm('users', done, wait);
  }

  get #parsedBytes(): number {
    return this.#reader.receivedBytes - this.#client.parser.unreadBytes;
  }

  #needsFunctions({ verb }: ClientCommand): boolean {
    return verb === 'fcall' && this.#client.rights !== null && this.#parsedBytes > this.#confirmedBytes;
  }
}
