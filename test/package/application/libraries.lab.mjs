// BullMQ, node-redis and our driver behind Express, through all faults. `SHARDS=4` and `PROXY=1` change the cluster.
import assert from 'node:assert/strict';

const LISTS = ['redis', 'multi', 'driver'];
const DOCUMENTS = ['transaction', 'lock'];

async function idsOf(db, way) {
  if (DOCUMENTS.includes(way)) return (await db.bucket('documents', { values: 'json' }).get(way)) ?? [];
  return await db.command(['LRANGE', way, 0, -1]);
}

export default {
  nodes: 3,
  shards: Number(process.env.SHARDS ?? 1),
  proxy: process.env.PROXY === '1',
  processes: {
    api: { file: 'api.mjs', count: 2, restart: 'on-failure' },
    mover: { file: 'mover.mjs', count: 2, restart: 'on-failure' },
  },
  stormMs: 8000,
  // Only TCP keep-alive tells a blocked ioredis that its node has lost power.
  recoveryMs: 60_000,
  draw: ({ random, client, count }) => ({
    way: random.pick(['job', ...LISTS, ...DOCUMENTS]),
    id: `id-${client}-${count}`,
  }),
  async perform({ way, id }, { fetch, refuse, giveUp }) {
    const response = await fetch(`http://api/${way}/${id}`, { method: 'POST', timeoutMs: 1500 });
    if (response.ok) return await response.json();
    const why = await response.text();
    assert.doesNotMatch(why, /TypeError|RangeError|AssertionError/);
    return response.status === 409 ? refuse(why) : giveUp(why);
  },
  // A process may fail only because it reached no node at its start.
  always: ({ output }) =>
    output.find(({ text }) => /^\w*Error\b/.test(text) && !/cannot connect/.test(text))?.text,
  async eventually({ db, calls }) {
    const done = await idsOf(db, 'job');
    const lost = calls.find(
      ({ op, result }) => op.way === 'job' && result.type === 'ok' && !done.includes(op.id),
    );
    return lost === undefined || `the job ${lost.op.id} was not done`;
  },
  async check({ db, calls }) {
    for (const way of [...LISTS, ...DOCUMENTS]) {
      const ids = await idsOf(db, way);
      assert.deepEqual(ids, [...new Set(ids)], `${way} has added an id twice`);
      for (const { op, result } of calls.filter(({ op }) => op.way === way)) {
        if (result.type === 'ok') assert.equal(ids[result.value - 1], op.id);
        if (result.type === 'fail') assert.ok(!ids.includes(op.id), `${op.id} was refused, but added`);
      }
    }
    const difference = "return redis.call('LLEN', KEYS[1]) - (redis.call('GET', KEYS[2]) or 0)";
    assert.equal(await db.command(['EVAL', difference, 2, 'multi', 'multis']), 0n);
  },
};
