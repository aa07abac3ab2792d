/** One durable JSON value for each machine, so that a protocol in a lab needs no storage engine of its own. */
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Disk } from '../../src/io/disk.ts';
import { strictJson } from './json.ts';

const DIRECTORY = '/saved';
const FILE = `${DIRECTORY}/state`;
export const DRAFT = `${DIRECTORY}/draft`;

export class SavedState {
  readonly #disk: Disk;
  #latest: Promise<void> = Promise.resolve();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Undefined if nothing was saved. */
  load(): unknown {
    if (!this.#disk.exists(FILE)) return undefined;
    const file = this.#disk.open(FILE);
    try {
      return JSON.parse(fromUtf8(file.view(0, file.size)));
    } catch (cause) {
      throw new Error(`the saved value in ${FILE} is damaged`, { cause });
    } finally {
      file.close();
    }
  }

  /** Saves take effect in the order of their calls. A crash leaves the old value or the new one. */
  save(value: unknown): Promise<void> {
    const bytes = utf8(strictJson('a saved value', value));
    this.#latest = this.#latest.then(() => this.#write(bytes));
    return this.#latest;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    const disk = this.#disk;
    disk.makeDirectory(DIRECTORY);
    if (disk.exists(DRAFT)) disk.remove(DRAFT);
    const file = disk.create(DRAFT);
    file.append(bytes);
    // The syncs of a lab never fail.
    await new Promise((done) => file.sync(done));
    file.close();
    disk.rename(DRAFT, FILE);
    await new Promise((done) => disk.syncDirectory(DIRECTORY, done));
  }
}
