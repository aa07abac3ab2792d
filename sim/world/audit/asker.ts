/** Sends one read at a time to the first audited database, each over a new connection to any node. */
import type { Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import { ErrorReply, type Reply, replyOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { LineClient } from '../clients/line_client.ts';
import type { WorldState } from '../state.ts';
import { outcomeOfError } from './outcome.ts';
import { encode, knownMachines } from './wire.ts';

export const [DATABASE] = DATABASES;
const PATIENCE_US = 1_500_000;

export class Asker {
  readonly random: SimRandom;
  readonly #world: WorldState;
  readonly #network: Network;
  #line: LineClient | null = null;
  #askedAtUs = 0;

  constructor(world: WorldState, name: string) {
    this.#world = world;
    this.random = world.random.fork(name);
    this.#network = world.attachOutside(name);
  }

  get isWaiting(): boolean {
    return this.#line?.isClosed === false && this.#world.scheduler.nowUs < this.#askedAtUs + PATIENCE_US;
  }

  /** `onReply` is not called if the read is refused or gets no answer. */
  ask(words: Words, onReply: (reply: Reply) => void): void {
    const world = this.#world;
    const commands = encode([['ERRORS', 'CODES'], ['SELECT', `${DATABASE}`], words]);
    const line = new LineClient(this.#network, this.random.pick(knownMachines(world)).host, commands);
    line.onData = () => {
      if (line.answers.length < 3) return;
      const reply = replyOf(line.answers[2]);
      this.leave();
      if (!(reply instanceof ErrorReply) || outcomeOfError(world, reply) === 'answered') onReply(reply);
    };
    this.leave();
    this.#line = line;
    this.#askedAtUs = world.scheduler.nowUs;
  }

  leave(): void {
    this.#line?.leave();
    this.#line = null;
  }
}
