/** Writes records as one export for each bucket, into a new directory that gets its name once it is complete. */

import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { EnvelopeError } from '../base/errors.ts';
import { formatJson } from '../tools/exchange/json_format.ts';
import type { Entry, KindRecord } from '../tools/exchange/record.ts';

export class ValueFiles implements Disposable {
  /** The name of each bucket's file. */
  readonly names = new Map<string, string>();
  readonly #directory: string;
  readonly #partial: string;
  /** The records come bucket by bucket within each shard, so one open file is enough. */
  #open: { readonly bucket: string; readonly descriptor: number } | null = null;

  /** @throws EnvelopeError `EXISTS` */
  constructor(directory: string) {
    if (existsSync(directory)) throw new EnvelopeError('EXISTS', `${directory} exists: name a new directory`);
    this.#directory = directory;
    this.#partial = mkdtempSync(`${resolve(directory)}.partial-`);
  }

  add(bucket: string, record: Entry | KindRecord): void {
    if (this.#open?.bucket !== bucket) {
      this.#close();
      const name = `${encodeURIComponent(bucket)}.jsonl`;
      // Two buckets must not share a file where names ignore case.
      const descriptor = openSync(join(this.#partial, name), this.names.has(bucket) ? 'a' : 'ax');
      this.names.set(bucket, name);
      this.#open = { bucket, descriptor };
    }
    writeFileSync(this.#open.descriptor, formatJson(record));
  }

  finish(): void {
    this.#close();
    renameSync(this.#partial, this.#directory);
  }

  [Symbol.dispose](): void {
    if (this.#open !== null) closeSync(this.#open.descriptor);
    rmSync(this.#partial, { recursive: true, force: true });
  }

  #close(): void {
    if (this.#open === null) return;
    fsyncSync(this.#open.descriptor);
    closeSync(this.#open.descriptor);
    this.#open = null;
  }
}
