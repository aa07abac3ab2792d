/**
 * Pub/sub across the cluster. A node knows only its own subscribers. It puts each question, such as a message, to itself and
 * to every connected peer, and collects their answers. So a subscription needs no announcement, and nothing needs a leader.
 *
 * All of a node's questions take one path to each peer, in order, and none is repeated. A message thus arrives at most once,
 * and after the earlier messages of its connection. Subscribers that may have missed one are closed (`gaps.ts`). A
 * publisher gets an error if a subscriber may have missed its message unawares (`confirmations.ts`).
 */

import { Queue } from '../../../base/queue.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Connection } from '../../../io/network.ts';
import type { Random } from '../../../io/random.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { decodeResult, encodeResult } from '../../../kv/requests/result_codec.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import { failureReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import type { NodeId } from '../../../raft/message.ts';
import { DEFAULT_TIMEOUTS } from '../../options/node_options.ts';
import type { Answer } from '../../peers/peer_acceptor.ts';
import type { PeerFrame, Tally } from '../../peers/peer_protocol.ts';
import type { Peers } from '../../peers/peers.ts';
import { Confirmations, type ConfirmationsOptions } from './confirmations.ts';
import { Delivery, type DeliveryOptions } from './delivery.ts';
import { anchorOf, Gaps } from './gaps.ts';
import { PeerQueue } from './peer_queue.ts';
import { QUESTION_CODEC, type Question } from './question.ts';
import { Subscriptions } from './subscriptions.ts';

/** The longest wait for a peer's answer. A peer that has been silent for this long is not waited for. */
const WAIT_MS = 500;
/** Above this backlog, scripts wait for their messages too, which slows them down. */
export const BACKLOG_BYTES = 1024 * 1024;
/** Stands in for a message that is not delivered, so that the answers keep their order. */
const NOTHING: Question = { type: 'count', scope: 'channel', names: [] };
const LOG_PAUSE_MS = 10_000;
export const UNCONFIRMED = failureReply(
  'unknown',
  'unknown outcome: most nodes have not confirmed the message, so subscribers may have missed it',
);

export interface PubSubOptions extends DeliveryOptions {
  readonly id: NodeId;
  readonly peers: Pick<Peers, 'linked' | 'isUp' | 'peerRevisionOf' | 'send' | 'inboundAtMs'>;
  readonly voters: () => readonly NodeId[];
  readonly isMember: () => boolean;
  readonly random: Random;
  readonly timeouts?: ConfirmationsOptions['timeouts'] | undefined;
  /** Called when a peer's messages arrive for this node's subscribers. */
  readonly onTraffic: () => void;
}

/** Takes the anchor of a message that some node has not confirmed in time. */
type OnLagging = (anchor: Uint8Array) => void;

/** A question whose answers are being collected. */
interface Poll {
  readonly answers: Result[];
  /** The node of each answer. */
  readonly nodes: NodeId[];
  readonly deadlineMs: number;
  isAnsweredHere: boolean;
  peersLeft: number;
  /** Null once it was called. */
  done: ((answers: readonly Result[], nodes: readonly NodeId[]) => void) | null;
}

export class PubSub {
  readonly subscriptions = new Subscriptions();
  readonly delivery: Delivery;
  readonly gaps: Gaps;
  /** Called before the reply to a SUBSCRIBE or PSUBSCRIBE. */
  onSubscribed: (connection: Connection) => void = () => {};
  /** Totals since the node started. A message is dropped once for each peer whose queue was full or abandoned. */
  readonly counts = { published: 0, dropped: 0 };
  readonly #options: PubSubOptions;
  readonly #confirmations: Confirmations;
  readonly #queues = new Map<NodeId, PeerQueue>();
  /** Oldest first. */
  readonly #polls = new Queue<Poll>();
  /** The last frame from each peer. */
  readonly #received = new Map<NodeId, { readonly sender: number; readonly id: number }>();
  /** Tells this process from earlier ones of the node, whose frame ids and message numbers began at 0 too. */
  #senderOrNull: number | null = null;
  #nextId = 0;
  #isSendPlanned = false;
  #timer: Timer | null = null;
  #logAtMs = 0;
  #isStopped = false;

  constructor(options: PubSubOptions) {
    this.#options = options;
    const { id, clock, peers, voters, timeouts = DEFAULT_TIMEOUTS } = options;
    this.#confirmations = new Confirmations({
      id,
      clock,
      voters,
      timeouts,
      isUp: (peer) => peers.isUp(peer),
    });
    const gaps = new Gaps({
      id,
      clock,
      voters,
      peers: () => peers.linked(),
      heardAtMs: (peer) => peers.inboundAtMs(peer),
      askAbout: (node, done) => this.ask({ type: 'last', node }, done),
      onGap: (why) => this.delivery.closeAll(why),
    });
    this.gaps = gaps;
    this.delivery = new Delivery(this.subscriptions, gaps, options);
    this.subscriptions.onFirstSubscriber = () => {
      if (!this.#isStopped) gaps.start();
    };
    this.subscriptions.onNoSubscriber = () => gaps.stop();
  }

  get #sender(): number {
    this.#senderOrNull ??= this.#options.random.below(2 ** 32);
    return this.#senderOrNull;
  }

  /** Peers refuse new connections of a node that was removed, so its messages would reach only some of them. */
  get mayPublish(): boolean {
    return this.#options.isMember();
  }

  get isBacklogged(): boolean {
    if (this.delivery.waitingBytes > BACKLOG_BYTES) return true;
    for (const { waitingBytes } of this.#queues.values()) if (waitingBytes > BACKLOG_BYTES) return true;
    return false;
  }

  /** @param done Takes the number of subscriptions that the message has reached, or `UNCONFIRMED`. */
  publish(message: Message, done: ((reply: Reply) => void) | null, onLagging?: OnLagging): void {
    const number = ++this.counts.published;
    if (message.after !== undefined) this.gaps.onSuccessor(message.after);
    if (done === null) {
      this.ask(message, null);
      return;
    }
    const sinceMs = this.#options.clock.monotonicMs();
    this.ask(message, (answers) => {
      const count = answers.reduce((sum, one) => sum + countOf(one), 0);
      if (onLagging !== undefined && answers.length <= [...this.#options.peers.linked()].length)
        onLagging(utf8(`${this.#sender} ${number}`));
      this.#confirmations.add(number, sinceMs, (verdict) =>
        done(verdict === 'confirmed' ? replyOf(count) : UNCONFIRMED),
      );
    });
  }

  /**
   * Asks each node for its own last message. A dead one is thus left out: it may have sent its last messages to some nodes only,
   * and the others would wait for them in vain.
   */
  askForAnchor(done: (anchor: Uint8Array[]) => void): void {
    const lastOf = (node: NodeId): Question => ({ type: 'last', node });
    this.ask(lastOf(this.#options.id), (answers) => done(anchorOf(answers)), lastOf);
  }

  /**
   * Calls `done` with the answers of the nodes that answered in time. It does so in a later turn, unless the node has stopped.
   * @param variantFor Gives a peer another question of the same type.
   */
  ask(question: Question, done: Poll['done'], variantFor?: (peer: NodeId) => Question): void {
    if (this.#isStopped) {
      done?.([], []);
      return;
    }
    const { id, peers, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const { published } = this.counts;
    if (question.type === 'publish') this.gaps.onMessages(id, this.#sender, published, 1, nowMs);
    const poll: Poll | null = done && {
      answers: [],
      nodes: [],
      deadlineMs: nowMs + WAIT_MS,
      isAnsweredHere: false,
      peersLeft: 0,
      done,
    };
    this.delivery.add(
      question,
      poll && ((answer) => this.#onOwnAnswer(poll, answer)),
      this.#senderOrNull ?? 0,
      published,
    );
    for (const peer of peers.linked()) {
      if (!peers.isUp(peer)) continue;
      const queue = this.#queueOf(peer);
      const waiting = queue.isSilentSince(nowMs - WAIT_MS) ? null : poll;
      const asked = variantFor?.(peer) ?? question;
      if (!queue.add(asked, published, waiting && ((answer) => this.#onPeerAnswer(waiting, peer, answer)))) {
        if (question.type === 'publish') this.#onDropped(peer, 1);
      } else if (waiting !== null) waiting.peersLeft++;
      this.#planSend();
    }
    if (poll === null) return;
    this.#polls.push(poll);
    this.#planExpiry();
  }

  /** @throws EnvelopeError `FORMAT` */
  onQuestions(from: NodeId, frame: PeerFrame & { kind: 'pubsub' }, answer: Answer): void {
    const { sender, id } = frame;
    const questions = frame.questions.map((fields) => QUESTION_CODEC.decode(fields));
    const last = this.#received.get(from);
    // The frame is from a connection that the peer has given up, and later messages have overtaken it.
    if (last?.sender === sender && id <= last.id) return;
    this.#received.set(from, { sender, id });
    const count = questions.reduce((sum, { type }) => sum + Number(type === 'publish'), 0);
    const lostThrough = this.gaps.numberOf(sender);
    this.gaps.onMessages(from, sender, frame.last, count, this.#options.clock.monotonicMs());
    if (this.subscriptions.subscribers > 0) this.#options.onTraffic();
    const answers: unknown[][] = [];
    const onAnswer = (result: Result): void => {
      if (answers.push(encodeResult(result)) === questions.length) answer({ kind: 'tally', id, answers });
    };
    let number = frame.last - count;
    for (const question of questions) {
      if (question.type !== 'publish') this.delivery.add(question, onAnswer, sender);
      // Later messages of its connection may have been delivered since it was given up.
      else if (++number <= lostThrough) this.delivery.add(NOTHING, onAnswer);
      else {
        if (question.after !== undefined) this.gaps.onSuccessor(question.after);
        this.delivery.add(question, onAnswer, sender, number);
      }
    }
  }

  /** @throws EnvelopeError `FORMAT` */
  onTally(from: NodeId, { id, answers }: Tally): void {
    this.#queues
      .get(from)
      ?.onAnswers(id, answers.map(decodeResult), (number) => this.#confirmations.onConfirmed(from, number));
    this.#planSend();
  }

  /** The peer has admitted a new connection. It may have missed messages, and learns that from the first frame. */
  onPeerUp(peer: NodeId): void {
    this.gaps.onPeerUp(peer);
    if (this.counts.published === 0) return;
    this.#queueOf(peer);
    this.#planSend();
  }

  onPeerDown(peer: NodeId): void {
    const queue = this.#queues.get(peer);
    this.#queues.delete(peer);
    const unsent = queue?.abandon() ?? 0;
    if (unsent > 0) this.#onDropped(peer, unsent);
  }

  /** Sends what fits the windows, and ends all waits. */
  stop(): void {
    this.#send();
    this.#isStopped = true;
    this.#timer?.cancel();
    this.gaps.stop();
    this.#confirmations.stop();
    this.delivery.stop();
    for (let poll = this.#polls.shift(); poll !== null; poll = this.#polls.shift()) this.#end(poll);
  }

  #queueOf(peer: NodeId): PeerQueue {
    const queue = this.#queues.get(peer) ?? new PeerQueue();
    this.#queues.set(peer, queue);
    return queue;
  }

  #onOwnAnswer(poll: Poll, answer: Result): void {
    poll.answers.push(answer);
    poll.nodes.push(this.#options.id);
    poll.isAnsweredHere = true;
    if (poll.peersLeft <= 0) this.#end(poll);
  }

  #onPeerAnswer(poll: Poll, peer: NodeId, answer: Result | null): void {
    if (answer !== null) {
      poll.answers.push(answer);
      poll.nodes.push(peer);
    }
    if (--poll.peersLeft <= 0 && poll.isAnsweredHere) this.#end(poll);
  }

  #end(poll: Poll): void {
    const { done } = poll;
    poll.done = null;
    while (this.#polls.first?.done === null) this.#polls.shift();
    done?.(poll.answers, poll.nodes);
  }

  #planExpiry(): void {
    const { clock } = this.#options;
    const poll = this.#polls.first;
    if (this.#timer !== null || poll === null) return;
    // Expire at the end of the turn: after a process pause, timers fire before pending answers are read.
    const delayMs = Math.max(1, poll.deadlineMs - clock.monotonicMs());
    this.#timer = clock.after(delayMs, () => clock.later(this.#expire));
  }

  readonly #expire = (): void => {
    const nowMs = this.#options.clock.monotonicMs();
    for (let poll = this.#polls.first; poll !== null && poll.deadlineMs <= nowMs; poll = this.#polls.first) {
      this.#polls.shift();
      poll.peersLeft = 0;
      if (poll.isAnsweredHere) this.#end(poll);
    }
    this.#timer = null;
    this.#planExpiry();
  };

  #planSend(): void {
    if (!this.#isSendPlanned) this.#options.clock.later(this.#send);
    this.#isSendPlanned = true;
  }

  readonly #send = (): void => {
    const { peers, clock } = this.#options;
    this.#isSendPlanned = false;
    if (this.#isStopped) return;
    for (const [peer, queue] of this.#queues) {
      queue.announce(this.counts.published);
      for (;;) {
        const id = this.#nextId++;
        const frame = queue.takeFrame(id, clock.monotonicMs());
        if (frame === null) break;
        const questions = frame.questions.map((one) => QUESTION_CODEC.encode(one));
        peers.send(peer, { kind: 'pubsub', sender: this.#sender, id, questions, last: frame.last });
      }
    }
  };

  #onDropped(peer: NodeId, messages: number): void {
    const { clock, logger } = this.#options;
    this.counts.dropped += messages;
    if (clock.monotonicMs() < this.#logAtMs) return;
    this.#logAtMs = clock.monotonicMs() + LOG_PAUSE_MS;
    logger.log('warn', 'messages-dropped', { peer, dropped: this.counts.dropped });
  }
}
