/**
 * A pipeline of 100 reads, writes, transactions and scripts must cost at most two rounds of syncs, at any node. Then the
 * leader is cut off while it holds such pipelines. It may predict answers from its log, but must give none of them: they
 * saw writes that never commit, or miss those of the next leader.
 */

import { type Answer, describeAnswer, isRefusal } from '../../../sim/database/spec/answer.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import { CLUSTER_TUNING } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import { FIRST_GROUP } from '../../../src/server/options/node_options.ts';
import { clusterScene } from '../rigs/scene.ts';

const SYNC_MS = 20;
const COMMANDS = 100;
const KEYS = ['a', 'b', 'c'];
const READ_SCRIPT = "return redis.call('GET', KEYS[1])";
const INCREMENT_SCRIPT = "return redis.call('INCR', KEYS[1])";
/** Between two heartbeats, so that the leader has not begun to delete the key when it is read. */
const TTL_MS = 40;

type Exchange = readonly [words: readonly string[], answer: Answer];

export const SCENES = [
  clusterScene('a pipeline costs two rounds of syncs, and shows only what is committed', sendPipelines, {
    seeds: 3,
    // A new segment or a flush would cost further syncs.
    changes: () => ({ tuning: { ...CLUSTER_TUNING, segmentBytes: 1 << 18, memtableBytes: 1 << 18 } }),
  }),
];

function sendPipelines(run: ClusterRun): void {
  const leader = run.start();
  for (const { disk } of run.machines)
    disk.setFaults({ syncUs: { min: SYNC_MS * 1000, max: SYNC_MS * 1000 } });
  const counters = new Map<string, number>();
  for (const machine of run.machines) checkRounds(run, machine, counters);
  checkReadsWriteNothing(run, leader);
  checkExpiry(run, leader);
  checkUncommittedWrite(run, leader);
  checkDeposedLeader(run, leader);
  checkUndecidedWrites(run, run.settle());
}

function checkRounds(run: ClusterRun, machine: Machine, counters: Map<string, number>): void {
  const caller = run.call(machine);
  // A node's first script waits for the interpreter to load.
  caller.expect(['EVAL', READ_SCRIPT, '1', 'absent'], null);
  const exchanges: Exchange[] = [];
  while (exchanges.length < COMMANDS) exchanges.push(...drawExchanges(run.random, counters));
  const startMs = run.nowMs;
  caller.send(...exchanges.map(([words]) => words));
  for (const [, answer] of exchanges) caller.expect([], answer);
  const rounds = Math.floor((run.nowMs - startMs) / SYNC_MS);
  if (rounds > 2) throw new Error(`a pipeline at node ${machine.id} took ${rounds} rounds of syncs`);
  run.settle();
  run.advance(2 * SYNC_MS);
}

function drawExchanges(random: SimRandom, counters: Map<string, number>): Exchange[] {
  const key = random.pick(KEYS);
  const value = (): Answer => counters.get(key)?.toString() ?? null;
  const add = (): number => counters.set(key, (counters.get(key) ?? 0) + 1).get(key) ?? 0;
  return random.pick<() => Exchange[]>([
    () => [[['GET', key], value()]],
    () => [[['EVAL', READ_SCRIPT, '1', key], value()]],
    () => [[['INCR', key], add()]],
    () => [[['SET', key, String(add())], 'OK']],
    () => [[['EVAL', INCREMENT_SCRIPT, '1', key], add()]],
    () => [
      [['MULTI'], 'OK'],
      [['INCR', key], 'QUEUED'],
      [['EXEC'], [add()]],
    ],
  ])();
}

function checkReadsWriteNothing(run: ClusterRun, leader: Machine): void {
  const caller = run.call(leader);
  const before = leader.node?.groupLog.lastIndex ?? 0;
  caller.send(['GET', 'x'], ['SET', 'x', '1'], ['GET', 'x'], ['EVAL', READ_SCRIPT, '1', 'x']);
  for (const answer of [null, 'OK', '1', '1']) caller.expect([], answer);
  caller.expect(['EVAL', READ_SCRIPT, '1', 'x'], '1');
  const entries = (leader.node?.groupLog.lastIndex ?? 0) - before;
  if (entries !== 1) throw new Error(`one write among reads took ${entries} entries`);
}

