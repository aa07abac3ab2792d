/**
 * Bounds the wait of each call across shards while a majority is healthy. After the storm, tellers at all nodes contend for a few
 * accounts, and one node is frozen or crashes. No teller of another node may get an error or wait for long.
 *
 * The time of elections does not count, since split votes have no bound. The tellers also check the sum of the accounts, and that
 * each transfer counts once.
 */
import { DiskError } from '../../../../src/base/errors.ts';
import { setRareProbe, sometimes } from '../../../../src/base/rare.ts';
import { lacksDescriptors } from '../../../../src/base/shortage.ts';
import { coordinatorOf } from '../../../../src/server/cluster/transactions/two_phase_commit.ts';
import type { SimRandom } from '../../../env/random.ts';
import { ErrorReply, type Reply, replyOf } from '../../model/reply.ts';
import { encode } from '../audit/wire.ts';
import { LineClient } from '../clients/line_client.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';

const BUCKET = 'service';
const ACCOUNTS = Array.from({ length: 6 }, (_none, at) => `account${at}`);
/** These exist all together, or not at all. */
const FLAGS = ['flag0', 'flag1', 'flag2', 'flag3'];
const MOVE = "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2]) return {redis.call('INCR', KEYS[3])}";
/** A world that lets fewer bytes wait than the tellers write at once has asked for refusals. */
const WRITE_BYTES = 2000;
const STEP_MS = 5;
const [AIM_MS, AIM_STEPS] = [0.25, 400];
const LOCK_AIM_MS = 1;
/** A call may wait this many election timeouts, to notice a lost coordinator, and this many commits. */
const [WAIT_TIMEOUTS, WAIT_COMMITS] = [2, 60];

interface Teller {
  readonly id: number;
  readonly machine: Machine;
  readonly line: LineClient;
  transfers: number;
  /** The commands in flight. */
  commands: readonly (readonly string[])[];
  waitedMs: number;
}

export class Tellers {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #tellers = new Set<Teller>();
  readonly #boundMs: number;
  #victim: Machine | null = null;
  #leaderlessMs = 0;

  constructor(world: WorldState) {
    const { timing, surroundings } = world.options;
    this.#world = world;
    this.#random = world.random.fork('tellers');
    this.#boundMs =
      WAIT_TIMEOUTS * timing.electionTimeoutMs +
      WAIT_COMMITS * (2 * surroundings.networkDelayMsMax + surroundings.syncMsMax);
  }

  /** Whether any one node can be spared, and the world's own delays leave room for the bound. */
  get canRun(): boolean {
    const { options, atlas } = this.#world;
    const machines = this.#world.inService();
    const shards = machines[0]?.node?.internals.shards.map.all ?? [];
    const isWhole = (voters: readonly number[] = []): boolean =>
      voters.length >= 3 && voters.every((id) => machines.some((machine) => machine.id === id));
    const isQuick = options.surroundings.slowSyncPermille === 0 && options.tuning.answerMs >= this.#boundMs;
    return (
      isQuick &&
      !atlas.isAnyInjured &&
      shards.length > 1 &&
      shards.every(({ report }) => isWhole(report?.voters))
    );
  }

