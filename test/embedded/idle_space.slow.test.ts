/** An idle embedded store reclaims disk space automatically. */
import { execFile } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import { open } from '../../src/index.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import { eventually } from '../process/cluster.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { EngineRig } from './rig.ts';

const MINUTE_MS = 60_000;

it.each(['open', 'reopened'])(
  'frees expired values while it is %s and idle, and keeps the others',
  (life) => {
    const rig = new EngineRig('idle', { store: { memtableBytes: 32 * 1024 } });
    let engine: Engine = rig.mustOpen();
    for (let n = 0; n < 200; n++) {
      const expiry = { type: 'after', ms: (n % 50 === 0 ? 60 : 10) * MINUTE_MS } as const;
      const entry = { bucket: 'b', key: utf8(`k${n}`), value: new Uint8Array(1000), expiry };
      engine.write(
        { type: 'set-if', ...entry, condition: { type: 'always' }, answer: 'status' },
        'sync',
        () => {},
      );
    }
    rig.pass(9 * MINUTE_MS * 1000);
    const before = engine.statistics().tableBytes;
    expect(before).toBeGreaterThan(150_000);
    if (life === 'reopened') {
      rig.crash();
      engine = rig.mustOpen();
    }
    rig.pass(2 * MINUTE_MS * 1000);
    expect(engine.statistics().tableBytes).toBeLessThan(before / 10);
    expect(engine.find(storeKey('b', utf8('k50')), null)).not.toBeNull();
  },
);

it('removes the table files of a cleared bucket', async () => {
  const directory = scratchFolder();
  const db = await open(directory, { tuning: { memtableBytes: 1 << 18, reclaimAfterMs: 20 } });
  const bytes = (): number =>
    readdirSync(join(directory, 'tables'))
      .map((name) => statSync(join(directory, 'tables', name), { throwIfNoEntry: false })?.size ?? 0)
      .reduce((sum, size) => sum + size, 0);
  try {
    const bucket = db.bucket('b');
    for (let n = 0; n < 200; n++) await bucket.put(`k${n}`, 'x'.repeat(10_000), { durability: 'buffered' });
    await db.flush();
    expect(bytes()).toBeGreaterThan(2_000_000);
    await bucket.clear();
    await eventually('the space', 20_000, async () => (bytes() < 100_000 ? true : null));
  } finally {
    await db.close();
  }
});

it('does not keep a program alive that ends without closing it', async () => {
  const program = `
    const { open } = await import(${JSON.stringify(new URL('../../src/index.ts', import.meta.url).href)});
    const db = await open(process.argv[1], { background: 'steps', tuning: { reclaimAfterMs: 3_600_000 } });
    await db.bucket('b').put('k', 'v');
    await db.flush();
    console.log('ended');`;
  const args = ['--import', 'tsx', '--input-type=module', '-e', program, scratchFolder()];
  expect((await promisify(execFile)(process.execPath, args, { timeout: 50_000 })).stdout).toBe('ended\n');
});
