/** A blocking client for trials: each request advances simulated time until its reply arrives. */
import type { Network } from '../../../src/io/network.ts';
import { type Answer, answerOfReply, describeAnswer, sameAnswer } from '../../spec/answer.ts';
import { format } from '../../world/clients/dialect.ts';
import { LineClient } from './line_client.ts';
import type { NodeGroup } from './node_group.ts';

const PATIENCE_MS = 20_000;
const STEP_MS = 2;
export const CLOSED = '!closed';

export class Caller {
  readonly #group: NodeGroup;
  readonly #client: LineClient;

  constructor(group: NodeGroup, network: Network, host: string) {
    this.#group = group;
    this.#client = new LineClient(network, host, '\n');
  }

  send(...commands: readonly (readonly string[])[]): void {
    this.#client.send(commands.map((words) => format(words, 'resp')).join(''));
  }

  /** The next answer, or `CLOSED`. */
  next(): Answer {
    const { answers } = this.#client;
    waitFor(this.#group, 'an answer', () => answers.length > 0 || this.#client.isClosed);
    const reply = answers.shift();
    return reply === undefined ? CLOSED : answerOfReply(reply);
  }

  ask(...words: readonly string[]): Answer {
    this.send(words);
    return this.next();
  }

  /** @param right The expected answer, or a function that derives it from the actual one. */
  expect(words: readonly string[], right: Answer | ((reported: Answer) => Answer)): void {
    const reported = this.ask(...words);
    const meant = typeof right === 'function' ? right(reported) : right;
    if (!sameAnswer(reported, meant))
      throw new Error(
        `${words.join(' ')} was answered ${describeAnswer(reported)}, and not ${describeAnswer(meant)}`,
      );
  }
}

export function waitFor(group: NodeGroup, what: string, isThere: () => boolean): void {
  for (let ms = 0; !isThere(); ms += STEP_MS) {
    if (ms > PATIENCE_MS) throw new Error(`not seen within ${PATIENCE_MS} ms: ${what}`);
    group.advance(STEP_MS);
  }
}

/** Waits until all running nodes follow one leader and have applied its whole log. */
export function settle(group: NodeGroup): void {
  waitFor(group, 'nodes that agree', () => {
    const { leader } = group;
    return (
      leader !== null &&
      group.machines.every(
        ({ isUp, node }) =>
          !isUp ||
          (node?.replica.leader === leader.replica.leader &&
            node.replica.appliedIndex === leader.groupLog.lastIndex),
      )
    );
  });
}
