/**
 * Lets the console of one node ask all nodes about themselves, over the links between them. The others need no admin port.
 *
 * A question names one of a few read-only topics, and the caller's credentials: the hash that its password has matched, and the name
 * in its certificate. Each node checks them again, since the asking node's users may be outdated. The answer is JSON.
 */

import { toError } from '../../../base/errors.ts';
import { decodeText } from '../../../kv/requests/field_codecs.ts';
import { shownIdOf } from '../../cluster/standby/members.ts';
import type { Node } from '../../node/node.ts';
import type { Bus, Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';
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

const MessageType = messageTypes({ ConsoleQuestion: 80, ConsoleAnswer: 81 });
const ABOUT_ITSELF: Query<string> = {
  question: MessageType.ConsoleQuestion,
  answer: MessageType.ConsoleAnswer,
  decode: ([json]) => decodeText(json),
};

export class NodeQuestions {
  readonly #node: Node;
  readonly #bus: Bus;

  constructor(node: Node) {
    this.#node = node;
    this.#bus = node.internals.peers.bus;
    this.#bus.answer(ABOUT_ITSELF, ([topic, credentials], reply) => {
      void this.#answer(decodeText(topic), decodeText(credentials)).then((outcome) => {
        if (!node.isStopped) reply([JSON.stringify(outcome)]);
      });
    });
  }

  /** One answer for each member. On a standby only this node answers. Never rejects. @param caller Ignored by the topics that run no command. */
  askAll<Asked extends Topic>(
    topic: Asked,
    caller: Credentials = ANONYMOUS,
  ): Promise<NodeAnswer<Answers[Asked]>[]> {
    const credentials = JSON.stringify({ login: caller.login, certified: caller.certified });
    const self = shownIdOf(this.#node.internals.shards);
    const members = this.#node.standby === null ? this.#node.replica.raft.configuration.members : [];
    const ids = [...new Set([self, ...members.map(({ id }) => id)])].sort((a, b) => a - b);
    return Promise.all(
      ids.map(async (id): Promise<NodeAnswer<Answers[Asked]>> => {
        if (id !== self && !this.#bus.isUp(id)) return { id, state: 'down', why: 'it is unreachable' };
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
    const answers = await new Promise<ReadonlyMap<number, string>>((done) => {
      this.#bus.ask(ABOUT_ITSELF, { to: [to], fields: [topic, credentials], waitMs: WAIT_MS, done });
    });
    try {
      return JSON.parse(answers.get(to) ?? 'null') as Outcome | null;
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
}
