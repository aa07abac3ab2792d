/**
 * Protects clients that time out and retry. Without a leader, a pipeline is answered before the client's timeout, and a
 * disconnected client's writes never take effect later. A long pipeline, sent as by `nc -N`, survives a failover.
 */
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { DEFAULT_TIMING } from '../../../src/raft/core.ts';
import { DEFAULT_TIMEOUTS } from '../../../src/server/node_options.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { settle, waitFor } from './caller.ts';
import { LineClient } from './line_client.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

/** The read timeout of Jedis. */
const PATIENCE_MS = 2000;
/** By then a node without a majority knows that there is no leader. */
const LEADERLESS_MS = 1000;
const COMMANDS = ['INCR n', 'INCR n', 'GET x', 'SET x 1', 'PING', 'DBSIZE', 'READ STALE GET x'];
const LONG_PIPELINE_PAIRS = 60;

export function tryRetries(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => {
    const trial = new RetryTrial(random);
    trial.tryPipelineWithoutLeader();
    trial.tryClientThatLeaves();
    trial.tryLongPipeline();
  });
}

class RetryTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #connect: (machine: GroupMachine, text: string) => LineClient;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#group = new NodeGroup({
      random,
      machines: 3,
      networkFaults: { destroyResetPermille: 1000, stallResetPermille: 0 },
      nodeOptions: ({ id }) => ({ identity: id, timing: DEFAULT_TIMING, timeouts: DEFAULT_TIMEOUTS }),
    });
    const network = this.#group.attachOutside('clients');
    this.#connect = ({ host }, text) => new LineClient(network, host, text);
    for (const machine of this.#group.machines) this.#group.boot(machine);
    this.#heal();
  }

  /** Commands arrive in two parts. Each part is answered in time, and only writes of unknown outcome may take effect. */
  tryPipelineWithoutLeader(): void {
    const [random, group] = [this.#random, this.#group];
    const machine = random.pick(group.machines);
    this.#ask(machine, 'SET n 0');
    group.cutOff(machine);
    // After 6000 ms the node's list of users is out of date, so it needs a leader to refresh it first.
    group.advance(random.pick([0, 0, random.between(0, LEADERLESS_MS), 6000]));
    const [first, second] = [this.#drawPipeline(), this.#drawPipeline()];
    const client = this.#connect(machine, lines(first));
    const gapMs = random.between(1, 1500);
    group.advance(gapMs);
    client.send(lines(second));
    const commands = [...first, ...second];
    for (const [ms, count] of [
      [PATIENCE_MS - gapMs, first.length],
      [gapMs, commands.length],
    ]) {
      group.advance(ms);
      if (client.answers.length < count)
        throw new Error(`'${commands[client.answers.length]}' waits longer for a leader than clients do`);
    }
    client.leave();
    this.#heal();
    const unknown = commands.filter((line, at) => line === 'INCR n' && isUnknown(client.answers[at])).length;
    const executed = this.#count(machine, 'n');
    if (executed > unknown) throw new Error(`${executed} writes took effect, of ${unknown} that may have`);
  }

  /** A client disconnects while its write waits for a leader. The write must not take effect when a leader returns. */
  tryClientThatLeaves(): void {
    const group = this.#group;
    const machine = this.#random.pick(group.machines);
    this.#ask(machine, 'SET gone 0');
    group.cutOff(machine);
    group.advance(LEADERLESS_MS);
    const client = this.#connect(machine, 'INCR gone\n');
    group.advance(20);
    client.leave();
    group.advance(20);
    this.#heal();
    if (this.#count(machine, 'gone') > 0)
      throw new Error('a write took effect after its connection was reset');
  }

  /** The leader dies after the pipeline has already run for longer than the no-leader timeout. */
  tryLongPipeline(): void {
    const group = this.#group;
    const leader = group.machines.find(({ node }) => node === group.leader);
    const machine = group.machines.find((other) => other !== leader);
    if (leader === undefined || machine === undefined) throw new Error('a healed group has no leader');
    group.network.setFaults({ latencyUs: { min: 8000, max: 10_000 } });
    const client = this.#connect(machine, 'INCR long\nGET long\n'.repeat(LONG_PIPELINE_PAIRS));
    client.endSending();
    group.advance(DEFAULT_TIMEOUTS.noLeaderMs + this.#random.between(100, 500));
    group.network.setFaults({ latencyUs: { min: 50, max: 500 }, crashResetPermille: 1000 });
    group.crash(leader);
    waitFor(group, 'the end of a long pipeline', () => client.isClosed);
    const errors = client.answers.filter(({ type }) => type === 'error');
    // The write that was in flight may be lost with the leader.
    if (client.answers.length < 2 * LONG_PIPELINE_PAIRS || errors.length > 1 || !errors.every(isUnknown))
      throw new Error(`a failover breaks a long pipeline: ${JSON.stringify(errors.slice(0, 2))}`);
  }

  #drawPipeline(): string[] {
    return Array.from({ length: this.#random.between(3, 8) }, () => this.#random.pick(COMMANDS));
  }

  #heal(): void {
    this.#group.network.healAll();
    settle(this.#group);
    this.#group.advance(PATIENCE_MS);
  }

  #ask(machine: GroupMachine, line: string): ClientReply {
    const client = this.#connect(machine, `${line}\n`);
    waitFor(this.#group, `the answer to ${line}`, () => client.answers.length > 0);
    client.leave();
    return client.answers[0];
  }

  #count(machine: GroupMachine, key: string): number {
    const reply = this.#ask(machine, `INCRBY ${key} 0`);
    if (reply.type !== 'integer') throw new Error(`a healed group answers ${JSON.stringify(reply)}`);
    return Number(reply.value);
  }
}

function lines(commands: readonly string[]): string {
  return `${commands.join('\n')}\n`;
}

function isUnknown(reply: ClientReply): boolean {
  return reply.type === 'error' && reply.text.includes('unknown outcome');
}
