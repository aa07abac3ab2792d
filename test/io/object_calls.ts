/** The calls of an `ObjectStore` as promises, and scratch files, for its tests. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { Outcome } from '../../src/base/errors.ts';
import { openObjectStore } from '../../src/io/node/objects/open_object_store.ts';
import type { ObjectPage, ObjectStore } from '../../src/io/object_store.ts';
import { scratchFolder } from '../scratch_folder.ts';

function settled<Value>(call: (done: (outcome: Outcome<Value>) => void) => void): Promise<Value> {
  return new Promise((resolve, reject) =>
    call((outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error))),
  );
}

export function callsOf<Store extends ObjectStore>(store: Store) {
  const list = (folder: string, after = '') => settled<ObjectPage>((done) => store.list(folder, after, done));
  const get = (name: string) => settled<Uint8Array | null>((done) => store.get(name, done));
  return {
    store,
    list,
    get,
    put: (name: string, content: string | Uint8Array = name) =>
      settled<void>((done) =>
        store.put(name, typeof content === 'string' ? Buffer.from(content) : content, done),
      ),
    remove: (names: readonly string[]) => settled<void>((done) => store.remove(names, done)),
    text: (name: string) => get(name).then((bytes) => bytes && Buffer.from(bytes).toString()),
    async listAll(folder: string, after = ''): Promise<string[]> {
      let page = await list(folder, after);
      let names = [...page.names];
      while (page.hasMore) {
        page = await list(folder, names.at(-1));
        names = names.concat(page.names);
      }
      return names;
    },
  };
}

/** The store closes when the test ends. */
export async function open(address: string, encryptionKeyFile = '') {
  const store = await openObjectStore(address, { encryptionKeyFile });
  onTestFinished(() => store.close());
  return callsOf(store);
}

export function scratchFile(content: string | Uint8Array): string {
  const path = join(scratchFolder(), 'file');
  writeFileSync(path, content);
  return path;
}
