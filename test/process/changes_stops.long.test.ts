/** What ends `envelopedb changes`, what it says then, and that the next run misses nothing. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { eventsOfLines } from '../changes/rebuilt_keys.ts';
import { EXPIRY, linkTo, RealRedis, range } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { makeAuthority } from './certificates.ts';
import { ChangesProcess, runChanges } from './changes_process.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';
import { freePorts } from './ports.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

async function startNode() {
  const cluster = stoppedAfterTest(await ProcessCluster.prepare([], 1));
  const [port] = cluster.ports;
  cluster.start(port);
  await cluster.allAnswer();
  return { cluster, port, node: `127.0.0.1:${port}`, folder: cluster.directory, link: linkTo([port]) };
}

const failure = (text: string | RegExp) => ({ code: 1, errors: expect.stringMatching(text) });

it('follows a history from a time, and stops at a wrong key, at damage and at another cluster', async () => {
  const [{ port, folder, link }, other] = await Promise.all([startNode(), startNode()]);
  const [key, wrongKey] = ['key', 'wrong'].map((name) => {
    writeFileSync(`${folder}/${name}`, randomBytes(32));
    return ['--encryption-key-file', `${folder}/${name}`];
  });
  await link.ask([['SET', 'a', '1']]);
  const backup = new Follower(port, `${folder}/history`, key);
  onTestFinished(async () => void (await backup.end('SIGKILL')));
  await backup.says('a base is complete');
  const from = ['--from', /complete as of (\S+)/.exec(backup.output)?.[1] ?? ''];
  const logs = (): string[] => readdirSync(`${folder}/history/log`).filter((name) => !name.startsWith('.'));
  for (const value of ['2', '3']) {
    const count = logs().length;
    await link.ask([['SET', 'a', value]]);
    await eventually('another moment', 60_000, async () => logs().length > count || null);
  }
  await backup.end();

  const target = ['--data', `${folder}/stream`, '--to', `${folder}/events`, '--once'];
  const run = (...flags: string[]) => runChanges(`${folder}/history`, ...target, ...from, ...flags);
  expect(await run(...wrongKey)).toEqual(failure('--encryption-key-file'));
  const last = `${folder}/history/log/${logs().sort().at(-1)}`;
  const whole = readFileSync(last);
  writeFileSync(last, whole.subarray(0, -1));
  expect(await run(...key)).toEqual(failure(last));
  writeFileSync(last, whole);
  expect(await run(...key)).toMatchObject({ code: 0 });
  const values = eventsOfLines(readFileSync(`${folder}/events`, 'utf8')).map(({ after }) => after);
  expect([...new Set(values)]).toEqual(['2', '3']);
  expect(await runChanges(other.node, ...target)).toEqual(failure('belongs to another cluster'));
});

it('stops when its file can take no more, with whole lines, and ends at a signal although nobody reads', async () => {
  const { node, folder, link } = await startNode();
  // Escaped, they take six times the room that they take in the copy.
  await link.ask(range(8).map((at) => ['SET', `k${at}`, '\x01'.repeat(500_000)]));
  const words = [node, '--data', `${folder}/stream`];
  const toFile = [...words, '--to', `${folder}/events`, '--once'];
  const limited = [
    'sh',
    '-c',
    'ulimit -f 30000; exec "$@"',
    'sh',
    process.execPath,
    ...ProcessCluster.program,
  ];
  expect(await new ChangesProcess(toFile, process.env, limited).ended).toEqual(
    failure(/append .*events: EFBIG/),
  );
  const keys = () => new Set(eventsOfLines(readFileSync(`${folder}/events`, 'utf8')).map(({ key }) => key));
  expect(keys().size).toBeLessThan(8);

  const stuck = new ChangesProcess(words);
  await once(stuck.child.stdout, 'readable');
  expect(await stuck.end('SIGINT')).toMatchObject({ code: 0 });
  expect(await runChanges(...toFile)).toMatchObject({ code: 0 });
  expect(keys().size).toBe(8);
});

it.runIf(HAS_REDIS_8)(
  'logs in at both sides, and finishes with what it has once its source is lost',
  async () => {
    const { cluster, node, port, folder, link } = await startNode();
    const authority = await makeAuthority();
    onTestFinished(authority.remove);
    const [, cert, , key] = (await authority.issue('redis')).flags;
    const [tlsPort] = await freePorts(1);
    const tls = [
      `tls-port ${tlsPort}`,
      `tls-cert-file ${cert}`,
      `tls-key-file ${key}`,
      'tls-auth-clients no',
    ];
    const redis = await RealRedis.start({ config: [...tls, 'user ann on >for-redis ~* +@all'] });
    await link.ask([['ACL', 'SETUSER', 'bob', 'on', '>for-a-test', '~*', '&*', '+@all']]);
    const words = [
      ...[
        node,
        '--data',
        `${folder}/stream`,
        '--user',
        'bob',
        '--password-file',
        authority.file('bob', 'for-a-test'),
      ],
      ...['--to', `rediss://ann:for-redis@127.0.0.1:${tlsPort}`, '--to-tls-ca', authority.caFile],
    ];
    const stream = new ChangesProcess(words);
    await stream.says('following');
    await redis.text('CONFIG', 'SET', 'maxmemory', '1');
    await link.ask([['SET', 'a', '1', 'PXAT', EXPIRY]]);
    await stream.says('OOM');
    expect(await stream.end('SIGTERM')).toMatchObject({ code: 0 });
    await cluster.end(port, 'SIGKILL');

    await redis.text('CONFIG', 'SET', 'maxmemory', '0');
    for (const _attempt of [1, 2])
      expect(await runChanges(...words, '--finish', '--force')).toMatchObject({ code: 0 });
    expect([await redis.text('KEYS', '*'), await redis.text('PEXPIRETIME', 'a')]).toEqual(['a', EXPIRY]);
    expect(await runChanges(...words)).toEqual({
      code: 2,
      errors: expect.stringContaining('--finish has ended'),
    });
  },
);
