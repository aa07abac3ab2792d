/** What a node reports of itself and of its clients. A talk first does what the report must then show. */

import { isLive, type Stored } from '../../../model/database.ts';
import { ANY_ERROR } from '../../../model/execute.ts';
import { describe, inAnyOrder, Refusal, type Reply } from '../../../model/reply.ts';
import { slotOfKey } from '../../../world/oracle/timeline.ts';
import type { Line } from '../../run/line.ts';
import { PORTS, VALUE_BYTES } from '../../run/settings.ts';
import { leaderOfKey, runningNodes } from '../helpers/cluster.ts';
import { commandsOf } from '../helpers/commands.ts';
import { isAlone } from '../helpers/conditions.ts';
import {
  ANY_COUNT,
  ANYWHERE,
  AT_NODES,
  between,
  fieldsOf,
  INTERRUPTED,
  listOf,
  SCRATCH,
  satisfying,
  type Talk,
  type Topic,
  talk,
  textLike,
  withFields,
} from '../talk.ts';

const HOT_READS = 2000;
const FIXED_SETTINGS = {
  databases: '16',
  'maxmemory-policy': 'noeviction',
  appendfsync: 'always',
  'proto-max-bulk-len': `${VALUE_BYTES}`,
};
/** A command holds the node for so long, to cause a spike. */
const SPIKE_MS = 20;

export const NODE_REPORTS: Topic = {
  name: 'node reports',
  slots: {
    count: ['1', '2', '3'],
    setting: [
      'slowlog-max-len 7',
      'slowlog-log-slower-than -1',
      'maxclients 500',
      'loglevel debug',
      'latency-monitor-threshold 1',
      'timeout 0',
    ],
  },
  rows: [
    talk('INFO [ALL|SERVER|REPLICATION|MEMORY|ENVELOPEDB]', info, ANYWHERE),
    talk('INFO CLIENTS', clientCounts, AT_NODES),
    talk('INFO KEYSPACE', keyspace),
    talk('SAVE', (t) => t.expect('OK')),
    talk('BGSAVE [SCHEDULE]', (t) => t.expect('Background saving started')),
    talk('BGREWRITEAOF', (t) => t.expect('Background append only file rewriting started')),
    talk('LASTSAVE', (t) => t.expect(ANY_COUNT)),
    talk('INFO STATS hits:count misses:count', statistics, ['node']),
    talk(
      'TIME',
      (t) => {
        const { clock } = t.state.world.machine(t.line.entrance.node);
        const before = clock.wallMs();
        const [seconds, microseconds] = [t.ask()].flat().map(Number);
        t.compare(1000 * seconds + microseconds / 1000, between(before - 1, clock.wallMs() + 1));
      },
      AT_NODES,
    ),
    talk('CONFIG GET (*|NOTIFY-KEYSPACE-EVENTS)', (t) => {
      const flags = [...t.state.eventFlags].sort().join();
      const shown = satisfying(flags, (reply) => [...`${reply}`].sort().join() === flags);
      t.expectSoon(() =>
        withFields({ ...(t.args.has('*') && FIXED_SETTINGS), 'notify-keyspace-events': shown }),
      );
    }),
    talk(
      'CONFIG SET setting',
      (t) => {
        const [name, value] = t.words[2].split(' ');
        const before = t.ask(['CONFIG', 'GET', name]) as string[];
        t.expect(ANY_ERROR, ['CONFIG', 'SET', name, value, 'port', '1']);
        t.expect(before, ['CONFIG', 'GET', name]);
        t.expect('OK', ['CONFIG', 'SET', name.toUpperCase(), value]);
        t.expect([name, value], ['CONFIG', 'GET', `${name.slice(0, -1)}?`]);
      },
      AT_NODES,
    ),
    talk('SLOWLOG count', slowLog, ['node']),
    talk('LATENCY count', latency, ['node']),
    talk('MONITOR', monitor),
    talk('TRAFFIC KEYS', hotKeys, ['node']),
    talk('TRAFFIC BIGKEYS', bigKeys, AT_NODES),
    talk(
      'CONFIG SET MAXCLIENTS 1',
      (t) => {
        if (!isAlone(t)) return;
        t.state.onFault('setup');
        t.expect('OK');
        const { line } = t.as(`late@${t.line.entrance.node}`);
        const [reply = null] = line.ask([['PING']]) ?? [];
        line.leave();
        t.expect('OK', t.words.with(3, '10000'));
        t.compare(reply, new Refusal('max number of clients'));
      },
      AT_NODES,
    ),
  ],
};

