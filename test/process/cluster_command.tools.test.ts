/** `envelopedb cluster`, which `npm start` runs, starts all nodes or none, and no node outlives it. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { runCli } from '../cli/run_cli.ts';
import { PROGRAM } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { makeAuthority } from './certificates.ts';
import { eventually } from './cluster.ts';
import { freeRange, isFree } from './ports.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const NPM = spawnSync('npm', ['--version']).status === 0;

let data = '';
let port = 0;
let started: ChildProcess | null = null;

beforeEach(async () => {
  data = join(mkdtempSync(join(tmpdir(), 'envelopedb-command-')), 'data');
  port = await freeRange(3);
});

afterEach(() => {
  // Kill the whole process group, in case the test failed.
  try {
    if (started?.pid !== undefined) process.kill(-started.pid, 'SIGKILL');
  } catch {
    // The process group has already exited.
  }
  started = null;
  rmSync(join(data, '..'), { recursive: true, force: true });
});

describe('a cluster that cannot start all its nodes', () => {
  it('starts no node when one of its ports is taken, and says which and what to do', async () => {
    const holder = createServer();
    await new Promise<void>((resolve) => holder.listen(port + 1, '127.0.0.1', resolve));
    const { code, stdout, stderr } = await runCli(['cluster', '--port', String(port), '--data', data]);
    holder.close();
    expect([code, stdout]).toEqual([1, '']);
    expect(stderr).toMatch(
      new RegExp(
        `^envelopedb: port ${port + 1} is in use on 127.0.0.1, so no node was started. .* --port 9101 .*\\n$`,
      ),
    );
    expect(existsSync(data)).toBe(false);
  });

  it('stops the other nodes when one exits during startup', async () => {
    data = join(data, '..');
    writeFileSync(join(data, `node-${port + 2}`), 'a file where a directory should be');
    const { code, stdout, stderr } = await runCli(['cluster', '--port', String(port), '--data', data]);
    expect([code, stdout]).toEqual([1, '']);
    expect(stderr).toContain(`the node on port ${port + 2} ended (code 1) before the cluster was there`);
    data = join(data, 'data');
  });
});

describe('the nodes of a cluster exit', () => {
  const ports = (): number[] => [port, port + 1, port + 2];
  let text = '';

  async function serve(program: string, args: readonly string[], env = process.env): Promise<ChildProcess> {
    const options = ['--port', String(port), '--data', data, '--log-level', 'warn'];
    const child = spawn(program, [...args, ...options], {
      cwd: ROOT,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    });
    started = child;
    text = '';
    child.stderr.on('data', (bytes: Buffer) => {
      text += bytes.toString();
    });
    child.stdout.on('data', (bytes: Buffer) => {
      text += bytes.toString();
    });
    await eventually('a cluster that serves', 60_000, async () =>
      text.includes(`serving on 127.0.0.1:${port}, `) ? true : null,
    );
    expect(await Promise.all(ports().map(isFree))).toEqual([false, false, false]);
    return child;
  }

  async function expectEnd(): Promise<void> {
    await eventually('the end of all nodes', 20_000, async () => {
      const free = await Promise.all(ports().map(isFree));
      return free.every(Boolean) ? true : null;
    });
  }

  it('when the command that started them is killed', async () => {
    const child = await serve(process.execPath, [...PROGRAM, 'cluster']);
    child.kill('SIGKILL');
    await expectEnd();
  });

  it.each([
    ['shows data on the default admin ports', false],
    ['shows no data on an admin port that was given', true],
  ])('with their console, which %s', async (_title, isGiven) => {
    const flags = isGiven ? ['--admin-port', `${await freeRange(3)}`] : [];
    const child = await serve(process.execPath, [...PROGRAM, 'cluster', ...flags]);
    const address = /The console is at (http:\/\/127\.0\.0\.1:\d+\/)/.exec(text)?.[1];
    expect(await (await fetch(`${address}`)).text()).toContain('<title>EnvelopeDB console');
    const call = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    expect((await fetch(`${address}console/api/clients`, call)).status).toBe(isGiven ? 403 : 200);
    child.kill('SIGTERM');
    await once(child, 'exit');
  });

  it('with the cluster ports that new data gets', async () => {
    const child = await serve(process.execPath, [...PROGRAM, 'cluster']);
    const { stdout } = await runCli(['cli', `127.0.0.1:${port}`, 'CLUSTER', 'NODES']);
    const advertised = [...stdout.matchAll(/:(\d+)@/g)].map(([, number]) => Number(number));
    expect(advertised.filter((one) => one >= port + 1000)).toHaveLength(3);
    expect(await Promise.all(advertised.map(isFree))).toEqual([false, false, false]);
    child.kill('SIGTERM');
    await once(child, 'exit');
    expect(await Promise.all(advertised.map(isFree))).toEqual([true, true, true]);
  });

  it.for([
    [process.execPath, ...PROGRAM, 'cluster'],
    ['npm', 'start', '--'],
  ])(
    'one by one, and the printed command brings one back as it was (%#)',
    async ([program, ...args], { skip }) => {
      skip(program === 'npm' && !NPM, 'there is no npm');
      const authority = await makeAuthority();
      onTestFinished(authority.remove);
      const tls = (await authority.issue()).flags.map((word) =>
        word[0] === '/' ? relative(ROOT, word) : word,
      );
      const elsewhere = join(data, '..');
      data += " of Ann's $HOME";
      // `node` would refuse this file, and `auto`.
      const config = authority.file('cluster.toml', 'nodes = 3\nslowlog-entries = 77\nserver-name = "-a b"');
      const env = {
        ...process.env,
        npm_lifecycle_script: '',
        ENVELOPEDB_CONFIG: config,
        ENVELOPEDB_ADMIN_PORT: 'auto',
      };
      const sentinelPort = await freeRange(3);
      const child = await serve(
        program,
        [...args, '--clear', '--sentinel-port', `${sentinelPort}`, ...tls],
        env,
      );
      const ask = async (...words: string[]): Promise<string> =>
        (await runCli(['cli', `127.0.0.1:${port + 1}`, '--tls-ca', authority.caFile, ...words])).stdout;
      const others = [/ports from (\d+) up/, /console is at https:.*:(\d+)/].map((one) =>
        Number(one.exec(text)?.[1]),
      );
      const own = [port, sentinelPort, ...others].map((first) => first + 1);
      const pid = Number(/process_id:(\d+)/.exec(await ask('INFO', 'server'))?.[1]);
      const kept = join(data, `node-${port + 1}`, 'kept');
      writeFileSync(kept, '');
      process.kill(pid, 'SIGKILL');
      const command = await eventually(
        'the command',
        20_000,
        async () => /ended .*\n {2}(.*)\n/.exec(text)?.[1] ?? null,
      );
      expect(command.includes(' run envelopedb -- node ')).toBe(program === 'npm');
      const again = spawn('sh', ['-c', command], { cwd: elsewhere, env, stdio: 'ignore', detached: true });
      onTestFinished(() => void process.kill(-Number(again.pid), 'SIGKILL'));
      await eventually('a write', 60_000, async () =>
        (await ask('SET', 'k', 'v')) === 'OK\n' ? true : null,
      );
      expect(await Promise.all(own.map(isFree))).toEqual([false, false, false, false]);
      expect(await ask('CONFIG', 'GET', 'slowlog-max-len')).toContain('77');
      expect(await ask('HELLO')).toContain('-a b');
      expect([existsSync(kept), command.includes(`--data '${elsewhere}/data of`)]).toEqual([true, true]);
      child.kill('SIGTERM');
      await eventually('the end of the others', 20_000, async () =>
        (await isFree(port)) && (await isFree(port + 2)) ? true : null,
      );
    },
  );

  // npm passes SIGTERM to a shell that may not forward it, and npm cannot forward SIGKILL.
  it.runIf(NPM).each(IS_LONG ? (['SIGTERM', 'SIGKILL'] as const) : (['SIGTERM'] as const))(
    'when npm start gets a %s (left out where there is no npm)',
    async (signal) => {
      const child = await serve('npm', ['start', '--']);
      child.kill(signal);
      await expectEnd();
    },
    90_000,
  );
});
