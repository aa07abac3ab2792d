/**
 * The real `ObjectStore`. It seals what it puts into a folder or a bucket, and checks what it gets. It also keeps the seam's
 * rules for callbacks, so that the stores below it can use promises.
 */

import { createHash, createHmac, hkdfSync } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import { EnvelopeError, type Outcome, toError } from '../../../base/errors.ts';
import type { ArchivedPage, ObjectPage, ObjectStore } from '../../object_store.ts';
import { setImmediate } from '../timers.ts';
import { addressOf, isObjectName, type RawStore } from './raw_store.ts';
import { seal, unseal } from './seal.ts';

export class SealedStore implements ObjectStore {
  readonly address: string;
  readonly #raw: RawStore;
  readonly #key: Uint8Array | null;
  readonly #fingerprintKey: Uint8Array | null;
  /** Each function ends one call in flight with an error. */
  readonly #calls = new Set<(error: unknown) => void>();
  #isClosed = false;

  constructor(address: string, raw: RawStore, key: Uint8Array | null) {
    this.address = address;
    this.#raw = raw;
    this.#key = key;
    this.#fingerprintKey = key && Buffer.from(hkdfSync('sha256', key, '', 'envelopedb fingerprint 1', 32));
  }

  /** The caller must leave `bytes` unchanged until `done`. */
  put(name: string, bytes: Uint8Array, done: (outcome: Outcome<void>) => void): void {
    assertName(name);
    this.#call(done, async () => {
      const sealed = await seal(name, bytes, this.#key);
      if (this.#isClosed) return;
      try {
        await this.#raw.put(name, sealed);
      } catch (error) {
        // A write-once bucket refuses the repeat of a put whose reply was lost.
        if (!hasCode(error, 'STORE_REFUSED') || !(await this.#holds(name, bytes))) throw error;
      }
    });
  }

  /** Also fails with `DAMAGED_OBJECT` or `WRONG_KEY`. */
  get(name: string, done: (outcome: Outcome<Uint8Array | null>) => void): void {
    assertName(name);
    this.#call(done, () => this.#read(name));
  }

  list(folder: string, after: string, done: (outcome: Outcome<ObjectPage>) => void): void {
    const isFolder = folder === '' || (folder.endsWith('/') && isObjectName(folder.slice(0, -1)));
    assert(isFolder, 'a folder is empty, or a name and a slash', { folder });
    this.#call(done, () => this.#raw.list(folder, after));
  }

  archived(folder: string, after: string, done: (outcome: Outcome<ArchivedPage>) => void): void {
    this.#call(done, async () => (await this.#raw.archived?.(folder, after)) ?? { names: [], next: null });
  }

  whyRemovalsFreeNothing(done: (outcome: Outcome<string | null>) => void): void {
    this.#call(done, async () => (await this.#raw.whyRemovalsFreeNothing?.()) ?? null);
  }

  remove(names: readonly string[], done: (outcome: Outcome<void>) => void): void {
    for (const name of names) assertName(name);
    this.#call(done, () => this.#raw.remove([...names]));
  }

  /** 32 hex digits. With a key they reveal nothing about the text. */
  fingerprint(text: string): string {
    const key = this.#fingerprintKey;
    const hash = key === null ? createHash('sha256') : createHmac('sha256', key);
    return hash.update(text).digest('hex').slice(0, 32);
  }

  close(): void {
    this.#isClosed = true;
    for (const fail of this.#calls) fail(this.#closedError());
    this.#raw.close();
  }

  async #read(name: string): Promise<Uint8Array | null> {
    const sealed = await this.#raw.get(name);
    return sealed && unseal({ name, address: addressOf(this.address, name) }, sealed, this.#key);
  }

  /** Compares contents, since each sealing with a key gives other bytes. @throws EnvelopeError `STORE_UNAVAILABLE` */
  async #holds(name: string, bytes: Uint8Array): Promise<boolean> {
    try {
      const stored = await this.#read(name);
      return stored !== null && Buffer.compare(stored, bytes) === 0;
    } catch (error) {
      if (hasCode(error, 'STORE_UNAVAILABLE')) throw error;
      return false;
    }
  }

  #call<Value>(done: (outcome: Outcome<Value>) => void, work: () => Promise<Value>): void {
    // `done` runs outside the promise, so that what it throws is not taken for a failure of the store.
    const finish = (outcome: Outcome<Value>): void => {
      if (this.#calls.delete(fail)) setImmediate(done, outcome);
    };
    const fail = (error: unknown): void => finish({ ok: false, error: toError(error) });
    this.#calls.add(fail);
    if (this.#isClosed) fail(this.#closedError());
    else work().then((value) => finish({ ok: true, value }), fail);
  }

  #closedError(): EnvelopeError {
    return new EnvelopeError('STORE_UNAVAILABLE', `${this.address} was closed before the call ended`);
  }
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof EnvelopeError && error.code === code;
}

function assertName(name: string): void {
  assert(isObjectName(name), 'an object has a valid name', { name });
}
