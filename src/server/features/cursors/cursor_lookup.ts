/** Holds a connection's command back while the peers are asked for SCAN cursors that it names and this node does not know. */
import { fromUtf8 } from '../../../codec/bytes.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { isShortCursor, shortCursorIn } from '../../../protocol/scan_cursor.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { FrontDoor } from '../../front/front_door.ts';

/** The most cursors that are looked up for one script. */
const SCRIPT_CURSORS_MAX = 100;
const NONE: readonly bigint[] = [];

export class CursorLookup {
  readonly #client: ClientState;
  readonly #door: FrontDoor;
  /** The command for which the peers were asked last. They are asked only once. */
  #asked: ClientCommand | null = null;

  constructor(client: ClientState, door: FrontDoor) {
    this.#client = client;
    this.#door = door;
  }

  isNeeded(command: ClientCommand): boolean {
    if (command.verb === 'ask') return false;
    return this.#unknownIn(command).length > 0 && command !== this.#asked && this.#client.rights !== null;
  }

  start(command: ClientCommand, done: () => void): void {
    this.#asked = command;
    this.#door.cursorExchange.fetch(this.#unknownIn(command), done);
  }

  #unknownIn(command: ClientCommand): readonly bigint[] {
    const { cursors, scripts, functions } = this.#door;
    if (command.verb === 'scan-on')
      return isShortCursor(command.cursor) && cursors.get(command.cursor) === undefined
        ? [command.cursor]
        : NONE;
    if (command.verb !== 'eval' && command.verb !== 'evalsha' && command.verb !== 'fcall') return NONE;
    const { keys, args, source } = command.request;
    const unknown = this.#addUnknown(args, this.#addUnknown(keys, NONE));
    if (unknown === NONE) return NONE;
    // Other scripts take numbers of this size too, and must not wait for the peers at each call.
    const text =
      command.verb === 'fcall'
        ? (functions.find(nameOf(source))?.source ?? null)
        : command.verb === 'eval'
          ? source
          : scripts.find(source);
    return text !== null && /\bscan\b/i.test(fromUtf8(text)) ? unknown : NONE;
  }

  #addUnknown(words: readonly Uint8Array[], before: readonly bigint[]): readonly bigint[] {
    let unknown = before;
    for (let at = 0; at < words.length && unknown.length < SCRIPT_CURSORS_MAX; at++) {
      const number = shortCursorIn(words[at]);
      if (number !== null && this.#door.cursors.get(number) === undefined) unknown = [...unknown, number];
    }
    return unknown;
  }
}
