/**
 * Pauses the leader while it holds forwarded reads and writes; one connection may break when it resumes. The other nodes
 * must reply within a few election timeouts, if only with "unknown outcome". The general world cannot check this bound,
 * because its other faults excuse delays.
 */
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Request } from '../../../src/kv/request.ts';
import { FIRST_GROUP } from '../../../src/server/node_options.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

const ELECTION_TIMEOUT_MS = 150;
const TIMING = { heartbeatMs: 30, electionTimeoutMs: ELECTION_TIMEOUT_MS };
/** These timeouts are far longer than a reply may take here. */
const TIMEOUTS = { noLeaderMs: 3000, answerMs: 10_000 };
const CLIENTS = 6;
const STEP_MS = 20;
/** The time for the nodes to connect and elect a leader. */
const CALM_MS = 1200;
/** Allows an election with a split vote or two, plus the time to notice that the old leader is gone. */
const ANSWER_MS = 6 * ELECTION_TIMEOUT_MS + 300;

interface Client {
  readonly machine: GroupMachine;
  readonly request: Request;
  /** Null while no request is pending. */
  askedAtMs: number | null;
}

export function tryHanging(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new HangTrial(random).run());
}

class HangTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #clients: readonly Client[];
  /** The paused machine, set when it resumes. */
  #hung: GroupMachine | null = null;
  #resumedAtMs = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#group = new NodeGroup({
      random,
      machines: random.pick([3, 3, 5]),
      nodeOptions: ({ id }) => ({ identity: id, timing: TIMING, timeouts: TIMEOUTS }),
    });
    const { machines } = this.#group;
    this.#clients = Array.from({ length: CLIENTS }, (_none, at) => ({
      machine: machines[at % machines.length],
      request:
        at < CLIENTS / 2
          ? { type: 'append', bucket: 'b', key: utf8(`k${at}`), value: utf8('v') }
          : { type: 'get', bucket: 'b', key: utf8('k0') },
      askedAtMs: null,
    }));
  }

  run(): void {
    const random = this.#random;
    for (const machine of this.#group.machines) this.#group.boot(machine);
    this.#group.advance(CALM_MS);
    // The pause starts at any point between two pings.
    this.#advance(random.between(20, 1000));
    const leader = this.#group.machines.find(({ node }) => node !== null && node === this.#group.leader);
    if (leader === undefined) throw new Error('nobody leads, although nothing has happened for a while');
    leader.process.pause();
    this.#advance(random.pick([random.between(100, 1000), random.between(1000, 4000)]));
    const other = random.pick(this.#group.machines);
    if (other !== leader && random.chance(300)) {
      this.#group.network.resetConnections(leader.host, other.host);
    }
    leader.process.resume();
    this.#hung = leader;
    this.#resumedAtMs = this.#group.nowMs;
    this.#advance(ANSWER_MS + 2 * STEP_MS);
  }

  #advance(ms: number): void {
    for (const end = this.#group.nowMs + ms; this.#group.nowMs < end; ) {
      for (const client of this.#clients) this.#look(client);
      this.#group.advance(STEP_MS);
    }
  }

  #look(client: Client): void {
    const { machine, request, askedAtMs } = client;
    const { node, process } = machine;
    const { nowMs } = this.#group;
    if (node === null || process.paused) return;
    if (askedAtMs !== null) {
      // The paused node's own clients wait from the time it resumed.
      const waitedMs = nowMs - Math.max(askedAtMs, machine === this.#hung ? this.#resumedAtMs : 0);
      if (waitedMs <= ANSWER_MS) return;
      const what = `node ${machine.id} has not answered '${request.type}' after ${Math.round(waitedMs)} ms`;
      throw new Error(`${what}, and leaders that hang were the only trouble`);
    }
    client.askedAtMs = nowMs;
    process.run(() =>
      node.groups.get(FIRST_GROUP)?.router.route([request], () => {
        client.askedAtMs = null;
      }),
    );
  }
}
