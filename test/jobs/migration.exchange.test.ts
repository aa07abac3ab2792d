/** Runs the commands of docs/redis.md as they are written, on free ports. */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { canRun } from '../drivers/toolchain.ts';
import { REDIS_7 } from '../kinds/beside_redis.ts';
import { PROGRAM } from '../loader.ts';
import { freeRange } from '../process/ports.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { until, urlOf } from './failover_run.ts';
import { nodeLibraries } from './node_libraries.ts';
import { Program } from './program.ts';

const PAGE = readFileSync('docs/redis.md', 'utf8');
const PORTS = ['9001', '9002', '9003', '6379', '6380'];
const hasTools = REDIS_7 !== undefined && spawnSync('redis-cli', ['--version']).status === 0;

function blockOf(language: string): string {
  return new RegExp(`\`\`\`${language}\n(.*?)\n\`\`\``, 's').exec(PAGE)?.[1] ?? '';
}

it.skipIf(!canRun('the move from Redis', hasTools ? null : 'Redis 7.0 with redis-cli'))(
  'moves a BullMQ application from Redis to three nodes in six commands',
  async () => {
    const libraries = await nodeLibraries();
    const directory = scratchFolder();
    symlinkSync(libraries, join(directory, 'node_modules'));
    cpSync('test/jobs/node/mail_app.mjs', join(directory, 'app.mjs'));
    const firstPort = await freeRange(PORTS.length);
    const real = (port: string) => firstPort + PORTS.indexOf(port);
    const start = (line: string, output: string[] = []) => {
      const script = line
        .replace(new RegExp(PORTS.join('|'), 'g'), (port) => String(real(port)))
        .replace(/^envelopedb/, 'exec "$@"');
      const words = ['bash', '-c', `cd "$0" && ${script}`, directory, process.execPath, ...PROGRAM];
      const env = { PATH: `${dirname(process.execPath)}:${process.env.PATH}` };
      return new Program({ words, env }, (text) => output.push(text));
    };
    const run = async (line: string) => expect(await start(line).exitCode, line).toBe(0);
    const { Queue } = createRequire(join(libraries, 'any.js'))('bullmq');
    const openQueue = (port: string) => new Queue('mail', { connection: { url: urlOf(real(port)) } });

    const [redisLog, clusterLog, sentBefore, sentAfter]: string[][] = [[], [], [], []];
    const redis = start(`exec -a redis-server ${REDIS_7} --bind 127.0.0.1 --port 6379`, redisLog);
    await until(() => expect(redisLog.join()).toMatch(/ready to accept/i));
    const oldApp = start('HOLD=1 REDIS_URL=redis://127.0.0.1:6379 exec node app.mjs', sentBefore);
    writeFileSync(join(directory, 'app.pid'), String(oldApp.pid));
    const oldQueue = openQueue('6379');
    const waiting = Array.from({ length: 200 }, (_none, number) => `waiting ${number}`);
    await oldQueue.addBulk(['running', ...waiting].map((name) => ({ name, data: { to: name } })));
    await until(() => expect(sentBefore).toEqual(['running']));
    await oldQueue.add('prioritized', {}, { priority: 1 });
    await oldQueue.add('soon', {}, { delay: 3000 });
    const tomorrow = await oldQueue.add('tomorrow', { to: 'Zoë' }, { delay: 86_400_000 });
    await oldQueue.close();

    const commands = blockOf('sh').split('\n');
    expect(commands).toHaveLength(6);
    const [startNodes, startProxy, stopApp, copy, stopRedis, startApp] = commands;
    start(startNodes, clusterLog);
    await until(() => expect(clusterLog.join()).toContain('a prompt'));
    start(startProxy);
    await run(stopApp);
    expect(await oldApp.exitCode).toBe(0);
    await run(copy);
    await run(stopRedis);
    expect(await redis.exitCode).toBe(0);
    start(startApp, sentAfter);

    const queue = openQueue('9002');
    onTestFinished(() => queue.close());
    await until(async () => expect(await queue.getCompletedCount()).toBe(waiting.length + 3));
    expect(sentBefore).toEqual(['running']);
    await until(() =>
      expect(sentAfter.filter((name) => name !== 'soon')).toEqual([...waiting, 'prioritized']),
    );
    expect(await queue.getDelayed()).toMatchObject([{ id: tomorrow.id, data: { to: 'Zoë' } }]);
    expect((await queue.add('new', {})).id).toBe(String(Number(tomorrow.id) + 1));
    await until(() => expect(sentAfter).toContain('new'));
  },
);
