/** A cluster whose tables are compressed. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { runCli } from '../cli/run_cli.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const VALUES = 500;
const VALUE_BYTES = 4000;
/** Small, so that writes are soon flushed to tables. */
const KEPT_LOG_BYTES = 1024 * 1024;

const valueAt = (n: number): string => `${n}:`.padEnd(VALUE_BYTES, '.');

if (IS_LONG)
  it('a cluster stores data in tables a fraction of its size, and reads it back from them', async () => {
    const options = ['--log-bytes', String(KEPT_LOG_BYTES), '--compression', 'deflate'];
    const running = stoppedAfterTest(await ProcessCluster.start(options));
    const leader = await running.leader();
    const client = await running.connect(leader);
    for (let n = 0; n < VALUES; n++) await client.set(`k${n}`, valueAt(n));
    const flushed = await eventually('tables', 20_000, async () => {
      const index = Number((await running.info(leader))?.get('flushed_index'));
      return index > 0 ? index : null;
    });
    client.close();
    expect(await running.end(leader, 'SIGTERM')).toBe(0);
    const directory = `${running.directory}/node-${leader}`;
    const tables = readdirSync(`${directory}/tables`).filter((name) => name.startsWith('table-'));
    expect(tables.length).toBeGreaterThan(0);
    const bytes = tables.reduce((sum, name) => sum + statSync(join(directory, 'tables', name)).size, 0);
    // Each value is one log entry, and few other entries precede them.
    expect(bytes).toBeLessThan((flushed * VALUE_BYTES) / 8);
    const verified = await runCli(['verify', directory]);
    expect([verified.code, verified.stderr]).toEqual([0, '']);
    running.start(leader);
    await running.allAnswer();
    const again = await running.connect(leader);
    for (let n = 0; n < VALUES; n += 7) {
      const value = await again.get(`k${n}`);
      expect(value === null ? null : fromUtf8(value)).toBe(valueAt(n));
    }
    again.close();
  });

it('a node refuses to start with an unknown compression', async () => {
  const { code, stderr } = await runCli(['node', '9001', '--compression', 'lzma']);
  expect(code).toBe(2);
  expect(stderr).toContain('--compression takes one of none, deflate, brotli');
});
