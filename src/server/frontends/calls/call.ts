/**
 * A **call** is what a frontend makes of its input: commands that take effect in their order, and are answered together. It is a
 * RESP connection's commands that have gathered, a driver's request, or a proxy's relay. `executor.ts` runs all of them alike. A
 * subclass says only how its protocol differs, above all how results become a response.
 */

import type { Rights } from '../../../access/rights.ts';
import { containDefect } from '../../../base/defects.ts';
import { DEFECT, DEFECT_AFTER_WRITE, defectResult } from '../../../kv/requests/defect.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import { type Dialect, plainAnswer } from '../../../protocol/answer.ts';
import type { ClientCommand, FoundCommand, TaskCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { ReplyStyle } from '../../../protocol/styled_reply.ts';
import type { Once } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Done, Requester } from '../../cluster/routing/router_job.ts';
import { type Conversation, isRequest } from '../conversation/conversation.ts';
import type { Problem } from './errors.ts';

/** The memory that one command of a call takes, not counting its keys and values. */
export const SLOT_BYTES = 400;
/** Never changed. */
export const NONE: never[] = [];

/** One command of a call. It has a request for the group, or its reply; a task or a PUBLISH has neither until it has run. */
export interface Slot extends ReplyStyle {
  readonly command: ClientCommand;
  /** The rows of the command table whose rights it needs. The first names it in statistics. */
  readonly used: readonly FoundCommand[];
  readonly dialect: Dialect;
  readonly request: Request | null;
  reply: Reply | null;
}

/** The sender of a call that it repeats until it has an answer. */
export interface Retrier {
  /** The call's identity, by which a repeat is recognized. A call that only reads has none. */
  readonly once: Once | undefined;
  /** The sender gives up at this time, and its `Cancel` may never arrive. */
  readonly deadlineMs: number;
  /** Whether a repeat of a call without a lane does no harm. */
  readonly isRepeatable: boolean;
  /** Answers the whole call with an error. */
  refuse(problem: Problem): void;
}

export abstract class Call {
  readonly conversation: Conversation;
  /** Routes the requests and stands in line for them, one call at a time. */
  client: ClientState;
  /** In the order of the replies. */
  slots: Slot[] = NONE;
  /** The requests for the group, in order: those of the slots, or one that combines them. */
  requests: Request[] = NONE;
  /** The position of its task among the slots, or -1. */
  taskAt = -1;
  /** How long its only request waits for an answer other than null. */
  waitMs = 0;
  /** It has a PUBLISH, an EXEC or a script. */
  mayPublish = false;
  /** The user's rights when the commands were checked. */
  rights: Rights | null = null;
  /** Its latency counts from this time. */
  startedAtMs = 0;
  /** The leader was asked for the users, or has confirmed the functions, since its commands arrived. */
  hasUsers = false;
  hasFunctions = false;
  /** The last command that has waited for a feature. None waits twice. */
  fetchedFor: ClientCommand | null = null;
  /** If set, PUBLISH gets this reply and publishes nothing. It lasts until a leader is reached, or the pipeline ends. */
  withheld: Reply | null = null;
  /** If set, a blocking command gets this result instead of waiting. */
  ending: Result | null = null;

  constructor(conversation: Conversation) {
    this.conversation = conversation;
    this.client = conversation.client;
  }

  /** Null for a client that sends each command once. */
  abstract readonly retrier: Retrier | null;
  abstract readonly requester: Requester;

  /** Sends the requests. `done` gets the results of a non-empty prefix. */
  abstract route(done: Done): void;

  /** Encodes and sends the replies to the commands before the first request that has no result. */
  abstract answer(results: readonly Result[]): void;

  /** Adds the command that was parsed last. @param taken What `Conversation.take` has made of it. */
  add(command: ClientCommand, taken: Request | Reply | null): Slot {
    const { protocol, usesCodes, parser, rights } = this.client;
    const request = isRequest(taken) ? taken : null;
    const reply = request === null ? (taken as Reply | null) : null;
    const slot = { command, used: parser.used, dialect: parser.dialect, protocol, usesCodes, request, reply };
    this.rights = rights;
    this.slots = appended(this.slots, slot);
    if (request !== null) {
      this.requests = appended(this.requests, request);
      this.mayPublish ||= command.verb === 'exec' || request.type === 'script';
      if (command.verb === 'ask') this.waitMs ||= command.waitMs;
    } else if (reply === null && command.verb === 'task') this.taskAt = this.slots.length - 1;
    else this.mayPublish ||= reply === null;
    return slot;
  }

  /** Sees the results before anything is published. Returns those of the slots, or null if it has dealt with them. */
  review(results: readonly Result[]): readonly Result[] | null {
    return results;
  }

  runTask(
    { name, args, isRepeatable }: TaskCommand,
    client: ClientState,
    done: (reply: Reply) => void,
  ): void {
    let isDone = false;
    // A task that has failed may have begun work that still answers.
    const end = (reply: Reply): void => {
      if (isDone) return;
      isDone = true;
      done(reply);
    };
    try {
      this.conversation.parts.features.runTask(name, args, client, end);
    } catch (error) {
      end(plainAnswer(defectResult(error, 'command', isRepeatable ? DEFECT : DEFECT_AFTER_WRITE)));
    }
  }

  /**
   * Takes a defect that was thrown while its results became a response. Results arrive inside the replica, which must not see that.
   * @throws the error, if it cannot be contained.
   */
  onDefect(thrown: unknown): void {
    if (!containDefect(thrown, 'reply')) throw thrown;
    this.abort();
  }

  /** Ends the call after a defect. A client that matches replies by their order can only lose its connection. */
  protected abort(): void {
    this.conversation.parts.clients.sessions.get(this.conversation.client)?.evict();
  }

  /** False at a node that is no member of the cluster. */
  get reachesSubscribers(): boolean {
    return this.conversation.parts.pubsub.mayPublish;
  }

  /** Whether a script's reply waits for its messages. It does if they pile up. */
  get awaitsMessages(): boolean {
    return this.conversation.parts.pubsub.isBacklogged;
  }

  publish(message: Message, done: ((reply: Reply) => void) | null): void {
    this.conversation.parts.pubsub.publish(message, done);
  }

  /** Whether a feed answers now, although it has no change. */
  get endsFeed(): boolean {
    return this.ending !== null;
  }

  /** Ends the wait of a blocking command, also one that has not begun. */
  endWait(ending: Result): void {
    this.ending ??= ending;
    if (this.waitMs > 0) this.conversation.parts.waits.blocked.release(this.client, ending);
  }
}

/** Most calls have one command, and a push to an empty array would make room for 17. */
function appended<Item>(items: Item[], item: Item): Item[] {
  if (items.length === 0) return [item];
  items.push(item);
  return items;
}