  run(): void {
    const world = this.#world;
    const { lifecycle, options } = world;
    const { electionTimeoutMs } = options.timing;
    sometimes('tellers work while a node fails');

    const network = world.attachOutside('tellers');
    const machines = world.inService();
    for (const [id, machine] of [...machines, ...machines.slice(-2)].entries()) {
      const commands = [['USE', BUCKET]];
      this.#tellers.add({
        id,
        machine,
        line: new LineClient(network, machine.host, encode(commands)),
        transfers: 0,
        commands,
        waitedMs: 0,
      });
    }
    this.#serve(this.#random.between(STEP_MS, electionTimeoutMs >> 1));
    const victim = this.#chooseVictim(machines);
    this.#victim = victim;
    if (this.#random.chance(700)) victim.process.pause();
    else lifecycle.crash(victim);
    this.#serve(2 * electionTimeoutMs);
    this.#drain();
    if (victim.process.alive) victim.process.resume();
    else lifecycle.boot(victim);
    this.#serve(electionTimeoutMs / 2);
    this.#drain();
    for (const { line } of this.#tellers) line.leave();
  }

  #serve(ms: number, stepMs = STEP_MS): void {
    for (let left = ms; left > 0 && !this.#world.failed; left -= stepMs) {
      for (const teller of this.#tellers) if (teller.commands.length === 0) this.#send(teller);
      this.#step(stepMs);
    }
  }

  #chooseVictim(machines: readonly Machine[]): Machine {
    const holder = this.#random.chance(400) ? this.#serveUntilLongLock(machines) : undefined;
    if (holder !== undefined) return holder;
    // The lowest node coordinates most rounds.
    const victim = this.#random.pick([machines[0], this.#random.pick(machines)]);
    if (this.#random.chance(700)) this.#serveUntilCommitAt(victim);
    return victim;
  }

  /** Returns the coordinator of a lock whose patience is longer than a call may wait, if one comes soon. */
  #serveUntilLongLock(machines: readonly Machine[]): Machine | undefined {
    for (let steps = 0; steps < AIM_STEPS && !this.#world.failed; steps++) {
      this.#serve(LOCK_AIM_MS, LOCK_AIM_MS);
      const shards = machines.flatMap(({ node }) => node?.internals.shards.map.all ?? []);
      const intents = shards.flatMap(({ state }) => [...(state?.intents ?? [])]);
      const [txn] = intents.find(([, { patienceMs }]) => patienceMs > this.#boundMs) ?? [];
      if (txn !== undefined) return machines.find(({ id }) => id === coordinatorOf(txn));
    }
    return undefined;
  }

  /** Stops while the commit of a round of this coordinator is under way, if one comes soon. */
  #serveUntilCommitAt({ process }: Machine): void {
    const world = this.#world;
    const { rareProbe } = world;
    let isCommitting = false;
    const onMark = (mark: string): void => {
      isCommitting ||= process.isRunning && mark === 'a coordinator has prepared all shards';
      rareProbe.sometimes(mark);
    };
    setRareProbe({ ...rareProbe, sometimes: onMark });
    for (let steps = 0; steps < AIM_STEPS && !isCommitting && !world.failed; steps++)
      this.#serve(AIM_MS, AIM_MS);
    world.advance(AIM_MS);
    setRareProbe(rareProbe);
  }

  #drain(): void {
    const isWaiting = ({ machine, commands }: Teller): boolean =>
      machine !== this.#victim && commands.length > 0;
    while (!this.#world.failed && [...this.#tellers].some(isWaiting)) this.#step();
  }

  #send(teller: Teller): void {
    const [from, to, own] = [this.#random.pick(ACCOUNTS), this.#random.pick(ACCOUNTS), `teller${teller.id}`];
    teller.commands = this.#random.pick([
      [['MULTI'], ['DECR', from], ['INCR', to], ['INCR', own], ['EXEC']],
      [['EVAL', MOVE, '3', from, to, own]],
      [['EVAL', MOVE.replaceAll('KEYS', 'ARGV'), '0', from, to, own]],
      [['EVAL', MOVE.replace('KEYS[2]', 'ARGV[1]'), '3', from, from, own, to]],
      [['MGET', ...ACCOUNTS]],
      [['MSET', ...FLAGS.flatMap((flag) => [flag, '1'])]],
      [['DEL', ...FLAGS]],
      [['EXISTS', ...FLAGS]],
    ]);
    teller.waitedMs = 0;
    teller.line.send(encode(teller.commands));
  }

  #step(ms = STEP_MS): void {
    const world = this.#world;
    world.advance(ms);
    const isUp = (id: number | null): boolean =>
      id !== null && world.machine(id).process.alive && !world.machine(id).process.paused;
    const hasLeaders = world
      .inService()
      .every(
        (machine) =>
          machine === this.#victim ||
          machine.node?.internals.shards.map.all.every(({ leader }) => isUp(leader)),
      );
    if (!hasLeaders) this.#leaderlessMs += ms;
    // A node that has run out of descriptors is a second one that has failed, until its stores try again.
    const isHealthy = ({ node }: Machine): boolean =>
      [...(node?.groups.values() ?? [])].every(
        ({ store: { outOfSpace } }) => !(outOfSpace instanceof DiskError && lacksDescriptors(outOfSpace)),
      );
    const counts = hasLeaders && world.inService().every((one) => one === this.#victim || isHealthy(one));
    for (const teller of this.#tellers) {
      const { machine, line, commands } = teller;
      if (commands.length === 0) continue;
      if (counts && machine !== this.#victim) teller.waitedMs += ms;
      if (line.answers.length === commands.length)
        this.#check(teller, replyOf(line.answers.splice(0)[commands.length - 1]));
      else if (teller.waitedMs > this.#boundMs)
        this.#fail(teller, `has no answer after ${teller.waitedMs} ms with leaders`);
    }
  }

  #check(teller: Teller, reply: Reply): void {
    const [[verb]] = teller.commands;
    const numbers = Array.isArray(reply) ? reply.map(Number) : [];
    if (reply instanceof ErrorReply) {
      const { flow, noLeaderMs } = this.#world.options.tuning;
      const mayRefuse = (flow.uncommittedBytesMax ?? Number.POSITIVE_INFINITY) < WRITE_BYTES;
      const isExcused =
        teller.machine === this.#victim ||
        this.#leaderlessMs >= noLeaderMs / 2 ||
        (mayRefuse && reply.text.endsWith('bytes of writes wait'));
      if (!isExcused) this.#fail(teller, `was answered ${reply.text}`);
      teller.line.leave();
      this.#tellers.delete(teller);
    } else if (verb === 'MGET') {
      if (numbers.reduce((sum, one) => sum + one, 0) !== 0)
        this.#fail(teller, `shows half a transfer: ${numbers}`);
    } else if (verb === 'EXISTS' || verb === 'DEL') {
      if (Number(reply) % FLAGS.length !== 0) this.#fail(teller, `finds ${reply} of the keys`);
    } else if ((verb === 'MULTI' || verb === 'EVAL') && numbers.at(-1) !== ++teller.transfers)
      this.#fail(teller, `is transfer ${teller.transfers}, but counts ${numbers.at(-1)}`);
    teller.commands = [];
  }

  #fail({ machine, commands }: Teller, what: string): void {
    const state = this.#victim === null ? 'all nodes are healthy' : `only node ${this.#victim.id} has failed`;
    this.#world.fail('tellers', `${state}, and at node ${machine.id} ${commands.flat().join(' ')} ${what}`);
  }
}
