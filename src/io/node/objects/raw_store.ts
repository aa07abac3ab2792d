/** What a folder and an S3 prefix have in common: the calls of `ObjectStore` as promises, on bytes that are already sealed. */

import { EnvelopeError } from '../../../base/errors.ts';
import type { ArchivedPage, ObjectPage } from '../../object_store.ts';
import { clearTimeout, setTimeout } from '../timers.ts';

export interface RawStore {
  put(name: string, bytes: Uint8Array): Promise<void>;
  get(name: string): Promise<Uint8Array | null>;
  list(folder: string, after: string): Promise<ObjectPage>;
  remove(names: readonly string[]): Promise<void>;
  close(): void;
  /** A folder has neither archive tiers nor versions. */
  archived?(folder: string, after: string): Promise<ArchivedPage>;
  whyRemovalsFreeNothing?(): Promise<string | null>;
}

/** No part begins with a dot, so a name cannot leave its folder. */
const NAME = /^[a-z\d-][a-z\d.-]*(\/[a-z\d-][a-z\d.-]*)*$/i;

/** Listings leave out all other names, such as `.DS_Store`, `lost+found` and the folder markers of S3 consoles. */
export function isObjectName(name: string): boolean {
  return NAME.test(name);
}

export function addressOf(storeAddress: string, name: string): string {
  return name === '' || storeAddress.endsWith('/') ? storeAddress + name : `${storeAddress}/${name}`;
}

/** Stops waiting for work that cannot be cancelled, such as a read from a hung mount. */
export async function within<Value>(limitMs: number, work: Promise<Value>): Promise<Value> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_, reject) => {
    const fail = (): void => reject(new EnvelopeError('ETIMEDOUT', `no answer within ${limitMs / 1000} s`));
    timer = setTimeout(fail, limitMs).unref();
  });
  try {
    return await Promise.race([work, limit]);
  } finally {
    clearTimeout(timer);
  }
}
