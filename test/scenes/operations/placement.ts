/** An operator asks for splits and moves. Once SHARD STATUS says that they are done, the shards must be as asked. */

import { shardsOf } from '../../../sim/database/explore/talks/helpers/cluster.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, type Talk, textLike, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { inAnyOrder, matches, Refusal } from '../../../sim/database/model/reply.ts';
import { SLOTS } from '../../../src/codec/slots.ts';
import { meetScriptLimits, moveToThread } from '../keys/atomicity.ts';
import { changesSince, feedPosition } from '../keys/key_space.ts';
import { expectLast, lastReply, type PipelineCase } from '../rigs/cases.ts';
import { THREE_SHARDS } from '../rigs/cluster.ts';
import { transactionOf } from '../rigs/pipelines.ts';
import { scene } from '../rigs/scene.ts';
import { inOwnBucket } from '../rigs/scratch.ts';

const SETTLE_MS = 30_000;
const STATUS = ['SHARD', 'STATUS'];
const DEAD_MS = 1200;
const SPLIT_BYTES = 30_000;

export const SCENES = [
  scene('feeds, sessions, watches and expiries go on after a split', inOwnBucket(split), { splits: [] }),
  scene('a shard past its size splits once, into about equal halves', inOwnBucket(splitBySize), {
    splits: [],
  }),
  scene('a node without replicas runs scripts on the shards of another', inOwnBucket(runApart), {
    nodes: 2,
    splits: [8000],
  }),
  scene('a drained node loses its replicas, and gets its share back', inOwnBucket(drain), {
    nodes: 3,
    splits: THREE_SHARDS,
  }),
  scene('a shard has two replicas in a zone only while a node is dead', inOwnBucket(loseNode), {
    nodes: 4,
    splits: [8000],
    settings: ['zones'],
  }),
];

function awaitThat(t: Talk, what: string, holds: () => boolean): void {
  t.state.settle(SETTLE_MS, () =>
    holds() ? null : { check: 'talk', message: `${what} is not done: ${t.ask(STATUS)}` },
  );
}

function order(t: Talk, ...commands: readonly string[]): void {
  t.state.isRearranged = true;
  for (const command of commands) expectLast(t, [command, 'OK']);
  awaitThat(t, commands.join(), () =>
    matches(withFields({ settled: 'yes', shards: shardsOf(t).length }), t.ask(STATUS)),
  );
}

function replicasOn(t: Talk, node: number): number {
  return shardsOf(t).filter(({ voters }) => voters.includes(node)).length;
}

function expectReplicas(t: Talk, count: number): void {
  const shards = shardsOf(t);
  t.compare(
    shards.map(({ voters }) => voters.length),
    shards.map(() => count),
    STATUS,
  );
  const nodes = t.state.world.machines.map(({ id }) => [
    `node_${id}`,
    textLike(new RegExp(`,replicas=${replicasOn(t, id)},`)),
  ]);
  t.expect(
    withFields({ replicas: count, moves_left: 0, rebalancing: 'no', ...Object.fromEntries(nodes) }),
    STATUS,
  );
}

/** Feeds, sessions, watches and expiries from before a split go on after it. */
function split(t: Talk): void {
  const firsts = (): number[] => shardsOf(t).map(({ first }) => first);
  const session = lastReply(t, 'SESSION OPEN');
  const across = (number: number, ...commands: readonly string[]): void => {
    const position = feedPosition(t);
    const write: PipelineCase = [
      `SESSION DO ${session} ${number} TXN THEN 2 INCR a 2 INCR b`,
      [1, [number, number]],
    ];
    expectLast(t, write, ['WATCH d; SET d v; DEL d; SET c v EX 999', 'OK']);
    order(t, ...commands);
    expectLast(t, [transactionOf('INCR d'), null], write, ['TTL c', between(900, 999)], ['DBSIZE', 3]);
    t.compare(
      changesSince(t, position),
      inAnyOrder([['delete', 'd'], ...[...'abc'].map((key) => ['set', key])]),
    );
  };
  expectLast(t, ['SHARD REBALANCE', new Refusal('has no shards')]);
  across(1, 'SHARD SPLIT AT 4096', 'SHARD SPLIT INTO 4');
  t.compare(firsts(), [0, 4096, 8192, 12_288]);
  across(
    2,
    'SHARD SPLIT INTO 4',
    'SHARD SPLIT AT 4096',
    `SHARD SPLIT AT ${SLOTS - 1}`,
    'SHARD SPLIT AT 1',
    'SHARD SPLIT 8192',
  );
  t.compare(firsts(), [0, 1, 4096, 8192, between(8193, 12_287), 12_288, SLOTS - 1]);
  expectLast(
    t,
    ['SHARD SPLIT 0', new Refusal('only one slot')],
    [`SHARD SPLIT ${SLOTS - 1}`, new Refusal('only one slot')],
    ['SHARD SPLIT 2', new Refusal('no shard 2')],
    ['SHARD SPLIT INTO 6', new Refusal('never merge')],
    [`SESSION CLOSE ${session}`, 'OK'],
  );
}

