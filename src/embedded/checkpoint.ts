/** Implements `Database.checkpoint` and `Database.backup`. */

import { checkDirectory, checkSignalAndProgress } from '../base/arguments.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import type { Target } from '../directory/target.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import type { Steps } from '../io/steps.ts';
import { checkOptions } from './checks.ts';
import type { Engine } from './engine.ts';
import { type CopyProgress, copyLive, type LiveCopy } from './live_copy.ts';
import type { Site } from './site.ts';

export interface Checkpoint {
  /** The copy contains exactly the writes up to this revision. */
  readonly revision: number;
  readonly tables: number;
  /** How many of the tables are links to the store's own files; the others are copies. */
  readonly linked: number;
  /** Disk space used in addition to the linked tables. */
  readonly copiedBytes: number;
  /** Why tables were copied instead of linked, such as a different file system. Null if all were linked. */
  readonly whyCopied: string | null;
}

export type Backup = Omit<Checkpoint, 'linked' | 'whyCopied'>;

export type BackupProgress = CopyProgress;

export interface BackupOptions {
  /** Aborts the backup and removes the partial copy. */
  readonly signal?: Signal;
  /** Called about every 256 KiB. */
  readonly onProgress?: (progress: BackupProgress) => void;
}

/** The running checkpoints and backups of one store. */
export class Copies {
  readonly #engine: Engine;
  readonly #site: Site;
  readonly #running = new Set<Promise<unknown>>();
  #isEnding = false;

  constructor(engine: Engine, site: Site) {
    this.#engine = engine;
    this.#site = site;
  }

  async checkpoint(directory: string): Promise<Checkpoint> {
    checkDirectory(directory);
    return await this.#start(directory, 'link', {});
  }

  async backup(directory: string, options: BackupOptions): Promise<Backup> {
    checkDirectory(directory);
    checkOptions('backup', options);
    checkSignalAndProgress(options);
    options.signal?.throwIfAborted();
    const { revision, tables, copiedBytes } = await this.#start(directory, 'copy', options);
    return { revision, tables, copiedBytes };
  }

  /** Aborts all running copies, and resolves when they have cleaned up. */
  async end(): Promise<void> {
    this.#isEnding = true;
    await Promise.allSettled(this.#running);
  }

  #start(directory: string, tables: 'link' | 'copy', options: BackupOptions): Promise<LiveCopy> {
    const copy = this.#copy(this.#site.pathOf(directory), tables, options);
    this.#running.add(copy);
    const forget = (): void => {
      this.#running.delete(copy);
    };
    copy.then(forget, forget);
    return copy;
  }

  async #copy(
    directory: string,
    tables: 'link' | 'copy',
    { signal, onProgress = () => {} }: BackupOptions,
  ): Promise<LiveCopy> {
    this.#engine.assertOpen();
    const { disk, clock } = this.#site;
    const options = { disk, clock, logger: SILENT, tables, compressions: nodeCompressions, onProgress };
    try {
      const make = (target: Target): Steps<LiveCopy> => copyLive(this.#engine.hold(), target, options);
      const source = this.#engine.directory;
      return await this.#site.copy({ source, path: directory }, make, () => this.#whyStop(signal));
    } catch (error) {
      throw signal?.aborted === true ? signal.reason : error;
    }
  }

  #whyStop(signal: Signal | undefined): Error | null {
    if (this.#isEnding) return new EnvelopeError('CLOSED', 'the store is closed');
    if (signal?.aborted !== true) return null;
    return signal.reason instanceof Error
      ? signal.reason
      : new EnvelopeError('ABORTED', String(signal.reason));
  }
}

const SILENT = { log: () => {} };