/** A key that a predicted read has seen as expired must be expired in the committed state, whatever the next leader's clock says. */
function checkExpiry(run: ClusterRun, leader: Machine): void {
  const caller = run.call(leader);
  const committedMs = (): number => leader.node?.groups.get(FIRST_GROUP)?.stateMachine.nowMs ?? 0;
  for (const words of [
    [['EVAL', READ_SCRIPT, '1', 'brief']],
    [
      ['GET', 'brief'],
      ['DEL', 'other'],
    ],
  ]) {
    run.advance(4 * SYNC_MS);
    caller.expect(['SET', 'brief', 'v', 'PX', String(TTL_MS)], 'OK');
    const dueMs = committedMs() + TTL_MS;
    run.advance(TTL_MS - SYNC_MS + 2);
    caller.send(...words);
    caller.expect([], null);
    if (committedMs() < dueMs) throw new Error('an expiry was seen before it was committed');
    if (words.length > 1) caller.expect([], 0);
  }
}

/** A script that has read another client's pending write must wait for its commit. Heartbeats are faster than that. */
function checkUncommittedWrite(run: ClusterRun, leader: Machine): void {
  const [writer, reader] = [run.call(leader), run.call(leader)];
  run.advance(4 * SYNC_MS);
  const before = leader.node?.groupLog.lastIndex ?? 0;
  writer.send(['SET', 'pending', 'v']);
  run.waitFor('an entry', () => (leader.node?.groupLog.lastIndex ?? 0) > before);
  reader.expect(['EVAL', READ_SCRIPT, '1', 'pending'], 'v');
  if ((leader.node?.replica.raft.commitIndex ?? 0) <= before)
    throw new Error('a script read an uncommitted write');
  writer.expect([], 'OK');
}

function checkDeposedLeader(run: ClusterRun, leader: Machine): void {
  const pipelines = [
    [['EVAL', READ_SCRIPT, '1', 'x']],
    [
      ['GET', 'x'],
      ['SET', 'x', 'lost'],
      ['GET', 'x'],
      ['SET', 'y', 'lost'],
      ['GET', 'y'],
    ],
    [['EVAL', READ_SCRIPT, '1', 'x']],
  ];
  const callers = pipelines.map(() => run.call(leader));
  for (const caller of callers) caller.expect(['GET', 'x'], '1');
  run.cutOff(leader);
  for (const [at, caller] of callers.entries()) {
    caller.send(...pipelines[at]);
    run.advance(2);
  }
  run.advance(4 * SYNC_MS);
  if (callers.some((caller) => caller.hasAnswer))
    throw new Error('a leader that is cut off answers a pipeline');
  run.advance(run.random.pick([300, 400, 500, 2500]));
  run.heal();
  const answers = callers.flatMap((caller, at) => pipelines[at].map(() => caller.next()));
  // A run that certainly did not execute goes to the next leader, where its writes do take effect.
  if (answers.includes('lost') && run.call(run.settle()).ask('GET', 'x') !== 'lost')
    throw new Error(`a read saw a write that never committed: ${describeAnswer(answers)}`);
}

/** The followers' disks hang, so the leader's writes time out. A read between them has seen what may never commit. */
function checkUndecidedWrites(run: ClusterRun, leader: Machine): void {
  const followers = run.machines.filter((machine) => machine !== leader);
  for (const { disk } of followers) disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
  const caller = run.call(leader);
  caller.send(['SET', 'x', 'undecided'], ['GET', 'x'], ['SET', 'y', 'undecided']);
  const answers = [caller.next(), caller.next(), caller.next()];
  // The read may see the old value, if the pipeline arrives in pieces and its first write times out alone.
  if (answers[1] === 'undecided' || !isRefusal(answers[0]) || !isRefusal(answers[2]))
    throw new Error(`without a commit, a pipeline got ${describeAnswer(answers)}`);
  for (const { disk } of followers) disk.setSickness(null);
  run.settle();
}
