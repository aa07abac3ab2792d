/**
 * The system kills a process that reads memory-mapped bytes which the disk cannot deliver. With `--read-tables pieces` an
 * unreadable table is treated like any other damage. The test truncates a file, which fails in the same way as such a disk.
 */
import { readdirSync, truncateSync } from 'node:fs';
import { expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const KEYS = 300;

it('a running node repairs a table that has become unreadable', async () => {
  const running = stoppedAfterTest(await ProcessCluster.start(['--read-tables', 'pieces']));
  const leader = await running.leader();
  await running.allAnswer();
  const [port = 0] = running.ports.filter((other) => other !== leader);
  const client = await running.connect(port);
  await Promise.all(Array.from({ length: KEYS }, (_none, n) => client.set(`key${n}`, 'v'.repeat(200))));
  expect(await client.get('key0')).not.toBeNull();
  expect(await client.command('FLUSH')).toMatchObject({ type: 'simple', text: 'OK' });
  const tables = `${running.directory}/node-${port}/tables`;
  const cut = readdirSync(tables).filter((name) => name.startsWith('table-'));
  expect(cut.length).toBeGreaterThan(0);
  for (const name of cut) truncateSync(`${tables}/${name}`, 100);

  await eventually('a table that is mended', 20_000, async () => {
    const info = await running.info(port);
    return info?.get('mended_tables') !== '0' && info?.get('damaged_tables') === '0' ? true : null;
  });
  expect(running.log).toContain('table-damaged');
  for (let n = 0; n < KEYS; n++) {
    const value = await client.get(`key${n}`);
    expect(value === null ? null : fromUtf8(value)).toBe('v'.repeat(200));
  }
  client.close();
});
