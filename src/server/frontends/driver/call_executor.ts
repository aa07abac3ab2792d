/**
 * Executes the calls of one driver connection: checks the user's rights, puts a write into its lane, and answers each call
 * exactly once. `call_queues.ts` routes the requests.
 */

import { Queue } from '../../../base/queue.ts';
import { witness } from '../../../base/witness.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { Evaluated, OnceWrite, Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { InLane } from '../../../kv/shard/lane_writes.ts';
import { type Message, takeMessages } from '../../../kv/transactions/messages.ts';
import type { Ask, FoundCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { ErrorCode, type Once as WireOnce } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Clients } from '../../clients/clients.ts';
import { isStaleRead } from '../../cluster/routing/router_job.ts';
import { countError } from '../../connection/command_statistics.ts';
import type { Dispatch } from '../../features/running_features.ts';
import { type Body, type Call, errorBody } from '../calls/call.ts';
import {
  errorOfCall,
  isRepeatable,
  NOT_REPEATABLE,
  type Problem,
  problemOfReply,
  problemOfResult,
} from '../calls/errors.ts';
import { hasLane, inLane, NO_SESSION, SessionClaims } from '../calls/session_claims.ts';
import { UntilCutOff } from '../calls/until_cut_off.ts';
import { type Conversation, isRequest, type OpenConversation } from '../conversation/conversation.ts';
import { type MessageSink, NOT_A_MEMBER } from '../conversation/publisher.ts';
import { CallQueues, type QueueListener, type Routed } from './call_queues.ts';
import { type CallWaitParts, CallWaits } from './call_waits.ts';
import { wireValueOf } from './responses.ts';

const LATE: Problem = { code: ErrorCode.TIMEOUT, message: 'the time was up before the request started' };
const CUT_OFF: Problem = { code: ErrorCode.UNAVAILABLE, message: 'no leader' };
const RIGHTS_CHANGED: Problem = {
  code: ErrorCode.UNAVAILABLE,
  message: 'the user was changed while the request waited',
};
const COUNTED_AS = new Map<ErrorCode, Parameters<typeof countError>[1]>([
  [ErrorCode.UNAVAILABLE, 'unavailable'],
  [ErrorCode.TIMEOUT, 'unavailable'],
  [ErrorCode.OVERLOADED, 'overloaded'],
  [ErrorCode.UNKNOWN_OUTCOME, 'unknown'],
  [ErrorCode.CORRUPTION, 'corruption'],
  [ErrorCode.INTERNAL, 'internal'],
]);

/** What the shared handlers read of a connection's parser. */
export interface DriverInput {
  bucket: string;
  used: readonly FoundCommand[];
  readonly unreadBytes: number;
}

export type Outlet = Pick<QueueListener, 'hasRoom' | 'wake'>;

export interface ExecutorParts extends CallWaitParts {
  readonly clients: Clients;
  readonly features: Dispatch;
  readonly pubsub: MessageSink;
  readonly openConversation: OpenConversation;
}

export class CallExecutor implements QueueListener {
  readonly #client: ClientState<DriverInput>;
  readonly #parts: ExecutorParts;
  readonly #outlet: Outlet;
  readonly #conversation: Conversation;
  readonly #queues: CallQueues;
  /** Calls that wait until this node has confirmed its copy of the users, or of the functions. */
  #unconfirmed: Call[] = [];
  #isConfirming = false;
  /** Tasks run one at a time, as on other connections. */
  readonly #tasks = new Queue<Call>();
  #isTaskRunning = false;
  #backloggedMessages = 0;
  readonly claims: SessionClaims;
  readonly waits: CallWaits;

  constructor(client: ClientState<DriverInput>, parts: ExecutorParts, outlet: Outlet) {
    this.#client = client;
    this.#parts = parts;
    this.#outlet = outlet;
    this.#conversation = parts.openConversation(client);
    this.#queues = new CallQueues(parts.shards, this);
    this.waits = new CallWaits(client, parts);
    this.claims = new SessionClaims(client, parts.shards, () => this.wake());
  }

  get hasRoom(): boolean {
    return this.#outlet.hasRoom && this.#backloggedMessages === 0;
  }

  wake(): void {
    this.#outlet.wake();
  }

