/** A node's reports agree to the last figure with what its only clients have done (docs/monitoring.md). */

import { wallMsOf } from '../../../sim/database/explore/talks/helpers/cluster.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import {
  ANY_COUNT,
  between,
  fieldsOf,
  type Talk,
  textLike,
  withFields,
} from '../../../sim/database/explore/talks/talk.ts';
import { ANY_ERROR, DENIED } from '../../../sim/database/model/execute.ts';
import { bytesOf, type Expected, groupsOf, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import { ANYTHING, expectStrictly, query } from '../rigs/cases.ts';
import { inject } from '../rigs/cluster.ts';
import { send } from '../rigs/pipelines.ts';
import {
  advance,
  advanceLong,
  begin,
  connect,
  connectAsUser,
  expectConnections,
  MOMENT_MS,
  SOLO_BUCKET,
  SOLO_DATABASE,
  SOLO_USER,
  solo,
} from '../rigs/solo.ts';

const SAMPLED_ONE_IN = 200;
/** Requests, and how often each reads and writes its keys. */
const KEY_USES: Readonly<Record<string, Readonly<Record<string, readonly [number, number]>>>> = {
  'TXN IF EXISTS guard AND EXISTS guard THEN 3 MGET skipped skipped ELSE 3 COPY from to 3 SUNIONSTORE to from':
    { guard: [2, 0], from: [2, 0], to: [0, 2] },
  'EVAL_RO return 3 \xff\0 \xff\0 \xff\0': { '\xff\0': [3, 0] },
  'EVAL return 2 declared declared': { declared: [0, 2] },
  'HSCAN scanned 0': { scanned: [1, 0] },
};

export const SCENES = [
  solo('INFO counts each command, hit and byte', counts),
  solo('INFO has exactly the sections that are asked for', sections),
  solo('CLIENT LIST shows the state of each connection', clients),
  solo('the slow log has only what was slow, and neither idling nor blocking', slowLog),
  solo('LATENCY has the highest spike of each second', spikes),
  solo('ACL LOG counts each denial', denials),
  solo('TRAFFIC reports the keys of the sampled requests', hotKeys),
  solo('MONITOR shows each command', monitors),
  solo('TRAFFIC BIGKEYS finds the largest keys', bigKeys, { tiny: ['key-sizes'] }),
];

function counts(t: Talk): void {
  expectStrictly(t, [
    ['SCRIPT FLUSH', 'OK'],
    ['SET empty ', 'OK'],
    ['LLEN absent', 0],
  ]);
  advance(t, 1000);
  const first = `${query(t, 'INFO everything')}`;
  const before = fieldsOf(first);
  const grown = (name: string, growth: number) => ({ [name]: Number(before.get(name)) + growth });
  query(
    t,
    'INFO stats',
    withFields({
      ...grown('total_net_input_bytes', encode([['INFO', 'stats']]).length),
      ...grown('total_net_output_bytes', `$${first.length}\r\n${first}\r\n`.length),
      instantaneous_ops_per_sec: Number(before.get('instantaneous_ops_per_sec')),
    }),
  );
  expectStrictly(t, [
    ['GET empty', ''],
    ['GET absent', null],
    ['HGET absent f', null],
    ['LLEN absent', 0],
    ['LLEN', ANY_ERROR],
    ['LLEN', ANY_ERROR],
    ['SET brief v PX 1', 'OK'],
    ['SCRIPT LOAD return', ANYTHING],
    ['FEED $', ANYTHING],
    ['NONSENSE', ANY_ERROR],
  ]);
  const listener = connect(t);
  send(listener.line, 'SUBSCRIBE a', 'PSUBSCRIBE a', 'PSUBSCRIBE b', ...times(3, (at) => `SSUBSCRIBE ${at}`));
  advance(t, 1950);
  // Two of INFO, the two pipelines, and two of `connect`.
  const commands = 2 + 10 + 6 + 2;
  const { uptime_in_seconds: uptime } = grown('uptime_in_seconds', 2);
  const after = fieldsOf(
    query(
      t,
      'INFO all',
      withFields({
        ...grown('total_commands_processed', commands),
        ...grown('total_connections_received', 1),
        ...grown('total_error_replies', 3),
        ...grown('keyspace_hits', 1),
        ...grown('keyspace_misses', 1),
        ...grown('rejected_connections', 0),
        expired_keys: between(Number(before.get('expired_keys')) + 1, Number.POSITIVE_INFINITY),
        instantaneous_ops_per_sec: commands / 2,
        uptime_in_seconds: between(uptime - 1, uptime + 1),
        uptime_in_days: 0,
        server_time_usec: between(1000 * wallMsOf(t), 1000 * (wallMsOf(t) + MOMENT_MS)),
        run_id: `${before.get('run_id')}`,
        master_replid: textLike(/^[\da-f]{40}$/),
        master_repl_offset: between(Number(before.get('applied_index')) + 1, Number.POSITIVE_INFINITY),
        connected_clients: 2,
        pubsub_clients: 1,
        pubsub_channels: 1,
        pubsub_patterns: 2,
        pubsubshard_channels: 3,
        number_of_cached_scripts: 1,
      }),
    ),
  );
  commandStatistics(t, before, after);
}

/** For the commands that `counts` sends between two of INFO. */
function commandStatistics(t: Talk, before: Map<Reply, Reply>, after: Map<Reply, Reply>): void {
  const figuresOf = (field: Reply = ''): number[] =>
    `${field}`.split(',').map((part) => Number(part.split('=')[1] ?? 0));
  const growthOf = (name: string): number[] =>
    figuresOf(after.get(name)).map((figure, at) => figure - figuresOf(before.get(name))[at]);
  t.compare(
    [growthOf('cmdstat_llen'), growthOf('request_latency_ms').slice(-1)],
    [[3, ANY_COUNT, ANYTHING, 2, 0], [7]],
  );
  const histograms = fieldsOf(
    query(
      t,
      'LATENCY HISTOGRAM LLEN script',
      withFields({ llen: ANYTHING, 'script|load': ANYTHING, get: undefined }),
    ),
  );
  const [calls, us, meanUs] = figuresOf(after.get('cmdstat_llen'));
  const buckets = groupsOf(fieldsOf(histograms.get('llen') ?? []).get('histogram_usec') as number[], 2);
  t.compare(
    [meanUs, buckets.slice(-1)],
    [between(us / calls - 0.01, us / calls + 0.01), [[between(meanUs, 1e9), calls]]],
  );
  query(t, 'LATENCY HISTOGRAM', withFields({ get: ANYTHING, unknown: undefined }));
}

function sections(t: Talk): void {
  expectStrictly(t, [
    [
      'INFO Cpu CLIENTS',
      withFields({
        used_cpu_sys: 1,
        used_cpu_user: 2,
        connected_clients: 1,
        role: undefined,
        loading: undefined,
      }),
    ],
    [
      'INFO',
      withFields({ total_system_memory_human: '1.00G', maxmemory_human: '0B', aof_last_write_status: 'ok' }),
    ],
    ['INFO default', withFields({ connected_clients: 1, cmdstat_info: undefined })],
    ['INFO replication', textLike(/^# Replication\r\nrole:master\r[^#]*$/)],
    ['INFO replication envelopedb', withFields({ role: 'leader', raft_role: undefined })],
    ['INFO replication all', withFields({ role: 'master', raft_role: 'leader' })],
  ]);
}

function clients(t: Talk): void {
  const [old, blocked, user] = [connect(t), connect(t), connectAsUser(t, '~*')];
  const [oldId, blockedId] = [old, blocked].map((one) => query(one, 'CLIENT ID'));
  advance(t, 1000);
  const popped = begin(blocked, 'BLPOP absent 0');
  blocked.line.endpoint.write(bytesOf('PIN'));
  advance(t, 1500);
  const [young, listener] = [connect(t), connect(t)];
  query(listener, 'SSUBSCRIBE a');
  expectStrictly(t, [
    [
      `CLIENT LIST ID ${oldId}`,
      withFields({ age: 2, idle: 2, cmd: 'client|id', db: SOLO_DATABASE, qbuf: 0 }),
    ],
    [
      `CLIENT LIST ID ${blockedId}`,
      withFields({ age: 2, idle: 1, cmd: 'blpop', flags: 'b', qbuf: 3, omem: 0, 'tot-mem': 3 }),
    ],
    [`CLIENT LIST ID ${oldId} ${blockedId}`, textLike(/^(id=.*\n){2}$/)],
    ['INFO clients', withFields({ connected_clients: 6, blocked_clients: 1 })],
    [`CLIENT UNBLOCK ${blockedId}`, 1],
    [`CLIENT UNBLOCK ${blockedId} ERROR`, 0],
    [`CLIENT KILL ID ${oldId} NONSENSE 1`, ANY_ERROR],
    [`CLIENT KILL ADDR ${old.line.endpoint.peer?.remote.slice(0, -1)}`, 0],
    [`CLIENT KILL USER ${SOLO_USER.toUpperCase()}`, 0],
    [`CLIENT KILL user ${SOLO_USER}`, 1],
    ['CLIENT KILL TYPE PubSub', 1],
    ['CLIENT KILL MAXAGE 3', 0],
    ['CLIENT KILL SKIPME yes MAXAGE 2', 2],
    ['CLIENT KILL MAXAGE 2', 0],
    ['INFO clients', withFields({ connected_clients: 2, blocked_clients: 0, pubsub_clients: 0 })],
  ]);
  expectConnections(t, { open: [t, young], closed: [old, blocked, user, listener] });
  t.compare(popped, [null]);
}

/** Lets each write of the task take so long. */
function slowly({ state }: Talk, ms: number, task: () => void): void {
  const { disk } = state.world.machine(1);
  disk.setSickness({ of: 'log', delayUs: 1000 * ms });
  task();
  disk.setSickness(null);
}

/** Neither idling nor blocking makes a command slow. */
function slowLog(t: Talk): void {
  const second = Math.floor(wallMsOf(t) / 1000);
  expectStrictly(t, [
    ['CONFIG SET slowlog-log-slower-than 19500 slowlog-max-len 11', 'OK'],
    ['CLIENT SETNAME slow', 'OK'],
    ['SLOWLOG RESET', 'OK'],
  ]);
  advance(t, 50);
  for (const command of ['PING', 'BLPOP absent 0.05', 'FEED $ WAIT 50'])
    expectStrictly(t, [
      [command, ANYTHING],
      ['GET absent', null],
    ]);
  query(t, 'SLOWLOG LEN', 0);
  slowly(t, 20, () => {
    times(10, (at) => query(t, `DEL k${at} other`));
    expectStrictly(t, [
      ['PING', 'PONG'],
      ['SET piped v', 'OK'],
    ]);
    query(t, 'FLUSHDB');
  });
  const [[lastId]] = query(t, 'SLOWLOG GET 1') as number[][];
  const entries = [
    ['FLUSHDB'],
    ['SET', 'piped', '... (1 more in the pipeline)'],
    ...times(9, (at) => ['DEL', `k${9 - at}`]),
  ].map((words, at) => [
    lastId - at,
    between(second, wallMsOf(t) / 1000),
    between(20_000, 90_000),
    words,
    ANYTHING,
    'slow',
  ]);
  expectStrictly(t, [
    ['SLOWLOG GET -1', entries],
    ['SLOWLOG GET', entries.slice(0, 10)],
    ['SLOWLOG GET 0', []],
    ['CONFIG SET slowlog-max-len 2 slowlog-log-slower-than -1', 'OK'],
    ['SLOWLOG LEN', 2],
  ]);
  expectStrictly(t, [
    ['SLOWLOG GET', entries.slice(0, 2)],
    ['SLOWLOG RESET', 'OK'],
    ['CONFIG SET slowlog-log-slower-than 0', 'OK'],
  ]);
  expectStrictly(t, [
    ['SLOWLOG GET', [[lastId + 1, ...times(5, () => ANYTHING)]]],
    ['CONFIG SET slowlog-max-len 128 slowlog-log-slower-than 100000', 'OK'],
  ]);
}

/** The history has the highest spike of each second. */
function spikes(t: Talk): void {
  const toNextSecond = (): void => advance(t, 1001 - Math.floor(wallMsOf(t) % 1000));
  toNextSecond();
  expectStrictly(t, [
    ['CONFIG SET latency-monitor-threshold 9', 'OK'],
    ['LATENCY RESET', ANY_COUNT],
  ]);
  const second = Math.floor(wallMsOf(t) / 1000);
  for (const ms of [20, 90, 20]) slowly(t, ms, () => query(t, 'SET k v'));
  toNextSecond();
  slowly(t, 20, () => query(t, 'SET k v'));
  const history = [
    [second, between(90, 280)],
    [second + 1, between(20, 70)],
  ];
  const [[, high], [, low]] = query(t, 'LATENCY HISTORY command', history) as number[][];
  expectStrictly(t, [
    ['LATENCY HISTORY fsync', history],
    ['LATENCY HISTORY event-loop', []],
    ['LATENCY RESET fsync fsync', 1],
    ['LATENCY LATEST', [['command', second + 1, low, high]]],
    [
      'LATENCY GRAPH command',
      textLike(new RegExp(`high ${high} ms, low ${low} ms .all time high ${high} ms.*\n# \n.*##\n$`, 's')),
    ],
    [
      'LATENCY DOCTOR',
      textLike(new RegExp(`in 2 s, ${Math.round((high + low) / 2)} ms on average, ${high} ms at worst`)),
    ],
  ]);
  inject(t, { kind: 'pause', node: 1 });
  advance(t, 100);
  inject(t, { kind: 'resume', node: 1 });
  expectStrictly(t, [
    ['LATENCY HISTORY event-loop', [[ANY_COUNT, between(89, 105)]]],
    ['CONFIG SET latency-monitor-threshold 0', 'OK'],
    ['LATENCY DOCTOR', textLike(/is off.*command: /s)],
    ['LATENCY RESET', between(2, 3)],
  ]);
  slowly(t, 110, () => query(t, 'SET k v'));
  query(t, 'LATENCY LATEST', []);
}

function denials(t: Talk): void {
  const user = connectAsUser(t, '~own -ping');
  const startMs = Math.floor(wallMsOf(t));
  query(t, 'ACL LOG RESET', 'OK');
  expectStrictly(
    user,
    times(10, (at) => [`GET k${at}`, DENIED]),
  );
  advance(t, 300);
  expectStrictly(user, [
    ['GET k0', DENIED],
    ['MULTI', 'OK'],
    ['PING', DENIED],
    ['DISCARD', 'OK'],
    ["EVAL redis.call('GET','k0') 0", ANY_ERROR],
  ]);
  advance(t, 100);
  const entry = (fields: Record<string, Expected>): Expected =>
    withFields({ username: SOLO_USER, 'client-info': withFields({ user: SOLO_USER }), count: 1, ...fields });
  const entries = [
    entry({ context: 'lua', reason: 'key', object: 'k0' }),
    entry({ context: 'multi', reason: 'command', object: 'ping' }),
    entry({
      context: 'toplevel',
      count: 2,
      'age-seconds': between(0.1, 0.3),
      'timestamp-created': between(startMs, startMs + MOMENT_MS),
      'timestamp-last-updated': between(startMs + 300, wallMsOf(t)),
    }),
    ...times(9, (at) => entry({ object: `k${9 - at}` })),
  ];
  expectStrictly(t, [
    ['ACL LOG 99', entries],
    ['ACL LOG', entries.slice(0, 10)],
    ['ACL LOG 0', []],
  ]);
}

/** The totals of the slots tell how often a request was sampled. All other figures follow from that. */
function hotKeys(t: Talk): void {
  const total = (): number => (query(t, 'TRAFFIC SLOTS') as number[]).reduce((sum, one) => sum + one);
  const rate = (operations: number): Expected =>
    between(Math.floor(operations / 60), Math.ceil(operations / 50));
  const rows = new Map<Reply, { readonly operations: number; readonly row: Expected }>();
  advanceLong(t, 61_000);
  for (const [command, uses] of Object.entries(KEY_USES)) {
    const before = total();
    for (let sent = 0; total() < before + 2 * SAMPLED_ONE_IN; sent += 50) {
      if (sent > 4 * SAMPLED_ONE_IN) t.fail(`${command} is never sampled`);
      expectStrictly(
        t,
        times(50, () => [command, ANYTHING]),
      );
    }
    const requests =
      (total() - before) /
      Object.values(uses)
        .flat()
        .reduce((sum, one) => sum + one);
    for (const [key, [reads, writes]] of Object.entries(uses))
      rows.set(key, {
        operations: requests * (reads + writes),
        row: [SOLO_BUCKET, key, rate(requests * reads), rate(requests * writes)],
      });
    advanceLong(t, 12_000);
  }
  const shown = query(t, 'TRAFFIC KEYS') as Reply[][];
  t.compare(
    shown,
    shown.map(([, key]) => rows.get(key)?.row ?? null),
  );
  t.compare(
    shown.map(([, key]) => query(t, `OBJECT FREQ ${key}`)),
    Array.from(rows.values(), ({ operations }) => operations).sort((a, b) => b - a),
  );
  expectStrictly(connectAsUser(t, '%R~scanned %W~*'), [
    ['TRAFFIC KEYS 1', [rows.get('scanned')?.row ?? null]],
    ['OBJECT FREQ guard', DENIED],
  ]);
  advanceLong(t, 49_000);
  expectStrictly(t, [
    ['OBJECT FREQ scanned', 0],
    ['TRAFFIC KEYS', []],
  ]);
}

function bigKeys(t: Talk): void {
  // The sizes are all different, and not in the order of the keys.
  const pairs = times(260, (at) => [`big${100 + at}`, '_'.repeat((7 * at) % 260)]);
  const rows = pairs
    .toSorted((a, b) => b[1].length - a[1].length)
    .map(([key, value]) => [SOLO_BUCKET, key, 'string', key.length + value.length]);
  const user = connectAsUser(t, `~* bucket:${SOLO_BUCKET}`);
  query(t, ['MSET', ...pairs.flat()], 'OK');
  for (const deleted of [0, 1]) {
    advance(t, 1100);
    const all = query(
      t,
      'TRAFFIC BIGKEYS 1000',
      times(256, () => ANYTHING),
    ) as Reply[][];
    const own = all.filter(([bucket]) => bucket === SOLO_BUCKET);
    const biggest = rows.slice(deleted, deleted + own.length);
    t.compare(own, biggest);
    advance(t, 100);
    expectStrictly(user, [
      ['TRAFFIC BIGKEYS', biggest.slice(0, 10)],
      ['TRAFFIC WALK', ['running', 0, 'age-ms', between(100, 100 + MOMENT_MS)]],
      ['INFO keyspace', withFields({ [SOLO_BUCKET]: undefined })],
      [`DEL ${rows[deleted][1]}`, 1],
    ]);
  }
}

function monitors(t: Talk): void {
  const [stayer, leaver, user] = [connect(t), connect(t), connectAsUser(t, '~*')];
  expectStrictly(user, [
    ['MONITOR', DENIED],
    [`ACL SETUSER ${SOLO_USER} &* resetkeys ~a*`, 'OK'],
    ['MONITOR', DENIED],
    [`ACL SETUSER ${SOLO_USER} ~*`, 'OK'],
  ]);
  const shown = [stayer, leaver, user].map((one) => {
    const lines: string[] = [];
    one.line.monitor = { sinceUs: 0, shown: lines, due: [] };
    query(one, 'MONITOR', 'OK');
    return lines;
  });
  // The node warns when it closes a monitor.
  t.state.onFault('setup');
  query(leaver, 'RESET', 'RESET');
  query(t, `ACL SETUSER ${SOLO_USER} -monitor`, 'OK');
  advance(t, MOMENT_MS);
  for (const lines of shown) lines.length = 0;
  const startMs = wallMsOf(t);
  expectStrictly(t, [
    ['GET', ANY_ERROR],
    ['CONFIG GET port', ANYTHING],
    ['AUTH 3', ANY_ERROR],
    ['HELLO 2secret secret AUTH', new Refusal('Protocol')],
    ['USE named', 'OK'],
    ['READ STALE GET ~\x7f\x1f', null],
    [`ECHO ${'_'.repeat(1024)}`, ANYTHING],
  ]);
  expectConnections(t, { open: [stayer, leaver], closed: [user] });
  const [numbered, named] = [`${SOLO_DATABASE} `, '0 named@'].map(
    (start) => `[${start}${t.line.endpoint.peer?.remote}]`,
  );
  const due = [
    `${numbered} "AUTH" "(redacted)"`,
    `${numbered} "HELLO"${' "(redacted)"'.repeat(3)}`,
    `${numbered} "USE" "named"`,
    `${named} "READ" "STALE" "GET" "~\\x7f\\x1f"`,
    `${named} "ECHO" "${'_'.repeat(1024)}"`,
  ];
  t.compare(
    shown.map((lines) => lines.map((line) => line.split(/ (.*)/, 2))),
    [due.map((line) => [between(startMs / 1000, wallMsOf(t) / 1000), line]), [], []],
  );
}
