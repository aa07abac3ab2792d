/** Finds the marks of undos among the commands of one group. */

import { byteTextOf } from '../../codec/byte_text.ts';
import type { OfKey, Write } from '../../kv/requests/request.ts';
import { signaturesIn } from '../../migrate/undo_signatures.ts';

export type Authorship = 'restored' | 'copies';

export class UndoMarks {
  /** In this entry: what an undo has said of the keys that it writes, by their names, and of all keys. */
  readonly #named = new Map<string, Authorship>();
  #ofAll: Authorship | null = null;

  onEntry(): void {
    if (this.#named.size > 0) this.#named.clear();
    this.#ofAll = null;
  }

  /** Returns the name of the run that begins with this command, if one does. */
  onCommand(command: Write): string | null {
    if (command.type === 'undo-lease') return command.action === 'begin' ? command.run : null;
    if (command.type === 'undo-mark' || command.type === 'undo-set') {
      const authorship = command.type === 'undo-set' ? 'restored' : command.as;
      for (const key of command.keys) this.#named.set(nameOf({ bucket: command.bucket, key }), authorship);
    }
    for (const signature of signaturesIn(command)) {
      if (signature === 'begins') return '';
      this.#ofAll = signature === 'done' ? null : signature === 'writes' ? 'restored' : 'copies';
    }
    return null;
  }

  /** Null unless an undo is writing the key. */
  authorshipOf(key: OfKey): Authorship | null {
    return this.#ofAll ?? (this.#named.size === 0 ? null : (this.#named.get(nameOf(key)) ?? null));
  }
}

function nameOf({ bucket, key }: OfKey): string {
  return `${bucket} ${byteTextOf(key)}`;
}
