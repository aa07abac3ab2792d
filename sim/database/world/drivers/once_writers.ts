/**
 * Writers use the client library's exactly-once writes, while their connections break and their sessions expire.
 *
 * Each writer appends unique words to one value. That value must end with every acknowledged word once, in its writer's
 * order and at the length that was returned. A word of unknown outcome appears at most once, an unsent word never.
 */
import { type Outcome, toError } from '../../../../src/base/errors.ts';
import { ClientError } from '../../../../src/client/client_error.ts';
import { OnceWriter } from '../../../../src/client/once_writer.ts';
import type { ClientReply } from '../../../../src/client/reply_reader.ts';
import type { ClientSeams } from '../../../../src/client/seams.ts';
import { fromUtf8 } from '../../../../src/codec/bytes.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimProcess } from '../../../env/process.ts';
import { advanceUntil } from '../audit/wire.ts';
import { LineClient } from '../clients/line_client.ts';
import type { Actor } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';

const WRITERS = 2;
const KEY = 'words';
const TIMEOUT_MS = 4000;
const PAUSE_MS_MAX = 400;
/** These outages outlast a short session; the last also outlasts the connect timeout. */
const OUTAGES_MS = [1300, 1300, 7000];
/** The usual duration of a write. */
const ANSWERED_MS = 6;
/** Every pending write must succeed or fail within this time. */
const END_MS = 20_000;
const READ_ATTEMPTS = 4;
const ANSWER_MS = 5000;

interface Append {
  readonly word: string;
  state: 'asked' | 'done' | 'unknown' | 'unsent';
  /** The value's length that the append returned, or 0 without a reply. */
  length: number;
}

export class OnceWriters implements Actor {
  readonly #world: WorldState;
  /** The appends of each writer, in the order of its calls. */
  readonly #appends: Append[][] = [];
  readonly #writers: OnceWriter[] = [];
  #isOver = false;

  constructor(world: WorldState) {
    this.#world = world;
    for (let number = 1; number <= WRITERS; number++) this.#startWriter(number);
  }

  onCalm(): void {
    this.#isOver = true;
  }

  finish(): void {
    advanceUntil(this.#world, END_MS, () => this.#appends.flat().every(({ state }) => state !== 'asked'));
    for (const writer of this.#writers) writer.close(() => {});
    try {
      this.#check(this.#read());
    } catch (error) {
      this.#world.fail('exactly once', toError(error).message);
    }
  }

  #seamsOf(name: string): ClientSeams {
    const { scheduler, network } = this.#world;
    const process = new SimProcess(name, scheduler);
    process.onPanic = (error) => this.#world.fail('client panic', error.stack ?? error.message);
    const clock = new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 });
    return { network: network.attach(process, name), clock };
  }

  #startWriter(number: number): void {
    const name = `writer${number}`;
    const random = this.#world.random.fork(name);
    const seams = this.#seamsOf(name);
    const idleMs = random.pick([1000, 1000, 1_000_000]);
    const writer = new OnceWriter({ addresses: this.#world.addresses, timeoutMs: TIMEOUT_MS, idleMs }, seams);
    const appends: Append[] = [];
    this.#appends.push(appends);
    this.#writers.push(writer);
    const loseConnection = (): void => {
      const { network, machines } = this.#world;
      // Some outages last longer than the writer's session.
      const isLong = random.chance(300);
      for (const { host } of machines) {
        network.resetConnections(name, host);
        if (isLong) network.block(name, host);
      }
      if (isLong)
        seams.clock.after(random.pick(OUTAGES_MS), () => {
          for (const { host } of machines) network.unblock(name, host);
        });
    };
    const ask = (): void => {
      if (this.#isOver) return;
      // This often breaks the connection after the write is applied but before its reply arrives.
      if (random.chance(200)) seams.clock.after(random.below(ANSWERED_MS), loseConnection);
      // Concurrent writes of one writer must be applied in order.
      for (let count = random.pick([1, 1, 3]); count > 0; count--) {
        const append: Append = { word: `${number}.${appends.length + 1};`, state: 'asked', length: 0 };
        appends.push(append);
        const isLast = count === 1;
        writer.write(['APPEND', KEY, append.word], (outcome) => {
          this.#onAnswer(append, outcome);
          if (isLast) seams.clock.after(random.below(PAUSE_MS_MAX), ask);
        });
      }
    };
    seams.clock.after(1, ask);
  }

  #onAnswer(append: Append, outcome: Outcome<ClientReply>): void {
    if (outcome.ok) {
      const reply = outcome.value;
      const isExcused =
        this.#world.atlas.isAnyInjured &&
        reply.type === 'error' &&
        /CORRUPTION|INTERNAL|\/data/.test(reply.text);
      if (reply.type !== 'integer' && !isExcused)
        throw new Error(`an append is answered ${JSON.stringify(reply)}`);
      append.state = reply.type === 'integer' ? 'done' : 'unknown';
      append.length = reply.type === 'integer' ? reply.value : 0;
    } else if (outcome.error instanceof ClientError && outcome.error.code !== 'REPLY') {
      append.state = outcome.error.code === 'CLOSED' ? 'unsent' : 'unknown';
    } else throw outcome.error;
  }

  /** Reads the final value. */
  #read(): string {
    const world = this.#world;
    const network = world.attachOutside('words');
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      const line = new LineClient(
        network,
        world.inService().at(-(attempt % 2))?.host ?? '',
        `GET ${KEY}\r\n`,
      );
      const { answers } = line;
      advanceUntil(world, ANSWER_MS, () => answers.length > 0);
      line.leave();
      if (answers[0]?.type === 'bulk') return fromUtf8(answers[0].value ?? new Uint8Array(0));
    }
    throw new Error('nobody has answered a read in the calm');
  }

  #check(value: string): void {
    for (const appends of this.#appends) {
      let before = -1;
      for (const { word, state, length } of appends) {
        const at = `;${value}`.indexOf(`;${word}`);
        const isTwice = at >= 0 && `;${value}`.indexOf(`;${word}`, at + 1) >= 0;
        if (state === 'asked') throw new Error(`${word} was neither answered nor given up`);
        if (isTwice) throw new Error(`${word} took effect twice: ${value}`);
        if (state === 'done' && at < 0) throw new Error(`${word} was acknowledged, and is lost: ${value}`);
        if (state === 'unsent' && at >= 0) throw new Error(`${word} was not sent, and is there: ${value}`);
        if (state === 'done' && at + word.length !== length)
          throw new Error(`${word} ends at ${at + word.length}, but its reply said ${length}: ${value}`);
        // An abandoned write may be applied late.
        if (state !== 'done') continue;
        if (at < before) throw new Error(`${word} precedes an earlier write of its client: ${value}`);
        before = at;
      }
    }
  }
}
