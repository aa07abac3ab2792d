/** A store's mark, as this release meets it. `test/process/held_upgrade` has release 1.0.0. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PEER_REVISION } from '../../src/base/peer_revision.ts';
import { runRestore } from '../../src/cli/backup.ts';
import { offlineDisk } from '../../src/cli/store_directory.ts';
import { open } from '../../src/index.ts';
import { readState, renewManifest } from '../../src/lsm/store_files.ts';
import { scratchFolder } from '../scratch_folder.ts';

it("a later release's store is neither opened nor restored, and stays as it is", async () => {
  const root = scratchFolder();
  const [store, tables, disk] = [`${root}/store`, `${root}/store/tables`, offlineDisk()];
  const db = await open(store, { background: 'steps' });
  await db.bucket().put('k', 'v');
  await db.close();
  const state = readState(disk, tables);
  await new Promise((resolve, reject) =>
    renewManifest(disk, tables, { ...state, mark: PEER_REVISION + 1 }, (outcome) =>
      outcome.ok ? resolve(outcome.value.manifest.close()) : reject(outcome.error),
    ),
  );
  const contents = () =>
    [`${store}/log`, tables].flatMap((path) =>
      readdirSync(path).map((name) => name + readFileSync(join(path, name), 'hex')),
    );
  const before = contents();
  const refusal = `holds data of peer revision ${PEER_REVISION + 1}`;
  await expect(open(store)).rejects.toThrow(refusal);
  await expect(runRestore(store, `${root}/copy`)).rejects.toThrow(refusal);
  expect(contents()).toEqual(before);
  expect(readdirSync(root)).toEqual(['store']);
});