  /** The call may be answered before this returns. Otherwise it starts at the next `pump`. */
  submit(call: Call): void {
    const { command, used } = call.meaning;
    this.#client.parser.used = used;
    if (command.verb !== 'fcall' && this.#conversation.hasFreshUsersFor(command)) this.#admit(call);
    else if (this.#parts.shards.isCutOff) this.#fail(call, CUT_OFF);
    else this.#unconfirmed.push(call);
  }

  pump(): void {
    this.claims.onTurnEnd();
    if (this.#unconfirmed.length > 0 && !this.#isConfirming) this.#confirmUsers();
    if (this.#tasks.size > 0 && !this.#isTaskRunning && this.hasRoom) this.#runTask();
    this.#queues.pump();
  }

  mayStart(call: Call, nowMs: number): boolean {
    const problem =
      nowMs >= call.deadlineMs ? LATE : call.rights === this.#client.rights ? null : RIGHTS_CHANGED;
    if (problem !== null) this.#fail(call, problem);
    return problem === null;
  }

  onResults(calls: readonly Routed[], given: readonly Result[]): void {
    const { clock, clients, features } = this.#parts;
    const { memory, statistics } = clients;
    const client = this.#client;
    const nowMs = clock.monotonicMs();
    const results = memory.isFull
      ? memory.refuseLongReads(
          calls.map(({ request }) => request),
          given,
          client.connection,
        )
      : given;
    for (let at = 0; at < results.length; at++) {
      const call = calls[at];
      const { request, rights } = call;
      const result = takeMessages(request, results[at], this.#publisherFor(request));
      features.events.result(request, result);
      if (rights !== client.rights && !isWrite(request)) this.#fail(call, RIGHTS_CHANGED);
      else if (result.type !== 'error' && result.type !== 'script-error')
        this.#finish(call, this.#bodyOf(call, result), nowMs);
      else {
        this.claims.onError(request, result);
        // The conversation logs what a script was denied.
        if (result.type === 'script-error') this.#bodyOf(call, result);
        this.#fail(call, problemOfResult(result, request));
      }
    }
    const [{ arrivedAtMs, meaning, request }] = calls;
    const { name } = statistics.of(meaning.used[0]);
    features.events.batch(client, { name, request, commands: results.length, ms: nowMs - arrivedAtMs });
  }

  /** A script in a lane may be repeated at another node. Its messages get ids, so that nodes drop the copies. */
  #publisherFor(request: Request): (message: Message) => void {
    if (request.type !== 'script' || request.once === undefined) return this.#publish;
    const { session, number } = request.once;
    let count = 0;
    return (message) => this.#publish({ id: `${session} ${number} ${count++}`, ...message });
  }

  /** Publishes a script's message. While messages pile up, the connection starts no more requests. */
  readonly #publish = (message: Message): void => {
    const { pubsub } = this.#parts;
    const waits = pubsub.isBacklogged;
    if (waits) this.#backloggedMessages++;
    pubsub.publish(message, waits ? this.#onPublished : null);
  };

  readonly #onPublished = (): void => {
    if (--this.#backloggedMessages === 0) this.wake();
  };

  #confirmUsers(): void {
    const calls = this.#unconfirmed;
    this.#unconfirmed = [];
    this.#isConfirming = true;
    const what = calls.some(({ meaning }) => meaning.command.verb === 'fcall') ? 'functions' : 'users';
    const onConfirmed = (result: Result): void => {
      // Continue later, so that the calls do not re-enter the router or the replica.
      this.#parts.clock.later(() => {
        this.#isConfirming = false;
        for (const call of calls)
          if (result.type === 'error') this.#fail(call, problemOfResult(result, null));
          else this.#admit(call);
        this.wake();
      });
    };
    // Calls that have waited behind an earlier confirmation do not wait for a leader anew.
    const requester = { waitingSinceMs: calls[0].arrivedAtMs, hasGivenUp: false };
    this.#conversation.confirm(what, onConfirmed, new UntilCutOff(requester, this.#parts.shards));
  }

  #admit(call: Call): void {
    const client = this.#client;
    const { command, used, substitute } = call.meaning;
    client.parser.used = used;
    call.rights = client.rights;
    const allowed = this.#conversation.take(command);
    const taken = substitute !== undefined && isRequest(allowed) ? substitute : allowed;
    // A driver follows its own map, even after CLUSTER SLOTS.
    client.followsMoved = false;
    const { once } = call;
    if (once !== undefined && taken !== null) witness?.onCall(client, Number(once.number), taken);
    if (taken !== null && !isRequest(taken)) this.#reply(call, taken);
    else if (taken !== null && this.#parts.shards.isCutOff && !isStaleRead(taken)) this.#fail(call, CUT_OFF);
    else if (taken !== null && command.verb === 'ask' && command.waitMs > 0)
      this.#admitWait(call, command, taken);
    else if (taken !== null && once !== undefined && hasLane(taken)) this.#admitOnce(call, once, taken);
    else if (once?.repeated === true && !isRepeatable(command)) this.#fail(call, NOT_REPEATABLE);
    else if (command.verb === 'publish' && !this.#parts.pubsub.mayPublish) this.#reply(call, NOT_A_MEMBER);
    else if (command.verb === 'publish')
      this.#parts.pubsub.publish(command.message, (reply) => {
        this.#reply(call, reply);
        this.wake();
      });
    else if (taken === null) this.#tasks.push(call);
    else this.#route(call, taken);
  }

