/** A real server whose syncs fail when the test chooses. */
import { type ChildProcess, spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Client } from '../../src/client/client.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { LOADER } from '../loader.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { eventually } from './cluster.ts';
import { freePorts } from './ports.ts';

const FAILING_SYNCS = new URL('./failing_syncs.ts', import.meta.url).href;
const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));

let directory = '';
let port = 0;
let child: ChildProcess | null = null;
let said = '';

beforeEach(async () => {
  directory = scratchFolder();
  [port = 0] = await freePorts(1);
  said = '';
});

afterEach(() => {
  child?.kill('SIGKILL');
});

/** Starts the server and waits until it answers. */
async function start(): Promise<Client> {
  const program = ['--import', LOADER, '--import', FAILING_SYNCS, MAIN];
  const args = [...program, 'server', '--port', `${port}`, '--data', join(directory, 'data')];
  const env = { ...process.env, FAILING_SYNCS: join(directory, 'errno') };
  const started = spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  child = started;
  started.stderr.on('data', (bytes: Buffer) => {
    said += bytes.toString();
  });
  return await eventually('a server that answers', 20_000, async () => {
    if (started.exitCode !== null) throw new Error(`the server has ended: ${said}`);
    return await Client.connect({ host: '127.0.0.1', port }).catch(() => null);
  });
}

function failSyncs(errno: string): void {
  writeFileSync(join(directory, 'errno'), errno);
}

function healSyncs(): void {
  rmSync(join(directory, 'errno'));
}

it('a server exits with a distinct status when a sync fails permanently, and restarts with all acknowledged writes', async () => {
  const client = await start();
  await client.set('a', '1');
  const ended = new Promise((resolve) => child?.once('exit', resolve));
  failSyncs('EIO');
  await expect(client.set('a', '2')).rejects.toThrow();
  expect(await ended).toBe(74);
  expect(said).toContain('cannot go on: sync ');
  client.close();
  healSyncs();
  const again = await start();
  // The second write was never acknowledged, so it may or may not have been applied.
  expect(['1', '2']).toContain(fromUtf8((await again.get('a')) ?? new Uint8Array(0)));
  again.close();
});

it('a server waits when a sync reports a full disk, and resumes by itself', async () => {
  const client = await start();
  await client.set('a', '1');
  failSyncs('ENOSPC');
  const waiting = client.set('b', '2');
  const other = await Client.connect({ host: '127.0.0.1', port });
  await eventually('INFO that tells of it', 20_000, async () => {
    const info = await other.command('INFO');
    const text = info.type === 'bulk' && info.value !== null ? fromUtf8(info.value) : '';
    return /^out_of_space:sync .*ENOSPC/m.test(text) ? true : null;
  });
  expect(fromUtf8((await other.get('a')) ?? new Uint8Array(0))).toBe('1');
  healSyncs();
  await waiting;
  expect(said.match(/log-out-of-space/g)).toHaveLength(1);
  await eventually('the end of it in the log', 20_000, async () =>
    said.includes('log-has-space') ? true : null,
  );
  client.close();
  other.close();
});
