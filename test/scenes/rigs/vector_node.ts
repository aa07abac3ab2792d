/** A node beside the world, with its own time and disk. A scene may stall its vector workers, damage it and restart it. */

import { RespReader } from '../../../sim/database/explore/run/resp_reader.ts';
import { bytesOf, type Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { WORKER_FAILURE } from '../../../sim/database/world/audit/sim_workers.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import { unobserved } from '../../../sim/database/world/checks/power_cut.ts';
import { DATA } from '../../../sim/database/world/lifecycle.ts';
import { PORT } from '../../../sim/database/world/members.ts';
import { SimClock } from '../../../sim/env/clock.ts';
import { SimDisk } from '../../../sim/env/disk.ts';
import { SimNetwork } from '../../../sim/env/network.ts';
import { SimProcess } from '../../../sim/env/process.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { Scheduler } from '../../../sim/env/scheduler.ts';
import { Trace } from '../../../sim/env/trace.ts';
import type { LogFields } from '../../../src/io/logger.ts';
import { Node } from '../../../src/server/node/node.ts';
import { CLIENT_BYTES_MIN, memoryPlan } from '../../../src/server/options/memory_plan.ts';
import { clusterChecksum } from '../../../src/server/peers/founders.ts';
import { SteppedWorkers, type VectorWorkers } from '../../../src/vector/workers.ts';
import type { Check } from './scene.ts';
import { type Server, VectorClient } from './vector_client.ts';

/** The share of the node's memory budget that is left for vector indexes. */
export const VECTOR_BYTES = 4096;
const LISTEN = { host: 'vectors', port: PORT };
const BUFFERS = {
  log: { segmentBytes: 1 << 17, cacheBytes: 1 << 17 },
  store: { memtableBytes: 1 << 19, residentBytes: 1 << 20, scrubBytesPerSecond: 0 },
};
const PATIENCE_US = 5_000_000;
const EVENTS_MAX = 100_000;
const STALL_MS = 50;

export function onOwnNode(check: (client: VectorClient, own: VectorNode) => void): Check {
  return (t) => {
    const errors: unknown[] = [];
    unobserved(t.state.world, () => {
      try {
        const own = new VectorNode();
        check(new VectorClient(t, own), own);
        t.compare(
          own.logged('vector-index-failed').map(({ why }) => `${why}`),
          [],
        );
      } catch (error) {
        errors.push(error);
      }
    });
    if (errors.length > 0) throw errors[0];
  };
}

export class VectorNode implements Server {
  readonly scheduler = new Scheduler();
  readonly #shared = { scheduler: this.scheduler, random: new SimRandom('vector node'), trace: new Trace() };
  readonly disk = new SimDisk({ ...this.#shared, faults: { syncUs: { min: 100, max: 100 } } });
  readonly process = new SimProcess(LISTEN.host, this.scheduler);
  workers: 'working' | 'stalled' | 'failing' = 'working';
  node: Node;
  readonly #network = new SimNetwork({ ...this.#shared, faults: {} });
  readonly #outside = this.#network.attach(new SimProcess('client', this.scheduler), 'client');
  readonly #log = new Map<string, LogFields[]>();
  #failure: Error | null = null;
  #events = 0;

  constructor() {
    this.process.onPanic = this.#onFailure;
    this.node = this.#open();
  }

  /** Uses a new connection. */
  askAll(commands: readonly Words[]): Reply[] {
    const [reader, replies] = [new RespReader(), [] as Reply[]];
    const onData = (bytes: Uint8Array): void => {
      reader.push(bytes);
      for (let next = reader.next(); next !== null; next = reader.next()) replies.push(next.reply);
    };
    const connection = this.#outside.connect(LISTEN, { onData, onEnd: () => {}, onClose: () => {} });
    connection.write(bytesOf(encode(commands)));
    this.#await(`answer ${commands[0]}`, () => replies.length === commands.length);
    connection.destroy();
    return replies;
  }

  advance(ms: number): void {
    const endUs = this.scheduler.nowUs + 1000 * ms;
    while (this.#step(endUs));
  }

  restart(whileDown?: () => void): void {
    this.process.crash();
    whileDown?.();
    this.process.restart();
    this.node = this.#open();
  }

  /** The lines of this event since the last call. */
  logged(event: string): LogFields[] {
    return this.#log.get(event)?.splice(0) ?? [];
  }

  readonly #onFailure = (error: Error): void => {
    this.#failure ??= error;
  };

  #step(endUs: number): boolean {
    if (this.#failure !== null) throw this.#failure;
    if (++this.#events > EVENTS_MAX) throw new Error('the vector node does not come to rest');
    return this.scheduler.stepUntil(endUs);
  }

  #await(what: string, isDone: () => boolean): void {
    const endUs = this.scheduler.nowUs + PATIENCE_US;
    while (!isDone()) if (!this.#step(endUs)) throw new Error(`the vector node does not ${what}`);
  }

  #workersOn(clock: SimClock): VectorWorkers {
    const stepped = new SteppedWorkers((step) => clock.later(step), 1);
    const run: VectorWorkers['run'] = (arena, task, done) => {
      if (this.workers === 'working') stepped.run(arena, task, done);
      else if (this.workers === 'stalled') clock.after(STALL_MS, () => run(arena, task, done));
      else clock.later(() => done({ ok: false, error: new Error(WORKER_FAILURE) }));
    };
    return { threads: 1, run, release: () => {} };
  }

  #open(): Node {
    const { process } = this;
    const clock = new SimClock(this.scheduler, process, { offsetMs: 0, driftPpm: 0 });
    const shares = Object.values({ ...memoryPlan(BUFFERS), clients: CLIENT_BYTES_MIN + VECTOR_BYTES });
    const opened: Node[] = [];
    process.run(() =>
      Node.open(
        {
          ...BUFFERS,
          id: 1,
          identity: 0,
          members: [LISTEN],
          listen: LISTEN,
          cluster: clusterChecksum([LISTEN]),
          directory: DATA,
          timing: { heartbeatMs: 500, electionTimeoutMs: 2000 },
          memoryBytes: shares.reduce((sum, bytes) => sum + bytes),
          vectors: { indexedFrom: 16, checkpointChanges: 16, workers: this.#workersOn(clock) },
          clock,
          disk: this.disk.attach(process),
          network: this.#network.attach(process, LISTEN.host),
          random: this.#shared.random,
          logger: {
            log: (_level, event, fields = {}) => this.#log.set(event, [...this.logged(event), fields]),
          },
          onFailure: this.#onFailure,
        },
        (outcome) => (outcome.ok ? opened.push(outcome.value) : this.#onFailure(outcome.error)),
      ),
    );
    this.#await('start', () => opened.at(0)?.replica.isLeader === true);
    this.advance(STALL_MS);
    return opened[0];
  }
}
