/**
 * One of three nodes restarts with an empty disk under its old id, while the others crash and are cut off. The cluster must
 * refuse it and tell it why, keep all acknowledged writes, and keep serving.
 *
 * In other runs the node loses only its term and vote. It must then refuse to start, on every attempt and through power
 * cuts.
 */
import { CountingClient } from '../../world/checks/counting_client.ts';
import { type ClusterRun, clusterTrial } from './cluster_run.ts';

/** By this time every node knows the others' identities. */
const ACQUAINTED_MS = 900;
const STORM_MS = 2000;
const CALM_MS = 15_000;
const STEP_MS = 10;
/** Longer than a node takes to start. */
const START_MS = 200;

export const tryLostDisk = clusterTrial(loseDisk);

function loseDisk(run: ClusterRun): void {
  const { random, machines, hooks } = run;
  const client = new CountingClient('a', run.outside, random.fork('client'));
  const victim = random.pick(machines);
  const losesOnlyVotes = random.chance(400);
  let isRefused = false;
  run.world.invariants.areValuesUnique = true;
  // A new data directory gets a new identity.
  hooks.options = ({ id, isChecked }) => ({ identity: isChecked || losesOnlyVotes ? id : 100 + id });
  hooks.onStop = ({ id, isChecked }, { message }) => {
    const isRefusal = message.includes(losesOnlyVotes ? 'could vote twice' : 'the group refuses this node');
    isRefused ||= isRefusal;
    // The node may notice its lost entries before the cluster refuses it. It must still be refused after a restart.
    if (isChecked || !(isRefusal || message.includes('but its log ends at')))
      run.world.fail('node failure', `node ${id}: ${message}`);
  };

  /** Lets a little time pass, then restarts each stopped machine with this chance. */
  const step = (bootPermille: number): void => {
    run.advance(STEP_MS);
    if (!victim.isChecked && victim.node !== null && (losesOnlyVotes || victim.node.replica.isLeader))
      throw new Error(`node ${victim.id} runs as ${victim.node.replica.raft.role} after losing its data`);
    const hosts = run.running.filter(({ isChecked }) => isChecked).map(({ host }) => host);
    client.step(run.nowMs, hosts);
    if (client.problem !== null) throw new Error(client.problem);
    const wanted = machines.filter((machine) => machine !== victim || !isRefused || losesOnlyVotes);
    run.boot(...wanted.filter(() => random.chance(bootPermille)));
  };
  const stormUntil = (endMs: number): void => {
    while (run.nowMs < endMs) {
      step(60);
      if (random.chance(30)) run.crash(random.pick(machines));
      if (random.chance(20)) run.cutOff(random.pick(machines));
      if (random.chance(20)) run.heal();
    }
  };

  run.start();
  while (run.nowMs < ACQUAINTED_MS) step(0);
  stormUntil(random.between(ACQUAINTED_MS, STORM_MS - 300));
  // Restarting the others checks that they stored the node's identity on disk.
  run.crash(...(random.chance(700) ? machines : [victim]));
  victim.isChecked = false;
  if (losesOnlyVotes) for (const copy of ['vote-a', 'vote-b']) victim.disk.loseName(`/data/${copy}`);
  else victim.disk.wipe();
  run.boot(victim);
  stormUntil(STORM_MS);
  run.heal();
  const [endMs, before] = [run.nowMs + CALM_MS, client.acknowledged];
  while (client.acknowledged <= before + 2 || !isRefused) {
    const problem = isRefused ? 'writes have not resumed' : `node ${victim.id} was not refused`;
    if (run.nowMs > endMs) throw new Error(`${problem}; ${run.world.members.describe()}`);
    step(isRefused && losesOnlyVotes ? 60 : 1000);
  }
  step(1000);
  for (const untilMs = run.nowMs + START_MS; run.nowMs < untilMs;) step(0);
}
