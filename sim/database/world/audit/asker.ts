/** Sends one read at a time to the first audited database, each over a new connection to any node, perhaps as a user with limited rights. */

import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import { bytesOf, ErrorReply, type Reply, replyOf } from '../../model/reply.ts';
import { drawRules, loginOf, Rights } from '../../model/rights.ts';
import type { Words } from '../../model/syntax.ts';
import { LineClient } from '../clients/line_client.ts';
import type { WorldState } from '../state.ts';
import type { Audited } from './audited.ts';
import { outcomeOfError } from './outcome.ts';
import { encode, knownMachines } from './wire.ts';

export const [DATABASE] = DATABASES;
const PATIENCE_US = 1_500_000;

export class Asker {
  readonly random: SimRandom;
  readonly rights: Rights;
  readonly #preamble: readonly Words[];
  readonly #world: WorldState;
  readonly #network: Network;
  readonly #otherHosts: readonly string[];
  #line: LineClient | null = null;
  #askedAtUs = 0;

  constructor({ world, options, otherHosts = [] }: Audited, name: string) {
    this.#world = world;

    this.random = world.random.fork(name);
    const rules = this.random.chance(options.userPermille) ? drawRules(this.random, []) : undefined;
    this.rights = Rights.of(rules);
    this.#preamble = [['ERRORS', 'CODES'], ['SELECT', `${DATABASE}`], ...(rules ? loginOf(rules) : [])];
    this.#network = world.attachOutside(name);
    // A proxy may check a login at a node that lacks the new user.
    this.#otherHosts = rules ? [] : otherHosts;
  }

  get isWaiting(): boolean {
    return this.#line?.isClosed === false && this.#world.scheduler.nowUs < this.#askedAtUs + PATIENCE_US;
  }

  /** `onReply` is not called if the read is refused or gets no answer. */
  ask(words: Words, onReply: (reply: Reply) => void): void {
    const world = this.#world;
    const commands = bytesOf(encode([...this.#preamble, words]));
    const hosts = [...knownMachines(world).map(({ host }) => host), ...this.#otherHosts];
    const line = new LineClient(this.#network, this.random.pick(hosts), commands);
    line.onData = () => {
      if (line.answers.length <= this.#preamble.length) return;
      const replies = line.answers.map(replyOf);
      const reply = replies.find((one) => one instanceof ErrorReply) ?? replies[this.#preamble.length];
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
