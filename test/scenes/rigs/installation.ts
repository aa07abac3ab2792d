/**
 * An **installation** is a few empty machines on which a scene plays the operator. It may start nodes with any options, also
 * wrong ones, which the checks of a simulated world would not accept. So it has its own time and network.
 */

import { RespReader } from '../../../sim/database/explore/run/resp_reader.ts';
import { type Command, wordsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import {
  fieldsOf,
  INTERRUPTED,
  type Talk,
  textLike,
  withFields,
} from '../../../sim/database/explore/talks/talk.ts';
import { bytesOf, type Expected, matches, type Reply } from '../../../sim/database/model/reply.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import { hostOf } from '../../../sim/database/world/faults/faults.ts';
import { DATA } from '../../../sim/database/world/lifecycle.ts';
import { type Machine, makeMachine } from '../../../sim/database/world/machine.ts';
import { PORT } from '../../../sim/database/world/members.ts';
import { PLAIN_SURROUNDINGS } from '../../../sim/database/world/options.ts';
import type { Endpoint } from '../../../sim/env/network/endpoint.ts';
import { SimNetwork } from '../../../sim/env/network.ts';
import { SimProcess } from '../../../sim/env/process.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import { Scheduler } from '../../../sim/env/scheduler.ts';
import { simSecrets } from '../../../sim/env/secrets.ts';
import { Trace } from '../../../sim/env/trace.ts';
import { setRareProbe } from '../../../src/base/rare.ts';
import { setWitness } from '../../../src/base/witness.ts';
import type { LogFields } from '../../../src/io/logger.ts';
import type { Address, Network } from '../../../src/io/network.ts';
import { Node, type NodeOptions } from '../../../src/server/node/node.ts';
import { type Case, expectAll } from './cases.ts';
import { type Scene, scene } from './scene.ts';

export type Options = Partial<NodeOptions>;

export interface Client {
  readonly endpoint: Endpoint;
  /** All that has arrived, and that `ask` has not taken. */
  readonly replies: Reply[];
}

const MACHINES = 3;
const PATIENCE_MS = 20_000;
/** Far more than the longest wait needs. */
const WAIT_EVENTS_MAX = 50_000;
const BUFFER_BYTES = 1 << 15;
/** Rare heartbeats make waiting cheap. */
const TIMING = { heartbeatMs: 250, electionTimeoutMs: 1000 };

export function addressOf(id: number, port: number = PORT): Address {
  return { host: hostOf(id), port };
}

export function installing(title: string, founders: number, work: (site: Installation) => void): Scene {
  const check = (t: Talk): void => {
    const { rareProbe } = t.state.world;
    const witness = setWitness(null);
    setRareProbe({ ...rareProbe, maybe: () => false });
    try {
      work(new Installation(t, founders));
    } finally {
      setWitness(witness);
      setRareProbe(rareProbe);
    }
  };
  return scene(title, check);
}

export class Installation {
  readonly talk: Talk;
  readonly founders: readonly number[];
  readonly network: SimNetwork;
  /** What every node starts with. */
  options: Options = {};
  readonly #scheduler = new Scheduler();
  readonly #random: SimRandom;
  readonly #machines: readonly Machine[];
  readonly #outside: Network;
  readonly #log: LogFields[] = [];

  constructor(t: Talk, founders: number) {
    const { world } = t.state;
    const random = world.random.fork('installation');
    const shared = { scheduler: this.#scheduler, random, trace: new Trace() };
    this.talk = t;
    this.#random = random;
    this.network = new SimNetwork({ ...shared, faults: { latencyUs: { min: 50, max: 200 } } });
    this.#outside = this.network.attach(new SimProcess('clients', this.#scheduler), 'clients');
    this.#machines = times(MACHINES, (at) =>
      makeMachine({
        ...shared,
        id: at + 1,
        surroundings: { ...PLAIN_SURROUNDINGS, wallClocks: 'together' },
        onPanic: (_machine, error) => this.#onError(error),
        onInjury: () => {},
        onCrashInside: () => {},
      }),
    );
    this.founders = this.#machines.slice(0, founders).map(({ id }) => id);
  }

  machine(id: number): Machine {
    return this.#machines[id - 1];
  }

  /** Starts the founders, and waits until node 1 leads them. */
  found(optionsOf: (id: number) => Options = () => ({})): void {
    for (const id of this.founders) this.start(id, optionsOf(id));
    this.lead(1);
  }

  lead(leader: number): void {
    const views = () => this.#machines.flatMap(({ node }) => (node === null ? [] : node.replica.leader));
    this.soon('the leaders', views().fill(leader), () => {
      if (views().some((view) => view !== leader)) this.ask(leader, `MEMBER TRANSFER ${leader}`);
      this.advance(50);
      return views();
    });
  }

  /** Stops the node first if it runs. */
  start(id: number, options: Options = {}): void {
    this.talk.compare(this.#open(id, options), null, [`the start of node ${id}`]);
  }

  expectNoStart(id: number, options: Options, why: RegExp): void {
    this.talk.compare(this.#open(id, options), textLike(why), [`the start of node ${id}`]);
    this.kill(id);
  }

  stop(id: number): void {
    const { node, process } = this.machine(id);
    const ends: Reply[] = [];
    if (node !== null) {
      process.run(() => node.stop((error) => ends.push(error?.message ?? process.holdings.timers)));
      this.advance(PATIENCE_MS, () => ends.length > 0);
      this.talk.compare(ends, [0], [`the timers of the stopped node ${id}`]);
      this.advance(1);
    }
    this.kill(id);
  }

  kill(id: number): void {
    const machine = this.machine(id);
    machine.node = null;
    if (machine.process.alive) machine.process.crash();
  }

  advance(ms: number, isDone = (): boolean => false): void {
    const endUs = this.#scheduler.nowUs + 1000 * ms;
    for (let events = 0; !isDone() && this.#scheduler.stepUntil(endUs); events++) {
      if (this.talk.state.world.failed) throw INTERRUPTED;
      if (events > WAIT_EVENTS_MAX) this.talk.fail('a node spins');
    }
  }

  connect(id: number, port: number = PORT): Client {
    const [reader, replies]: [RespReader, Reply[]] = [new RespReader(), []];
    const endpoint = this.#outside.connect(addressOf(id, port), {
      onData: (bytes) => {
        reader.push(bytes);
        for (let next = reader.next(); next !== null; next = reader.next()) replies.push(next.reply);
      },
      onEnd: (): void => endpoint.destroy(),
      onClose: () => {},
    }) as Endpoint;
    this.advance(1);
    return { endpoint, replies };
  }

  send({ endpoint }: Client, ...commands: readonly Command[]): void {
    endpoint.write(bytesOf(encode(commands.map(wordsOf))));
  }

  /** Sends one pipeline. A node's number stands for a new connection to it. */
  ask(at: number | Client, ...commands: readonly Command[]): Reply[] {
    const client = typeof at === 'number' ? this.connect(at) : at;
    const { endpoint, replies } = client;
    this.send(client, ...commands);
    this.advance(PATIENCE_MS, () => replies.length >= commands.length || endpoint.isClosed);
    if (client !== at) endpoint.destroy();
    return commands.map(() => (replies.length > 0 ? (replies.shift() ?? null) : '<no answer>'));
  }

  expect(at: number | Client, ...cases: readonly Case[]): void {
    expectAll(this.talk, cases, (commands) => this.ask(at, ...commands));
  }

  /** Waits until the node has closed the connection, after these last replies. */
  expectEnd({ endpoint, replies }: Client, ...last: readonly Expected[]): void {
    this.advance(PATIENCE_MS, () => endpoint.isClosed);
    this.talk.compare([...replies, endpoint.isClosed ? 'closed' : 'open'], [...last, 'closed']);
  }

  soon(what: string, expected: Expected, look: () => Reply, withinMs = PATIENCE_MS): void {
    let reply = look();
    for (let waitedMs = 0; waitedMs < withinMs && !matches(expected, reply); reply = look()) {
      const pauseMs = Math.min(100 + waitedMs, 1500, withinMs - waitedMs);
      this.advance(pauseMs);
      waitedMs += pauseMs;
    }
    this.talk.compare(reply, expected, [what]);
  }

  /** INFO must show these fields in time. */
  expectInfo(at: number | Client, fields: Readonly<Record<string, Expected>>, withinMs = PATIENCE_MS): void {
    const look = (): Reply =>
      [...fieldsOf(this.ask(at, 'INFO')[0])].filter(([name]) => `${name}` in fields).flat(1);
    this.soon(typeof at === 'number' ? `INFO of node ${at}` : 'INFO', withFields(fields), look, withinMs);
  }

  /** One field of each such line in the node's log. Every line has `event` and `wallMs`. */
  logged(id: number, events: RegExp, field = 'event'): string[] {
    return this.#log.flatMap((line) =>
      line.machine === id && events.test(`${line.event}`) ? `${line[field]}` : [],
    );
  }

  /** Returns why the node has not started, or null. */
  #open(id: number, options: Options): string | null {
    const machine = this.machine(id);
    const { process, disk, clock, host } = machine;
    const random = this.#random.fork(`${host} ${process.generation}`);
    let why: string | null = null;
    this.stop(id);
    process.restart();
    const usual: NodeOptions = {
      id,
      members: this.founders.map((founder) => addressOf(founder)),
      directory: DATA,
      timing: TIMING,
      log: { segmentBytes: BUFFER_BYTES, cacheBytes: BUFFER_BYTES },
      store: { memtableBytes: BUFFER_BYTES },
      disk: disk.attach(process),
      network: this.network.attach(process, host),
      clock,
      random,
      secrets: simSecrets(clock, random),
      logger: {
        log: (_level, event, fields) =>
          this.#log.push({ ...fields, event, machine: id, wallMs: clock.wallMs() }),
      },
      onFailure: (error) => this.#onError(error),
    };
    process.run(() =>
      Node.open({ ...usual, ...this.options, ...options }, (outcome) => {
        if (outcome.ok) machine.node = outcome.value;
        else why = outcome.error.message;
      }),
    );
    this.advance(PATIENCE_MS, () => why !== null || Boolean(machine.node?.port));
    return machine.node?.port ? null : (why ?? 'it hangs');
  }

  #onError({ stack }: Error): void {
    this.talk.state.world.fail('talk', `a node has failed: ${stack}`);
  }
}
