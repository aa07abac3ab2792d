/** Sends SIGTERM and SIGINT in each phase of startup. The process must log that it is stopping and exit with 0. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { PROGRAM } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { ProcessCluster } from './cluster.ts';
import { freeRange, isFree } from './ports.ts';

vi.setConfig({ testTimeout: 60_000 });

let place: ProcessCluster;
let port = 0;

beforeEach(async () => {
  place = await ProcessCluster.prepare([], 0);
  port = await freeRange(3);
  return () => place.stop();
});

const asModule = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;

/** Returns Node options that make the process signal itself when it loads a module whose URL matches. */
function signalOnLoad(module: RegExp, signal: string): string[] {
  const hooks = `export function load(url, context, next) {
    if (${module}.test(url)) process.kill(process.pid, '${signal}');
    return next(url, context);
  }`;
  return ['--import', asModule(`(await import('node:module')).register(${JSON.stringify(asModule(hooks))})`)];
}

/** Returns Node options that run `code` before the program, with `fs` and `dns` in scope. */
function patched(code: string): string[] {
  const imports = "import fs from 'node:fs'; import dns from 'node:dns'; import module from 'node:module';";
  return ['--import', asModule(`${imports} ${code}; module.syncBuiltinESMExports();`)];
}

function start(nodeOptions: readonly string[], args: readonly string[], program = PROGRAM) {
  const words = [...args, '--port', String(port), '--data', place.directory];
  const child = spawn(process.execPath, [
    ...program.slice(0, -1),
    ...nodeOptions,
    ...program.slice(-1),
    ...words,
  ]);
  onTestFinished(() => void child.kill('SIGKILL'));
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (bytes: Buffer) => {
      text += bytes.toString();
    });
  }
  const closed = once(child, 'close');
  return {
    child,
    says: (what: string) => vi.waitFor(() => expect(text).toContain(what), 30_000),
    async stopsCleanly(signal = 'SIGTERM'): Promise<string> {
      expect(await closed, text).toEqual([0, null]);
      expect(text).toMatch(
        new RegExp(`info stopping cause=${signal}|"event":"stopping","cause":"${signal}"`),
      );
      return text;
    },
  };
}

const nodeOf = (): string[] => ['node', '--peers', `127.0.0.1:${port}`];

describe('a signal causes a clean shutdown', () => {
  it.each([
    ['node', 'SIGTERM'],
    ...(IS_LONG
      ? [
          ['server', 'SIGINT'],
          ['cluster', 'SIGTERM'],
        ]
      : []),
  ])('while %s loads its modules, and --clear removes nothing', async (command, signal) => {
    const vote = `${place.directory}/${command === 'server' ? '' : `node-${port}`}/vote-a`;
    mkdirSync(`${place.directory}/node-${port}`);
    writeFileSync(vote, '');
    const args = [...(command === 'node' ? nodeOf() : [command]), '--clear', '--log-format', 'json'];
    const text = await start(
      signalOnLoad(/raft\/core\.ts|bundles\/node-store-.{8}\.js/, signal),
      args,
    ).stopsCleanly(signal);
    const lines = text.trim().split('\n');
    expect(JSON.parse(lines[lines.length - 1])).toMatchObject({ event: 'stopped' });
    expect(readFileSync(vote, 'utf8')).toBe('');
  });

  it('while the launcher of a clone loads the program', async () => {
    const options = signalOnLoad(/dist\/src\/cli\/main\.js/, 'SIGTERM');
    await start([], ['entry/cli.js', 'server'], [...options, 'scripts/run.mjs']).stopsCleanly();
  });

  it('during recovery, and the next start has the data', async () => {
    const first = start([], nodeOf());
    await first.says('leader-known');
    const client = await place.connect(port);
    await client.set('key', 'kept');
    client.close();
    first.child.kill('SIGKILL');
    await once(first.child, 'exit');
    for (const file of IS_LONG ? ['vote-a', '.log', 'CURRENT'] : ['.log']) {
      const onOpen = `const { openSync } = fs; let isSent = false;
        fs.openSync = (path, ...rest) => {
          if (!isSent && String(path).endsWith('${file}')) isSent = process.kill(process.pid, 'SIGTERM');
          return openSync(path, ...rest);
        }`;
      await start(patched(onOpen), nodeOf()).stopsCleanly();
      expect(existsSync(`${place.directory}/node-${port}/LOCK`)).toBe(false);
    }
    await start([], nodeOf()).says('leader-known');
    const reader = await place.connect(port);
    expect(new TextDecoder().decode((await reader.getRevision('key'))?.value)).toBe('kept');
    reader.close();
  });

  it('while a node waits for its own host name to resolve', async () => {
    const unknown = `dns.lookup = (_host, _options, done) =>
      setImmediate(done, Object.assign(new Error('unknown'), { code: 'ENOTFOUND' }))`;
    const node = start(patched(unknown), ['server', '--host', 'localhost']);
    await node.says('host-not-found');
    node.child.kill('SIGTERM');
    await node.stopsCleanly();
  });

  it('while a node waits to join', async () => {
    const node = start([], ['node', '--join', `127.0.0.1:${port + 1}`]);
    await node.says('waiting to join');
    node.child.kill('SIGINT');
    await node.stopsCleanly('SIGINT');
  });

  it('while the group adds a node, which keeps its assigned id', async () => {
    let asked: Socket | undefined;
    const group = createServer((socket) => {
      socket.on('error', () => {});
      socket.on('data', (bytes) => {
        if (bytes.includes('MEMBER')) asked = socket;
        else socket.write('$9\r\ncluster:7\r\n');
      });
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void group.close());
    await once(group, 'listening');
    const tell = "process.once('SIGTERM', () => console.log('signalled'))";
    const via = `127.0.0.1:${(group.address() as AddressInfo).port}`;
    const node = start(patched(tell), ['node', '--join', via, '--clear']);
    await vi.waitFor(() => expect(asked).toBeDefined(), 30_000);
    node.child.kill('SIGTERM');
    await node.says('signalled');
    asked?.write(':4\r\n');
    await node.stopsCleanly();
    const identity = readFileSync(`${place.directory}/node-${port}/identity.json`, 'utf8');
    expect(JSON.parse(identity)).toMatchObject({ node: 4, cluster: 7 });
  });

  it('while the nodes of a cluster start, and no node keeps running', async () => {
    const cluster = start([], ['cluster']);
    await cluster.says('info starting version=');
    cluster.child.kill('SIGTERM');
    expect((await cluster.stopsCleanly()).match(/info stopped/g)).toHaveLength(3);
    expect(await Promise.all([port, port + 1, port + 2].map(isFree))).toEqual([true, true, true]);
  });
});

it('the startup banner of a cluster shows the cli and top commands', async () => {
  const cluster = start([], ['cluster']);
  await cluster.says('Ctrl-C');
  cluster.child.kill('SIGINT');
  const text = await cluster.stopsCleanly('SIGINT');
  for (const tool of ['cli', 'top']) expect(text).toContain(`envelopedb ${tool} 127.0.0.1:${port}`);
});
