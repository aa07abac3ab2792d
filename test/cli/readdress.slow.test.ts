/** The directories that `envelopedb readdress` refuses. `test/process/readdress` moves a cluster with it. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { runReaddress } from '../../src/cli/readdress.ts';
import { Client } from '../../src/client/client.ts';
import { open } from '../../src/index.ts';
import { eventually } from '../process/cluster.ts';
import { freePorts } from '../process/ports.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { startCli } from './run_cli.ts';

const PEERS = '10.0.0.1:9001';
let root = '';

beforeEach(() => {
  root = scratchFolder();
});

it('readdress refuses a directory that does not belong to a node', async () => {
  await expect(runReaddress(join(root, 'none'), PEERS)).rejects.toThrow('there is no directory');
  await expect(runReaddress(root, PEERS)).rejects.toThrow('holds no store');
  const store = await open(root);
  await store.bucket().put('a', '1');
  await store.close();
  const before = readdirSync(root);
  await expect(runReaddress(root, PEERS)).rejects.toThrow(
    'is not that of a node that has belonged to a cluster',
  );
  await expect(runReaddress(root, 'x')).rejects.toThrow("--peers: 'x' is not host:port");
  expect(readdirSync(root)).toEqual(before);
});

it('readdress refuses a node whose membership never changed, and a damaged node', async () => {
  const [port = 0] = await freePorts(1);
  const server = startCli(['server', '--port', String(port), '--data', root, '--log-level', 'silent']);
  const client = await eventually('a server', 30_000, () =>
    Client.connect({ host: '127.0.0.1', port }).catch(() => null),
  );
  for (const key of ['a', 'b', 'c']) await client.set(key, `the value of ${key}`);
  client.close();
  server.kill('SIGKILL');
  await new Promise((resolve) => server.on('close', resolve));
  await expect(runReaddress(root, PEERS)).rejects.toThrow(
    'knows of no node that has joined or left its cluster. When that is so of all its nodes, start them with the new --peers',
  );
  const [segment = ''] = readdirSync(join(root, 'log')).filter((name) => name.endsWith('.log'));
  const path = join(root, 'log', segment);
  const bytes = readFileSync(path);
  bytes[bytes.indexOf('the value of a')] ^= 1;
  writeFileSync(path, bytes);
  await expect(runReaddress(root, PEERS)).rejects.toThrow('is damaged (see envelopedb verify)');
  expect(readdirSync(root)).not.toContain('identity.json');
}, 60_000);
