/**
 * A standby whose login its primary refuses hears of no further change of the users. So it serves nobody until it shows a moment
 * from after the last refusal. An empty file keeps that over a restart.
 */

import { DiskError } from '../../base/errors.ts';
import { parentOf } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import type { Standby } from '../views/standby.ts';

export class Lockout {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #front: Pick<Standby, 'setLockedOut'>;
  /** On the monotonic clock, since a wall clock may differ from the primary's. Null while the standby serves. */
  #refusedAtMs: number | null = null;

  constructor(disk: Disk, path: string, front: Pick<Standby, 'setLockedOut'>, nowMs: number) {
    this.#disk = disk;
    this.#path = path;
    this.#front = front;
    if (disk.exists(path)) this.onRefused(nowMs);
  }

  get isOn(): boolean {
    return this.#refusedAtMs !== null;
  }

  onRefused(nowMs: number): void {
    this.#refusedAtMs = nowMs;
    this.#front.setLockedOut(true);
    if (this.#disk.exists(this.#path)) return;
    try {
      this.#disk.create(this.#path).close();
      this.#disk.syncDirectory(parentOf(this.#path), () => {});
    } catch (error) {
      // The next refusal tries again.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /** @param momentMs On the monotonic clock. @throws DiskError */
  onShown(momentMs: number): void {
    if (this.#refusedAtMs === null || momentMs <= this.#refusedAtMs) return;
    if (this.#disk.exists(this.#path)) this.#disk.remove(this.#path);
    this.#refusedAtMs = null;
    this.#front.setLockedOut(false);
  }
}
