/** One durable JSON value for each machine, so that a protocol in a lab needs no storage engine of its own. */
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Disk } from '../../src/io/disk.ts';
import { strictJson } from './json.ts';

const DIRECTORY = '/saved';
export const SAVED_FILE = `${DIRECTORY}/state`;
export const DRAFT = `${DIRECTORY}/draft`;

export interface SavingMachine {
  readonly host: { savesInFlight: number };
  readonly onError: (error: unknown) => void;
}

export class SavedState {
  readonly #disk: Disk;
  readonly #owner: SavingMachine;
  #latest: Promise<void> = Promise.resolve();

  constructor(disk: Disk, owner: SavingMachine) {
    this.#disk = disk;
    this.#owner = owner;
  }

  /** Undefined if nothing was saved. */
  load(): unknown {
    if (!this.#disk.exists(SAVED_FILE)) return undefined;
    const file = this.#disk.open(SAVED_FILE);
    try {
      return JSON.parse(fromUtf8(file.view(0, file.size)));
    } catch (cause) {
      throw new Error(`the saved value in ${SAVED_FILE} is damaged`, { cause });
    } finally {
      file.close();
    }
  }

  /** Saves take effect in the order of their calls. A crash leaves the old value or the new one. */
  save(value: unknown): Promise<void> {
    const bytes = utf8(strictJson('a saved value', value));
    const { host, onError } = this.#owner;
    host.savesInFlight++;
    this.#latest = this.#latest.then(async () => {
      // After an error the machine ends, and no caller goes on.
      await this.#write(bytes).catch((error: unknown) => new Promise(() => onError(error)));
      host.savesInFlight--;
    });
    return this.#latest;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    const disk = this.#disk;
    disk.makeDirectory(DIRECTORY);
    if (disk.exists(DRAFT)) disk.remove(DRAFT);
    const file = disk.create(DRAFT);
    file.append(bytes);
    await synced((done) => file.sync(done));
    file.close();
    disk.rename(DRAFT, SAVED_FILE);
    await synced((done) => disk.syncDirectory(DIRECTORY, done));
  }
}

function synced(start: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))));
}
