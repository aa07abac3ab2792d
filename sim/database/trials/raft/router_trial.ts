/**
 * Tests routers alone, over a fake group that behaves as Raft allows. Leadership moves, deposed leaders accept requests,
 * connections break, and nodes restart within milliseconds while answers to them are still in flight.
 *
 * Each answer must belong to its request. An acknowledged write takes effect exactly once, a refused write never does, and a
 * client's writes keep their order, also those of unknown outcome. A client's reads never go back in time. If all stops are graceful, no write may end with
 * an unknown outcome.
 */

import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import { isWrite } from '../../../../src/kv/operations/operation.ts';
import type { RequestBatch } from '../../../../src/kv/operations/request_batch.ts';
import type { Request } from '../../../../src/kv/requests/request.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import { Router } from '../../../../src/server/cluster/routing/router.ts';
import { type Done, isUnknown } from '../../../../src/server/cluster/routing/router_job.ts';
import { WriteOrder } from '../../../../src/server/cluster/routing/write_order.ts';
import { PEER_REVISION } from '../../../../src/server/peers/peer_protocol.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { Scheduler } from '../../../env/scheduler.ts';
import { type Mark, runTrial } from '../trial.ts';
import { FakeRaftGroup } from './router_group.ts';
import { RouterLinks } from './router_links.ts';

const TRIALS = 6;
const NODES = 3;
const GROUP = 1;
const CONNECTIONS = 2;
/** The most requests that a client sends in one batch. */
const RUN_MAX = 4;
const US_PER_MS = 1000;
const STORM_US = 1500 * US_PER_MS;
const TIMEOUTS = { noLeaderMs: 150, answerMs: 250 };
/** One routing ends within this time. It allows for the periodic timeout checks of two nodes. */
const ROUTING_US = 2 * (TIMEOUTS.noLeaderMs + TIMEOUTS.answerMs) * US_PER_MS;
/** After an unknown outcome, a request is routed only when its fence has been. */
const CALM_US = 2 * ROUTING_US;
const WAITING_MAX = 16;
/** The share of trials in which leadership flaps between two nodes while requests are in flight. */
const FLAPPING_PERMILLE = 350;
const FLAPPING_EVERY_US = 2 * US_PER_MS;
/** The share of the other trials in which all leader changes and stops are graceful. */
const ORDERLY_PERMILLE = 250;
/**
 * The share of graceful stops that directly follow broken connections. The node's notice that it is stopping then arrives
 * on a newer connection than the one that carried the requests.
 */
const BREAK_BEFORE_STOP_PERMILLE = 300;
const DRAIN_LOOK_US = US_PER_MS;
/** A graceful stop waits at most this long for its forwarded requests, which have all timed out by then. */
const DRAIN_POLLS_MAX = 2 * (TIMEOUTS.noLeaderMs + TIMEOUTS.answerMs);
/** The share of a deposed leader's requests whose outcome it learns. */
const KNOWN_PERMILLE = 700;

/** A client connection. Like a real one, it has one batch of requests in flight at a time. */
interface Connection {
  isAsking: boolean;
  readonly order: WriteOrder;
}

interface RouterNode {
  readonly id: number;
  readonly process: SimProcess;
  readonly clock: SimClock;
  router: Router | null;
  isLeaving: boolean;
  connections: Connection[];
}

export function tryRouters(random: SimRandom, mark?: Mark): string | null {
  for (let trial = 0; trial < TRIALS; trial++) {
    const draws = random.fork(`trial ${trial}`);
    const problem = runTrial(draws, mark, [], () => new RouterTrial(draws).run());
    if (problem !== null) return problem;
  }
  return null;
}

