import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { written } from '../../src/embedded/bucket.ts';
import { Engine } from '../../src/embedded/engine.ts';
import { open } from '../../src/index.ts';
import { scratchFolder } from '../scratch_folder.ts';

it("a store that was a server's, whose indexes take only documents, indexes the values that are put", async () => {
  using calls = vi.spyOn(Engine.prototype, 'assertOpen');
  const path = join(scratchFolder(), 'a');
  const server = await open(path, { background: 'steps' });
  await server.searchIndex(server.bucket('users'), 'numbers').create({ fields: { n: 'numeric' } });
  await written(calls.mock.contexts[0] as Engine, { type: 'tick', indexedJson: 'documents' }, 'buffered');
  await server.close();

  const db = await open(path, { background: 'steps' });
  onTestFinished(() => db.close());
  const users = db.bucket<{ n: number }>('users', { values: 'json' });
  await users.put('k', { n: 1 });
  expect(await db.searchIndex(users, 'numbers').search('*')).toMatchObject({ total: 1 });
});
