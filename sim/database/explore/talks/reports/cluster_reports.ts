/** What a node reports of the cluster. The truth is which processes run, and which replicas lead. */

import { SLOTS } from '../../../../../src/codec/slots.ts';
import { DATABASES } from '../../../model/command.ts';
import { Database } from '../../../model/database.ts';
import { ANY_ERROR } from '../../../model/execute.ts';
import { type Expected, matches, type Reply } from '../../../model/reply.ts';
import { PROXY_HOST } from '../../../world/audit/sim_proxy.ts';
import { hostOf } from '../../../world/faults/faults.ts';
import type { Machine } from '../../../world/machine.ts';
import { PORT } from '../../../world/members.ts';
import { Subscription } from '../../checks/deliveries.ts';
import { PORTS } from '../../run/settings.ts';
import { type LedShard, runningNodes, shardsOf } from '../helpers/cluster.ts';
import {
  ANY_COUNT,
  ANYWHERE,
  AT_NODES,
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

const SERVICE_US = 30_000_000;

export const CLUSTER_REPORTS: Topic = {
  name: 'cluster reports',
  slots: { name: ['mymaster', 'other'], node: ['1', '2', '3'] },
  rows: [
    talk('CLUSTER (SLOTS|SHARDS|NODES)', slotMap, AT_NODES),
    talk('CLUSTER INFO', (t) =>
      t.expectSoon(() =>
        withFields({
          cluster_state: 'ok',
          cluster_slots_ok: SLOTS,
          cluster_slots_fail: 0,
          cluster_known_nodes: t.state.world.members.committed.members.length,
          cluster_size: new Set(rangesOf(t).map(({ leader }) => leader)).size,
        }),
      ),
    ),
    talk(
      'CLUSTER (MYID|MYSHARDID)',
      (t) => t.expectSoon(() => idOf(t.args.has('MYID') || isSplit(t) ? t.line.entrance.node : 0)),
      AT_NODES,
    ),
    talk(
      'CLUSTER REPLICAS node',
      (t) => {
        const [node, { members }] = [t.args.number('node'), t.state.world];
        const replicas = (): Expected =>
          node === t.state.world.leader()
            ? Array(members.committed.members.length - 1).fill(textLike(/slave/))
            : ANY_ERROR;
        t.expectSoon(
          () => (members.isMember(node) && isSplit(t) ? [] : replicas()),
          () => t.ask(t.words.with(2, idOf(node))),
        );
      },
      AT_NODES,
    ),
    talk(
      'ROLE',
      (t) => {
        const { way, node } = t.line.entrance;
        const others = () =>
          runningNodes(t).filter((id) => id !== node && !(way === 'cluster' && isSplit(t)));
        t.expectSoon(() =>
          way === 'sentinel'
            ? [way, ['mymaster']]
            : ['master', ANY_COUNT, others().map((id) => [hostOf(id), `${PORTS[way]}`, ANY_COUNT])],
        );
      },
      [...AT_NODES, 'sentinel'],
    ),
    talk('(WAIT 9 0|WAITAOF 1 9 0)', (t) =>
      t.expectSoon(() => {
        const followers = Math.min(...rangesOf(t).map(({ voters }) => voters.length)) >> 1;
        return t.args.has('WAIT') ? followers : [1, followers];
      }),
    ),
    talk(
      'SENTINEL (MASTERS|(GET-MASTER-ADDR-BY-NAME|MASTER|REPLICAS|SENTINELS) name)',
      (t) => t.expectSoon(() => sentinelAnswer(t)),
      ANYWHERE,
    ),
    talk('SENTINEL SWITCH name node [EARLY]', switchMaster, ['node', 'sentinel']),
    talk('SHARD LIST', (t) =>
      t.expectSoon(() => {
        const rows = shardsOf(t).map(({ first, last, leader, voters }) => {
          const state = voters.every((id) => runningNodes(t).includes(id))
            ? '(idle|active|degraded)'
            : 'degraded';
          return `${first} ${first}(-${last})? ${leader} ${voters} \\S+ \\d+ ${t.state.isRearranged ? '\\w+' : state.replace('|degraded', '')}\r\n`;
        });
        return textLike(new RegExp(`^${rows.join('')}$`));
      }),
    ),
    talk('SHARD STATUS', (t) =>
      t.expectSoon(() => {
        const shards = shardsOf(t);
        const nodes = runningNodes(t).map((id) => [
          `node_${id}`,
          textLike(
            new RegExp(`^state=(up|drain).*,leaders=${shards.filter(({ leader }) => leader === id).length},`),
          ),
        ]);
        return withFields({
          shards: shards.length,
          ...Object.fromEntries(nodes),
          ...(!t.state.isDisturbed && { settled: 'yes', degraded: 0, splits_left: 0 }),
        });
      }),
    ),
    talk(
      'MEMBER CANSTOP [node]',
      (t) =>
        t.expectSoon(() => {
          const node = t.args.number('node', t.line.entrance.node);
          const groups = [t.state.world.members.committed, ...shardsOf(t)].filter(({ voters }) =>
            voters.includes(node),
          );
          const staying = runningNodes(t).filter((id) => id !== node);
          const isSafe = groups.every(
            ({ voters }) => 2 * voters.filter((id) => staying.includes(id)).length > voters.length,
          );
          return isSafe && groups.length > 0 ? 'OK' : ANY_ERROR;
        }),
      AT_NODES,
    ),
    talk('MEMBER FINISHUPGRADE', (t) => t.state.isDisturbed || t.expect('OK')),
    talk(
      'SERVE',
      (t) => {
        serve(t);
        serveIfReady(t);
      },
      ['node'],
    ),
    talk('READY', (t) =>
      t.expectSoon(
        () => 'ok',
        () => readinessOf(t),
      ),
    ),
    talk('MASTERS (KEYS|SCAN|DBSIZE|RANDOMKEY|FLUSHDB)', askAllMasters, AT_NODES),
  ],
};

function isSplit(t: Talk): boolean {
  return shardsOf(t).length > 0;
}

/** Neighbours with the same leader are one range. */
function rangesOf(t: Talk): LedShard[] {
  const { world } = t.state;
  const shards = isSplit(t)
    ? shardsOf(t)
    : [{ first: 0, last: SLOTS - 1, leader: world.leader() ?? 0, voters: world.members.committed.voters }];
  const firsts = shards.filter(({ leader }, at) => leader !== shards[at - 1]?.leader);
  return firsts.map((shard, at) => ({ ...shard, last: (firsts[at + 1]?.first ?? SLOTS) - 1 }));
}

function idOf(node: number): string {
  return `${node}`.padStart(40, '0');
}

function slotMap(t: Talk): void {
  t.line.followsMoved ||= !t.args.has('NODES');
  t.expectSoon(() => {
    const [ranges, running] = [rangesOf(t), runningNodes(t)];
    const master = isSplit(t) ? null : ranges[0].leader;
    const all = t.state.world.members.committed.voters.toSorted(
      (one, other) => Number(other === master) - Number(one === master),
    );
    const own = (id: number): LedShard[] => ranges.filter(({ leader }) => leader === id);
    const isReplica = (id: number): boolean => master !== null && id !== master;
    if (t.args.has('SLOTS')) {
      const replicas = running.filter(isReplica);
      return ranges.map(({ first, last, leader }) => [
        first,
        last,
        ...[leader, ...replicas].map((id) => [hostOf(id), PORTS.cluster, idOf(id), []]),
      ]);
    }
    if (t.args.has('SHARDS')) {
      const nodeOf = (id: number) =>
        withFields({
          id: idOf(id),
          ip: hostOf(id),
          port: PORTS.cluster,
          role: isReplica(id) ? 'replica' : 'master',
          health: running.includes(id) ? 'online' : 'failed',
        });
      return (master === null ? all.map((id) => [id]) : [all]).map((ids) => [
        'slots',
        own(ids[0]).flatMap(({ first, last }) => [first, last]),
        'nodes',
        ids.map(nodeOf),
      ]);
    }
    const lines = all.map((id) => {
      const flags = `${id === t.line.entrance.node ? 'myself,' : ''}${isReplica(id) ? 'slave' : 'master'}${running.includes(id) ? '' : ',fail'}`;
      const slots = own(id).map(({ first, last }) => (first === last ? ` ${first}` : ` ${first}-${last}`));
      return `${idOf(id)} ${hostOf(id)}:${PORTS.cluster}@\\d+ ${flags} ${isReplica(id) ? idOf(master ?? 0) : '-'} 0 0 \\d+ ${running.includes(id) ? '' : 'dis'}connected${slots.join('')}\n`;
    });
    return textLike(new RegExp(`^${lines.join('')}$`));
  });
}

/** A proxy is its own master and sentinel. */
function sentinelAnswer(t: Talk): Expected {
  const { way, node } = t.line.entrance;
  const { world } = t.state;
  const leader = world.leader() ?? 0;
  const ip = way === 'proxy' ? PROXY_HOST : hostOf(leader);
  const replicas = way === 'proxy' ? [] : runningNodes(t).filter((id) => id !== leader);
  if (t.args.has('GET-MASTER-ADDR-BY-NAME')) return [ip, `${PORT}`];
  if (t.args.has('REPLICAS'))
    return replicas.map((id) =>
      withFields({ ip: hostOf(id), port: PORT, flags: 'slave', 'master-host': ip }),
    );
  if (t.args.has('SENTINELS')) {
    const others = way === 'proxy' ? [] : world.members.committed.voters.filter((id) => id !== node);
    const port = way === 'sentinel' ? PORTS.sentinel : PORT;
    // A node that has restarted does not know the port of one that is down.
    return t.state.isDisturbed
      ? listOf(withFields({ port }))
      : others.map((id) => withFields({ ip: hostOf(id), port }));
  }
  const master = withFields({
    name: t.args.optional('name') ?? 'mymaster',
    ip,
    port: PORT,
    flags: 'master',
    'num-slaves': replicas.length,
  });
  return t.args.has('MASTERS') ? [master] : master;
}

/** Asks for the master and subscribes, as Jedis does. It must hear of a new leader, also of an `EARLY` one that came between the two. */
function switchMaster(first: Talk): void {
  const { state, args } = first;
  const { world } = state;
  const [name, to] = [args.one('name'), args.number('node')];
  if (
    state.isDisturbed ||
    state.isArmed ||
    state.isRearranged ||
    to > state.setup.nodes ||
    to === world.leader()
  )
    return;
  const t = first.as(first.line.label.replace(/^\w+(.*)-\d+$/, 'switch$1'));
  const subscription = new Subscription(t.line.label, 'channel', '+switch-master');
  const [from] = t.ask(['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name]) as string[];
  const subscribe = () => t.line.subscriptions.push(subscription) && t.ask(['SUBSCRIBE', subscription.name]);
  if (!args.has('EARLY')) subscribe();
  state.isRearranged = true;
  world.operate(to, `MEMBER TRANSFER ${to}`);
  world.advance(300);
  if (args.has('EARLY')) subscribe();
  world.advance(20);
  const heard = subscription.received.flatMap(([, payload]) => (payload.startsWith(name) ? payload : []));
  t.compare(heard, [`${name} ${from} ${PORT} ${hostOf(to)} ${PORT}`]);
  t.line.leave();
}

/** If one node of at least three causes all open faults, the others must take writes and reads again without its help. */
function serve(t: Talk): void {
  const { world, culprits, pastFaults, isRearranged, setup } = t.state;
  const isCulprit = ({ id }: Machine): boolean => culprits.every((ids) => ids.includes(id));
  if (
    setup.nodes < 3 ||
    isRearranged ||
    pastFaults.has('member') ||
    pastFaults.has('setup') ||
    world.inService().length < setup.nodes
  )
    return;
  const endUs = t.state.nowUs + SERVICE_US;
  for (let attempt = 0; world.machines.some(isCulprit) && !world.failed; attempt++) {
    const line = t.harness.lineOf(`served@${1 + (attempt % setup.nodes)}`);
    if (
      matches(
        ['OK', 'v'],
        line.ask([
          ['SET', 'served', 'v'],
          ['GET', 'served'],
        ]),
      )
    )
      return;
    if (t.state.nowUs > endUs) t.fail(`no node serves: ${world.members.describe()}`);
    world.advance(200);
  }
}

/** While nodes are down or cut off, each running one must in the end either answer reads or say that it is not ready. */
function serveIfReady(t: Talk): void {
  const { world, openFaults, pastFaults, setup } = t.state;
  if (
    setup.splits !== undefined ||
    openFaults.size === 0 ||
    [...pastFaults].some((kind) => !/^(crash|kill|stop|boot|cut)$/.test(kind)) ||
    t.state.isArmed
  )
    return;
  for (const id of runningNodes(t)) {
    const endUs = t.state.nowUs + SERVICE_US;
    const isReady = (): boolean =>
      runningNodes(t).includes(id) && world.machine(id).node?.readiness().text.startsWith('ok') === true;
    while (
      !world.failed &&
      isReady() &&
      !matches([0], t.harness.lineOf(`served@${id}`).ask([['EXISTS', 'nothing']]))
    ) {
      if (t.state.nowUs > endUs) t.fail(`node ${id} says that it is ready, but answers no read`);
      world.advance(200);
    }
  }
}

/** The first line of `/readyz`. */
function readinessOf({ harness, state, line }: Talk): string {
  const { node } = line.entrance;
  if (node > 0) {
    const running = state.world.machine(node).node;
    if (running === null || running.isStopped) throw INTERRUPTED;
    return running.readiness().text.split('\n')[0];
  }
  const answers: string[] = [];
  harness.proxy?.probe((problem) => answers.push(problem ?? 'ok'));
  state.runUntil(1000, () => answers.length > 0);
  return answers[0] ?? 'no answer';
}

/** As a cluster client does, sends the command to every master. Together their answers must show each key once, also with stale reads. */
function askAllMasters(t: Talk): void {
  const verb = t.words[1];
  const database = verb === 'FLUSHDB' ? SCRATCH + 1 : DATABASES[0];
  const keys = (): string[] => new Database(t.state.oracle.latest(), database).all().map(({ key }) => key);
  const scan = (master: Talk, cursor: string): Reply[] => {
    const [next, page] = master.ask(['SCAN', cursor, 'COUNT', '2']) as [string, string[]];
    return [...page, ...(next === '0' ? [] : scan(master, next))];
  };
  const ask = (level: string): Reply => {
    if (verb === 'FLUSHDB') t.aside(database).expect('OK', ['MSET', ...'aabbccdd']);
    const answers = (isSplit(t) ? runningNodes(t) : [t.line.entrance.node]).flatMap((id) => {
      const master = t.as(`all@${id}:cluster`);
      master.expect('OK', ['SELECT', `${database}`]);
      master.line.database = database;
      master.expect('OK', ['CONSISTENCY', level]);
      return verb === 'SCAN' ? scan(master, '0') : (master.ask(verb === 'KEYS' ? [verb, '*'] : [verb]) ?? []);
    });
    if (verb === 'FLUSHDB') return t.aside(database).ask(['KEYS', '*']);
    return verb === 'DBSIZE'
      ? answers.reduce((sum: number, count) => sum + Number(count), 0)
      : answers.sort();
  };
  const someKeys = () =>
    satisfying(
      `some of ${keys()}`,
      (reply) =>
        Array.isArray(reply) &&
        reply.length >= Math.sign(keys().length) &&
        reply.every((key) => keys().includes(key)),
    );
  const expected = () => (verb === 'DBSIZE' ? keys().length : verb === 'RANDOMKEY' ? someKeys() : keys());
  for (const level of ['STALE', 'LINEARIZABLE']) t.expectSoon(expected, () => ask(level));
}
