/** The leader loses its followers for a while. Clients that time out and retry must not have a write counted twice. */

import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { GOFLAGS } from '../drivers/go.ts';
import { eventually, ProcessCluster } from './cluster.ts';

/** The pipeline timeout of go-redis. The outage must last longer. */
const PATIENCE_MS = 5000;
const OUTAGE_MS = 5300;
const TEST_MS = 90_000;
const GO_SOURCES = fileURLToPath(new URL('clients/go', import.meta.url));
const GO_CLIENT = fileURLToPath(new URL('../../node_modules/.cache/clients/go-retry', import.meta.url));
const hasGo = spawnSync('go', ['version']).status === 0;
if (!hasGo) process.stderr.write('left out: retries of go-redis; needs Go\n');

let cluster: ProcessCluster;
let leader: number;

afterEach(() => cluster.stop());

async function start(options: readonly string[] = []): Promise<void> {
  cluster = await ProcessCluster.start(options);
  await cluster.allAnswer();
  leader = await cluster.leader();
  await count('n');
}

function setFollowers(action: 'freeze' | 'thaw'): void {
  for (const port of cluster.ports) if (port !== leader) cluster[action](port);
}

async function ask(...words: readonly string[]): Promise<ClientReply> {
  const client = await cluster.connect(leader);
  return await client.command(...words).finally(() => client.close());
}

/** Reads the counter with a write, which is ordered after all pending writes. */
async function count(key: string): Promise<number> {
  return await eventually('a write that succeeds', 30_000, async () => {
    const reply = await ask('INCRBY', key, '0');
    return reply.type === 'integer' ? Number(reply.value) : null;
  });
}

function send(commands: string): Socket {
  const socket = connect(leader, '127.0.0.1');
  socket.write(commands);
  return socket;
}

async function awaitNoLeader(): Promise<void> {
  await eventually('no leader', 20_000, async () => {
    return (await cluster.info(leader))?.get('leader_address') === 'none' || null;
  });
}

/** Waits until `writers` clients have sent INCR as their last command. */
async function awaitWriters(writers: number): Promise<void> {
  await eventually(`${writers} waiting clients`, 20_000, async () => {
    const reply = await ask('CLIENT', 'LIST');
    const list = reply.type === 'bulk' && reply.value !== null ? fromUtf8(reply.value) : '';
    return list.split('cmd=incr ').length - 1 === writers || null;
  });
}

it('a leader without a quorum refuses a whole pipeline before the client times out', {
  timeout: TEST_MS,
}, async () => {
  await start();
  setFollowers('freeze');
  // DBSIZE ends the first batch, so the later writes are never proposed.
  const socket = send('SET x 1\nDBSIZE\nINCR n\nGET x\nINCR n\nQUIT\n');
  const answers = await Promise.race([text(socket), delay(PATIENCE_MS, 'timed out', { ref: false })]);
  socket.destroy();
  expect(answers).toMatch(
    /^-(ERR unknown outcome|(ERR|CLUSTERDOWN) no leader).*\r\n(-(ERR|CLUSTERDOWN) no leader\r\n){4}\+OK\r\n$/,
  );
  setFollowers('thaw');
  expect(await count('n')).toBe(0);
});

it('a leader drops the write of a disconnected client, but keeps that of a half-closed one (`nc -N`)', {
  timeout: TEST_MS,
}, async () => {
  await start(['--no-leader-timeout-ms', '60s']);
  setFollowers('freeze');
  await awaitNoLeader();
  const gone = send('INCR gone\n');
  const piped = text(send('INCR piped\nGET piped\nINCR piped\n').end());
  await awaitWriters(2);
  await once(gone.resetAndDestroy(), 'close');
  await awaitWriters(1);
  setFollowers('thaw');
  expect(await piped).toMatch(/^:1\r\n.*:2\r\n$/s);
  expect(await count('gone')).toBe(0);
});

describe.runIf(hasGo)('go-redis with its defaults', () => {
  beforeAll(async () => {
    const env = { ...process.env, GOFLAGS };
    await promisify(execFile)('go', ['build', '-o', GO_CLIENT, './retry'], { cwd: GO_SOURCES, env });
  }, 600_000);

  it('applies a pipeline once, or reports an error', { timeout: TEST_MS }, async ({ onTestFinished }) => {
    await start();
    const child = spawn(GO_CLIENT, [`127.0.0.1:${leader}`], { stdio: ['pipe', 'pipe', 'inherit'] });
    onTestFinished(() => void child.kill());
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const pipeline = async (key: string): Promise<string | undefined> => {
      child.stdin.write(`${key}\n`);
      return (await lines.next()).value;
    };
    expect(await pipeline('before')).toBe('<nil>');
    setFollowers('freeze');
    await awaitNoLeader();
    const error = pipeline('n');
    await Promise.race([error, delay(OUTAGE_MS, null, { ref: false })]);
    setFollowers('thaw');
    const expected = (await error) === '<nil>' ? 1 : 0;
    expect(await count('n')).toBe(expected);
  });
});
