/** Fake nodes on the simulated network, and virtual time for a driver's promises. No test here waits for a real timer. */
import { expect } from 'vitest';
import { SimClock } from '../../../sim/env/clock.ts';
import { type Cluster, type ClusterOptions, connect, type DriverSeams } from '../../../src/client/index.ts';
import type { Connection } from '../../../src/io/network.ts';
import type { ErrorCode, Request } from '../../../src/wire/envelopedb_pb.ts';
import { FrameReader, PREAMBLE } from '../../../src/wire/frame_reader.ts';
import { decodeRequest, encodeResponse, type ResponseInit } from '../../../src/wire/messages.ts';
import { Rig } from '../../sim/rig.ts';

export type Answer = NonNullable<ResponseInit['body']>;

/** A request that a fake node has received. */
export interface Seen {
  readonly node: number;
  readonly request: Request;
  readonly connection: Connection;
  answer(body: Answer): void;
}

export const OK: Answer = { case: 'result', value: { ok: true, revision: 7n } };

export function refusal(
  code: ErrorCode,
  flags: { retryable?: boolean; mayHaveApplied?: boolean } = {},
): Answer {
  return { case: 'error', value: { code, message: 'the node says no', ...flags } };
}

export class Stage {
  readonly #rig = new Rig('driver');
  readonly network = this.#rig.network({ latencyUs: { min: 100, max: 100 } });
  readonly process = this.#rig.process('client');
  readonly seams: DriverSeams = {
    network: this.network.attach(this.process, 'client'),
    clock: new SimClock(this.#rig.scheduler, this.process, { offsetMs: 0, driftPpm: 0 }),
    random: this.#rig.random.fork('client'),
  };
  /** The requests that nodes do not answer by themselves, as they do with pings, hellos and those about sessions. */
  readonly seen: Seen[] = [];
  readonly closedSessions: bigint[] = [];
  /** The node of each accepted connection. */
  readonly accepted: number[] = [];
  /** The number of chunks that the nodes have received. */
  chunks = 0;
  /** The sessions are numbered from 1. */
  sessions = 0;
  /** The leaders of equal shards. */
  leaders = [1];
  /** The nodes that grant no feature. */
  earlierNodes: number[] = [];
  /** By default requests stay unanswered. */
  onRequest: (seen: Seen) => void = () => {};
  onHello: (seen: Seen) => void = (seen) => this.welcome(seen);
  greeting = PREAMBLE;
  readonly #nodes: readonly number[];

  /** Each node is also reachable at port 9002, which the map does not list. */
  constructor(nodes = 3) {
    this.#nodes = Array.from({ length: nodes }, (_none, at) => at + 1);
    for (const node of this.#nodes) {
      const host = `node${node}`;
      const network = this.network.attach(this.#rig.process(host), host);
      for (const port of [9001, 9002])
        network.listen(
          { host, port },
          (one) => this.#accept(node, one),
          () => {},
        );
    }
  }

  get nowMs(): number {
    return this.#rig.scheduler.nowUs / 1000;
  }

  get map(): Extract<Answer, { case: 'shardMap' }>['value'] {
    return {
      nodes: this.#nodes.map((id) => ({ id, host: `node${id}`, port: 9001, identity: BigInt(id) })),
      shards: this.leaders.map((leader, at) => ({ leader, firstSlot: (at * 16_384) / this.leaders.length })),
    };
  }

  welcome({ node, answer, request: { body } }: Seen, identity = BigInt(node)): void {
    const features = body.case === 'hello' && !this.earlierNodes.includes(node) ? body.value.features : [];
    answer({
      case: 'welcome',
      value: { version: 1, features, nodeId: node, identity, shardMap: this.map, requestBytesMax: 1000 },
    });
  }

  connect(hosts = 'node1', options: ClusterOptions = {}): Promise<Cluster> {
    return this.until(connect(`envelopedb://${hosts}`, { ...options, seams: this.seams }));
  }

  /** Lets virtual time pass until the promise settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.#runWhile(() => !isSettled, 100_000);
    if (!isSettled) throw new Error('the promise hangs');
    return promise;
  }

  pass(ms: number): Promise<void> {
    return this.#runWhile(() => true, ms);
  }

  /** Waits for the request with this number, from 1. */
  async request(number: number): Promise<Seen> {
    await this.#runWhile(() => this.seen.length < number, 100_000);
    expect(this.seen.length).toBeGreaterThanOrEqual(number);
    return this.seen[number - 1];
  }

  /** Closes the client, which must then hold no timer or connection. */
  async close(db: Cluster): Promise<void> {
    await this.until(db.close());
    expect(this.process.holdings.timers).toBe(0);
    await this.pass(1);
    expect(this.process.holdings).toMatchObject({ timers: 0, connections: 0 });
  }

  async #runWhile(goesOn: () => boolean, msMax: number): Promise<void> {
    const { scheduler } = this.#rig;
    const endUs = scheduler.nowUs + msMax * 1000;
    // All promise callbacks run between two events.
    do await new Promise(setImmediate);
    while (goesOn() && scheduler.stepUntil(endUs));
  }

  #accept(node: number, connection: Connection): void {
    const reader = new FrameReader();
    this.accepted.push(node);
    connection.handler = {
      onData: (bytes) => {
        this.chunks++;
        reader.push(bytes);
        for (let frame = reader.next(1 << 20); frame instanceof Uint8Array; frame = reader.next(1 << 20)) {
          const request = decodeRequest(frame);
          const answer = (body: Answer): void =>
            void connection.write(encodeResponse({ id: request.id, body }));
          this.#serve({ node, request, connection, answer });
        }
      },
      onClose: () => {},
    };
    connection.write(this.greeting);
  }

  #serve(seen: Seen): void {
    const { body } = seen.request;
    if (body.case === 'hello') this.onHello(seen);
    else if (body.case === 'ping') seen.answer({ case: 'pong', value: {} });
    else if (body.case === 'openSession')
      seen.answer({ case: 'result', value: { number: BigInt(++this.sessions) } });
    else if (body.case === 'closeSession') {
      this.closedSessions.push(body.value.session);
      seen.answer(OK);
    } else {
      this.seen.push(seen);
      this.onRequest(seen);
    }
  }
}
