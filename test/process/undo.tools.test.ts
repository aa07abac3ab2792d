/** `envelopedb undo` with real processes and an encrypted history. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { numberOf, textOf } from '../../src/display/replies.ts';
import { runCli } from '../cli/run_cli.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';

const SECRET = 'a-secret-value';
const USERS = Array.from({ length: 3000 }, (_none, at) => `user:${at}`).sort();

function filesIn(directory: string): string[] {
  const names = existsSync(directory) ? readdirSync(directory, { recursive: true, encoding: 'utf8' }) : [];
  return names.map((name) => `${directory}/${name}`);
}

it('undoes a FLUSHALL and a deleted prefix under writers, and leaves no plaintext when it is killed', async () => {
  const cluster = await ProcessCluster.prepare([], 1);
  onTestFinished(() => cluster.stop());
  const [port] = cluster.ports;
  const [folder, scratch, keyFile] = ['history', 'scratch', 'key'].map(
    (name) => `${cluster.directory}/${name}`,
  );
  const key = ['--encryption-key-file', keyFile];
  const undo = ['undo', folder, '--node', `127.0.0.1:${port}`, '--scratch', scratch, ...key];
  writeFileSync(keyFile, randomBytes(32));
  cluster.start(port);
  await eventually('the node', 60_000, () => cluster.info(port));
  const [client, writer] = await Promise.all([cluster.connect(port), cluster.connect(port)]);
  const ask = async (...words: [string, ...string[]]) => textOf(await client.command(...words));
  await ask('MSET', 'balance', '100', ...USERS.flatMap((user) => [user, SECRET]));
  const backup = new Follower(port, folder, key);
  onTestFinished(async () => void (await backup.end('SIGKILL')));
  await backup.says('a base is complete');
  let [written, isDone] = [0, false];
  const writing = (async () => {
    for (; !isDone; written++) {
      await writer.command('SET', `order:${written}`, '1');
    }
  })();
  const advice = (pattern: RegExp): Promise<string[]> =>
    eventually(
      'the listing',
      60_000,
      async () => pattern.exec(await cluster.run('inspect', folder, ...key))?.[1].split(' ') ?? null,
    );

  await ask('FLUSHALL');
  await ask('SET', 'balance', '250');
  const flush = await advice(/emptied +all buckets, .*: undo (.*)/);
  const killed = spawn(process.execPath, [...ProcessCluster.program, ...undo, ...flush], { stdio: 'ignore' });
  onTestFinished(() => void killed.kill('SIGKILL'));
  await eventually('a restored key', 60_000, async () => (await ask('GET', USERS[0])) === SECRET || null);
  killed.kill('SIGKILL');
  if (killed.exitCode === null) await once(killed, 'exit');
  for (const file of filesIn(scratch).filter((path) => statSync(path).isFile()))
    expect(readFileSync(file, 'latin1'), file).not.toMatch(/secret|user:/);
  expect(await cluster.run(...undo, ...flush)).toContain(
    'as they are: 1 key\n  default balance: written since\n',
  );
  expect(filesIn(scratch)).toEqual([]);

  for (let at = 0; at < USERS.length; at += 10) await ask('UNLINK', ...USERS.slice(at, at + 10));
  await ask('SET', USERS[1], 'newer');
  const burst = await advice(/deleted +3000 keys that begin with "user:" .*: undo (.*--until.*)/);
  const [conflict, summary] = (await cluster.run(...undo, ...burst, '--json')).match(/^\{.*/gm) ?? [];
  expect(JSON.parse(conflict ?? '')).toEqual({
    type: 'conflict',
    bucket: 'default',
    key: USERS[1],
    since: 'written',
  });
  expect(JSON.parse(summary).keys).toMatchObject({ restored: USERS.length - 1, conflict: 1 });

  isDone = true;
  await writing;
  expect([await ask('GET', 'balance'), await ask('GET', USERS[1]), await ask('GET', USERS[2])]).toEqual([
    '250',
    'newer',
    SECRET,
  ]);
  expect(numberOf(await client.command('DBSIZE'))).toBe(1 + USERS.length + written);

  const before = new Date().toISOString();
  for (const user of USERS.slice(0, 2)) await ask('DEL', user);
  const ambiguous = await runCli([...undo, '--at', before]);
  expect([ambiguous.code, `${ambiguous.stdout}${ambiguous.stderr}`.match(/add --only/g)?.length]).toEqual([
    2, 2,
  ]);
  expect(numberOf(await client.command('EXISTS', ...USERS.slice(0, 2)))).toBe(0);
  await Promise.all([client.close(), writer.close()]);
}, 120_000);