/** Data of one and a half times the limit splits once, into about equal halves. */
function splitBySize(t: Talk): void {
  const { world } = t.state;
  const random = world.random.fork('incompressible values');
  const pairs = times(150, (at) => [
    `k${at}`,
    String.fromCharCode(...times(SPLIT_BYTES / 100, () => random.below(256))),
  ]);
  t.askAll([['MSET', ...pairs.flat()], ['FLUSH']]);
  order(t, `SHARD SET SPLIT-BYTES ${2 * SPLIT_BYTES}`);
  world.advance(1000);
  t.expect(withFields({ shards: 0, split_bytes: 2 * SPLIT_BYTES }), STATUS);
  order(t, `SHARD SET SPLIT-BYTES ${SPLIT_BYTES}`);
  awaitThat(t, 'the split by size', () => shardsOf(t).length > 1);
  world.advance(2000);
  order(t, 'SHARD SET SPLIT-BYTES 0');
  t.compare(
    shardsOf(t).map(({ first }) => first),
    [0, between(SLOTS / 4, (3 * SLOTS) / 4)],
  );
  expectReplicas(t, 1);
  t.expect(pairs.length, ['DBSIZE']);
}

/** The client's node has no replica, so its scripts call the shards on the other node. */
function runApart(t: Talk): void {
  const { node } = t.line.entrance;
  order(t, 'SHARD SET REPLICAS 1', `MEMBER DRAIN ${node}`);
  t.compare(replicasOn(t, node), 0);
  moveToThread(t, 'a');
  meetScriptLimits(t);
  t.expect(['2', '2'], ['READ', 'STALE', 'MGET', 'a', 'b']);
  order(t, `MEMBER DRAIN ${node} CANCEL`, 'SHARD SET REPLICAS 2');
  expectReplicas(t, 2);
}

function drain(t: Talk): void {
  order(t);
  const { length } = shardsOf(t);
  const share = between(Math.floor((2 * length) / 3), Math.ceil((2 * length) / 3));
  expectLast(
    t,
    ['MEMBER DRAIN 3', new Refusal('only 2 nodes would remain')],
    ['MEMBER REMOVE 3', new Refusal('drain it first')],
  );
  order(t, 'SHARD SET REPLICAS 2', 'MEMBER DRAIN 3', 'MEMBER DRAIN 3', 'MEMBER DRAIN 2 CANCEL');
  expectReplicas(t, 2);
  expectLast(
    t,
    [[STATUS], withFields({ node_3: textLike(/^state=drained,replicas=0,leaders=0/) })],
    ['MEMBER DRAIN 2', new Refusal('only 1 nodes would remain')],
    ['SHARD MOVE 0 1 3', new Refusal('being drained')],
    ['SHARD MOVE 0 1 2', new Refusal('already')],
    ['MEMBER CANSTOP 2', new Refusal('would lose the majority')],
    ['MEMBER CANSTOP 3', 'OK'],
  );
  order(t, 'MEMBER DRAIN 3 CANCEL');
  for (const node of [1, 2, 3]) t.compare(replicasOn(t, node), share);
  order(t, 'SHARD SET REPLICAS 3');
  expectReplicas(t, 3);
  awaitThat(
    t,
    'the spreading of leaders',
    () => new Set(shardsOf(t).map(({ leader }) => leader)).size === Math.min(3, length),
  );
}

/** Nodes 1 and 4 share a zone. So a shard is on both only while another node is dead. */
function loseNode(t: Talk): void {
  const { state } = t;
  const { world } = state;
  const lost = 3;
  const shows = (text: string) => (): boolean =>
    `${lastReply(t, [STATUS])}`.includes(`node_${lost}:state=${text}`);
  order(t, `SHARD SET DEAD-MS ${DEAD_MS}`);
  const shards = shardsOf(t);
  const { length } = shards;
  t.compare([replicasOn(t, 2), replicasOn(t, 3)], [length, length]);
  expectLast(t, [
    `SHARD MOVE 0 2 ${shards[0].voters.includes(1) ? 4 : 1}`,
    new Refusal("zone 'zone1' already"),
  ]);
  state.onFault('kill', [lost]);
  world.inject({ kind: 'kill', node: lost });
  world.advance(0.6 * DEAD_MS);
  t.expect(withFields({ [`node_${lost}`]: textLike(new RegExp(`^state=down,replicas=${length},`)) }), STATUS);
  awaitThat(t, 'the rebuilding', shows('dead,replicas=0,'));
  world.inject({ kind: 'boot', node: lost });
  awaitThat(t, 'the return to three zones', shows(`up,replicas=${length},`));
}
