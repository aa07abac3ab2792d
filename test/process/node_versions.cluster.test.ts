/** The oldest Node that `engines` allows may lack what later ones have. ENVELOPEDB_OTHER_NODE adds any other. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { PROGRAM } from '../loader.ts';
import { HAS_NODE_RELEASES, nodeRelease } from '../node_release.ts';
import { ProcessCluster } from './cluster.ts';

const run = promisify(execFile);
const programAfter = (code: string): string[] => ['--import', `data:text/javascript,${code}`, ...PROGRAM];
const OTHER = process.env.ENVELOPEDB_OTHER_NODE;

it.runIf(HAS_NODE_RELEASES)('the oldest Node serves, and writes files that this one reads', async () => {
  await expectToServe(await nodeRelease('26.0.0'));
});

if (OTHER !== undefined)
  it('the other Node serves, and writes files that this one reads', () => expectToServe(OTHER));

async function expectToServe(node: string): Promise<void> {
  const cluster = await ProcessCluster.prepare([], 1);
  const [port] = cluster.ports;
  const flags = ['--port', `${port}`, '--data', `${cluster.directory}/data`, '--log-level', 'error'];
  const server = spawn(node, [...PROGRAM, 'server', ...flags], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(server, 'exit');
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await ended;
    await cluster.stop();
  });
  await cluster.allAnswer();
  const client = await cluster.connect(port);
  for (const words of [
    ['SET', 'long', 'x'.repeat(100_000)],
    ['EVAL', 'for i = 1, 3e6 do end return redis.call("INCR", "n")', '0'],
    ['JSON.SET', 'document', '$', '{"a":[1]}'],
    ['VADD', 'vectors', 'VALUES', '2', '1', '0', 'east'],
    ['FLUSH'],
  ])
    expect(await client.command(...words)).not.toMatchObject({ type: 'error' });
  client.close();
  const archive = `${cluster.directory}/backup.tar.gz`;
  await run(node, [...PROGRAM, 'backup', '--node', `127.0.0.1:${port}`, archive]);
  expect(await cluster.run('verify', archive)).toContain('every checksum holds');
  server.kill('SIGTERM');
  expect(await ended).toEqual([0, null]);
}

it('refuses a Node that `engines` excludes', async () => {
  const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  const program = programAfter("Object.defineProperty(process.versions, 'node', { value: '24.11.0' })");
  await expect(run(process.execPath, [...program, '--version'])).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`Node ${engines.node.slice(2)} or newer is needed`),
  });
});
