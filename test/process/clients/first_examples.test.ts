/** Libraries run their first examples of JSON, notifications, caching and functions, with their defaults, against a split cluster. */

import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Cluster } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { run as runGo } from '../../drivers/go.ts';
import { IS_LONG } from '../../long.ts';
import { ProcessCluster } from '../cluster.ts';
import { ProxyProcess } from '../proxy_process.ts';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const BUILT = fileURLToPath(new URL('../../../node_modules/.cache/clients/examples', import.meta.url));
const BUILD_MS = 600_000;
const run = promisify(execFile);
const lacks = (...lines: string[]) => lines.some((line) => spawnSync(line, { shell: true }).status !== 0);

let cluster: ProcessCluster;
let port: number;

/** Returns the lines that the program prints. */
async function example(program: string, ...args: string[]): Promise<string[]> {
  return (await run(program, [...args, `${port}`], { timeout: 50_000 })).stdout.split('\n').slice(0, -1);
}

beforeAll(async () => {
  cluster = await ProcessCluster.startWithClusterPorts();
  await cluster.allAnswer();
  await cluster.leader();
  await cluster.split(4);
  [port] = cluster.ports;
});

afterAll(() => cluster.stop());

it("node-redis' json", async () => {
  const client = await createClient({ url: `redis://127.0.0.1:${port}` }).connect();
  onTestFinished(() => client.destroy());
  await client.json.set('owner', '$', { name: 'Roberta', pets: [{ name: 'Rex', age: 3 }] });
  await client.json.numIncrBy('owner', '.pets[0].age', 1);
  await client.json.arrAppend('owner', '.pets', { name: 'Robin', age: 1 });
  expect(await client.json.get('owner', { path: '$.pets[*].age' })).toEqual([4, 1]);
});

it('a cluster client loads and deletes a library at every master', async () => {
  const client = new Cluster([{ host: '127.0.0.1', port }]);
  onTestFinished(() => client.disconnect());
  await client.ping();
  const masters = client.nodes('master');
  const code = "#!lua name=everywhere\nredis.register_function('one', function() return 1 end)";
  for (const master of [...masters, ...masters])
    expect(await master.function('LOAD', code)).toBe('everywhere');
  expect(await client.fcall('one', 1, 'k')).toBe(1);
  for (const master of [...masters, ...masters])
    expect(await master.function('DELETE', 'everywhere')).toBe('OK');
});

describe.skipIf(lacks('python3 -m pip --version'))('Python', () => {
  const RELEASES = {
    json_values: 'redis==8.2.1',
    cache: 'redis==8.2.1',
    ...(IS_LONG && { object_mapper: 'redis-om==1.2.0' }),
  };
  it.each(Object.entries(RELEASES))(
    '%s of %s',
    async (name, release) => {
      const target = `${BUILT}/${release}`;
      // redis-om needs redisvl, which has no release for Python 3.15. So that folder has a `.python-version`.
      const cwd = `${HERE}examples${name === 'object_mapper' ? '/redis_om' : ''}`;
      if (!existsSync(target))
        await run('python3', ['-m', 'pip', 'install', '--no-compile', '--target', target, release], { cwd });
      const script = `${HERE}examples/first_examples.py`;
      expect(await example('env', '-C', cwd, `PYTHONPATH=${target}`, 'python3', script, name)).toEqual([]);
    },
    BUILD_MS,
  );
});

describe.skipIf(lacks('javac -version', 'mvn --version'))('Java', () => {
  const target = `${BUILT}/java`;
  const java = (name: string) =>
    example('java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${target}:${target}/*`, name);

  beforeAll(async () => {
    const cwd = `${HERE}examples/java`;
    await run('mvn', ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${target}`], { cwd });
    await run(
      'javac',
      [
        '-Xlint:all,-classfile,-path,-processing',
        '-Werror',
        '-cp',
        `${target}/*`,
        '-d',
        target,
        'WithRedisson.java',
        'WithSpringSession.java',
      ],
      { cwd },
    );
  }, BUILD_MS);

  it("Spring Session's indexed mode", async () =>
    expect(await java('WithSpringSession')).toEqual(['1', 'zoe']));

  it('Redisson', async () => {
    const operator = await cluster.connect(port);
    await operator.command('CONFIG', 'SET', 'notify-keyspace-events', 'Ex');
    expect(await java('WithRedisson')).toEqual(['called', 'kept', 'expiring']);
  });
});

it.skipIf(lacks('go version'))(
  'rueidis, at a node and through the proxy',
  async () => {
    expect(await runGo('gofmt', ['-l', '.'], `${HERE}go`)).toBe('');
    await runGo('go', ['build', '-o', `${BUILT}/go-cache`, './cache'], `${HERE}go`);
    expect(await example(`${BUILT}/go-cache`)).toEqual(['Oslo', 'Lima']);
    const proxy = await ProxyProcess.start(cluster.ports);
    onTestFinished(async () => void (await proxy.end()));
    const { stdout } = await run(`${BUILT}/go-cache`, [`${proxy.port}`], { timeout: 50_000 });
    expect(stdout).toBe('Oslo\nLima\n');
  },
  BUILD_MS,
);
