/**
 * Interprets the commands of one connection: checks the user's rights, tracks MULTI, USE and similar state, builds the
 * request for the group, and turns its result into a reply. Its frontend controls order and flow.
 */

import { describeDenial, type Rights } from '../../../access/rights.ts';
import { assert, unreachable } from '../../../base/assert.ts';
import { isRequestType, isStep, isWrite } from '../../../kv/operations/operation.ts';
import { defectResult } from '../../../kv/requests/defect.ts';
import { type Guard, isEvaluated, type Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { renumbered } from '../../../kv/transactions/transaction.ts';
import { answer, type Dialect, plainAnswer } from '../../../protocol/answer.ts';
import { replyToInvalid } from '../../../protocol/arguments.ts';
import { type ClientCommand, type FoundCommand, formOf, nameOf } from '../../../protocol/command.ts';
import { formatReadLevel, withConsistency } from '../../../protocol/read_level.ts';
import {
  codedReply,
  errorReply,
  failureReply,
  NO_LIST,
  OK,
  type Reply,
  replyOf,
} from '../../../protocol/reply.ts';
import type { FurtherRows } from '../../../protocol/scan_cursor.ts';
import { type ClientState, FOLLOWING } from '../../clients/client_state.ts';
import { type CommandClass, classOf, reportsRevision } from '../../connection/command_class.ts';
import { NO_AUTH } from '../../connection/hello.ts';
import { breaksIfRefused, DISCARD_WITHOUT_MULTI, EXEC_WITHOUT_MULTI } from '../../connection/multi.ts';
import { replyWhileSubscribed } from '../../connection/subscribed_mode.ts';
import { mayNameKeys } from '../../features/users/users.ts';
import { bind, resume, unwrap } from './binder.ts';
import type { FrontendParts } from './frontend_parts.ts';
import { refusalWhenRetired } from './retired_refusals.ts';
import { refusalOnStandby } from './standby_refusals.ts';
import { TransactionQueue, withStamp } from './transaction_queue.ts';
import { WatchRenewal } from './watch_renewal.ts';

type Exec = Extract<ClientCommand, { verb: 'exec' }>;

/** Tells a request from a reply by its `type`, since no type value is used by both. */
export function isRequest(value: Request | Reply | null): value is Request {
  return value !== null && isRequestType(value.type);
}

export class Conversation {
  readonly client: ClientState;
  readonly parts: FrontendParts;
  readonly #renewal: WatchRenewal;
  /** Null if nothing is watched or queued. */
  #transaction: TransactionQueue | null = null;
  /** The transactions whose EXEC is not answered yet, oldest first, and their memory. */
  readonly #executing: TransactionQueue[] = [];
  #executingBytes = 0;

  constructor(client: ClientState, parts: FrontendParts) {
    this.client = client;
    this.parts = parts;
    this.#renewal = new WatchRenewal(parts.shards, () => this.#transaction);
  }

  onClosed(): void {
    this.#renewal.stop();
  }

  /** Memory of the watched and tracked keys, and of queued commands. */
  get heldBytes(): number {
    return this.transactionBytes + (this.client.tracker?.bytes ?? 0);
  }

  get transactionBytes(): number {
    return (this.#transaction?.heldBytes ?? 0) + this.#executingBytes;
  }

  get executing(): readonly TransactionQueue[] {
    return this.#executing;
  }

  /** The guards of the next transaction. A relay carries them from one conversation to another. */
  get watched(): Guard[] {
    return this.#queue().watched;
  }

  /** Between MULTI and EXEC. */
  get isQueueing(): boolean {
    return this.#transaction?.isOpen === true;
  }

  /** Whether the command looks functions up. EXEC does so again, since a library may have changed while the calls were queued. */
  needsFunctions({ verb }: ClientCommand): boolean {
    return verb === 'fcall' || (verb === 'exec' && (this.#transaction?.libraries ?? null) !== null);
  }

  /** Frees the open transaction. Its EXEC gets this reply, unless an earlier command was refused. */
  dropTransaction(refusal: Reply): void {
    const queue = this.#queue();
    queue.drop(queue.isBroken ? queue.refusal : refusal);
  }

  classOf(command: ClientCommand): CommandClass {
    if (!this.isQueueing) return classOf(command);
    if (command.verb !== 'exec') return command.verb === 'reset' ? 'alone' : 'local';
    // Commands such as SELECT change the connection when EXEC succeeds, so later commands must wait for that.
    const isPlain = this.#queue().queued.every(
      ({ command: { verb } }) => verb === 'ask' || verb === 'say' || verb === 'publish',
    );
    return isPlain && this.client.rights !== null ? 'write' : 'alone';
  }

  /** The request of a command that is about to join a batch, as far as its size and type are concerned. */
  preview(command: ClientCommand): Request | null {
    if (command.verb === 'exec') return this.#queue().requestFor(this.#rights());
    return 'request' in command ? command.request : null;
  }

  /** Interprets the command just parsed. Returns a request for the group, a reply, or null if a task or PUBLISH may start. */
  take(command: ClientCommand): Request | Reply | null {
    try {
      return this.#take(command);
    } catch (error) {
      return this.#refuse(command, plainAnswer(defectResult(error, 'command')));
    }
  }

  #refuse(command: ClientCommand, refusal: Reply): Reply {
    if (command.verb === 'exec') this.#endTransaction();
    else if (breaksIfRefused(command, this.#transaction)) this.#queue().refuse();
    return refusal;
  }

  #take(command: ClientCommand): Request | Reply | null {
    const client = this.client;
    const { used } = client.parser;
    client.lastCommand = used[0]?.name ?? client.lastCommand;
    const refusal = this.refusalOf(command, used);
    if (refusal !== null) return this.#refuse(command, refusal);
    const inMode =
      client.isSubscribed && client.protocol === 2 ? replyWhileSubscribed(command, used[0].name) : null;
    if (inMode !== null) return inMode;
    this.parts.features.events.command(client, command);
    switch (command.verb) {
      case 'multi':
        return this.#queue().open(client.parser.bucket);
      case 'exec':
        return this.#exec(command);
      case 'discard':
        if (!this.isQueueing) return DISCARD_WITHOUT_MULTI;
        this.#endTransaction();
        return OK;
      case 'reset':
        return this.#reset();
      case 'quit':
        return OK;
    }
    if (this.isQueueing) return this.#enqueue(command, used);
    if (!('request' in command))
      return command.verb === 'task' || command.verb === 'publish' ? null : this.#answerLocal(command);
    const bound = resume(this.parts, client, command) ?? bind(this.parts, client, command);
    if (!isRequest(bound)) return bound;
    client.share?.select(command, used[0].name, client.userName);
    const moved =
      (client.followsMoved || client.share !== null) && this.#transaction === null && command.verb !== 'watch'
        ? this.parts.movedReply(bound, client)
        : null;
    if (moved !== null) return moved;
    const request = this.#rights().restrict(bound);
    // WATCH is always linearizable, because the transaction depends on the revisions that it reads.
    if (
      client.readLevel === undefined ||
      command.verb === 'watch' ||
      isWrite(request) ||
      request.readLevel !== undefined
    )
      return request;
    return withConsistency(client.readLevel, request);
  }

  /** Whether this node's copy of the users is recent enough to check the command's rights. */
  hasFreshUsersFor(command: ClientCommand): boolean {
    const { users, shards } = this.parts;
    if (!users.areKnown && users.refusalOf(this.client.parser.used[0]) !== null) return false;
    if (command.verb === 'publish' || (command.verb === 'task' && command.users === 'known')) {
      if (users.wasConfirmed) users.keepFresh();
      return (
        users.wasConfirmed || (command.verb === 'task' && command.name === 'standby' && users.isNewlyPromoted)
      );
    }
    if ((command.verb === 'task' || command.verb === 'node') && command.showsKeys)
      return mayNameKeys(this.parts);
    if (command.verb === 'task') return command.users !== 'current';
    // While no user exists, shards do not depend on the first group.
    if (
      users.revision === 0 &&
      users.wasConfirmed &&
      shards.map.isSplit &&
      !shards.gossip.hasUsers &&
      shards.first.replica.leader === null
    )
      return true;
    if (!('request' in command)) return command.verb !== 'exec' || users.isTrusted('request');
    const { request } = command;
    // MEMBER LIST reveals no more than CLUSTER NODES, and operators need it when the users are unreadable.
    if (request.type === 'member-list') return true;
    const readLevel =
      isWrite(request) || command.verb === 'watch' ? undefined : (request.readLevel ?? this.client.readLevel);
    // A shard's data may be newer than this node's copy of the users.
    const isStale = readLevel?.consistency === 'stale' && !shards.map.isSplit;
    return users.isTrusted(isStale ? 'stale-read' : 'request');
  }

  replyTo(dialect: Dialect, command: ClientCommand, request: Request, answered: Result): Reply {
    const { counts } = this.parts.clients;
    const result = isEvaluated(request) ? unwrap(this.parts, this.client, request, answered) : answered;
    if (command.verb === 'exec') return this.#onExecuted(dialect, result);
    if (command.verb === 'watch') {
      if (result.type === 'list') {
        this.#renewal.plan();
        return this.#queue().watch(command.request, result.items);
      }
      this.#queue().refuse();
    }
    if (result.type === 'value' && request.type === 'get') {
      if (result.value === null) counts.misses++;
      else counts.hits++;
    } else if (result.type === 'script-error' && result.denial !== undefined)
      this.parts.refusals.onClient(this.client, {
        ...result.denial,
        context: 'lua',
        username: this.client.userName,
      });
    const form = formOf(command);
    // Rows that were found under earlier rights must not be held for later pages.
    const isOutdated = typeof form === 'function' && this.client.rights?.isCurrentIn(request) !== true;
    const remember = isOutdated ? (key: Uint8Array) => this.#remember(key) : this.#remember;
    if (result.type !== 'list' || isWrite(request) || !reportsRevision(request.readLevel))
      return answer(dialect, form, result, remember);
    const [revision, inner] = result.items;
    return {
      type: 'array',
      items: [answer(dialect, 'plain', revision, null), answer(dialect, form, inner, remember)],
    };
  }

  /** Returns the cursor with which the client's scan continues at this key. */
  readonly #remember = (key: Uint8Array, rows?: FurtherRows): bigint => {
    const { cursors } = this.parts;
    const { userName } = this.client;
    return rows === undefined
      ? cursors.remember(key, userName)
      : cursors.rememberWithRows(key, userName, rows);
  };

  #rights(): Rights {
    assert(this.client.rights !== null, 'a connection without a user was refused');
    return this.client.rights;
  }

  refusalOf(command: ClientCommand, used: readonly FoundCommand[]): Reply | null {
    const client = this.client;
    if (command.verb === 'invalid') {
      if (command.isHttp === true) this.parts.httpRefusals.onRefused(client.connection);
      return replyToInvalid(command);
    }
    const closed = this.parts.users.areKnown ? null : this.parts.users.refusalOf(used[0]);
    if (closed !== null) return failureReply('unavailable', closed);
    if (client.parting !== null && FOLLOWING.has(used[0]?.name)) return null;
    if (client.rights === null)
      return ['auth', 'hello', 'quit', 'succession'].includes(used[0].name) ? null : NO_AUTH;
    const denial = client.rights.check(command, used);
    if (denial === null) {
      const { standby, retirement } = this.parts.shards;
      if (retirement === null) return standby && refusalOnStandby(standby, command, client);
      if (this.isQueueing && command.verb !== 'exec') return null;
      return refusalWhenRetired(retirement, command, client, standby);
    }
    this.parts.refusals.onClient(client, {
      ...denial,
      context: this.isQueueing ? 'multi' : 'toplevel',
      username: client.userName,
    });
    return codedReply('NOPERM', describeDenial(denial));
  }

  #queue(): TransactionQueue {
    this.#transaction ??= new TransactionQueue(this.parts.limits);
    return this.#transaction;
  }

  #enqueue(command: ClientCommand, used: readonly FoundCommand[]): Reply {
    const queue = this.#queue();
    // The following commands are parsed for the new bucket.
    if (command.verb === 'use') this.client.parser.bucket = command.bucket;
    if (command.verb === 'task' && command.name === 'script|load')
      return queue.add({ verb: 'node', name: command.name, args: command.args }, used);
    if (['say', 'use', 'unwatch', 'node', 'publish'].includes(command.verb)) return queue.add(command, used);
    // A node answers such a cursor by itself.
    const isHeld = command.verb === 'scan-on' && command.resume !== undefined;
    const request =
      'request' in command && command.verb !== 'watch' && !isHeld && !('readLevel' in command.request)
        ? bind(this.parts, this.client, command)
        : null;
    if (isRequest(request) && isStep(request)) {
      const call = command.verb === 'fcall' ? command.request : null;
      if (call !== null) queue.libraries ??= this.parts.functions.libraries;
      const own = formOf(command);
      const form = typeof own === 'function' ? own : nameOf(command) === 'scan' ? 'page' : 'plain';
      return queue.add(
        { verb: 'ask', request, form, waitMs: 0 },
        used,
        call === null ? undefined : { source: call.source.slice(), mode: call.mode },
      );
    }
    queue.refuse();
    return request?.type === 'error'
      ? request
      : errorReply(`'${nameOf(command)}' is not allowed in a transaction`);
  }

  #exec({ once }: Exec): Request | Reply {
    const queue = this.#transaction;
    if (queue === null || !queue.isOpen) return EXEC_WITHOUT_MULTI;
    if (!queue.isBroken && queue.libraries !== null && queue.libraries !== this.parts.functions.libraries)
      queue.rebind((call) => {
        const request = bind(this.parts, this.client, { verb: 'fcall', request: call });
        return isRequest(request) ? { verb: 'ask', request, form: 'plain', waitMs: 0 } : request;
      });
    let refusal = queue.isBroken ? queue.refusal : null;
    const write = queue.requestFor(this.#rights());
    // The user's rights may have changed since the commands were queued and the keys watched.
    for (const { command, used } of queue.queued) refusal ??= this.refusalOf(command, used);
    refusal ??= this.refusalOf({ verb: 'ask', request: write, form: 'plain', waitMs: 0 }, []);
    this.#endTransaction();
    if (refusal !== null) return refusal;
    if (once !== null && write.type !== 'transaction')
      return errorReply('SESSION DO takes a write of named keys, not a transaction with a script or a scan');
    this.#executing.push(queue);
    this.#executingBytes += queue.heldBytes;
    if (once === null || write.type !== 'transaction') return write;
    const publishes = queue.queued.some(({ command }) => command.verb === 'publish');
    const stamped = publishes ? withStamp(write, this.parts.shards.options.random.below(2 ** 32)) : write;
    return this.#rights().restrict({ type: 'session-write', ...once, write: stamped });
  }

  #onExecuted(dialect: Dialect, result: Result): Reply {
    const queue = this.#executing.shift();
    assert(queue !== undefined, 'each EXEC is answered once');
    const commands = queue.queued;
    this.#executingBytes -= queue.heldBytes;
    if (result.type !== 'transaction') {
      const places = commands.flatMap(({ command }, at) => (command.verb === 'ask' ? [at] : []));
      return answer(dialect, 'plain', renumbered(result, places), null);
    }
    // A guard failed, so a watched key has changed.
    if (result.branch === 'failure') return NO_LIST;
    const { results } = result;
    // If the client reused a SESSION DO number, these are stored results, possibly of other commands. Return them as is.
    if (results.length !== commands.filter(({ command }) => command.verb === 'ask').length)
      return answer(dialect, 'plain', { type: 'list', items: results }, null);
    let next = 0;
    const items = commands.map(({ command, reply }) =>
      command.verb === 'ask'
        ? answer(dialect, command.form, results[next++], this.#remember)
        : (reply ?? this.#answerLocal(command)),
    );
    return { type: 'array', items };
  }

  /** Also undoes a queued SELECT. */
  #endTransaction(): void {
    const queue = this.#transaction;
    const { parser } = this.client;
    this.#transaction = null;
    parser.bucket = queue?.bucketBefore ?? parser.bucket;
  }

  #reset(): Reply {
    const client = this.client;
    this.#endTransaction();
    client.reset();
    client.readLevel = undefined;
    client.followsMoved = false;
    this.parts.features.events.clientReset(client);
    client.logIn(null, this.parts.users);
    return { type: 'simple', text: 'RESET' };
  }

  #answerLocal(command: ClientCommand): Reply {
    const client = this.client;
    switch (command.verb) {
      case 'say':
        return command.reply;
      case 'publish':
        // An earlier attempt of its transaction has published it.
        return replyOf(0);
      case 'node':
        return this.parts.features.answer(command.name, command.args, client);
      case 'use':
        client.parser.bucket = command.bucket;
        return OK;
      case 'unwatch':
        this.#endTransaction();
        return OK;
      case 'consistency':
        if (command.readLevel === null)
          return replyOf(formatReadLevel(client.readLevel ?? { consistency: 'linearizable' }));
        client.readLevel = command.readLevel.consistency === 'linearizable' ? undefined : command.readLevel;
        return OK;
      case 'errors':
        client.usesCodes = command.form === 'codes';
        return OK;
      default:
        // `take` handles all other verbs.
        return unreachable(command as never);
    }
  }
}
