/**
 * Carries the messages between nodes that belong to no Raft group. `send` and `on` pass single messages. `ask` and `answer`
 * put a question to some peers, and collect their answers until a deadline.
 *
 * What `send` sends arrives at most once, and unless it is urgent, in order with the sender's forwarded batches. It is lost
 * while the link is down.
 * A node ignores the types that it does not know, so a new type needs no peer revision.
 */

import { assert } from '../../base/assert.ts';
import { type Capability, knows } from '../../base/peer_revision.ts';
import type { Clock } from '../../io/clock.ts';
import { decodeNumber } from '../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../raft/message.ts';
import { FIRST_GROUP } from '../options/node_options.ts';
import type { NodeMessage } from './node_messages.ts';
import type { PeerFrame } from './peer_protocol.ts';

type Fields = readonly unknown[];

/** @throws EnvelopeError `FORMAT` for a malformed message, which ends its connection. */
type Receiver = (from: NodeId, message: NodeMessage) => void;

export interface Links {
  linked(): Iterable<NodeId>;
  isUp(peer: NodeId): boolean;
  peerRevisionOf(peer: NodeId): number;
  send(to: NodeId, frame: PeerFrame): boolean;
}

/** A kind of question. It travels as `[question, id, ...fields]`, and its answer as `[answer, id, ...fields]`. */
export interface Query<Answer> {
  readonly question: number;
  readonly answer: number;
  /** @throws EnvelopeError `FORMAT` */
  decode(fields: Fields): Answer;
}

export interface AskOptions<Answer> {
  /** Default: the peers that are up. */
  readonly to?: readonly NodeId[];
  readonly fields?: Fields;
  readonly waitMs: number;
  /** Default: a new one. No open question may have it. A question with the id of one that has ended takes that one's late answers. */
  readonly id?: number;
  /** An answer that fails this test is ignored. */
  readonly accepts?: (fields: Fields) => boolean;
  readonly onAnswer?: (from: NodeId, answer: Answer) => void;
  /** Called once: when all have answered, the time is up, or the node stops. With nobody to ask, that is before `ask` returns. */
  readonly done?: (answers: ReadonlyMap<NodeId, Answer>) => void;
}

/** Drops a question without calling its `done`. Idempotent. */
export type CancelQuestion = () => void;

/** A question that one peer has yet to answer. */
interface Unanswered {
  readonly peer: NodeId;
  readonly message: NodeMessage;
  take(fields: Fields): void;
  end(): void;
}

export class Bus {
  readonly #links: Links;
  readonly #clock: Clock;
  readonly #receivers = new Map<unknown, Receiver>();
  /** By `keyOf`. */
  readonly #unanswered = new Map<string, Unanswered>();
  #nextId: number | null = null;
  #isStopped = false;

  constructor(links: Links, clock: Clock) {
    this.#links = links;
    this.#clock = clock;
  }

  /** The other members, whether they are up or not. */
  get peers(): NodeId[] {
    return [...this.#links.linked()];
  }

  isUp(peer: NodeId): boolean {
    return this.#links.isUp(peer);
  }

  /** False also until the peer has announced its revision on the current link. */
  knows(peer: NodeId, capability: Capability): boolean {
    return knows(this.#links.peerRevisionOf(peer), capability);
  }

  /**
   * Returns false if the message was certainly not sent.
   * @param order `urgent`: it may overtake bulk data, and other messages.
   */
  send(to: NodeId, message: NodeMessage, order: 'in-order' | 'urgent' = 'in-order'): boolean {
    // This is the one kind of frame in which a node ignores unknown content.
    return this.#links.send(to, {
      kind: 'snapshot',
      group: FIRST_GROUP,
      message,
      isUrgent: order === 'urgent',
    });
  }

  on(type: number, receiver: Receiver): void {
    assert(!this.#receivers.has(type), 'a type of message has one receiver', { type });
    this.#receivers.set(type, receiver);
  }

  /** Lets this node answer the query, and ask it. A question is repeated over each new link, so it must be safe to answer twice. */
  answer<Answer>(
    query: Query<Answer>,
    respond: (fields: Fields, reply: (fields: Fields) => void, id: number) => void,
    onLateAnswer?: (answer: Answer) => void,
  ): void {
    this.on(query.question, (from, [, raw, ...fields]) => {
      const id = decodeNumber(raw);
      respond(fields, (answer) => this.send(from, [query.answer, id, ...answer]), id);
    });
    this.on(query.answer, (from, [, id, ...fields]) => {
      const unanswered = this.#unanswered.get(keyOf(query, decodeNumber(id), from));
      if (unanswered === undefined) onLateAnswer?.(query.decode(fields));
      else unanswered.take(fields);
    });
  }

  /** It does not ask this node itself. */
  ask<Answer>(query: Query<Answer>, options: AskOptions<Answer>): CancelQuestion {
    assert(this.#receivers.has(query.answer), 'a node answers the queries that it asks', {
      type: query.question,
    });
    const { to = this.peers.filter((peer) => this.isUp(peer)), fields = [], id = this.#newId() } = options;
    const answers = new Map<NodeId, Answer>();
    if (to.length === 0 || this.#isStopped) {
      options.done?.(answers);
      return () => {};
    }
    let isOpen = true;
    const cancel = (): void => {
      if (isOpen) for (const peer of to) this.#unanswered.delete(keyOf(query, id, peer));
      isOpen = false;
      timer.cancel();
    };
    const end = (): void => {
      if (!isOpen) return;
      cancel();
      options.done?.(answers);
    };
    // At the end of the turn: after a pause of the process, timers fire before the answers are read.
    const timer = this.#clock.after(options.waitMs, () => this.#clock.later(end));
    const message = [query.question, id, ...fields];
    for (const peer of to) {
      const key = keyOf(query, id, peer);
      const take = (answered: Fields): void => {
        if (options.accepts?.(answered) === false) return;
        const answer = query.decode(answered);
        this.#unanswered.delete(key);
        answers.set(peer, answer);
        options.onAnswer?.(peer, answer);
        if (answers.size === to.length) end();
      };
      this.#unanswered.set(key, { peer, message, take, end });
      this.send(peer, message);
    }
    return cancel;
  }

  /** Returns false if the message's type has no receiver. */
  deliver(from: NodeId, message: NodeMessage): boolean {
    const receiver = this.#receivers.get(message[0]);
    receiver?.(from, message);
    return receiver !== undefined;
  }

  onLinkUp(to: NodeId): void {
    for (const { peer, message } of this.#unanswered.values()) if (peer === to) this.send(to, message);
  }

  /** Ends the open questions, and all later ones at once. */
  stop(): void {
    this.#isStopped = true;
    for (const unanswered of this.#unanswered.values()) unanswered.end();
  }

  /** Ids start at the time, so that no answer to an earlier process of this node fits. */
  #newId(): number {
    this.#nextId ??= Math.floor(this.#clock.wallMs());
    return this.#nextId++;
  }
}

function keyOf({ question }: Query<unknown>, id: number, peer: NodeId): string {
  return `${question} ${id} ${peer}`;
}
