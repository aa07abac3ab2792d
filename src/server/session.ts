/**
 * One client connection: parses commands, has them carried out in order, answers in order.
 *
 * What a client has sent goes on in runs: consecutive writes, or reads of the same terms, travel together; anything else goes
 * alone. One run is under way at a time, and what comes meanwhile makes the next one. So a client always reads its own earlier
 * writes, and its writes take effect in the order in which it sent them.
 *
 * Memory is bounded: by the size of a run, and by what a client may leave unread.
 */

import { unreachable } from '../base/assert.ts';
import { toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { utf8 } from '../codec/bytes.ts';
import { joinInSlab } from '../codec/slab.ts';
import type { Clock } from '../io/clock.ts';
import type { Connection, ConnectionHandler } from '../io/network.ts';
import {
  errorResult,
  isRequestType,
  isWrite,
  type LongRead,
  type OfKeys,
  type ReadTerms,
  type Request,
  type Result,
  sameTerms,
} from '../kv/request.ts';
import type { GroupId } from '../log/entry.ts';
import type { Store } from '../lsm/store.ts';
import { answer, answerExec, type Dialect } from '../protocol/answer.ts';
import { ClientParser } from '../protocol/client_parser.ts';
import type { ClientCommand, Commands, ProtocolLimits } from '../protocol/command.ts';
import { formatTerms, keepTo } from '../protocol/read_terms.ts';
import { bulkReply, errorReply, failureReply, OK, type Reply, withCodes } from '../protocol/reply.ts';
import { writeReply } from '../protocol/reply_writer.ts';
import { answersValues, bytesOfCommand, type Kind, kindOf } from './command_kind.ts';
import type { CursorTable } from './cursor_table.ts';
import type { Pause, Router } from './router.ts';
import { TransactionQueue } from './transaction_queue.ts';

/** What a connection uses of a group. */
export interface SessionGroup {
  readonly group: GroupId;
  readonly router: Router;
  readonly store: Store;
}

export interface SessionOptions {
  readonly limits: ProtocolLimits;
  readonly commands?: Commands | undefined;
  readonly clock: Clock;
  /** The group that the connection addresses until it says otherwise. */
  readonly group: SessionGroup;
  /** Null: this node does not host it. */
  readonly groupOf: (group: GroupId) => SessionGroup | null;
  /** Shared by the connections of the node. */
  readonly cursors: CursorTable;
  readonly status: () => Record<string, string | number>;
  readonly onClose: (connection: Connection) => void;
  /** An HTTP client has been refused. */
  readonly onHttp: (connection: Connection) => void;
  /** A defect: not something that the client did. */
  readonly onFailure: (error: Error) => void;
}

const MIB = 1024 * 1024;
/** Commands of a run, and bytes of them: one alone may have more. */
const RUN_COMMANDS_MAX = 1024;
const RUN_BYTES_MAX = MIB;
/** Of answers that a client may leave unread before its next commands are looked at. */
const UNREAD_BYTES_MAX = 16 * MIB;
/** Of commands that come while a run is under way: more are not read from the connection. */
const WAITING_BYTES_MAX = 64 * 1024;
/** Of the answers to writes of one run, if each is as long as those lately; and what is expected of the first ones. */
const WRITE_ANSWER_BYTES = 16 * MIB;
const FIRST_ANSWER_BYTES = 4 * MIB;
/** Caps a run at 128 writes that answer with values: long answers may follow short ones. */
const ANSWER_BYTES_MIN = WRITE_ANSWER_BYTES / 128;

/** Of a MERGE or FLUSH that is not begun any more. */
const STOPPING = failureReply('unavailable', 'the node is stopping');
/** Of one that was begun. */
const NOT_WAITED_FOR = failureReply('unknown', 'unknown outcome: the node stops before this is done');

/** Between two looks whether this node has applied something that a client may wait for. */
const FEED_PAUSE_MS = 20;
/** So long a waiting feed rests on what this node applies: one that lags or is cut off learns of no change. */
const FEED_ASK_MS = 1000;

/** A command of the run at hand, in the order of the answers. */
interface Slot {
  readonly command: ClientCommand;
  readonly dialect: Dialect;
  readonly saysCodes: boolean;
  /** What the group is asked; its answer comes later. */
  readonly request: Request | null;
  readonly reply: Reply | null;
}

type FeedRead = Extract<LongRead, { type: 'feed' }>;

export class Session implements ConnectionHandler {
  readonly #connection: Connection;
  readonly #options: SessionOptions;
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
  /** The run is under way. */
  #isAsking = false;
  #isProceeding = false;
  /** The next command, which does not travel with those before it. */
  #blocked: ClientCommand | null = null;
  #group: SessionGroup;
  /** What reads keep to that say nothing else; undefined: they are linearizable. */
  #defaultTerms: ReadTerms | undefined;
  #saysCodes = false;
  readonly #transaction: TransactionQueue;
  /** What is under way is a MERGE or FLUSH of the node's own store. */
  #isMaintaining = false;
  #isLeaving = false;
  /** A feed without changes is read again then. */
  #feedPause: Pause | null = null;
  #paused = false;
  /** The client has finished sending; what it has sent is still carried out. */
  #inputEnded = false;
  #ending: 'no' | 'after-answers' | 'closed' = 'no';
  #heardAtMs = Number.NEGATIVE_INFINITY;
  #answeredAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, options: SessionOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#group = options.group;
    this.#transaction = new TransactionQueue(options.limits);
    this.#parser = new ClientParser(options.limits, options.commands);
  }

  /**
   * Its client has asked something or been answered in the last `busyMs` before `sinceMs`, or been answered since, and has
   * asked nothing since: it may be about to ask again.
   */
  isExpected(sinceMs: number, busyMs: number): boolean {
    if (this.#ending !== 'no' || this.#heardAtMs >= sinceMs) return false;
    return Math.max(this.#heardAtMs, this.#answeredAtMs) >= sinceMs - busyMs;
  }

  /** The node stops, and its routers have: what has come is answered, by a refusal at least, and then the connection ends. */
  leave(): void {
    this.#inputEnded = true;
    this.#isLeaving = true;
    if (this.#isMaintaining) this.#onMaintained(NOT_WAITED_FOR);
    this.#proceed();
    if (this.#hasClosed) return;
    this.#ending = 'closed';
    this.#connection.close();
  }

  onData(bytes: Uint8Array): void {
    if (this.#ending !== 'no') return;
    this.#heardAtMs = this.#options.clock.monotonicMs();
    this.#parser.push(bytes);
    this.#proceed();
  }

  onDrain(): void {
    this.#proceed();
  }

  /** The client sends no more, but may still read: what it asked is answered first. */
  onEnd(): void {
    this.#inputEnded = true;
    this.#proceed();
  }

  onClose(): void {
    this.#ending = 'closed';
    if (this.#feedPause !== null) this.#group.router.cancelPause(this.#feedPause);
    this.#options.onClose(this.#connection);
  }

  get #hasClosed(): boolean {
    return this.#ending === 'closed';
  }

  /** Gathers runs and has them carried out, until one is under way or there is nothing to do. */
  #proceed(): void {
    if (this.#isProceeding) return;
    this.#isProceeding = true;
    try {
      while (!this.#isAsking && !this.#hasClosed && this.#connection.bufferedBytes < UNREAD_BYTES_MAX) {
        if (this.#slots.length === 0) this.#gather();
        if (this.#slots.length === 0) {
          if (this.#inputEnded) this.#close();
          break;
        }
        this.#carryOut();
      }
      this.#regulate();
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
    this.#isProceeding = false;
  }

  readonly #proceedTask = (): void => this.#proceed();

  #gather(): void {
    while (this.#kind !== 'alone' && this.#ending === 'no') {
      if (this.#slots.length >= RUN_COMMANDS_MAX || this.#bytes >= RUN_BYTES_MAX) return;
      const command = this.#blocked ?? this.#parser.next() ?? this.#refuseRest();
      if (command === null) return;
      const kind = this.#kindOf(command);
      this.#blocked = kind === 'local' || this.#mayJoin(command, kind) ? null : command;
      if (this.#blocked !== null) {
        sometimes('a command waits for those before it');
        return;
      }
      this.#take(command, kind);
    }
  }

  /** What a client has left unfinished. One that a stopping node does not hear out is not to blame. */
  #refuseRest(): ClientCommand | null {
    return this.#inputEnded && !this.#isLeaving ? this.#parser.end() : null;
  }

  #mayJoin(command: ClientCommand, kind: Kind): boolean {
    if (this.#requests.length === 0) return true;
    if (kind !== this.#kind || this.#bytes + bytesOfCommand(command) > RUN_BYTES_MAX) return false;
    if (kind === 'read') return sameTerms(this.#termsOf(command), this.#terms);
    return !answersValues(command) || (this.#valueWrites + 1) * this.#answerBytes <= WRITE_ANSWER_BYTES;
  }

  #termsOf(command: ClientCommand): ReadTerms | undefined {
    if (command.verb !== 'ask' || !('terms' in command.request)) return this.#defaultTerms;
    return command.request.terms;
  }

  /** Stops reading from the client while it has too much waiting; starts again when that has gone down. */
  #regulate(): void {
    if (this.#hasClosed) return;
    const isHeldUp = this.#isAsking || this.#connection.bufferedBytes >= UNREAD_BYTES_MAX;
    const isFull = isHeldUp && this.#parser.unreadBytes > WAITING_BYTES_MAX;
    if (isFull === this.#paused) return;
    this.#paused = isFull;
    if (isFull) this.#connection.pause();
    else this.#connection.resume();
  }

  /** Behind MULTI a command is only noted. */
  #kindOf(command: ClientCommand): Kind {
    const isNoted = this.#transaction.isOpen && command.verb !== 'exec' && command.verb !== 'discard';
    return isNoted ? 'local' : kindOf(command);
  }

  /** Adds a command to the run. */
  #take(command: ClientCommand, kind: Kind): void {
    // Nothing is parsed behind it before this.
    const { dialect } = this.#parser;
    const saysCodes = this.#saysCodes;
    const request = this.#requestOf(command);
    if (kind !== 'local') this.#kind = kind;
    this.#bytes += bytesOfCommand(command);
    if (isRequest(request)) {
      if (kind === 'write' && answersValues(command)) this.#valueWrites++;
      this.#terms = this.#termsOf(command);
      this.#requests.push(request);
      this.#slots.push({ command, dialect, saysCodes, request, reply: null });
      return;
    }
    const isMaintenance = request === null && (command.verb === 'merge' || command.verb === 'flush');
    const reply = isMaintenance ? null : (request ?? this.#answerLocal(command));
    this.#slots.push({ command, dialect, saysCodes, request: null, reply });
    if (command.verb === 'quit' || (command.verb === 'invalid' && command.fatal))
      this.#ending = 'after-answers';
  }

  #carryOut(): void {
    const { command, reply } = this.#slots[this.#slots.length - 1];
    const [request] = this.#requests;
    if (request === undefined) {
      if (reply === null && (command.verb === 'merge' || command.verb === 'flush'))
        this.#maintain(command.verb);
      else this.#answer([]);
      return;
    }
    this.#isAsking = true;
    if (command.verb === 'ask' && command.waitMs > 0 && request.type === 'feed') {
      this.#readFeed(request, this.#options.clock.monotonicMs() + command.waitMs);
    } else this.#group.router.route(this.#requests, this.#onResults);
  }

  readonly #onResults = (results: readonly Result[]): void => {
    this.#isAsking = false;
    this.#answer(results);
    // Not from within what has answered.
    const isMore =
      this.#slots.length > 0 || this.#blocked !== null || this.#parser.unreadBytes > 0 || this.#inputEnded;
    if (isMore && !this.#isProceeding) this.#options.clock.later(this.#proceedTask);
  };

  /**
   * Answers the run as far as it was carried out, in one write. The rest is still at hand.
   * @param results Of the requests in front.
   */
  #answer(results: readonly Result[]): void {
    const answers: Uint8Array[] = [];
    let next = 0;
    let answered = 0;
    let longest = 0;
    for (const { command, dialect, saysCodes, request, reply } of this.#slots) {
      if (request !== null && next === results.length) break;
      answered++;
      const said = request === null ? reply : this.#replyTo(dialect, command, request, results[next++]);
      if (said === null) continue;
      const bytes = writeReply(saysCodes ? withCodes(said) : said);
      longest = Math.max(longest, bytes.length);
      answers.push(bytes);
    }
    if (this.#valueWrites > 0)
      this.#answerBytes = Math.max(ANSWER_BYTES_MIN, longest, Math.floor(this.#answerBytes * 0.75));
    this.#slots = answered === this.#slots.length ? [] : this.#slots.slice(answered);
    this.#requests = this.#slots.length === 0 ? [] : this.#requests.slice(next);
    if (this.#slots.length === 0) {
      this.#kind = 'local';
      this.#bytes = 0;
      this.#valueWrites = 0;
    }
    if (this.#hasClosed) return;
    this.#answeredAtMs = this.#options.clock.monotonicMs();
    this.#connection.write(joinInSlab(answers));
    if (this.#ending === 'after-answers' && this.#slots.length === 0) this.#close();
  }

  /**
   * Asks again, each time from where it has come to, until there is a change or it is time to answer: as soon as this node has
   * applied something more, and now and then in any case. So a group that has nothing new is hardly asked.
   */
  #readFeed(request: FeedRead, deadlineMs: number): void {
    const { clock } = this.#options;
    const { router, store } = this.#group;
    const appliedIndex = store.appliedIndex;
    router.route([request], (results) => {
      const through = emptyFeedThrough(results[0]);
      if (through === null || clock.monotonicMs() >= deadlineMs || this.#hasClosed) {
        this.#onResults(results);
        return;
      }
      const next = { ...request, since: through };
      const askMs = Math.min(deadlineMs, clock.monotonicMs() + FEED_ASK_MS);
      const look = (): void => {
        const isDue = store.appliedIndex > appliedIndex || clock.monotonicMs() >= askMs;
        if (isDue || router.isStopped) this.#readFeed(next, deadlineMs);
        else this.#feedPause = router.pause(FEED_PAUSE_MS, look);
      };
      this.#feedPause = router.pause(FEED_PAUSE_MS, look);
    });
  }

  #onWatched(dialect: Dialect, keys: OfKeys, result: Result): Reply {
    if (result.type === 'list') {
      const revisions = result.items.map((item) => (item.type === 'count' ? item.count : 0));
      return this.#transaction.watch(keys, revisions);
    }
    // A client that did not wait for this answer must not have its transaction carried out unwatched.
    this.#transaction.refuse();
    return answer(dialect, 'plain', result, this.#remember);
  }

  #replyTo(dialect: Dialect, command: ClientCommand, request: Request, result: Result): Reply {
    if (command.verb === 'watch') return this.#onWatched(dialect, command.request, result);
    if (command.verb === 'exec') return answerExec(dialect, result);
    const form = command.verb === 'ask' ? command.form : 'page';
    if (wantsRevision(request) && result.type === 'list') {
      const [revision, inner] = result.items;
      if (revision?.type === 'count' && inner !== undefined) {
        const reply = answer(dialect, form, inner, this.#remember);
        return { type: 'array', items: [{ type: 'integer', value: revision.count }, reply] };
      }
    }
    return answer(dialect, form, result, this.#remember);
  }

  readonly #remember = (key: Uint8Array): bigint => this.#options.cursors.remember(key);

  /** What a command asks of the group; a reply when it can be told at once; null for those that the session answers itself. */
  #requestOf(command: ClientCommand): Request | Reply | null {
    const transaction = this.#transaction;
    switch (command.verb) {
      case 'multi':
        return transaction.open();
      case 'exec':
        return this.#takeTransaction(command.once);
      case 'discard':
        return transaction.discard();
      case 'quit':
        return null;
      case 'invalid':
        if (command.unwatched === true) transaction.refuse();
        return transaction.isOpen && !command.fatal ? transaction.add(command) : null;
    }
    if (transaction.isOpen) return transaction.add(command);
    switch (command.verb) {
      case 'ask':
        return this.#underTerms(command.request);
      case 'scan-on':
        return this.#goOn(command);
      // Transactions rest on the revisions that it notes: they are always the latest.
      case 'watch':
        return command.request;
      case 'unwatch':
        return transaction.unwatch();
      default:
        return null;
    }
  }

  /** Those of the connection, unless the read has some of its own. */
  #underTerms(request: Request): Request {
    if (this.#defaultTerms === undefined || isWrite(request) || request.terms !== undefined) return request;
    return keepTo(this.#defaultTerms, request);
  }

  #goOn({ cursor, request }: Extract<ClientCommand, { verb: 'scan-on' }>): Request | Reply {
    const from = this.#options.cursors.find(cursor);
    if (from !== null) return this.#underTerms({ ...request, from });
    return errorReply(`cursor ${cursor} is not known here: begin the scan again`);
  }

  #takeTransaction(once: Extract<ClientCommand, { verb: 'exec' }>['once']): Request | Reply {
    const write = this.#transaction.take();
    return once === null || !isRequest(write) ? write : { type: 'session-write', ...once, write };
  }

  #answerLocal(command: ClientCommand): Reply {
    switch (command.verb) {
      case 'say':
        return command.reply;
      case 'use':
        this.#parser.bucket = command.bucket;
        return OK;
      case 'group':
        return this.#turnTo(command.group);
      case 'consistency':
        return this.#choose(command.terms);
      case 'errors':
        this.#saysCodes = command.form === 'codes';
        return OK;
      case 'info':
        return bulkReply(utf8(formatStatus(this.#options.status())));
      case 'invalid':
        if (command.isHttp === true) this.#options.onHttp(this.#connection);
        return errorReply(command.message);
      case 'quit':
        return OK;
      default:
        // The others are asked of the group, or are of a transaction.
        return unreachable(command as never);
    }
  }

  #turnTo(group: GroupId): Reply {
    const found = this.#options.groupOf(group);
    if (found === null) return errorReply(`this node does not host group ${group}`);
    // What is watched is of the group that it was read from.
    if (this.#transaction.isWatching) return errorReply('GROUP between WATCH and EXEC: UNWATCH first');
    this.#group = found;
    return OK;
  }

  #choose(terms: ReadTerms | null): Reply {
    if (terms === null)
      return bulkReply(utf8(formatTerms(this.#defaultTerms ?? { consistency: 'linearizable' })));
    this.#defaultTerms = terms.consistency === 'linearizable' ? undefined : terms;
    return OK;
  }

  /** Maintenance of this node's own store: not a matter of the group. */
  #maintain(verb: 'merge' | 'flush'): void {
    if (this.#isLeaving) {
      this.#onMaintained(STOPPING);
      return;
    }
    this.#isAsking = true;
    this.#isMaintaining = true;
    this.#group.store[verb]((error) => {
      // It was not waited for.
      if (!this.#isMaintaining) return;
      const { dialect } = this.#slots[this.#slots.length - 1];
      const result: Result = error === null ? { type: 'ok' } : errorResult('internal', error.message);
      this.#onMaintained(answer(dialect, 'plain', result, this.#remember));
    });
  }

  #onMaintained(reply: Reply): void {
    this.#isMaintaining = false;
    const last = this.#slots.length - 1;
    this.#slots[last] = { ...this.#slots[last], reply };
    this.#onResults([]);
  }

  #close(): void {
    if (this.#hasClosed) return;
    this.#ending = 'closed';
    this.#connection.close();
  }
}

function wantsRevision(request: Request): boolean {
  return (
    !isWrite(request) && request.terms?.consistency === 'stale' && request.terms.answer === 'with-revision'
  );
}

/** Up to where a feed has come that tells no change; null when it tells one, or is an error. */
function emptyFeedThrough(result: Result): number | null {
  if (result.type !== 'list') return null;
  const [through, changes] = result.items;
  if (through?.type !== 'count' || changes?.type !== 'list') return null;
  return changes.items.length === 0 ? through.count : null;
}

/** Requests and replies have no type in common. */
function isRequest<R extends Request>(value: R | Reply | null): value is R {
  return value !== null && isRequestType(value.type);
}

function formatStatus(status: Record<string, string | number>): string {
  return Object.entries(status)
    .map(([name, value]) => `${name}:${value}\r\n`)
    .join('');
}
