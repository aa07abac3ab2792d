/**
 * Protects clients that time out and retry. Without a leader, a pipeline is answered before the client's timeout, and a
 * disconnected client's writes never take effect later. A long pipeline, sent as by `nc -N`, survives a failover.
 */

import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { DEFAULT_TIMEOUTS } from '../../../src/server/options/node_options.ts';
import type { ClusterSceneOptions, Scene } from '../rigs/scene.ts';
import { clusterScene, productionTimes } from '../rigs/scene.ts';

/** How long a client waits for a reply: the default read timeout of the Jedis client for Redis. */
const PATIENCE_MS = 2000;
/** Within this time, a node cut off from the majority notices that there is no leader. */
const LEADERLESS_MS = 1000;
const COMMANDS = ['INCR n', 'INCR n', 'GET x', 'SET x 1', 'PING', 'DBSIZE', 'READ STALE GET x'];
const LONG_PIPELINE_PAIRS = 60;

export const SCENES = [
  // After 6000 ms the node's list of users is out of date, so it needs a leader to refresh it first.
  ...[0, LEADERLESS_MS / 2, 6000].map((ms) =>
    retrying(
      `a pipeline that comes ${ms} ms after a cut is answered before its client gives up`,
      (run) => sendWithoutLeader(run, ms),
      { seeds: 3 },
    ),
  ),
  retrying('a leader that is cut off gives up the write that it has proposed', giveUpProposed, {
    marks: ['a proposed write is given up for lack of a leader'],
  }),
  retrying('the write of a client that has left never takes effect later', leaveWhileWaiting, {
    seeds: 2,
    marks: ['a batch is dropped since its client has given up'],
  }),
  retrying('a long pipeline survives a failover', failOverInPipeline, { seeds: 2 }),
  retrying('a pop whose answer is lost is not repeated', loseAnswerOfPop),
];

function retrying(title: string, task: (run: ClusterRun) => void, options: ClusterSceneOptions = {}): Scene {
  const play = (run: ClusterRun): void => {
    run.world.network.setFaults({ destroyResetPermille: 1000, stallResetPermille: 0 });
    run.hooks.options = ({ id }) => ({ identity: id });
    run.start();
    recover(run);
    task(run);
  };
  return clusterScene(title, play, { ...options, changes: productionTimes });
}

/** Commands arrive in two parts. Each part is answered in time, and only writes of unknown outcome may take effect. */
function sendWithoutLeader(run: ClusterRun, afterMs: number): void {
  const { random } = run;
  const machine = random.pick(run.machines);
  run.call(machine).expect(['SET', 'n', '0'], 'OK');
  run.cutOff(machine);
  run.advance(afterMs);
  const draw = (): string[] => Array.from({ length: random.between(3, 8) }, () => random.pick(COMMANDS));
  const [first, second] = [draw(), draw()];
  const commands = [...first, ...second];
  const client = run.connect(machine, `${first.join('\n')}\n`);
  const expectAnswers = (count: number, withinMs: number): void =>
    run.waitFor(`${count} replies without a leader`, () => client.answers.length >= count, withinMs);
  const gapMs = random.between(1, 1500);
  run.advance(gapMs);
  client.send(`${second.join('\n')}\n`);
  const endMs = run.nowMs + PATIENCE_MS;
  expectAnswers(first.length, PATIENCE_MS - gapMs);
  expectAnswers(commands.length, endMs - run.nowMs);
  client.leave();
  recover(run);
  const unknown = commands.filter((line, at) => line === 'INCR n' && isUnknown(client.answers[at])).length;
  const executed = Number(run.call(machine).ask('INCRBY', 'n', '0'));
  if (!(executed <= unknown)) throw new Error(`${executed} writes took effect, of ${unknown} that may have`);
}

function giveUpProposed(run: ClusterRun): void {
  const leader = run.settle();
  run.cutOff(leader);
  const { answers } = run.connect(leader, 'INCR n\n');
  run.waitFor('a reply without a leader', () => answers.length > 0, PATIENCE_MS);
  if (!isUnknown(answers[0]))
    throw new Error(`a write without a majority is answered ${JSON.stringify(answers[0])}`);
  recover(run);
}

/** A client disconnects while its write waits for a leader. The write must not take effect when a leader returns. */
function leaveWhileWaiting(run: ClusterRun): void {
  const machine = run.random.pick(run.machines);
  run.call(machine).expect(['SET', 'gone', '0'], 'OK');
  run.cutOff(machine);
  run.advance(LEADERLESS_MS);
  const client = run.connect(machine, 'INCR gone\n');
  run.advance(20);
  client.leave();
  run.advance(20);
  recover(run);
  run.call(machine).expect(['INCRBY', 'gone', '0'], 0);
}

/** The leader dies after the pipeline has already run for longer than the no-leader timeout. */
function failOverInPipeline(run: ClusterRun): void {
  const { network } = run.world;
  const leader = run.settle();
  network.setFaults({ latencyUs: { min: 8000, max: 10_000 } });
  // A scan ends a run, so each pair costs a commit.
  const client = run.connect(run.machines[leader.id % 3], 'INCR long\nDBSIZE\n'.repeat(LONG_PIPELINE_PAIRS));
  client.endSending();
  run.advance(DEFAULT_TIMEOUTS.noLeaderMs + run.random.between(100, 500));
  network.setFaults({ latencyUs: { min: 50, max: 500 }, crashResetPermille: 1000 });
  run.crash(leader);
  run.waitFor('the end of a long pipeline', () => client.isClosed);
  const errors = client.answers.filter(({ type }) => type === 'error');
  if (client.answers.length < 2 * LONG_PIPELINE_PAIRS || errors.length > 0)
    throw new Error(`a failover breaks a long pipeline: ${JSON.stringify(errors.slice(0, 2))}`);
  run.call(run.machines[leader.id % 3]).expect(['INCRBY', 'long', '0'], LONG_PIPELINE_PAIRS);
}

/** A follower forwards a blocking pop, and does not hear the result. It must neither pop again nor report a refusal. */
function loseAnswerOfPop(run: ClusterRun): void {
  const leader = run.start();
  const follower = run.machines[leader.id % 3];
  const [producer, consumer] = [run.call(leader), run.call(follower)];
  producer.expect(['RPUSH', 'jobs', 'first', 'second'], 2);
  consumer.expect(['LLEN', 'jobs'], 2);
  run.cutOff(follower, 'inbound');
  consumer.expectError(['BLPOP', 'jobs', '0'], 'unknown outcome');
  recover(run);
  producer.expect(['LRANGE', 'jobs', '0', '-1'], ['second']);
}

function recover(run: ClusterRun): void {
  run.heal();
  run.settle();
  run.advance(PATIENCE_MS);
}

function isUnknown(reply: ClientReply): boolean {
  return reply.type === 'error' && reply.text.includes('unknown outcome');
}
