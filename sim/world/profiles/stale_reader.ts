/**
 * A client that sends stale reads of a growing counter and sometimes switches nodes. It knows the true time at which each
 * number was acknowledged, and so the lowest value that each reply may hold.
 */
import type { Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { answerOfReply, describeAnswer, isRefusal } from '../../spec/answer.ts';
import { LineClient } from '../clients/line_client.ts';

const PATIENCE_MS = 1000;
const PAUSE_MS_MAX = 25;
const MAX_AGES_MS: readonly number[] = [1, 30, 100, 300, 1000, 3000];

/** The writer's record of the counter. */
export interface Counter {
  /** The number of increments sent. */
  readonly asked: number;
  /** The highest number that had been acknowledged at that time. */
  acknowledgedAt(ms: number): number;
}

interface Seen {
  readonly revision: number;
  readonly value: number;
}

interface Question {
  readonly line: string;
  readonly askedAtMs: number;
  readonly maxAgeMs: number;
  /** The lower bound from earlier reads on this connection, or from MINREV. */
  readonly atLeast: Seen;
}

const NOTHING: Seen = { revision: 0, value: 0 };

export class StaleReader {
  answered = 0;
  /** Describes a wrong reply, if there was one. */
  problem: string | null = null;
  readonly #counter: Counter;
  readonly #network: Network;
  readonly #random: SimRandom;
  /** The largest ratio of a value's true age to the age that a node measures with its drifting clock. */
  readonly #stretch: number;
  #client: LineClient | null = null;
  #question: Question | null = null;
  /** The earliest time of the next read. */
  #nextAtMs = 0;
  /** The newest value seen on this connection; `#seen` covers all connections. */
  #seenHere = NOTHING;
  #seen = NOTHING;

  constructor(counter: Counter, network: Network, random: SimRandom, stretch: number) {
    this.#counter = counter;
    this.#network = network;
    this.#random = random;
    this.#stretch = stretch;
  }

  /** Handles a reply, if one has arrived, and sends the next read to one of `hosts`. */
  step(nowMs: number, hosts: readonly string[]): void {
    const question = this.#question;
    if (nowMs < this.#nextAtMs) return;
    const [answer] = this.#client?.answers.splice(0).map(answerOfReply) ?? [];
    if (question !== null && answer !== undefined) {
      const [revision, value] = Array.isArray(answer) ? answer.map(Number) : [];
      if (Number.isInteger(revision) && Number.isInteger(value))
        this.#onAnswer(question, { revision, value });
      else if (!isRefusal(answer)) this.problem = `'${question.line}' was answered ${describeAnswer(answer)}`;
      this.#question = null;
      this.#nextAtMs = nowMs + this.#random.below(PAUSE_MS_MAX);
      return;
    }
    const isLate = question !== null && nowMs - question.askedAtMs > PATIENCE_MS;
    if (isLate || this.#client?.isClosed !== false || this.#random.chance(5)) {
      this.end();
      this.#seenHere = NOTHING;
      this.#client = new LineClient(this.#network, this.#random.pick(hosts), '');
    }
    if (this.#question === null) this.#ask(nowMs);
  }

  end(): void {
    this.#client?.leave();
    this.#client = null;
    this.#question = null;
  }

  #onAnswer({ line, askedAtMs, maxAgeMs, atLeast }: Question, seen: Seen): void {
    this.answered++;
    const due = this.#counter.acknowledgedAt(askedAtMs - maxAgeMs * this.#stretch);
    const said = `'${line}' of ${askedAtMs} ms was answered with ${seen.value} at revision ${seen.revision}`;
    if (seen.value < due) this.problem = `${said}: ${due} had been acknowledged ${maxAgeMs} ms before`;
    if (seen.value > this.#counter.asked) this.problem = `${said}, which nobody has written`;
    if (seen.value < atLeast.value || seen.revision < atLeast.revision) {
      this.problem = `${said}: it had to show ${atLeast.value} at revision ${atLeast.revision}`;
    }
    this.#seenHere = seen;
    if (seen.revision > this.#seen.revision) this.#seen = seen;
  }

  #ask(nowMs: number): void {
    const maxAgeMs = this.#random.pick(MAX_AGES_MS);
    const takesAlong = this.#random.chance(300);
    const atLeast = takesAlong ? this.#seen : this.#seenHere;
    const minRevision = takesAlong ? ` MINREV ${atLeast.revision}` : '';
    const line = `READ STALE MAXAGE ${maxAgeMs}${minRevision} REV GET n`;
    this.#question = { line, askedAtMs: nowMs, maxAgeMs, atLeast };
    this.#client?.send(`${line}\r\n`);
  }
}
