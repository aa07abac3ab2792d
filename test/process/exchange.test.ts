/** Export and import against a real node. Most cases skip the command line, which saves a process each. */
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { formatRedis } from '../../src/exchange/redis_format.ts';
import { exportBucket, importBucket } from '../../src/exchange/transfer.ts';
import { runCli, startCli } from '../cli/run_cli.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const MIB = 1024 * 1024;
let cluster: ProcessCluster;
let path: string;

beforeAll(async () => {
  cluster = await ProcessCluster.prepare([], 1);
  cluster.start(cluster.ports[0]);
  path = join(cluster.directory, 'file');
  await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
}, 70_000);

afterAll(() => cluster.stop());

function optionsFor(bucket: string) {
  const addresses = [{ host: '127.0.0.1', port: cluster.ports[0] }];
  return { addresses, bucket, path, access: {}, timeoutMs: 120_000, onProgress: () => {} };
}

function flagsFor(bucket: string): string[] {
  return ['--node', `127.0.0.1:${cluster.ports[0]}`, '--bucket', bucket];
}

function load(bucket: string, content: string | Buffer): Promise<number> {
  writeFileSync(path, content);
  return importBucket({ ...optionsFor(bucket), keyField: null });
}

async function dump(bucket: string, format: 'jsonl' | 'redis' = 'jsonl', prefix = ''): Promise<Buffer> {
  await exportBucket({ ...optionsFor(bucket), format, prefix });
  return readFileSync(path);
}

it('keeps bytes and expiry through both formats, up to the limits', async () => {
  const entries = [
    { key: Buffer.alloc(0), value: Buffer.alloc(0), expiresAtMs: null },
    // This value fills a page, so the next one starts at `-`.
    {
      key: Buffer.alloc(64 * 1024, '00ff', 'hex'),
      value: Buffer.alloc(16 * MIB, 'fe0d0a', 'hex'),
      expiresAtMs: 9e12,
    },
    { key: Buffer.from('-'), value: Buffer.from('\ufeffé\n'), expiresAtMs: 9e12 + 1 },
  ];
  const original = Buffer.concat(entries.map(formatRedis));
  await load('first', original);
  await load('second', await dump('first'));
  expect((await dump('second', 'redis')).equals(original)).toBe(true);
}, 120_000);

it('exports only the keys with a prefix', async () => {
  await load('prefix', 'MSET + 1 -a 2 b 3');
  expect(String(await dump('prefix', 'jsonl', '-'))).toBe('{"key":"-a","value":"2"}\n');
});

it.each([
  ['refused', 'INCRBYFLOAT n x'],
  ['failing', 'RENAME none n'],
  ['malformed', 'SET "'],
])('imports exactly the records before a %s one', async (bucket, bad) => {
  await expect(load(bucket, `${'INCR n\n'.repeat(1030)}\n${bad}\nINCR n`)).rejects.toThrow(
    /line 1032 \(record 1031\): .*\nImported: up to record 1030 \(line 1030\)\.$/,
  );
  expect(String(await dump(bucket))).toBe('{"key":"n","value":"1030"}\n');
});

it('keeps the old file when an export fails', async () => {
  writeFileSync(path, 'old');
  await expect(dump('bad name')).rejects.toThrow('was not written');
  expect(readFileSync(path, 'utf8')).toBe('old');
  expect(readdirSync(cluster.directory).join()).not.toContain('partial');
});

it('imports objects from the command line, and exports quietly into a closed pipe', async () => {
  writeFileSync(path, '[{"id":1}]');
  const imported = await runCli(['import', path, '--key', 'id', ...flagsFor('own')]);
  expect(imported).toEqual({ code: 0, stdout: '', stderr: 'imported 1 record into bucket own\n' });
  const child = startCli(['export', ...flagsFor('own')]);
  child.stdout.destroy();
  expect(await Promise.all([text(child.stderr), once(child, 'close')])).toEqual(['', [0, null]]);
}, 120_000);
