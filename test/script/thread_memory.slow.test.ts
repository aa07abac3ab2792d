import { setTimeout } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { ThreadLuaRunner } from '../../src/threads/thread_lua_runner.ts';

const MIB = 1024 * 1024;

it('the Lua thread gives back the memory of a large script, and runs the next one', async () => {
  const runner = new ThreadLuaRunner();
  onTestFinished(() => runner.close());
  async function run(source: string): Promise<Result> {
    const job = { action: 'run', source: utf8(source), keys: [], args: [], seed: 1 } as const;
    const work = runner.run(job, () => expect.unreachable());
    for (let next = work.next(); ; next = work.next()) {
      if (next.done === true) return next.value.result;
      await setTimeout(1);
    }
  }
  await run('return 1');
  const before = process.memoryUsage.rss();
  const large = "local s, t = ('x'):rep(2^20), {} for i = 1, 150 do t[i] = s .. i end return #t";
  expect(await run(large)).toEqual({ type: 'integer', value: 150n });
  await expect.poll(() => process.memoryUsage.rss() - before, { timeout: 3000 }).toBeLessThan(64 * MIB);
  expect(await run('return 2')).toEqual({ type: 'integer', value: 2n });
}, 60_000);