class RouterTrial {
  readonly #random: SimRandom;
  readonly #scheduler = new Scheduler();
  readonly #nodes: RouterNode[];
  readonly #group: FakeRaftGroup;
  readonly #links: RouterLinks;
  /** The random stream for graceful stops. */
  readonly #leaving: SimRandom;
  readonly #isOrderly: boolean;
  readonly #leavePermille: number;
  /** The share of shutdown notices that are lost, and of nodes that stop before all their requests are answered. */
  readonly #lostGoodbyePermille: number;
  readonly #impatientPermille: number;
  readonly #everyUs: number;
  readonly #delayUsMax: number;
  readonly #crashPermille: number;
  readonly #resetPermille: number;
  readonly #movePermille: number;
  /** Nodes that may lead. */
  readonly #rivals: readonly number[];
  #requests = 0;
  #open = 0;
  #isCalm = false;
  #failure: Error | null = null;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#everyUs = random.pick([2, 5, 20]) * US_PER_MS;
    this.#delayUsMax = random.pick([1, 10, 50]) * US_PER_MS;
    this.#crashPermille = random.pick([0, 30, 100, 300]);
    this.#resetPermille = random.pick([0, 30, 100]);
    this.#movePermille = random.pick([10, 50, 200]);
    const flapping = random.fork('flapping');
    const ids = Array.from({ length: NODES }, (_none, at) => at + 1);
    const isFlapping = flapping.chance(FLAPPING_PERMILLE);
    this.#rivals = isFlapping ? ids.filter((id) => id !== NODES) : ids;
    if (isFlapping) {
      this.#everyUs = FLAPPING_EVERY_US;
      this.#delayUsMax = flapping.pick([10, 20, 50]) * US_PER_MS;
      this.#movePermille = 500;
      this.#crashPermille = 0;
      this.#resetPermille = 0;
    }
    this.#leaving = random.fork('leaving');
    this.#leavePermille = this.#leaving.pick([0, 30, 100, 200]);
    this.#lostGoodbyePermille = this.#leaving.pick([0, 0, 300]);
    this.#impatientPermille = this.#leaving.pick([0, 500, 1000]);
    this.#isOrderly = !isFlapping && this.#leaving.chance(ORDERLY_PERMILLE);
    if (this.#isOrderly) {
      this.#everyUs = this.#leaving.pick([5, 20]) * US_PER_MS;
      this.#delayUsMax = this.#leaving.pick([1, 3]) * US_PER_MS;
      this.#crashPermille = 0;
      this.#resetPermille = 0;
      this.#leavePermille = this.#leaving.pick([50, 200]);
      this.#lostGoodbyePermille = 0;
      this.#impatientPermille = 0;
    }
    this.#group = new FakeRaftGroup(
      NODES,
      random.fork('group'),
      this.#scheduler,
      this.#delayUsMax,
      this.#isOrderly ? 1000 : KNOWN_PERMILLE,
    );
    this.#nodes = Array.from({ length: NODES }, (_none, at) => this.#makeNode(at + 1));
    this.#links = new RouterLinks({
      nodes: NODES,
      group: GROUP,
      scheduler: this.#scheduler,
      random: random.fork('links'),
      delayUsMax: this.#delayUsMax,
      isRunning: (id) => this.#nodes[id - 1].router !== null,
      onFrame: (from, to, frame, answer) =>
        this.#run(to, (router) => {
          if (frame.kind === 'batch') router.onQuestion(frame, answer);
          else if (frame.kind === 'outcome') router.onResponse(from, frame);
        }),
      onDown: (from, to, lastRead) => this.#run(from, (router) => router.onPeerDown(to, lastRead)),
    });
  }

  run(): void {
    for (const node of this.#nodes) this.#start(node);
    this.#stir();
    this.#advance(STORM_US);
    this.#isCalm = true;
    this.#group.settle();
    for (const node of this.#nodes) if (node.router === null) this.#start(node);
    this.#advance(STORM_US + CALM_US);
    if (this.#open > 0) throw new Error(`${this.#open} requests are never answered`);
  }

  #advance(untilUs: number): void {
    while (this.#scheduler.stepUntil(untilUs)) if (this.#failure !== null) throw this.#failure;
  }

  #makeNode(id: number): RouterNode {
    const process = new SimProcess(`node${id}`, this.#scheduler);
    process.onPanic = (error) => {
      this.#failure ??= error;
    };
    const clock = new SimClock(this.#scheduler, process, { offsetMs: 0, driftPpm: 0 });
    return { id, process, clock, router: null, isLeaving: false, connections: [] };
  }

  #start(node: RouterNode): void {
    const { id, process, clock } = node;
    process.restart();
    node.isLeaving = false;
    node.router = new Router({
      group: GROUP,
      replica: this.#group.replicaOf(id),
      clock,
      random: this.#random.fork(`router ${id} ${this.#scheduler.nowUs}`),
      timeouts: TIMEOUTS,
      waitingMax: WAITING_MAX,
      send: (to, frame) => this.#links.send(id, to, frame),
      peerRevisionOf: () => PEER_REVISION,
      earliestMember: () => null,
      // No node hangs in this trial.
      doubt: () => {},
    });
    // A node learns who the leader is shortly after it starts.
    this.#scheduler.after(1 + this.#random.below(this.#delayUsMax), () => {
      this.#group.learn(id);
      this.#run(id, (router) => router.onLeaderChange());
    });
    node.connections = Array.from({ length: CONNECTIONS }, () => ({
      isAsking: false,
      order: new WriteOrder(),
    }));
  }

  #stir(): void {
    this.#scheduler.after(1 + this.#random.below(2 * this.#everyUs), () => {
      if (this.#isCalm) return;
      this.#happen();
      this.#stir();
    });
  }

  #happen(): void {
    const random = this.#random;
    const node = random.pick(this.#nodes);
    if (random.chance(this.#movePermille)) this.#move();
    if (random.chance(this.#crashPermille)) this.#crash(node);
    if (this.#leaving.chance(this.#leavePermille)) this.#leave(this.#leaving.pick(this.#nodes));
    if (random.chance(this.#resetPermille)) {
      const other = random.pick(this.#nodes);
      // Each node has its own connection to the other, and an answer may use the opposite one from its request.
      if (random.chance(500)) this.#lose(node, other);
      else if (node !== other) this.#links.break(node.id, other.id);
    }
    for (let count = random.between(0, 3); count > 0; count--) this.#ask(random.pick(this.#nodes));
  }

  #move(): void {
    this.#group.move(this.#rivals);
    for (const { id } of this.#nodes) {
      // Each node learns of the change after its own delay.
      this.#scheduler.after(1 + this.#random.below(this.#delayUsMax), () => {
        this.#group.learn(id);
        this.#run(id, (router) => router.onLeaderChange());
      });
    }
  }

  #crash(node: RouterNode): void {
    if (node.router === null) return;
    node.process.crash();
    node.router = null;
    this.#open -= this.#group.onCrash(node.id);
    for (const other of this.#nodes) if (other !== node) this.#lose(node, other);
    this.#startSoon(node, this.#random);
  }

  #startSoon(node: RouterNode, random: SimRandom): void {
    const quick = random.chance(700);
    // An answer sent over the old connection would be lost, so a graceful restart waits until peers know of the stop.
    const leastUs = this.#isOrderly ? this.#delayUsMax : 0;
    this.#scheduler.after(leastUs + 1 + random.below((quick ? 3 : 100) * US_PER_MS), () => {
      if (node.router === null) this.#start(node);
    });
  }

  /** Stops gracefully, as `src/server/node/shutdown.ts` does: either now, or once all its requests are answered. */
  #leave(node: RouterNode): void {
    const { router } = node;
    if (router === null || node.isLeaving) return;
    node.isLeaving = true;
    router.drain();
    if (!this.#isOrderly && this.#leaving.chance(BREAK_BEFORE_STOP_PERMILLE)) {
      for (const other of this.#nodes) this.#lose(node, other);
    }
    if (this.#leaving.chance(this.#impatientPermille)) this.#close(node);
    else this.#closeWhenIdle(node, router, DRAIN_POLLS_MAX);
  }

  #closeWhenIdle(node: RouterNode, router: Router, looks: number): void {
    // The node has crashed in the meantime.
    if (node.router !== router) return;
    if (router.isIdle || looks === 0) this.#close(node);
    else this.#scheduler.after(DRAIN_LOOK_US, () => this.#closeWhenIdle(node, router, looks - 1));
  }

  #close(node: RouterNode): void {
    this.#run(node.id, (router) => {
      router.stop();
      this.#group.onLeave(node.id);
      this.#links.leave(node.id, () => !this.#leaving.chance(this.#lostGoodbyePermille));
    });
    node.router = null;
    node.process.crash();
    this.#startSoon(node, this.#leaving);
  }

  /** Breaks the connection between two nodes. Its frames in flight are lost, and both nodes notice. */
  #lose(a: RouterNode, b: RouterNode): void {
    if (a === b) return;
    this.#links.break(a.id, b.id);
    this.#links.break(b.id, a.id);
  }

  #ask(node: RouterNode): void {
    const { router } = node;
    if (router === null) return;
    const connection = this.#random.pick(node.connections);
    if (connection.isAsking) return;
    connection.isAsking = true;
    const isWriting = this.#random.chance(600);
    const ids = Array.from({ length: this.#random.between(1, RUN_MAX) }, () => ++this.#requests);
    const batch = ids.map((id): Request => {
      this.#group.onAsked(id, node.id, connection, isWriting);
      return isWriting
        ? { type: 'append', bucket: 'b', key: utf8('k'), value: utf8(`${id}`) }
        : { type: 'get', bucket: 'b', key: utf8(`${id}`) };
    });
    this.#open += batch.length;
    this.#route(node, connection, batch, ids);
  }

  #route(node: RouterNode, connection: Connection, batch: RequestBatch, ids: readonly number[]): void {
    this.#run(node.id, (router) => {
      const done: Done = (results) => {
        if (results.some(isUnknown)) connection.order.onUnknown([router]);
        if (results.length === 0 || results.length > batch.length)
          throw new Error(`${batch.length} requests get ${results.length} answers`);
        this.#open -= results.length;
        for (const [at, result] of results.entries()) this.#judge(ids[at], isWrite(batch[0]), result);
        if (results.length === batch.length) connection.isAsking = false;
        else this.#route(node, connection, batch.slice(results.length), ids.slice(results.length));
      };
      connection.order.route(router, batch, done, null);
    });
  }

  #judge(id: number, isWrite: boolean, result: Result): void {
    if (result.type === 'error' && result.code === 'unknown' && this.#isOrderly)
      throw new Error(
        `the outcome of ${id} is told to be unknown, though nothing was lost: ${result.message}`,
      );
    if (result.type === 'error')
      this.#group.onAnswered(id, result.code === 'unavailable' ? 'refused' : 'open');
    else {
      const [said, revision] = decodeResult(result);
      if (said !== id) throw new Error(`request ${id} gets another's answer: ${JSON.stringify(result)}`);
      this.#group.onAnswered(id, 'done');
      if (!isWrite) this.#group.onRead(id, revision);
    }
  }

  #run(id: number, action: (router: Router) => void): void {
    const { router, process } = this.#nodes[id - 1];
    if (router !== null) process.run(() => action(router));
  }
}

/** The id of the request that a result answers and, for a read, the number of writes that it saw. */
function decodeResult(result: Result): number[] {
  if (result.type === 'count') return [result.count];
  return result.type === 'value' && result.value !== null
    ? fromUtf8(result.value).split('@').map(Number)
    : [];
}
