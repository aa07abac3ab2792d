/**
 * Checks keyspace events and CLIENT TRACKING. A listener subscribes to the events of a counter of its own and caches it, while other
 * connections increment it. Some read through a script, and some write through a function. In the calm, a listener that was not closed
 * must have heard each increment once, and must hold the counter's value.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { type Reply, replyOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { LineClient } from '../clients/line_client.ts';
import type { WorldState } from '../state.ts';
import { advanceUntil, encode, knownMachines } from './wire.ts';

const SETUP: readonly Words[] = [
  ['CONFIG', 'SET', 'notify-keyspace-events', 'KEA'],
  [
    'FUNCTION',
    'LOAD',
    'REPLACE',
    "#!lua name=counters\nredis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)",
  ],
];
const READ_SCRIPT = "return redis.call('GET', KEYS[1])";
const LISTENERS = 2;
/** A node looks for changes at least once a second. */
const SETTLE_MS = 2500;
const PATIENCE_MS = 20_000;

class Listener {
  readonly key: string;
  readonly line: LineClient;
  readonly sinceUs: number;
  readonly #read: Words;
  heard = 0;
  /** Undefined until the first read, which follows the subscription. */
  cached: Reply | undefined;
  hasFailed = false;

  constructor(network: Network, host: string, key: string, read: Words, sinceUs: number) {
    this.#read = read;
    this.key = key;
    this.sinceUs = sinceUs;
    const commands = [
      ['HELLO', '3'],
      ['CLIENT', 'TRACKING', 'ON'],
      ['SUBSCRIBE', `__keyspace@0__:${key}`],
      read,
    ];
    this.line = new LineClient(network, host, encode(commands));
  }

  get isOpen(): boolean {
    return !this.hasFailed && !this.line.isClosed;
  }

  read(): void {
    for (const answer of this.line.answers.splice(0)) {
      const reply = replyOf(answer);
      if (answer.type === 'error') this.hasFailed = true;
      else if (!Array.isArray(reply)) this.cached = answer.type === 'simple' ? this.cached : reply;
      else if (reply[0] === 'message') this.heard++;
      else if (reply[0] === 'invalidate') this.line.send(encode([this.#read]));
    }
  }
}

export class ChangeListeners {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #network: Network;
  #setup: LineClient | null = null;
  #listeners: Listener[] = [];
  #writers: LineClient[] = [];
  #count = 0;

  constructor(world: WorldState) {
    this.#world = world;
    this.#random = world.random.fork('listeners');
    this.#network = world.attachOutside('listeners');
  }

  step(): void {
    if (!this.#isSetUp()) return;
    this.#read();
    if (this.#listeners.length < LISTENERS) {
      const key = `heard${++this.#count}`;
      const read = this.#count % 2 === 1 ? ['GET', key] : ['EVAL', READ_SCRIPT, '1', key];
      this.#listeners.push(new Listener(this.#network, this.#host(), key, read, this.#world.scheduler.nowUs));
    }
    this.#writers = this.#writers.filter((line) => line.answers.length === 0 || void line.leave());
    for (const { key } of this.#listeners.filter(({ cached }) => cached !== undefined))
      this.#writers.push(
        new LineClient(
          this.#network,
          this.#host(),
          encode([
            this.#random.pick([
              ['INCR', key],
              ['FCALL', 'bump', '1', key],
            ]),
          ]),
        ),
      );
  }

  /** Call it in a calm cluster. */
  check(): void {
    const world = this.#world;
    advanceUntil(world, PATIENCE_MS, () =>
      this.#writers.every((line) => line.answers.length > 0 || line.isClosed),
    );
    for (const line of this.#writers) line.leave();
    for (let round = 0; round < 2 && this.#listeners.length > 0; round++) {
      // A connection whose other end is gone is reset only when it is used.
      for (const { line } of this.#listeners) line.send('PING\r\n');
      world.advance(SETTLE_MS);
      this.#read();
    }
    for (const listener of this.#listeners) this.#compare(listener);
  }

  #compare(listener: Listener): void {
    const [world, { key, line }] = [this.#world, listener];
    const reader = new LineClient(this.#network, world.inService()[0].host, encode([['GET', key]]));
    advanceUntil(world, PATIENCE_MS, () => reader.answers.length > 0);
    reader.leave();
    listener.read();
    const [answer] = reader.answers;
    if (
      answer?.type === 'bulk' &&
      listener.isOpen &&
      listener.cached !== undefined &&
      world.flushedAtUs < listener.sinceUs
    ) {
      const value = replyOf(answer);
      if (value !== null) sometimes('a listener has followed its key through the storm');
      if (Number(value) !== listener.heard)
        world.fail('messages', `${key} was incremented ${value} times, with ${listener.heard} events`);
      else if (value !== listener.cached)
        world.fail('messages', `${key} is ${value}, but a tracking client has cached ${listener.cached}`);
    }
    line.leave();
  }

  #isSetUp(): boolean {
    const answers = this.#setup?.answers ?? [];
    const hasFailed = answers.some(({ type }) => type === 'error');
    if (answers.length === SETUP.length && !hasFailed) return true;
    if (this.#setup === null || this.#setup.isClosed || hasFailed) {
      this.#setup?.leave();
      this.#setup = new LineClient(this.#network, this.#host(), encode(SETUP));
    }
    return false;
  }

  #read(): void {
    for (const listener of this.#listeners) listener.read();
    this.#listeners = this.#listeners.filter(({ isOpen, line }) => isOpen || void line.leave());
  }

  #host(): string {
    return this.#random.pick(knownMachines(this.#world)).host;
  }
}