function info(t: Talk): void {
  const { way, node } = t.line.entrance;
  const has = (section: string): boolean => t.words.length === 1 || t.args.has('ALL') || t.args.has(section);
  if (way === 'sentinel') t.expect(withFields({ redis_mode: 'sentinel' }));
  else
    t.expectSoon(() =>
      withFields({
        redis_mode: has('SERVER') ? (way === 'cluster' ? way : 'standalone') : undefined,
        envelopedb_version: has('SERVER') ? '1.2.3' : undefined,
        used_memory_peak_human: has('MEMORY') ? '1.50M' : undefined,
        ...(has('SERVER') && { tcp_port: PORTS[way] }),
        ...(has('REPLICATION') && { role: 'master' }),
        ...(has('REPLICATION') && way !== 'cluster' && { connected_slaves: runningNodes(t).length - 1 }),
        ...(has('ENVELOPEDB') && {
          leader: t.state.world.leader(),
          nodes: t.state.world.members.committed.members.length,
          ready: 'yes',
          ...(node > 0 && { node }),
        }),
      }),
    );
}

function clientCounts(t: Talk): void {
  if (!isAlone(t) || t.harness.deliveries.subscriptions.some(({ owner }) => owner.endsWith('driver'))) return;
  const count = (holds: (line: Line) => boolean): number =>
    t.harness.lines.filter((line) => line.entrance.node === t.line.entrance.node && holds(line)).length;
  t.expectSoon(() =>
    withFields({
      tracking_clients: count(({ cache }) => cache !== null),
      pubsub_clients: count(({ subscriptions }) => subscriptions.length > 0),
    }),
  );
}

/** The model's live records, if this node has replicas of all and none is about to expire. */
function lastingRecords({ state }: Talk): Stored[] {
  const all = state.oracle.latest().all();
  const soonMs = state.world.machine(1).clock.wallMs() + 60_000;
  const isPartial = state.hasMasters && (state.world.machines.length > 3 || state.isRearranged);
  if (isPartial || !state.hasTrueClocks || !all.every((stored) => isLive(stored, soonMs))) throw INTERRUPTED;
  return all;
}

/** A cluster port counts the shards that its node leads. */
function keyspace(t: Talk): void {
  const { way, node } = t.line.entrance;
  const countsOf = (database: number): string | undefined => {
    const isShare = way === 'cluster' && t.state.world.machine(node).node?.internals.shards.map.isSplit;
    const own = lastingRecords(t).filter(
      (stored) => stored.database === database && (!isShare || leaderOfKey(t, stored.key) === node),
    );
    return own.length === 0
      ? undefined
      : `keys=${own.length},expires=${own.filter(({ expiresAtMs }) => expiresAtMs).length},avg_ttl=0`;
  };
  const { timeline } = t.state.oracle;
  const [{ records }, db1, db2] = [timeline.latest, countsOf(1), countsOf(2)];
  const reply = t.ask();
  // Another client's write may have taken effect meanwhile, or a shard may have changed its leader.
  if (timeline.latest.records === records && db1 === countsOf(1) && db2 === countsOf(2))
    t.compare(reply, withFields({ db1, db2 }));
}

function bigKeys(t: Talk): void {
  const rows = (): Reply => {
    const all = t.ask([...t.words, '256']) as Reply[][];
    if (all.some((row, at) => at > 0 && Number(row[3]) > Number(all[at - 1][3])))
      t.fail(`got ${describe(all)}, which is not sorted`);
    return all.flatMap(([bucket, key, type]) => (/^db[12]$/.test(`${bucket}`) ? [bucket, key, type] : []));
  };
  t.expectSoon(
    () =>
      inAnyOrder(
        lastingRecords(t).map(({ database, key, type }) => [
          `db${database}`,
          key,
          type.replace('sketch', 'string'),
        ]),
      ),
    rows,
  );
  t.expectSoon(
    () => ['running', 0, 'age-ms', ANY_COUNT],
    () => t.ask(['TRAFFIC', 'WALK']),
  );
}

function statistics(first: Talk): void {
  if (!isAlone(first)) return;
  const t = first.aside();
  const [hits, misses] = [t.args.number('hits'), t.args.number('misses')];
  const calls = (): number =>
    Number(fieldsOf(fieldsOf(t.ask(['LATENCY', 'HISTOGRAM', 'get'])).get('get') ?? []).get('calls') ?? 0);
  t.expect('OK', ['SET', 'counted', 'v']);
  const [gets, before] = [calls() + hits + misses + 1, fieldsOf(t.ask(['INFO', 'all']))];
  t.askAll([...Array(hits).fill(['GET', 'counted']), ...Array(misses).fill(['GET', 'absent']), ['GET']]);
  const growth = { keyspace_hits: hits, keyspace_misses: misses, total_error_replies: 1 };
  const after = Object.entries(growth).map(([name, count]) => [name, Number(before.get(name)) + count]);
  t.expect(
    withFields({ ...Object.fromEntries(after), cmdstat_get: textLike(new RegExp(`^calls=${gets},`)) }),
    ['INFO', 'all'],
  );
  t.compare(calls(), gets);
}

