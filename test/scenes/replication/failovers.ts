/** Drills in which a leader is lost: the writes in flight, the cluster's time, and the service while that node stays away. */

import { leaderOfKey } from '../../../sim/database/explore/talks/helpers/cluster.ts';
import { between } from '../../../sim/database/explore/talks/talk.ts';
import { describe, type Expected, matches, type Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { type Drill, drill, NODES, othersThan } from '../rigs/drill.ts';
import { send } from '../rigs/pipelines.ts';

/** Enough for a pipeline to reach every log that it can. */
const REPLICATED_MS = 25;
/** Idle shards sleep after two election timeouts. */
const ASLEEP_MS = 750;
const LIFE_MS = 1_000_000;
const CLOCK_ERROR_MS = 200_000;
/** The latency of a command, and of the messages that carry the time. */
const DELAY_MS = 60;
/** One for each half of the slots. */
const OUTLIVING = ['{b}outliving', '{a}outliving'];

const PUSH = "return {redis.call('RPUSH', KEYS[1], ARGV[1]), 'pushed'}";
/** By key. Each write pushes its last word. */
const PIPELINES: Readonly<Record<string, readonly (readonly [Words, Expected])[]>> = {
  'lost plain': [...'abc'].map((item, at) => [['RPUSH', 'lost plain', item], at + 1]),
  'lost mixed': [
    [['EXISTS', 'lost mixed'], 0],
    [['RPUSH', 'lost mixed', 'a'], 1],
    [['LLEN', 'lost mixed'], 1],
    [['TYPE', 'lost mixed'], 'list'],
    [
      ['EVAL', PUSH, '1', 'lost mixed', 'b'],
      [2, 'pushed'],
    ],
    [['RPUSH', 'lost mixed', 'c'], 3],
    [['LLEN', 'lost mixed'], 3],
  ],
};

interface Roles {
  readonly leader: number;
  readonly follower: number;
  readonly third: number;
}

/** Each calls `begin` once, with the clients' node. */
const LOSSES: Readonly<Record<string, (d: Drill, roles: Roles, begin: (node: number) => void) => void>> = {
  committed(d, { leader, follower }, begin) {
    d.cut([leader], [follower]);
    begin(follower);
    d.inject({ kind: 'crash', node: leader });
  },
  unreplicated(d, { leader, follower, third }, begin) {
    const join = d.cut([leader], [follower, third]);
    begin(follower);
    d.inject({ kind: 'kill', node: leader });
    join();
  },
  forgotten(d, { leader, follower, third }, begin) {
    const join = d.cut([leader], [follower]);
    begin(follower);
    d.awaitApplied([third]);
    for (const node of [leader, third]) d.insist(node, ['FLUSH']);
    d.restart(leader, third);
    join();
  },
  deposed(d, { leader, follower, third }, begin) {
    const hear = d.cut([follower, third], [leader]);
    begin(leader);
    const speak = d.cut([leader], [follower, third]);
    d.until('another node leads', () => (d.world.leader() ?? leader) !== leader);
    d.insist(d.leader(), ['DEL', 'lost nothing']);
    d.insist(d.leader(), ['FLUSH']);
    d.world.advance(d.world.options.timing.heartbeatMs);
    hear();
    speak();
  },
};

const OUTAGES: Readonly<Record<string, (d: Drill, node: number) => void>> = {
  crashed: (d, node) => d.inject({ kind: 'crash', node }),
  deaf: (d, node) => d.cut(othersThan(node), [node]),
  hung: (d, node) => d.inject({ kind: 'disk-hangs', node, of: 'any' }),
  full: (d, node) => d.inject({ kind: 'disk-short', node, of: 'space-at-sync' }),
};

const SHORT_LOG = { settings: ['short-log'] };

export const SCENES = [
  drill('clients get their answers when the leader dies after the commit', (d) =>
    loseAnswers(d, 'committed'),
  ),
  drill('clients get their answers when the leader dies before it has replicated', (d) =>
    loseAnswers(d, 'unreplicated'),
  ),
  drill('no write runs twice when all nodes that applied it restart', (d) => loseAnswers(d, 'forgotten')),
  drill('no write runs twice when its entry has left the log', (d) => loseAnswers(d, 'forgotten'), SHORT_LOG),
  drill(
    'clients get their answers when a snapshot replaces the entries of a deposed leader',
    (d) => loseAnswers(d, 'deposed'),
    SHORT_LOG,
  ),
  drill("a key's life is accurate under leaders whose clocks are wrong", missetClocks, {
    settings: ['leases'],
  }),
  ...Object.keys(OUTAGES).map((outage) =>
    drill(
      `the other nodes serve every shard despite a ${outage} ${/hung|full/.test(outage) ? 'disk of a leader' : 'leader'}`,
      (d) => outlive(d, outage),
      {
        splits: [8000],
      },
    ),
  ),
];

function rolesIn(d: Drill): Roles {
  const leader = d.leader();
  const [follower, third] = othersThan(leader);
  return { leader, follower, third };
}

/** The clients get their true answers, unless no replica can remember or the election is long. No write runs twice. */
function loseAnswers(d: Drill, loss: string): void {
  const { t, world } = d;
  const roles = rolesIn(d);
  for (const node of NODES) d.insist(node, ['DEL', ...Object.keys(PIPELINES)]);
  let answers: Reply[][] = [];
  let entrance = 0;
  const lateMs = d.nowMs + 0.8 * world.options.tuning.noLeaderMs;
  LOSSES[loss](d, roles, (node) => {
    entrance = node;
    answers = Object.values(PIPELINES).map((steps) =>
      send(d.connect(node), ...steps.map(([words]) => words)),
    );
    world.advance(REPLICATED_MS);
  });
  const replica = d.replica(entrance);
  let mayFail = d.nowMs > lateMs;
  d.until('the pipelines are answered', () => {
    mayFail ||= loss === 'forgotten' && replica.isInstalling;
    mayFail ||= d.nowMs > lateMs && replica.leader !== (world.leader() ?? 0);
    return answers.flat().length === Object.values(PIPELINES).flat().length;
  });
  for (const [at, [key, steps]] of Object.entries(PIPELINES).entries()) {
    const replies = answers[at];
    if (!mayFail || !replies.some((reply) => d.isFailure(reply)))
      t.compare(
        replies,
        steps.map(([, expected]) => expected),
      );
    const stored = [d.insist(entrance, ['LRANGE', key, '0', '-1'])].flat();
    const executed = steps.flatMap(([words], step) => {
      const item = words[words.length - 1];
      const mayHaveRun = describe(replies[step]).includes('UNKNOWN') && stored.includes(item);
      return item !== key && (mayHaveRun || !d.isFailure(replies[step])) ? [item] : [];
    });
    if (!matches(executed, stored)) t.fail(`${describe(replies)} has left ${describe(stored)}`);
  }
}

/** A key's life is accurate to 1 % under leaders whose clocks are ahead and behind, while one node remembers the time. */
function missetClocks(d: Drill): void {
  const { t, world } = d;
  const { leader, follower, third } = rolesIn(d);
  d.expect(leader, 'OK', ['SET', 'timed', 'v', 'PX', `${LIFE_MS}`]);
  const startMs = d.nowMs;
  const check = (...nodes: readonly number[]): void => {
    for (const node of nodes) {
      d.insist(node, ['APPEND', 'timed', 'v']);
      const askedMs = d.nowMs;
      const ageMs = LIFE_MS - Number(d.insist(node, ['PTTL', 'timed']));
      const right = between(0.99 * (askedMs - startMs) - DELAY_MS, 1.01 * (d.nowMs - startMs) + DELAY_MS);
      t.compare(ageMs, right, [`the key's age at node ${node}`]);
    }
  };
  const misset = (ms: number): void => {
    for (const node of NODES) d.inject({ kind: 'wall-jump', node, ms: node === third ? -ms : ms });
  };
  misset(CLOCK_ERROR_MS);
  d.restart(third);
  check(leader, third);
  world.advance(2 * DELAY_MS);
  d.handOver(third);
  check(third, follower);
  d.handOver(leader);
  check(follower);
  // With the longer log only the restarted node can win, and only its voter knows the time.
  d.inject({ kind: 'kill', node: follower });
  const join = d.cut([leader], [third]);
  send(d.connect(leader), 'APPEND timed v');
  world.advance(REPLICATED_MS);
  d.restart(leader);
  join();
  check(leader, third);
  misset(-CLOCK_ERROR_MS);
}

/** The others serve every shard, though it slept. The former leader shows no old value, and forwards if only its disk is sick. */
function outlive(d: Drill, outage: string): void {
  const { t } = d;
  const write = (node: number, value: string): void =>
    d.expect(node, 'OK', ['MSET', ...OUTLIVING.flatMap((key) => [key, value])]);
  write(d.leader(), 'old');
  d.world.advance(ASLEEP_MS);
  const victim = leaderOfKey(t, OUTLIVING[0]) ?? d.leader();
  const [one, other] = othersThan(victim);
  OUTAGES[outage](d, victim);
  d.expect(other, 'old', ['GET', OUTLIVING[0]]);
  write(one, 'new');
  d.world.advance(1);
  for (const key of OUTLIVING) d.expect(other, 'new', ['READ', 'STALE', 'MAXAGE', '1', 'GET', key]);
  if (outage === 'crashed') return;
  const read = ['GET', OUTLIVING[0]];
  t.compare(d.attempt(victim, ['READ', 'STALE', 'MAXAGE', '1', ...read]) ?? 'new', 'new', read);
  if (outage === 'deaf') t.compare(d.attempt(victim, ['READ', 'LEASE', ...read]) ?? 'new', 'new', read);
  else d.expect(victim, 'new', read);
  d.inject({ kind: 'disk-recovers', node: victim });
}
