/**
 * One client connection: parses commands, has them carried out in order, answers in order. `front/conversation.ts` says
 * what each of them means.
 *
 * What a client has sent goes on in runs: consecutive writes, or reads of the same terms, travel together; anything else goes
 * alone. One run is under way at a time, and what comes meanwhile makes the next one. So a client always reads its own earlier
 * writes, and its writes take effect in the order in which it sent them.
 *
 * Memory is bounded: by the size of a run, by what a client may leave unread, and for all clients by `front/client_memory.ts`.
 */

import type { Rights } from '../access/rights.ts';
import { toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { joinInSlab } from '../codec/slab.ts';
import type { Connection, ConnectionHandler } from '../io/network.ts';
import {
  bytesOfFields,
  isLongRead,
  isWrite,
  type ReadTerms,
  type Request,
  sameTerms,
} from '../kv/request.ts';
import { errorResult, type Result } from '../kv/result.ts';
import { answerBytes, isUnavailable } from '../kv/run.ts';
import { type Dialect, plainAnswer } from '../protocol/answer.ts';
import { fatal } from '../protocol/arguments.ts';
import { ClientParser } from '../protocol/client_parser.ts';
import type { ClientCommand } from '../protocol/command.ts';
import { failureReply, type Reply, withCodes, withRedisCodes } from '../protocol/reply.ts';
import { type Protocol, writeReply } from '../protocol/reply_writer.ts';
import { answersValues, bytesOfCommand, bytesOfRequest, type Kind, kindOf } from './command_kind.ts';
import { ALLOWANCE_BYTES, type Holder, MEMORY_FULL } from './front/client_memory.ts';
import { ClientState } from './front/client_state.ts';
import { type CommandCounts, countError } from './front/command_statistics.ts';
import { Conversation, isRequest } from './front/conversation.ts';
import { waitForFeed } from './front/feed_wait.ts';
import type { FrontDoor } from './front/front_door.ts';
import { TASKS } from './front/handlers.ts';
import { isFailure, LeaderWait } from './front/leader_wait.ts';
import { DEFAULT_TIMEOUTS } from './node_options.ts';
import type { Pause } from './router.ts';
import { STRANGER_BYTES_MAX } from './security.ts';

const MIB = 1024 * 1024;
/** Commands of a run, and bytes of them: one alone may have more. */
const RUN_COMMANDS_MAX = 1024;
const RUN_BYTES_MAX = MIB;
/** Vector scans of a run: they run one after another, and no answer leaves before the last. */
const RUN_SCANS_MAX = 16;
/** Of answers that a client may leave unread before its next commands are looked at. */
const UNREAD_BYTES_MAX = 16 * MIB;
/** Of commands that come while a run is under way: more are not read from the connection. */
const WAITING_BYTES_MAX = 64 * 1024;
/** Of the answers to writes of one run, if each is as long as those lately; and what is expected of the first ones. */
const WRITE_ANSWER_BYTES = 16 * MIB;
const FIRST_ANSWER_BYTES = 4 * MIB;
/** Caps a run at 128 writes that answer with values: long answers may follow short ones. */
const ANSWER_BYTES_MIN = WRITE_ANSWER_BYTES / 128;

/** The answer to a task that is not begun any more. */
const STOPPING = failureReply('unavailable', 'the node is stopping');
/** The answer to one that was begun. */
const NOT_WAITED_FOR = failureReply('unknown', 'unknown outcome: the node stops before this is done');

const RIGHTS_CHANGED = errorResult('unavailable', 'the user was changed during the read: ask again');
const STRANGER_COMMANDS_MAX = 64;
const TOO_LONG = fatal(
  `more than ${STRANGER_BYTES_MAX} bytes or ${STRANGER_COMMANDS_MAX} commands before AUTH`,
);

const NO_MEMORY = { verb: 'invalid', message: MEMORY_FULL, code: 'overloaded', fatal: false } as const;
const NO_MEMORY_TO_ANSWER = errorResult('overloaded', MEMORY_FULL);
/** Memory of a command of the run, beside its keys and values. */
const SLOT_BYTES = 400;

/** A command of the run at hand, in the order of the answers. */
interface Slot {
  readonly command: ClientCommand;
  readonly dialect: Dialect;
  readonly protocol: Protocol;
  readonly saysCodes: boolean;
  readonly counts: CommandCounts;
  /** What the group is asked; its answer comes later. */
  readonly request: Request | null;
  readonly reply: Reply | null;
}

export class Session implements ConnectionHandler, Holder {
  countedBytes = 0;
  readonly #connection: Connection;
  readonly #door: FrontDoor;
  readonly #client: ClientState;
  readonly #conversation: Conversation;
  readonly #parser: ClientParser;
  /** The run at hand: its commands, and what the group is asked for them. */
  #slots: Slot[] = [];
  #requests: Request[] = [];
  #kind: Kind = 'local';
  #terms: ReadTerms | undefined;
  #bytes = 0;
  /** Writes among them that answer with values. */
  #valueWrites = 0;
  /** What is expected of the answer to one of those. */
  #answerBytes = FIRST_ANSWER_BYTES;
  #scans = 0;
  /** The run is under way. */
  #isAsking = false;
  #isProceeding = false;
  /** A full run was answered at once, such as commands after MULTI. The next one waits for a later turn. */
  #isYielding = false;
  /** The next command, which does not travel with those before it. */
  #blocked: ClientCommand | null = null;
  /** The rights that the run was checked against. */
  #rights: Rights | null = null;
  /** The leader's answer, when it was asked for the users before this run. */
  #confirmation: Result | null = null;
  /** Received while it had no user. */
  #strangerBytes = 0;
  #strangerCommands = 0;
  /** A task is under way, not a request. */
  #isInTask = false;
  #isLeaving = false;
  /** A feed without changes is read again then. */
  #feedPause: Pause | null = null;
  #paused = false;
  /** The connection has given up its buffers. */
  #isGone = false;
  #drainedAtMs = 0;
  /** When the run at hand could begin; known without another look at the clock. */
  #gatheredAtMs = 0;
  /** The client has finished sending; what it has sent is still carried out. */
  #inputEnded = false;
  #ending: 'no' | 'after-answers' | 'closed' = 'no';
  #answeredAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, door: FrontDoor) {
    this.#connection = connection;
    this.#door = door;
    this.#parser = new ClientParser(door.limits, door.commands);
    this.#client = new ClientState(
      ++door.counts.clients,
      connection,
      this.#parser,
      new LeaderWait(door.clock, (door.node.options.timeouts ?? DEFAULT_TIMEOUTS).noLeaderMs),
      door.node.first,
      door.clock.monotonicMs(),
    );
    this.#client.review(door.users);
    this.#conversation = new Conversation(this.#client, door);
    door.clients.set(this.#client, this);
  }

  get isStranger(): boolean {
    return this.#client.rights === null;
  }

  get heldBytes(): number {
    if (this.#isGone) return 0;
    const blocked = this.#blocked === null ? 0 : bytesOfCommand(this.#blocked);
    return (
      this.#commandBytes +
      blocked +
      this.#parser.heldBytes +
      this.#conversation.heldBytes +
      this.#connection.bufferedBytes
    );
  }

  isIdleSince(ms: number): boolean {
    return !this.#isAsking && this.#activeAtMs < ms;
  }

  get #activeAtMs(): number {
    return Math.max(this.#client.heardAtMs, this.#answeredAtMs, this.#drainedAtMs);
  }

  evict(): void {
    this.#ending = 'closed';
    this.#isGone = true;
    this.#client.wait.onGone();
    this.#parser.abandon();
    this.#connection.destroy();
  }

  /** Takes no more commands, and closes when the run at hand is answered. */
  end(): void {
    if (this.#ending !== 'no') return;
    this.#ending = 'after-answers';
    if (this.#hasUnread) this.#close();
    else this.#door.clock.later(this.#proceedTask);
  }

  /**
   * Its client has asked something or been answered in the last `busyMs` before `sinceMs`, or been answered since, and has
   * asked nothing since: it may be about to ask again.
   */
  isExpected(sinceMs: number, busyMs: number): boolean {
    if (this.#ending !== 'no' || this.#client.heardAtMs >= sinceMs) return false;
    return Math.max(this.#client.heardAtMs, this.#answeredAtMs) >= sinceMs - busyMs;
  }

  /** The node stops, and its routers have: what has come is answered, by a refusal at least, and then the connection ends. */
  leave(): void {
    this.#inputEnded = true;
    this.#isLeaving = true;
    if (this.#isInTask) this.#onTaskDone(NOT_WAITED_FOR);
    this.#proceed();
    if (this.#hasClosed) return;
    this.#ending = 'closed';
    this.#connection.close();
  }

  onData(bytes: Uint8Array): void {
    if (this.#ending !== 'no') return;
    this.#client.heardAtMs = this.#door.clock.monotonicMs();
    this.#door.counts.bytesIn += bytes.length;
    this.#strangerBytes = this.isStranger ? this.#strangerBytes + bytes.length : 0;
    this.#client.wait.onData(bytes.length, this.#parser.unreadBytes, this.#client.heardAtMs);
    this.#parser.push(bytes);
    // Idle holders make room before this client is refused anything.
    if (this.#door.memory.isFull) this.#door.memory.update(this);
    this.#proceed();
  }

  onDrain(): void {
    this.#drainedAtMs = this.#door.clock.monotonicMs();
    if (!this.#isAsking) this.#noteProgress(this.#drainedAtMs);
    this.#proceed();
  }

  /** The client sends no more, but may still read: what it asked is answered first. */
  onEnd(): void {
    this.#inputEnded = true;
    this.#client.wait.onInputEnded();
    this.#proceed();
  }

  onClose(): void {
    this.#ending = 'closed';
    if (this.#feedPause !== null) this.#client.group.router.cancelPause(this.#feedPause);
    this.#isGone = true;
    this.#client.wait.onGone();
    this.#door.clients.delete(this.#client);
    this.#door.memory.update(this);
    this.#door.backups.close(this.#client);
    this.#door.node.connections.delete(this.#connection);
  }

  get #hasClosed(): boolean {
    return this.#ending === 'closed';
  }

  get #commandBytes(): number {
    return this.#bytes + SLOT_BYTES * this.#slots.length;
  }

  /** The client has to read answers before it is served again. */
  get #hasUnread(): boolean {
    return this.#connection.bufferedBytes >= UNREAD_BYTES_MAX;
  }

  get #isHeldUp(): boolean {
    return this.#isAsking || this.#hasUnread || (this.#isYielding && !this.#isLeaving);
  }

  #yieldTurn(): void {
    this.#isYielding = true;
    this.#door.clock.later(() => {
      this.#isYielding = false;
      this.#proceed();
    });
  }

  /** Gathers runs and has them carried out, until one is under way or there is nothing to do. */
  #proceed(): void {
    if (this.#isProceeding) return;
    this.#isProceeding = true;
    try {
      while (!this.#isHeldUp && !this.#hasClosed) {
        if (this.#slots.length === 0) this.#gather();
        if (this.#slots.length > 0) this.#carryOut();
        else if (this.#blocked !== null && this.#ending === 'no') this.#confirmUsers();
        else {
          if (this.#inputEnded || this.#ending === 'after-answers') this.#close();
          break;
        }
      }
      this.#regulate();
      this.#door.memory.update(this);
    } catch (error) {
      this.#door.node.onFailure(toError(error));
    }
    this.#isProceeding = false;
  }

  readonly #proceedTask = (): void => this.#proceed();

  #gather(): void {
    while (this.#kind !== 'alone' && this.#ending === 'no') {
      if (this.#slots.length >= RUN_COMMANDS_MAX || this.#bytes >= RUN_BYTES_MAX) return;
      const { isFull } = this.#door.memory;
      if (isFull && this.#commandBytes > ALLOWANCE_BYTES) return;
      const command = this.#blocked ?? (isFull ? this.#nextShort() : this.#next());
      if (command === null) return;
      if (this.#slots.length === 0) this.#client.wait.onRun(this.#parser.unreadBytes);
      const kind = this.#kindOf(command);
      this.#blocked = kind === 'local' || this.#mayJoin(command, kind) ? null : command;
      if (this.#blocked !== null) {
        sometimes('a command waits for those before it');
        return;
      }
      this.#take(command, kind);
    }
  }

  #next(): ClientCommand | null {
    const command = this.#parser.next();
    if (!this.isStranger) this.#strangerCommands = 0;
    else if (
      command === null
        ? this.#strangerBytes > STRANGER_BYTES_MAX
        : ++this.#strangerCommands > STRANGER_COMMANDS_MAX
    )
      return TOO_LONG;
    if (command !== null) return command;
    // An unfinished command is refused, unless it is the stopping node that has not heard the client out.
    return this.#inputEnded && !this.#isLeaving ? this.#parser.end() : null;
  }

  /** As `#next`, while memory is short. The rest of a command that has come in part cannot be skipped, so its connection ends. */
  #nextShort(): ClientCommand | null {
    const command = this.#next();
    if (command === null) {
      if (this.#parser.heldBytes <= ALLOWANCE_BYTES) return null;
      this.#parser.abandon();
      return { ...NO_MEMORY, fatal: true };
    }
    const isKept =
      'request' in command || (this.#conversation.isQueueing && ['say', 'node'].includes(command.verb));
    if (!isKept || this.#conversation.heldBytes + bytesOfFields(command) <= ALLOWANCE_BYTES) return command;
    return command.verb === 'watch' ? { ...NO_MEMORY, unwatched: true } : NO_MEMORY;
  }

  #mayJoin(command: ClientCommand, kind: Kind): boolean {
    if (this.#requests.length === 0) return this.#confirmation !== null || this.#trustsUsers(command);
    if (kind !== this.#kind || this.#bytes + bytesOfCommand(command) > RUN_BYTES_MAX) return false;
    // A run tells one revision, and a read after a scan of several turns may see a later one.
    if (this.#scans >= (tellsRevision(this.#terms) ? 1 : RUN_SCANS_MAX)) return false;
    if (kind === 'read') return sameTerms(this.#termsOf(command), this.#terms);
    return !answersValues(command) || (this.#valueWrites + 1) * this.#answerBytes <= WRITE_ANSWER_BYTES;
  }

  /** Whether the users that this node knows are recent enough to judge the command by. */
  #trustsUsers(command: ClientCommand): boolean {
    if (command.verb === 'task') return !command.name.startsWith('acl|') && command.name !== 'backup|open';
    // Without users, other groups do not depend on the first.
    if (this.#door.users.revision === 0 && this.#client.group !== this.#door.node.first) return true;
    if (!('request' in command)) return command.verb !== 'exec' || this.#door.users.isTrusted('request');
    const { request } = command;
    // It tells no more than CLUSTER NODES, and operators need it when the users cannot be read.
    if (request.type === 'member-list') return true;
    const terms =
      isWrite(request) || command.verb === 'watch' ? undefined : (request.terms ?? this.#client.terms);
    return this.#door.users.isTrusted(terms?.consistency === 'stale' ? 'stale-read' : 'request');
  }

  #confirmUsers(): void {
    this.#isAsking = true;
    this.#door.users.confirm((result) => {
      this.#isAsking = false;
      this.#confirmation = result;
      if (!this.#isProceeding) this.#door.clock.later(this.#proceedTask);
    }, this.#client.wait);
  }

  #termsOf(command: ClientCommand): ReadTerms | undefined {
    if (command.verb !== 'ask' || !('terms' in command.request)) return this.#client.terms;
    return command.request.terms;
  }

  /** Stops reading from the client while it has too much waiting; starts again when that has gone down. */
  #regulate(): void {
    if (this.#hasClosed) return;
    const isFull = this.#isHeldUp && this.#parser.unreadBytes > WAITING_BYTES_MAX;
    if (isFull === this.#paused) return;
    this.#paused = isFull;
    if (!isFull) this.#client.wait.onResume();
    if (isFull) this.#connection.pause();
    else this.#connection.resume();
  }

  /** After MULTI a command is only queued. */
  #kindOf(command: ClientCommand): Kind {
    const isQueued = this.#conversation.isQueueing && command.verb !== 'exec' && command.verb !== 'reset';
    return isQueued ? 'local' : kindOf(command);
  }

  /** Adds a command to the run. */
  #take(command: ClientCommand, kind: Kind): void {
    // Nothing is parsed after it before this.
    const { dialect } = this.#parser;
    const { protocol, saysCodes, rights } = this.#client;
    const counts = this.#door.statistics.of(this.#parser.used[0]);
    if (this.#slots.length === 0) this.#gatheredAtMs = this.#activeAtMs;
    const request = this.#conversation.take(command);
    if (kind !== 'local') this.#kind = kind;
    if (isRequest(request)) {
      if (kind === 'write' && answersValues(command)) this.#valueWrites++;
      if (kind === 'read' && isLongRead(request)) this.#scans++;
      this.#bytes += bytesOfRequest(request);
      this.#terms = this.#termsOf(command);
      this.#rights = rights;
      this.#requests.push(request);
      this.#slots.push({ command, dialect, protocol, saysCodes, counts, request, reply: null });
      return;
    }
    this.#bytes += bytesOfFields(request);
    this.#slots.push({ command, dialect, protocol, saysCodes, counts, request: null, reply: request });
    if (command.verb === 'quit' || (command.verb === 'invalid' && command.fatal))
      this.#ending = 'after-answers';
  }

  #carryOut(): void {
    const { command, reply } = this.#slots[this.#slots.length - 1];
    const [request] = this.#requests;
    const refusal = this.#confirmation?.type === 'error' ? this.#confirmation : null;
    this.#confirmation = null;
    if (command.verb === 'task' && reply === null) {
      if (refusal === null) this.#runTask(command);
      else this.#onTaskDone(plainAnswer(refusal));
      return;
    }
    if (request === undefined || refusal !== null) {
      if (this.#slots.length >= RUN_COMMANDS_MAX) this.#yieldTurn();
      this.#answer(refusal === null ? [] : this.#requests.map(() => refusal));
      return;
    }
    this.#isAsking = true;
    if (command.verb === 'ask' && command.waitMs > 0 && request.type === 'feed') {
      const { clock } = this.#door;
      waitForFeed(request, this.#client.wait, {
        group: this.#client.group,
        clock,
        deadlineMs: clock.monotonicMs() + command.waitMs,
        isEnding: () => this.#ending !== 'no',
        onPause: (pause) => {
          this.#feedPause = pause;
        },
        done: this.#onResults,
      });
    } else this.#client.group.router.route(this.#requests, this.#onResults, 'nearest', this.#client.wait);
  }

  readonly #onResults = (results: readonly Result[]): void => {
    this.#isAsking = false;
    // These may have waited long, and have not asked the leader for the users.
    const isOutdated = this.#client.rights !== this.#rights && this.#requests.some(isStaleOrFeed);
    this.#answer(isOutdated ? this.#requests.map(() => RIGHTS_CHANGED) : this.#affordable(results));
    // Not from within what has answered.
    const isMore =
      this.#slots.length > 0 || this.#blocked !== null || this.#parser.unreadBytes > 0 || this.#inputEnded;
    if (isMore && !this.#isProceeding) this.#door.clock.later(this.#proceedTask);
  };

  /** A read has changed nothing, so it can still be refused. */
  #affordable(results: readonly Result[]): readonly Result[] {
    if (!this.#door.memory.isFull) return results;
    let room = ALLOWANCE_BYTES - this.#connection.bufferedBytes;
    return results.map((result, at) => {
      const bytes = answerBytes(result);
      if (!isWrite(this.#requests[at]) && bytes > Math.max(room, MEMORY_FULL.length))
        return NO_MEMORY_TO_ANSWER;
      room -= bytes;
      return result;
    });
  }

  /**
   * Answers the run as far as it was carried out, in one write. The rest is still at hand.
   * @param results Of the requests in front.
   */
  #answer(results: readonly Result[]): void {
    const answers: Uint8Array[] = [];
    const { counts: totals, clock, slowLog, memory } = this.#door;
    this.#answeredAtMs = clock.monotonicMs();
    const ms = this.#answeredAtMs - this.#gatheredAtMs;
    if (results.length > 0) {
      if (isFailure(results[results.length - 1])) this.#client.wait.onFailure();
      else this.#noteProgress(this.#answeredAtMs);
    }
    let next = 0;
    let answered = 0;
    let longest = 0;
    for (const { command, dialect, protocol, saysCodes, counts, request, reply } of this.#slots) {
      if (request !== null && next === results.length) break;
      answered++;
      let said =
        request === null ? reply : this.#conversation.replyTo(dialect, command, request, results[next++]);
      if (said === null) continue;
      counts.durations.add(ms);
      if (said.type === 'error') countError(counts, said.code);
      if (saysCodes) said = withCodes(said);
      if (said.type === 'error') {
        totals.errors++;
        if (protocol === 3) said = withRedisCodes(said, this.#retryCode(results));
      }
      const bytes = writeReply(said, protocol);
      totals.bytesOut += bytes.length;
      longest = Math.max(longest, bytes.length);
      answers.push(bytes);
    }
    totals.commands += answered;
    if (slowLog.isSlow(ms)) this.#noteSlow(ms, answered);
    if (this.#valueWrites > 0)
      this.#answerBytes = Math.max(ANSWER_BYTES_MIN, longest, Math.floor(this.#answerBytes * 0.75));
    this.#slots = answered === this.#slots.length ? [] : this.#slots.slice(answered);
    this.#requests = this.#slots.length === 0 ? [] : this.#requests.slice(next);
    if (this.#slots.length === 0) {
      this.#kind = 'local';
      this.#bytes = 0;
      this.#valueWrites = 0;
      this.#scans = 0;
    }
    if (this.#hasClosed) return;
    this.#connection.write(joinInSlab(answers));
    memory.update(this);
    if (this.#ending === 'after-answers' && this.#slots.length === 0) this.#close();
  }

  /** What is answered without a leader, such as a stale read, does not renew the wait for one. */
  #noteProgress(nowMs: number): void {
    if (this.#client.group.replica.leader !== null) this.#client.wait.onProgress(nowMs);
  }

  /** go-redis repeats a whole pipeline whose first answer invites that: so nothing else that has come may take effect. */
  #retryCode(results: readonly Result[]): Parameters<typeof withRedisCodes>[1] {
    const isAll = results.length === this.#requests.length && this.#blocked === null && this.#parser.isEmpty;
    if (!isAll || !results.every(isUnavailable)) return 'ERR';
    return this.#client.group.replica.leader === null ? 'CLUSTERDOWN' : 'TRYAGAIN';
  }

  #noteSlow(ms: number, commands: number): void {
    const { command, counts, request } =
      this.#slots.find((slot) => slot.request !== null) ?? this.#slots[commands - 1];
    if (command.verb !== 'ask' || command.waitMs === 0)
      this.#door.slowLog.add(this.#client, { name: counts.name, request, commands, ms });
  }

  #runTask({ name, args }: Extract<ClientCommand, { verb: 'task' }>): void {
    if (this.#isLeaving) {
      this.#onTaskDone(STOPPING);
      return;
    }
    this.#isAsking = true;
    this.#isInTask = true;
    TASKS[name](args, this.#client, this.#door, (reply) => {
      // Otherwise the node has stopped, and has answered for it.
      if (this.#isInTask) this.#onTaskDone(reply);
    });
  }

  #onTaskDone(reply: Reply): void {
    this.#isInTask = false;
    if (reply.type !== 'error') this.#noteProgress(this.#door.clock.monotonicMs());
    const last = this.#slots.length - 1;
    // HELLO is answered in the protocol that it has chosen.
    this.#slots[last] = { ...this.#slots[last], reply, protocol: this.#client.protocol };
    this.#onResults([]);
  }

  #close(): void {
    if (this.#hasClosed) return;
    this.#ending = 'closed';
    this.#connection.close();
  }
}

function tellsRevision(terms: ReadTerms | undefined): boolean {
  return terms?.consistency === 'stale' && terms.answer === 'with-revision';
}

function isStaleOrFeed(request: Request): boolean {
  return !isWrite(request) && (request.type === 'feed' || request.terms?.consistency === 'stale');
}