function slowLog(first: Talk): void {
  if (!isAlone(first)) return;
  const [t, count] = [first.aside(), first.args.number('count')];
  const keys = ['a', 'b', 'c'.repeat(200)];
  t.expect('OK', ['CONFIG', 'SET', 'slowlog-log-slower-than', '1', 'slowlog-max-len', `${count}`]);
  for (const key of keys) t.expect('OK', ['SET', key, 'secret']);
  const entries = keys
    .toReversed()
    .map((key) => [
      ANY_COUNT,
      ANY_COUNT,
      between(1, 1e6),
      ['SET', key.slice(0, 128)],
      `${t.line.endpoint.peer?.remote}`,
      '',
    ]);
  t.expect(entries.slice(0, count), ['SLOWLOG', 'GET', ...(count > 1 ? ['-1'] : [])]);
  t.expect(entries.slice(0, 1), ['SLOWLOG', 'GET', '1']);
  t.compare(
    t.askAll([
      ['SLOWLOG', 'LEN'],
      ['SLOWLOG', 'RESET'],
      ['SLOWLOG', 'LEN'],
    ]),
    [count, 'OK', 0],
  );
}

function latency(first: Talk): void {
  if (!isAlone(first)) return;
  const [t, { world }] = [first.aside(), first.state];
  const spike = between(SPIKE_MS, 1000);
  const threshold = (ms: number) => t.expect('OK', ['CONFIG', 'SET', 'latency-monitor-threshold', `${ms}`]);
  threshold(SPIKE_MS);
  t.expect(ANY_COUNT, ['LATENCY', 'RESET']);
  t.expect(textLike(/no spike/), ['LATENCY', 'DOCTOR']);
  for (const { disk } of world.machines) disk.setSickness({ of: 'log', delayUs: 1000 * SPIKE_MS });
  for (let left = t.args.number('count'); left > 0; left--) t.expect('OK', ['SET', 'slow', 'v']);
  for (const { disk } of world.machines) disk.setSickness(null);
  t.expect(listOf([textLike(/^(command|fsync)$/), ANY_COUNT, spike, spike]), ['LATENCY', 'LATEST']);
  t.expect(listOf([ANY_COUNT, spike]), ['LATENCY', 'HISTORY', 'command']);
  t.expect(textLike(/^command - high \d+ ms.*#/s), ['LATENCY', 'GRAPH', 'command']);
  t.expect(textLike(/command: spikes in [12] s/), ['LATENCY', 'DOCTOR']);
  t.expect(1, ['LATENCY', 'RESET', 'command', 'other']);
  t.expect([], ['LATENCY', 'HISTORY', 'command']);
  threshold(0);
  t.expect(textLike(/is off/), ['LATENCY', 'DOCTOR']);
}

function monitor(t: Talk): void {
  const { line, state } = t;
  if (line.user !== 'default' || line.monitor !== null) return;
  if (line.order.isToProxy) {
    t.expect(ANY_ERROR);
    return;
  }
  const own = { sinceUs: Number.POSITIVE_INFINITY, shown: [], due: [] as string[] };
  line.monitor = own;
  t.expect('OK');
  own.sinceUs = state.nowUs;
  t.aside().askAll([
    ['HELLO', '2', 'AUTH', 'default', 'secret'],
    ['ECHO', 'e'.repeat(1030)],
    ['EXISTS', ...Array(6).fill('k'.repeat(1000))],
  ]);
  own.due.push(
    '"HELLO" "2" "AUTH" "(redacted)" "(redacted)"',
    'e... (6 more bytes)"',
    'k" "... (1 more arguments)"',
  );
}

/** A node samples one request in 200. */
function hotKeys(first: Talk): void {
  if (!isAlone(first)) return;
  const t = first.aside();
  t.askAll(Array(HOT_READS).fill(['GET', 'hot']));
  const hot = [`db${SCRATCH}`, 'hot', between(1, 100 * HOT_READS), 0];
  const [top, all] = t.askAll(commandsOf('TRAFFIC KEYS 1; TRAFFIC KEYS 1000')) as Reply[][][];
  // Earlier steps may have made other keys hotter. The two rates of a key are rounded separately.
  const rates = all.map(([, , reads, writes]) => Number(reads) + Number(writes));
  t.compare(
    all.filter(([, key]) => key === 'hot'),
    [hot],
  );
  t.compare([top.map(([, key]) => key), Math.max(...rates) - rates[0]], [[`${all[0][1]}`], between(0, 2)]);
  t.expect(between(HOT_READS / 5, 100 * HOT_READS), ['OBJECT', 'FREQ', 'hot']);
  t.expect(0, ['OBJECT', 'FREQ', 'cold']);
  t.compare(
    (t.ask(['TRAFFIC', 'SLOTS']) as Reply[])[slotOfKey('hot') >> 7],
    between(HOT_READS / 5, 100 * HOT_READS),
  );
}
