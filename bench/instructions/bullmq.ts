/** The calls of BullMQ's own scripts for one job, with its default options: a producer adds one, and a worker finishes one and takes the next. */
import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { encode } from '@msgpack/msgpack';
import type { Traffic, Words } from './traffic.ts';

const PREFIX = 'bull:queue:';
const NOW_MS = Date.UTC(2026, 0, 1);
const LOCK = { token: 'b961fe17-3be9-44ba-a1a5-5117e07bffcc:0', lockDuration: 30_000 };
const FINISHED = { ...LOCK, keepJobs: { count: -1 }, attempts: 0, maxMetricsSize: '' };
const WORKER_KEYS = 'wait active prioritized events stalled limiter delayed paused meta pc';

function packed(value: unknown): string {
  return Buffer.from(encode(value)).toString('latin1');
}

export function bullMqJobs(libraries: string): Traffic {
  const require = createRequire(join(libraries, 'bench.js'));
  const loads: Words[] = [];
  const load = (name: string, keyCount: number): ((keys: string, ...args: Words) => Words) => {
    const source = Buffer.from(require(`bullmq/dist/cjs/scripts/${name}-${keyCount}.js`)[name].content);
    const digest = createHash('sha1').update(source).digest('hex');
    loads.push(['SCRIPT', 'LOAD', source.toString('latin1')]);
    return (keys, ...args) => [
      'EVALSHA',
      digest,
      `${keyCount}`,
      ...keys.split(' ').map((key) => PREFIX + key),
      ...args,
    ];
  };
  const [addJob, take, finishJob] = [
    load('addStandardJob', 9),
    load('moveToActive', 11),
    load('moveToFinished', 14),
  ];
  const job = packed([PREFIX, '', 'job', NOW_MS, ...Array<null>(6).fill(null)]);
  const add = (n: number): Words =>
    addJob(
      'wait paused meta id completed delayed active events marker',
      job,
      `{"number":${n}}`,
      packed({ attempts: 0 }),
    );
  const finish = (id: number): Words =>
    finishJob(
      `${WORKER_KEYS} completed ${id} metrics:completed marker`,
      ...[`${id}`, `${NOW_MS}`, 'returnvalue', 'null', 'completed', '1', PREFIX, packed(FINISHED), ''],
    );
  return {
    setUp: [
      ...loads,
      ['HSET', `${PREFIX}meta`, 'opts.maxLenEvents', '10000'],
      add(0),
      take(`${WORKER_KEYS} marker`, PREFIX, `${NOW_MS}`, packed(LOCK)),
    ],
    commands: (n) => [add(n), finish(n + 1)],
  };
}
