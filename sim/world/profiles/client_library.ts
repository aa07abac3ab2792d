/**
 * Writers use the client library's exactly-once writes, while nodes crash, pause and are partitioned, and sessions expire.
 *
 * Each writer appends unique words to one value. That value must end with every acknowledged word once, in its writer's
 * order and at the length that was returned. A word of unknown outcome appears at most once, an unsent word never.
 */
import { type Outcome, toError } from '../../../src/base/errors.ts';
import { ClientError } from '../../../src/client/client_error.ts';
import { CommandConnection } from '../../../src/client/command_connection.ts';
import { OnceWriter } from '../../../src/client/once_writer.ts';
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import type { ClientSeams } from '../../../src/client/seams.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import { SimClock } from '../../env/clock.ts';
import { SimProcess } from '../../env/process.ts';
import type { WorldState } from '../state.ts';
import { type Actor, type Profile, quietWorld } from './profile.ts';

const WRITERS = 3;
const KEY = 'words';
const TIMEOUT_MS = 4000;
const PAUSE_MS_MAX = 700;
/** These outages outlast a short session; the last also outlasts the connect timeout. */
const OUTAGES_MS = [1300, 1300, 7000];
/** The usual duration of a write. */
const ANSWERED_MS = 6;
/** Every pending write must succeed or fail within this time. */
const END_MS = 20_000;
const STEP_MS = 100;
const ANSWER_MS = 5000;

export const CLIENT_LIBRARY: Profile = {
  name: 'client-library',
  permille: 400,
  stormMs: 6000,
  options(general) {
    const quiet = quietWorld(general);
    return {
      ...quiet,
      faults: { ...quiet.faults, crashEveryMs: 4000, pauseEveryMs: 4000, partitionEveryMs: 4000 },
    };
  },
  start: (world) => new Writers(world),
};

interface Append {
  readonly word: string;
  state: 'asked' | 'done' | 'unknown' | 'unsent';
  /** The value's length that the append returned, or 0 without a reply. */
  length: number;
}

class Writers implements Actor {
  readonly #world: WorldState;
  /** The appends of each writer, in the order of its calls. */
  readonly #appends: Append[][] = [];
  #isOver = false;

  constructor(world: WorldState) {
    this.#world = world;
    for (let number = 1; number <= WRITERS; number++) this.#startWriter(number);
  }

  onCalm(): void {
    this.#isOver = true;
  }

  finish(): void {
    const isPending = (): boolean => this.#appends.flat().some(({ state }) => state === 'asked');
    for (let ms = 0; ms < END_MS && isPending(); ms += STEP_MS) this.#world.advance(STEP_MS);
    // Idle writers close when their pause ends.
    this.#world.advance(PAUSE_MS_MAX);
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
      if (this.#isOver) {
        writer.close(() => {});
        return;
      }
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
      if (reply.type !== 'integer')
        throw new Error(`an append is answered ${reply.type} ${reply.type === 'error' ? reply.text : ''}`);
      append.state = 'done';
      append.length = reply.value;
    } else if (outcome.error instanceof ClientError && outcome.error.code !== 'REPLY') {
      append.state = outcome.error.code === 'CLOSED' ? 'unsent' : 'unknown';
    } else throw outcome.error;
  }

  /** Reads the final value. */
  #read(): string {
    let value: string | null = null;
    const seams = this.#seamsOf('reader');
    const connection = new CommandConnection(seams, this.#world.addresses[0], ANSWER_MS, (refusal) => {
      if (refusal !== null) throw refusal;
      connection.ask(['GET', KEY], (outcome) => {
        connection.close();
        if (outcome.ok && outcome.value.type === 'bulk')
          value = fromUtf8(outcome.value.value ?? new Uint8Array(0));
        else this.#world.fail('wrong answer', `a read in the calm: ${JSON.stringify(outcome)}`);
      });
    });
    for (let ms = 0; ms < ANSWER_MS && value === null; ms += STEP_MS) this.#world.advance(STEP_MS);
    if (value === null) throw new Error('nobody has answered a read in the calm');
    return value;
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
