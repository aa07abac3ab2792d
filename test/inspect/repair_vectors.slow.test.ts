import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { open } from '../../src/index.ts';
import { closeWithTail } from '../embedded/close_with_tail.ts';
import { PROGRAM } from '../loader.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { clustered } from '../vector/samples.ts';

it('repairs a vector set that lost its header, history and some elements, before the log is replayed', async () => {
  const root = scratchFolder();
  const draw = clustered('repair', 32);
  const items = Array.from({ length: 800 }, (_none, at) => ({ id: `e${at % 700}`, vector: draw() }));
  const old = await open(join(root, 'store'), { background: 'steps' });
  await old.vectors('s', { dimensions: 32 }).addMany(items);
  await old.compact();
  await old.vectors('s', { dimensions: 32 }).add({ id: 'logged', vector: draw() });
  await closeWithTail(old, join(root, 'store'));
  const [table] = readdirSync(join(root, 'store/tables')).filter((name) => name.startsWith('table-'));
  const bytes = readFileSync(join(root, 'store/tables', table));
  for (const part of [0.0002, 0.05, 0.6]) bytes[Math.floor(bytes.length * part)] ^= 255;
  writeFileSync(join(root, 'store/tables', table), bytes);
  const { stdout } = spawnSync(process.execPath, [...PROGRAM, 'repair', join(root, 'store')], {
    encoding: 'utf8',
  });
  expect(stdout).toContain('"vectors/s" has lost its settings');
  const db = await open(join(root, 'store.repaired'), { background: 'steps' });
  onTestFinished(() => db.close());
  const set = db.vectors('s', { dimensions: 32 });
  await set.indexed();
  const found = await set.search(draw(), { exact: true, count: 1000 });
  expect(set.size).toBeGreaterThan(650);
  expect(found.filter(({ id }) => set.get(id) !== undefined)).toHaveLength(set.size);
  expect(found.map(({ id }) => id)).toContain('logged');
}, 60_000);
