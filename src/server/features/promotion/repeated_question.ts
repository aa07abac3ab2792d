/** Sends SUCCESSION to one address of another cluster, again and again, each time on a new connection. */

import { parseAddress } from '../../../base/address.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import type { Connection, Network } from '../../../io/network.ts';

/** TCP repeats its first packet after a second, so a host that comes back is reached in that time. */
const ANSWER_MS = 2000;
const ANSWER_LENGTH_MAX = 4096;

interface Seams {
  readonly clock: Clock;
  readonly network: Pick<Network, 'connect'>;
}

export interface Question {
  readonly address: string;
  /** The words after the verb. Null skips this turn. */
  words(): readonly string[] | null;
  /** Returns the pause before the next turn. @param answer Null if there was none, or an error. */
  onAnswer(answer: string | null): number;
}

export class RepeatedQuestion {
  readonly #options: Seams;
  readonly #question: Question;
  #timer: Timer;
  #connection: Connection | null = null;
  #isStopped = false;

  constructor(options: Seams, question: Question) {
    this.#options = options;
    this.#question = question;
    this.#timer = options.clock.after(0, () => this.#ask());
  }

  stop(): void {
    this.#isStopped = true;
    this.#hangUp();
  }

  #ask(): void {
    const { clock, network } = this.#options;
    const [address, words] = [parseAddress(this.#question.address), this.#question.words()];
    if (!address.ok || words === null) {
      this.#end(null);
      return;
    }
    let text = '';
    const end = (): void => {
      if (this.#connection === connection) this.#end(/^\+(.*)\r\n/.exec(text)?.[1] ?? null);
    };
    const connection: Connection = network.connect(address.value, {
      onData: (bytes) => {
        text += fromUtf8(bytes);
        if (text.includes('\n') || text.length > ANSWER_LENGTH_MAX) end();
      },
      onEnd: end,
      onClose: end,
    });
    this.#connection = connection;
    this.#timer = clock.after(ANSWER_MS, end);
    const bulks = ['SUCCESSION', ...words].map((word) => `$${utf8(word).length}\r\n${word}\r\n`);
    connection.write(utf8(`*${bulks.length}\r\n${bulks.join('')}`));
  }

  #end(answer: string | null): void {
    this.#hangUp();
    const pauseMs = this.#question.onAnswer(answer);
    if (!this.#isStopped) this.#timer = this.#options.clock.after(pauseMs, () => this.#ask());
  }

  #hangUp(): void {
    this.#timer.cancel();
    this.#connection?.destroy();
    this.#connection = null;
  }
}
