/**
 * The client library, over the simulated network, against whole nodes that crash, stand still and are cut off: clients whose
 * writes are to take effect once, with sessions that may expire between two of them.
 *
 * Each appends words of its own to one value. In the end that holds each word which was acknowledged once, each of unknown
 * outcome at most once, and none that was refused; those of a client in the order in which it asked. The length that an append
 * is answered with says that it was carried out where it stands.
 */
import type { Outcome } from '../../../src/base/errors.ts';
import { ClientError } from '../../../src/client/client_error.ts';
import { CommandConnection } from '../../../src/client/command_connection.ts';
import { OnceWriter } from '../../../src/client/once_writer.ts';
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import type { ClientSeams } from '../../../src/client/seams.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import { SimClock } from '../../env/clock.ts';
import { SimProcess } from '../../env/process.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

const TROUBLES = 8;
const TROUBLE_MS_MAX = 1500;
const CALM_MS = 3000;
const WRITERS = 3;
const KEY = 'k';
const TIMEOUT_MS = 4000;
const PAUSE_MS_MAX = 700;
/** Longer than a session lasts, and longer than a connection may take. */
const LONGS_MS = [1300, 1300, 7000];
/** A write takes about so long. */
const ANSWERED_MS = 6;
/** All that is under way is answered or given up. */
const END_MS = 20_000;
const ANSWER_MS = 5000;

/** What went wrong, or null. */
export function tryClients(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new ClientTrial(random).run());
}

interface Append {
  readonly word: string;
  state: 'asked' | 'done' | 'unknown' | 'unsent';
  /** Of the value behind it; 0: that was not told. */
  length: number;
}

class ClientTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  /** Of each client, in the order in which it asked. */
  readonly #appends: Append[][] = [];
  #isOver = false;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#group = new NodeGroup({
      random,
      machines: 3,
      nodeOptions: ({ id }) => ({ identity: id }),
    });
  }

  run(): void {
    const random = this.#random;
    const group = this.#group;
    for (const machine of group.machines) group.boot(machine);
    for (let number = 1; number <= WRITERS; number++) this.#startWriter(number);
    group.advance(CALM_MS);
    for (let troubles = random.between(1, TROUBLES); troubles > 0; troubles--) {
      this.#makeTrouble(random.pick(group.machines));
      group.advance(random.below(TROUBLE_MS_MAX));
    }
    this.#isOver = true;
    group.network.healAll();
    for (const machine of group.machines) {
      machine.process.resume();
      if (!machine.isUp) group.boot(machine);
    }
    group.advance(END_MS);
    this.#check(this.#read());
  }

  #makeTrouble(machine: GroupMachine): void {
    const random = this.#random;
    const group = this.#group;
    const troubles = {
      crash: () => {
        machine.process.resume();
        group.crash(machine);
      },
      boot: () => {
        if (!machine.isUp) group.boot(machine);
      },
      pause: () => machine.process.pause(),
      resume: () => machine.process.resume(),
      cut: () => group.cutOff(machine),
      heal: () => group.network.healAll(),
    };
    random.pick(Object.values(troubles))();
  }

  #seamsOf(name: string): ClientSeams {
    const { scheduler, network } = this.#group;
    const process = new SimProcess(name, scheduler);
    process.onPanic = (error) => this.#group.fail(error);
    const clock = new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 });
    return { network: network.attach(process, name), clock };
  }

  #startWriter(number: number): void {
    const name = `client${number}`;
    const random = this.#random.fork(name);
    const seams = this.#seamsOf(name);
    const idleMs = random.pick([1000, 1000, 1_000_000]);
    const writer = new OnceWriter({ addresses: this.#group.members, timeoutMs: TIMEOUT_MS, idleMs }, seams);
    const appends: Append[] = [];
    this.#appends.push(appends);
    const loseConnection = (): void => {
      const { network, machines } = this.#group;
      // Now and then it reaches nobody for longer than its session lasts.
      const isLong = random.chance(300);
      for (const { host } of machines) {
        network.resetConnections(name, host);
        if (isLong) network.block(name, host);
      }
      if (isLong) seams.clock.after(random.pick(LONGS_MS), () => network.healAll());
    };
    const ask = (): void => {
      if (this.#isOver) {
        writer.close(() => {});
        return;
      }
      // Often when the write has been carried out, and the answer is on its way.
      if (random.chance(200)) seams.clock.after(random.below(ANSWERED_MS), loseConnection);
      // Some ask several at a time: they are carried out in turn.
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

  /** What a node says that is asked in the calm. */
  #read(): string {
    let value: string | null = null;
    const seams = this.#seamsOf('reader');
    const connection = new CommandConnection(seams, this.#group.members[0], ANSWER_MS, (refusal) => {
      if (refusal !== null) throw refusal;
      connection.ask(['GET', KEY], (outcome) => {
        if (outcome.ok && outcome.value.type === 'bulk')
          value = fromUtf8(outcome.value.value ?? new Uint8Array(0));
        else this.#group.fail(new Error(`a read in the calm: ${JSON.stringify(outcome)}`));
      });
    });
    this.#group.advance(ANSWER_MS);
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
          throw new Error(`${word} ends at ${at + word.length}, and was told ${length}: ${value}`);
        // One that was given up may still be on its way.
        if (state !== 'done') continue;
        if (at < before) throw new Error(`${word} stands before what its client asked earlier: ${value}`);
        before = at;
      }
    }
  }
}
