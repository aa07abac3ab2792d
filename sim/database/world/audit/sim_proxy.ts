/**
 * A simulated process that runs the proxy, for audited clients and subscribers. It breaks its own connections and loses answers,
 * so that calls are repeated. A client may get `unknown outcome` only when its time is up. A stopped proxy must hold nothing.
 */

import { silentLogger } from '../../../../src/io/logger.ts';
import { RedisProxy } from '../../../../src/proxy/proxy.ts';
import type { ProxyOptions } from '../../../../src/proxy/proxy_options.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { ErrorReply } from '../../model/reply.ts';
import { cutOff, hangUp, loseAnswers } from '../drivers/outages.ts';
import { PORT } from '../members.ts';
import type { Call } from '../oracle/call.ts';
import type { WorldState } from '../state.ts';
import { advanceUntil } from './wire.ts';

export const PROXY_HOST = 'proxy';
const TIMEOUTS_MS = [300, 2000, 10_000];
const FAULT_EVERY_MS = [150, 600, 3000];
const DEAF_MS = [5, 20, 20, 400];
/** Closing an engine waits for its session for a second. */
const STOP_MS = 1500;
/** What cannot be repeated, such as a flush, or a write whose user has lost a right meanwhile. */
const NOT_REPEATABLE = /may have taken effect/;

export class SimProxy {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #process: SimProcess;
  readonly #proxy: RedisProxy;
  readonly #faultEveryMs: number;
  #isCalm = false;
  isStopped = false;

  constructor(world: WorldState, options: Partial<ProxyOptions> = {}) {
    const { scheduler, network, addresses } = world;
    const onFailure = (error: Error): void => world.fail('proxy', error.stack ?? error.message);
    this.#world = world;
    this.#random = world.random.fork(PROXY_HOST);
    this.#process = new SimProcess(PROXY_HOST, scheduler);
    this.#process.onPanic = onFailure;
    this.#faultEveryMs = this.#random.pick(FAULT_EVERY_MS);
    this.#proxy = new RedisProxy({
      nodes: addresses,
      listen: [{ host: PROXY_HOST, port: PORT }],
      network: network.attach(this.#process, PROXY_HOST),
      clock: new SimClock(scheduler, this.#process, { offsetMs: 0, driftPpm: 0 }),
      random: this.#random.fork('engines'),
      logger: silentLogger,
      timeoutMs: this.#random.pick(TIMEOUTS_MS),
      onFailure,
      ...options,
    });
    this.#planFault();
  }

  onCalm(): void {
    this.#isCalm = true;
  }

  /** Asks what `/readyz` asks. */
  probe(done: (problem: string | null) => void): void {
    this.#process.run(() => this.#proxy.probe(done));
  }

  checkError(call: Call, { text }: ErrorReply): void {
    const world = this.#world;
    const isLate = world.scheduler.nowUs - call.startUs >= 1000 * this.#proxy.timeoutMs;
    const { faults, surroundings } = world.options;
    const mayExpire = faults.wallJumpEveryMs > 0 || surroundings.wallClocks !== 'together';
    if (mayExpire && text.includes('is not open')) return;
    if (text.startsWith('UNKNOWN ') && !isLate && !NOT_REPEATABLE.test(text) && !world.atlas.isAnyInjured)
      world.fail('unknown outcome', `the proxy had time left, but answered '${text}' to ${call}`);
  }

  get process(): SimProcess {
    return this.#process;
  }

  /** What it holds for clients. */
  get held(): Record<string, number> {
    const { connections, feeds, memory } = this.#proxy;
    return { clients: connections, 'feeds of invalidations': feeds.size, 'bytes of clients': memory.bytes };
  }

  /** Call it once its clients have left. */
  finish(): void {
    const world = this.#world;
    this.#process.run(() =>
      this.#proxy.stop(() => {
        this.isStopped = true;
      }),
    );
    advanceUntil(world, this.#proxy.timeoutMs + STOP_MS, () => this.isStopped);
    world.advance(1);
    const { timers } = this.#process.holdings;
    if (!this.isStopped || timers > 0) world.fail('proxy', `it has not stopped, and holds ${timers} timers`);
    const { memory, connections } = this.#proxy;
    if (connections === 0 && memory.bytes !== 0)
      world.fail('proxy', `it counts ${memory.bytes} bytes without a client`);
  }

  readonly #planFault = (): void => {
    const [world, random] = [this.#world, this.#random];
    world.scheduler.after(random.below(2000 * this.#faultEveryMs), () => {
      if (this.#isCalm) return;
      if (random.chance(400)) {
        loseAnswers(world, PROXY_HOST, random.pick(DEAF_MS), this.#planFault);
        return;
      }
      if (random.chance(500)) hangUp(world, PROXY_HOST);
      else if (random.chance(300)) cutOff(world, PROXY_HOST, 0);
      else world.network.resetConnections(PROXY_HOST, random.pick(world.machines).host);
      this.#planFault();
    });
  };
}
