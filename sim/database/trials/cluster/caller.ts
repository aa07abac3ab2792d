/** A blocking client: each request advances simulated time until its reply arrives. */

import { bytesOf } from '../../model/reply.ts';
import { type Answer, answerOfReply, describeAnswer, sameAnswer } from '../../spec/answer.ts';
import { encode } from '../../world/audit/wire.ts';
import type { LineClient } from '../../world/clients/line_client.ts';

type WaitFor = (what: string, isThere: () => boolean) => void;

export const CLOSED = '!closed';

export class Caller {
  /** The text of every error reply so far. */
  readonly errors: string[] = [];
  /** The model's words are Latin-1, one character for each byte. */
  encoding: 'utf8' | 'latin1' = 'utf8';
  readonly #client: LineClient;
  readonly #waitFor: WaitFor;

  constructor(client: LineClient, waitFor: WaitFor) {
    this.#client = client;
    this.#waitFor = waitFor;
  }

  get hasAnswer(): boolean {
    return this.#client.answers.length > 0;
  }

  send(...commands: readonly (readonly string[])[]): void {
    const bytes = commands.map((words) =>
      words.map((word) => Buffer.from(word, this.encoding).toString('latin1')),
    );
    this.#client.send(bytesOf(encode(bytes)));
  }

  /** The next answer, or `CLOSED`. */
  next(): Answer {
    const { answers } = this.#client;
    this.#waitFor('an answer', () => answers.length > 0 || this.#client.isClosed);
    const reply = answers.shift();
    if (reply?.type === 'error') this.errors.push(reply.text);
    return reply === undefined ? CLOSED : answerOfReply(reply);
  }

  ask(...words: readonly string[]): Answer {
    this.send(words);
    return this.next();
  }

  /**
   * @param words If empty, the command was sent earlier.
   * @param right The expected answer, or a function that derives it from the actual one.
   */
  expect(words: readonly string[], right: Answer | ((reported: Answer) => Answer)): void {
    const reported = words.length === 0 ? this.next() : this.ask(...words);
    const meant = typeof right === 'function' ? right(reported) : right;
    if (!sameAnswer(reported, meant))
      throw new Error(
        `${words.join(' ')} was answered ${describeAnswer(reported)}, and not ${describeAnswer(meant)}`,
      );
  }

  /** @param cause A part of the error's text. */
  expectError(words: readonly string[], cause: string): void {
    const { length } = this.errors;
    const reported = this.ask(...words);
    if (this.errors[length]?.includes(cause) !== true)
      throw new Error(`${words.join(' ')} was answered ${describeAnswer(reported)}, and not with '${cause}'`);
  }
}