  #admitOnce(call: Call, once: WireOnce, write: OnceWrite | Evaluated): void {
    this.claims.claim(once, (answer) => {
      if (!('code' in answer)) this.#route(call, inLane(write, answer, once));
      else this.#refuseLane(call, answer);
    });
  }

  #refuseLane(call: Call, problem: Problem): void {
    // Every client begins like this, so it does not count as an error.
    if (problem === NO_SESSION) call.done(call, errorBody(errorOfCall(call, problem)));
    else this.#fail(call, problem);
  }

  #admitWait(call: Call, command: Ask, request: Request): void {
    const start = (place: InLane | null, sent: Request): void => {
      const routed = Object.assign(call, { request: sent });
      this.waits.start(call, { command, request, place }, (result) => {
        // The time spent waiting is no latency.
        if (result.type !== 'error') this.#finish(call, this.#bodyOf(routed, result), call.arrivedAtMs);
        else {
          this.claims.onError(sent, result);
          this.#fail(call, problemOfResult(result, sent));
        }
        this.wake();
      });
    };
    const { once } = call;
    if (once === undefined || !hasLane(request)) start(null, request);
    else
      this.claims.claim(once, (answer) =>
        'code' in answer ? this.#refuseLane(call, answer) : start(answer, inLane(request, answer, once)),
      );
  }

  #route(call: Call, request: Request): void {
    this.#queues.add(Object.assign(call, { request }));
  }

  #runTask(): void {
    const call = this.#tasks.shift();
    const command = call?.meaning.command;
    if (call === null || command?.verb !== 'task') return;
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.mayStart(call, nowMs)) {
      this.#isTaskRunning = true;
      this.#client.wait.onProgress(nowMs);
      const done = (reply: Reply): void => {
        this.#isTaskRunning = false;
        this.#reply(call, reply);
        this.wake();
      };
      const { task } = call.meaning;
      if (task === undefined) this.#parts.features.runTask(command.name, command.args, this.#client, done);
      else task(command.args, done);
    }
    this.wake();
  }

  #bodyOf({ meaning: { command, respond }, request }: Routed, result: Result): Body {
    const { counts } = this.#parts.clients;
    if (request.type === 'get-revision' && respond !== null)
      counts[result.type === 'list' ? 'hits' : 'misses']++;
    if (respond !== null) return respond(result);
    // The text dialect's cursors hold the whole key, so a SCAN may continue at any node.
    const dialect = command.verb === 'ask' && command.form === 'page' ? 'text' : 'resp';
    return {
      case: 'reply',
      value: wireValueOf(this.#conversation.replyTo(dialect, command, request, result)),
    };
  }

  #reply(call: Call, reply: Reply): void {
    if (reply.type === 'error') this.#fail(call, problemOfReply(reply));
    else this.#finish(call, { case: 'reply', value: wireValueOf(reply) }, this.#parts.clock.monotonicMs());
  }

  #fail(call: Call, problem: Problem): void {
    const { statistics, counts } = this.#parts.clients;
    if (!call.isCancelled) {
      countError(statistics.of(call.meaning.used[0]), COUNTED_AS.get(problem.code));
      counts.errors++;
    }
    this.#finish(call, errorBody(errorOfCall(call, problem)), this.#parts.clock.monotonicMs());
  }

  #finish(call: Call, body: Body, nowMs: number): void {
    const { statistics, counts } = this.#parts.clients;
    statistics.of(call.meaning.used[0]).durations.add(nowMs - call.arrivedAtMs);
    counts.commands++;
    call.done(call, body);
  }
}
