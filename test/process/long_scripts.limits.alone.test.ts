/** No script within the limits stops a node from sending heartbeats. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import { IS_LONG } from '../long.ts';
import type { ProcessCluster } from './cluster.ts';
import { FEW_STEPS, inOneTerm, startWatched } from './steady_term.ts';

const STATEMENT = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1], 12) end\n";
const LONGEST = STATEMENT.repeat(Math.floor((256 * 1024) / STATEMENT.length));
const OUT_OF_STEPS = { text: expect.stringContaining('max script steps') };

let cluster: ProcessCluster;
let client: Client;

/** Runs `task` with `client` at the leader, while another client writes through a follower. No write may fail. */
async function withoutElection(task: () => Promise<void>): Promise<void> {
  await inOneTerm(cluster, async (leader) => {
    client = await cluster.connect(leader);
    const writer = await cluster.connect(cluster.ports.find((port) => port !== leader) ?? leader);
    let isDone = false;
    const write = async (): Promise<void> => {
      while (!isDone) expect(await writer.command('INCR', 'beside')).toMatchObject({ type: 'integer' });
    };
    const run = task().finally(() => {
      isDone = true;
    });
    await Promise.all([write(), run]).finally(() => {
      client.close();
      writer.close();
    });
  });
}

beforeAll(async () => {
  cluster = await startWatched(FEW_STEPS);
});

afterAll(async () => await cluster.stop());

it.each([
  ["for i = 1, 5000 do redis.call('set', 'k' .. i, 'v') end return 1", { value: 1 }],
  ['while true do end', OUT_OF_STEPS],
  ['while true do pcall(function() while true do end end) end', OUT_OF_STEPS],
  ['table.sort({1, 2, 3}, function() while true do end end)', OUT_OF_STEPS],
  ["('a'):gsub('.', function() while true do end end)", OUT_OF_STEPS],
  ["return ('a'):rep(50):find(('a*'):rep(20) .. 'b')", OUT_OF_STEPS],
  ['local t = {} for i = 1, 2e5 do t[i] = -i end table.sort(t) return #t', { value: 200_000 }],
  ["return #cjson.decode('[' .. ('[1],'):rep(30000) .. '1]')", { value: 30_001 }],
  ["return #('x'):rep(4096):rep(8192)", { value: 32 * 1024 * 1024 }],
  ["local n = 0 for i = 1, 30 do n = n + #redis.call('keys', 'k*') end return n", { value: 150_000 }],
])('no election happens during %s', async (source, reply) => {
  await withoutElection(async () => expect(await client.command('EVAL', source, '0')).toMatchObject(reply));
});

it('no election happens while the longest scripts are loaded', async () => {
  await withoutElection(async () => {
    const loads = [1, 2, 3, 4].map((n) => client.command('SCRIPT', 'LOAD', `${LONGEST}--${n}`));
    for (const reply of await Promise.all(loads)) expect(reply).toMatchObject({ type: 'bulk' });
  });
});

it('no election happens during a transaction with scans and FLUSHDB', async () => {
  await withoutElection(async () => {
    const scans = Array.from({ length: 30 }, () => ['DBSIZE']);
    const replies = [['MULTI'], ...scans, ['FLUSHDB'], ['EXEC']].map((words) => client.command(...words));
    expect((await Promise.all(replies)).at(-1)).toMatchObject({ type: 'array', items: { length: 31 } });
  });
});

// The second scan also passes the records that the first clean-up left.
it.each(IS_LONG ? ['first', 'second'] : ['first'])(
  'a script deletes 100,000 keys in one entry without an election, the %s time',
  async () => {
    const cleanUp = `local keys = redis.call('KEYS', ARGV[1])
    for _, key in ipairs(keys) do redis.call('DEL', key) end
    return #keys`;
    await inOneTerm(cluster, async (leader) => {
      const filler = await cluster.connect(leader);
      for (let batch = 0; batch < 100; batch++) {
        const keys = Array.from(
          { length: 1000 },
          (_none, n) => `session:${batch}:${String(n).padStart(64, '0')}`,
        );
        await filler.command('MSET', ...keys.flatMap((key) => [key, 'value']));
      }
      filler.close();
    });
    await withoutElection(async () => {
      // The writes around the deletes get the same revision only if one entry holds them all.
      const source = `redis.call('SET', 'first', 1) local function cleanUp() ${cleanUp} end
      local count = cleanUp() redis.call('SET', 'last', 1) return count`;
      expect(await client.command('EVAL', source, '0', 'session:*')).toMatchObject({ value: 100_000 });
      expect(await client.command('GETREV', 'first')).toEqual(await client.command('GETREV', 'last'));
      expect(await client.command('KEYS', 'session:*')).toMatchObject({ items: [] });
    });
  },
);
