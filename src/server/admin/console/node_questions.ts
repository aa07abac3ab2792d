/**
 * Lets the console of one node ask all nodes about themselves, over the links between them. The others need no admin port.
 *
 * A question names one of a few read-only topics, and the caller's credentials: the hash that its password has matched, and the name
 * in its certificate. Each node checks them again, since the asking node's users may be outdated. The answer is JSON. Both travel in
 * `snapshot` frames, whose unknown types an earlier version ignores: such a node stays silent.
 */
import { toError } from '../../../base/errors.ts';
import { decodeNumber, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { Node } from '../../node/node.ts';
import { FIRST_GROUP } from '../../options/node_options.ts';
import { NodeMessage } from '../../peers/node_messages.ts';
import type { Credentials } from '../caller.ts';
import type { Answers, Topic } from './node_answers.ts';

const WAIT_MS = 2000;
const ANONYMOUS: Credentials = { login: null, certified: null };

export type NodeAnswer<Value> = { readonly id: number } & (
  | { readonly state: 'up'; readonly value: Value }
  | { readonly state: 'down' | 'silent' | 'refused'; readonly why: string }
);

/** As it travels. */
type Outcome = { readonly value: unknown } | { readonly why: string };

export class NodeQuestions {
  readonly #node: Node;
  /** By node and number of the question. */
  readonly #waiting = new Map<string, (json: string) => void>();
  /** Starts at the time, so that no answer to a question of an earlier process fits. */
  #nextNumber = Date.now();

  constructor(node: Node) {
    this.#node = node;
    node.internals.door.onConsoleMessage = (from, message) => this.#onMessage(from, message);
  }

  /** One answer for each member. Never rejects. @param caller Ignored by the topics that run no command. */
  askAll<Asked extends Topic>(
    topic: Asked,
    caller: Credentials = ANONYMOUS,
  ): Promise<NodeAnswer<Answers[Asked]>[]> {
    const credentials = JSON.stringify({ login: caller.login, certified: caller.certified });
    const { id: self, configuration } = this.#node.replica.raft;
    const ids = [...new Set([self, ...configuration.members.map(({ id }) => id)])].sort((a, b) => a - b);
    return Promise.all(
      ids.map(async (id): Promise<NodeAnswer<Answers[Asked]>> => {
        if (id !== self && !this.#node.internals.peers.isUp(id))
          return { id, state: 'down', why: 'it is unreachable' };
        const outcome = await (id === self
          ? this.#answer(topic, credentials)
          : this.#ask(id, topic, credentials));
        if (outcome === null) return { id, state: 'silent', why: 'it does not answer' };
        if ('why' in outcome) return { id, state: 'refused', why: outcome.why };
        return { id, state: 'up', value: outcome.value as Answers[Asked] };
      }),
    );
  }

  async #ask(to: number, topic: Topic, credentials: string): Promise<Outcome | null> {
    const number = this.#nextNumber++;
    const key = `${to} ${number}`;
    let timer: NodeJS.Timeout | undefined;
    const json = await new Promise<string>((resolve) => {
      this.#waiting.set(key, resolve);
      // After a pause of this process, the answer may be waiting in the socket.
      timer = setTimeout(() => setImmediate(resolve, 'null'), WAIT_MS).unref();
      this.#send(to, [NodeMessage.ConsoleQuestion, number, topic, credentials]);
    });
    clearTimeout(timer);
    this.#waiting.delete(key);
    try {
      return JSON.parse(json) as Outcome | null;
    } catch {
      return null;
    }
  }

  async #answer(topic: string, credentials: string): Promise<Outcome> {
    try {
      // Loaded late, since most nodes are never asked.
      const { answer } = await import('./node_answers.ts');
      return { value: await answer(this.#node, topic, JSON.parse(credentials)) };
    } catch (error) {
      return { why: toError(error).message };
    }
  }

  /** @throws EnvelopeError `FORMAT` */
  #onMessage(from: number, [type, number, text, credentials]: readonly unknown[]): void {
    if (type === NodeMessage.ConsoleAnswer)
      this.#waiting.get(`${from} ${decodeNumber(number)}`)?.(decodeText(text));
    else if (type === NodeMessage.ConsoleQuestion) {
      const head = [NodeMessage.ConsoleAnswer, decodeNumber(number)];
      void this.#answer(decodeText(text), decodeText(credentials)).then((outcome) =>
        this.#send(from, [...head, JSON.stringify(outcome)]),
      );
    }
  }

  #send(to: number, message: readonly unknown[]): void {
    const node = this.#node;
    if (!node.isStopped) node.internals.peers.send(to, { kind: 'snapshot', group: FIRST_GROUP, message });
  }
}
