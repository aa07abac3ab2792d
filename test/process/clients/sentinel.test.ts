/** The libraries that rely on the agreement and the events of sentinels, on a healthy cluster and through the master's death. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { IS_LONG } from '../../long.ts';
import { eventually, ProcessCluster } from '../cluster.ts';
import { freePorts } from '../ports.ts';

const SOURCES = fileURLToPath(new URL('examples/java', import.meta.url));
const BUILT = fileURLToPath(new URL('../../../node_modules/.cache/clients/sentinel', import.meta.url));
const LIBRARIES = ['jedis', 'lettuce', 'redisson'];
const WRITES = IS_LONG ? 500 : 150;
const hasJava = spawnSync('javac -version && mvn --version', { shell: true }).status === 0;

/** Starts the program, and collects each library's counts and exceptions. */
function startCounting(password: string, ports: readonly number[]): string[][] {
  const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${BUILT}:${BUILT}/*`];
  const child = spawn('java', [
    ...flags,
    'ThroughFailover',
    password,
    ...ports.map((port) => `127.0.0.1:${port}`),
  ]);
  const outputs = LIBRARIES.map((): string[] => []);
  const errors: string[] = [];
  createInterface(child.stderr).on('line', (line) => errors.push(line));
  createInterface(child.stdout).on('line', (line) => {
    const [library, ...words] = line.split(' ');
    outputs[LIBRARIES.indexOf(library)]?.push(words.join(' '));
  });
  onTestFailed(
    () => void process.stderr.write([...errors.slice(0, 40), ...outputs.map((one) => one.at(-1))].join('\n')),
  );
  onTestFinished(() => void child.kill('SIGKILL'));
  return outputs;
}

describe.skipIf(!hasJava)("JedisSentinelPool, Lettuce's MasterReplica and Redisson", () => {
  beforeAll(async () => {
    const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, { cwd: SOURCES });
    await run('mvn', '-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${BUILT}`);
    const lint = ['-Xlint:all,-classfile,-path,-processing', '-Werror'];
    await run('javac', ...lint, '-cp', `${BUILT}/*`, '-d', BUILT, 'ThroughFailover.java');
  });

  it.each([
    ...(IS_LONG ? [['at the first ports', '']] : []),
    ['at the sentinel ports of a split cluster with a password', 'for-a-test'],
  ])('keep one master, and follow its successor, %s', async (_where, password) => {
    const cluster = await ProcessCluster.prepare();
    onTestFinished(() => cluster.stop());
    const sentinels = password === '' ? cluster.ports : await freePorts(3);
    for (const [at, port] of cluster.ports.entries()) {
      // The start of Java must not cause an election.
      cluster.options = ['--election-timeout-ms', '1500'];
      if (password !== '') cluster.options = [...cluster.options, '--sentinel-port', `${sentinels[at]}`];
      cluster.start(port);
    }
    await cluster.leader();
    if (password !== '') {
      await cluster.split(4);
      const operator = await cluster.connect(cluster.ports[0]);
      await operator.command('ACL', 'SETUSER', 'default', `>${password}`);
      operator.close();
      cluster.access = { password };
    }
    const master = await cluster.leader();
    // The first sentinel dies with the master.
    const first = sentinels[cluster.ports.indexOf(master)];
    const outputs = startCounting(password, [first, ...sentinels.filter((port) => port !== first)]);
    const successes = () => outputs.map((lines) => lines.filter(Number).length);
    const allWrite = async (count: number): Promise<void> => {
      const before = successes();
      await eventually(
        'writes of every library',
        90_000,
        async () => successes().every((now, at) => now >= before[at] + count) || null,
      );
    };

    await allWrite(WRITES);
    for (const lines of outputs)
      expect.soft(lines.filter((line, at) => line !== `${at + 1}`).slice(0, 3)).toEqual([]);
    for (const port of cluster.ports)
      expect.soft((await cluster.info(port))?.has('cmdstat_incr')).toBe(port === master);
    await cluster.end(master, 'SIGKILL');
    await allWrite(50);
    for (const counts of outputs.map((lines) => lines.map(Number).filter(Boolean)))
      expect(counts.filter((count, at) => count <= counts[at - 1])).toEqual([]);
  });
});
