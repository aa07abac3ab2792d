/** Level's explicit snapshots, as in `get(key, { snapshot })`. */
import { AbstractSnapshot } from 'abstract-level';
import type { Database, Snapshot } from '../database.ts';
import { LevelError } from './errors.ts';
import { Readers } from './formats.ts';

// The published types omit the constructor's argument, which names the owning database.
const Base = AbstractSnapshot as unknown as new (options: object) => AbstractSnapshot;

export class EnvelopeSnapshot extends Base {
  readonly database: Database;
  readonly #readers: Readers;
  readonly #snapshot: Snapshot;
  #isReleased = false;

  /** Use `EnvelopeLevel.snapshot`. `options` comes from `abstract-level`. */
  constructor(options: object, database: Database, snapshot: Snapshot, bucket: string) {
    super(options);
    this.database = database;
    this.#readers = new Readers(snapshot, bucket);
    this.#snapshot = snapshot;
  }

  /** @throws LevelError `LEVEL_SNAPSHOT_NOT_OPEN` */
  get readers(): Readers {
    if (!this.#isReleased) return this.#readers;
    throw new LevelError(
      'LEVEL_SNAPSHOT_NOT_OPEN',
      'Snapshot is not open: cannot use snapshot after close()',
    );
  }

  async _close(): Promise<void> {
    this.#isReleased = true;
    this.#snapshot.release();
  }
}
