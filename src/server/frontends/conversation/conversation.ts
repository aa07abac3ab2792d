/**
 * Interprets the commands of one connection: checks the user's rights, tracks MULTI, USE and similar state, builds the
 * request for the group, and turns its result into a reply. `session.ts` controls order and flow.
 */

import { describeDenial, type Rights } from '../../../access/rights.ts';
import { assert, unreachable } from '../../../base/assert.ts';
import { mayUse, PeerRevision } from '../../../base/peer_revision.ts';
import { isRequestType, isStep, isWrite } from '../../../kv/operations/operation.ts';
import {
  DEFAULT_BUCKET,
  type Guard,
  isEvaluated,
  type Request,
  type Script,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { shardOfGroup } from '../../../kv/shard/shard_group.ts';
import { type ScriptListener, takeTouchedKeys } from '../../../kv/transactions/touched_keys.ts';
import { renumbered } from '../../../kv/transactions/transaction.ts';
import { answer, type Dialect } from '../../../protocol/answer.ts';
import { type ClientCommand, type FoundCommand, nameOf } from '../../../protocol/command.ts';
import { formatTerms, withConsistency } from '../../../protocol/read_terms.ts';
import {
  codedReply,
  errorReply,
  failureReply,
  NO_LIST,
  OK,
  type Reply,
  replyOf,
} from '../../../protocol/reply.ts';
import { unknownCursor } from '../../../protocol/scan_cursor.ts';
import { takeCursors, withCursors } from '../../../script/script_cursors.ts';
import { textOf } from '../../../script/values.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { type CommandClass, classOf, reportsRevision, showsKeys } from '../../connection/command_class.ts';
import { NO_AUTH } from '../../connection/hello.ts';
import { replyWhileSubscribed } from '../../connection/subscribed_mode.ts';
import { movedReply } from '../../features/topology/split_cluster.ts';
import { mayNameKeys } from '../../features/traffic/traffic_commands.ts';
import type { FrontDoor } from '../../front/front_door.ts';
import { HANDLERS } from '../../handlers/handlers.ts';
import { type MessageSink, Publisher, withStamp } from './publisher.ts';
import { withSeeds } from './seeds.ts';
import { TransactionQueue } from './transaction_queue.ts';
import { WatchRenewal } from './watch_renewal.ts';

type Asking = Extract<ClientCommand, { request: unknown }>;
type Exec = Extract<ClientCommand, { verb: 'exec' }>;

const NO_SCRIPT = codedReply('NOSCRIPT', 'No matching script. Please use EVAL.');
export const NO_FUNCTION = 'Function not found';
const DISCARDED = codedReply('EXECABORT', 'Transaction discarded because of previous errors.');

/** Tells a request from a reply by its `type`, since no type value is used by both. */
export function isRequest(value: Request | Reply | null): value is Request {
  return value !== null && isRequestType(value.type);
}

export class Conversation {
  readonly publisher: Publisher;
  readonly #client: ClientState;
  readonly #door: FrontDoor;
  readonly #renewal: WatchRenewal;
  /** Null if nothing is watched or queued. */
  #transaction: TransactionQueue | null = null;
  /** The transactions whose EXEC is not answered yet, oldest first, and their memory. */
  readonly #executing: TransactionQueue[] = [];
  #executingBytes = 0;

  constructor(client: ClientState, door: FrontDoor, sink: MessageSink = door.pubsub) {
    this.#client = client;
    this.#door = door;
    this.#renewal = new WatchRenewal(client, door, () => this.#transaction);
    this.publisher = new Publisher(sink);
  }

  onClosed(): void {
    this.#renewal.stop();
    this.#door.tracking.turnOff(this.#client);
    this.#door.monitors.remove(this.#client);
  }

  /** Memory of the watched and tracked keys, and of queued commands. */
  get heldBytes(): number {
    return (this.#transaction?.bytes ?? 0) + this.#executingBytes + (this.#client.tracker?.bytes ?? 0);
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

  classOf(command: ClientCommand): CommandClass {
    if (!this.isQueueing) return classOf(command);
    if (command.verb !== 'exec') return command.verb === 'reset' ? 'alone' : 'local';
    // Commands such as SELECT change the connection when EXEC succeeds, so later commands must wait for that.
    const isPlain = this.#queue().commands.every(
      ({ command: { verb } }) => verb === 'ask' || verb === 'say' || verb === 'publish',
    );
    return isPlain && this.#client.rights !== null ? 'write' : 'alone';
  }

  /** The request of a command that is about to join a batch, as far as its size and type are concerned. */
  preview(command: ClientCommand): Request | null {
    if (command.verb === 'exec') return this.#queue().requestFor(this.#rights());
    return 'request' in command ? command.request : null;
  }

  /** Interprets the command just parsed. Returns a request for the group, a reply, or null if a task or PUBLISH may start. */
  take(command: ClientCommand): Request | Reply | null {
    const client = this.#client;
    const { used } = client.parser;
    client.lastCommand = used[0]?.name ?? client.lastCommand;
    const refusal = this.refusalOf(command, used);
    if (refusal !== null) {
      // A pipelining client sends EXEC before it sees this error. The transaction must not run partly or unwatched.
      const isWatch = command.verb === 'watch' || (command.verb === 'invalid' && command.unwatched === true);
      if (command.verb === 'exec') this.#endTransaction();
      else if (isWatch || this.isQueueing) this.#queue().refuse();
      return refusal;
    }
    const inMode =
      client.isSubscribed && client.protocol === 2 ? replyWhileSubscribed(command, used[0].name) : null;
    if (inMode !== null) return inMode;
    if (this.#door.monitors.isOn) this.#door.monitors.onCommand(client, command);
    switch (command.verb) {
      case 'multi':
        return this.#queue().open(client.parser.bucket);
      case 'exec':
        return this.#exec(command);
      case 'discard':
        if (!this.isQueueing) return errorReply('DISCARD without MULTI');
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
    const bound = this.#bind(command);
    if (!isRequest(bound)) return bound;
    client.share?.select(command, used[0].name, client.userName);
    const moved =
      (client.followsMoved || client.share !== null) && this.#transaction === null && command.verb !== 'watch'
        ? movedReply(bound, client, this.#door)
        : null;
    if (moved !== null) return moved;
    const request = this.#rights().restrict(bound);
    // WATCH is always linearizable, because the transaction depends on the revisions that it reads.
    if (
      client.terms === undefined ||
      command.verb === 'watch' ||
      isWrite(request) ||
      request.terms !== undefined
    )
      return request;
    return withConsistency(client.terms, request);
  }

  /** Whether this node's copy of the users is recent enough to check the command's rights. */
  hasFreshUsersFor(command: ClientCommand): boolean {
    const { users, node } = this.#door;
    if (
      command.verb === 'publish' ||
      (command.verb === 'task' && /^([ps]?subscribe|pubsub|monitor)/.test(command.name))
    ) {
      if (users.wasConfirmed) users.keepFresh();
      return users.wasConfirmed;
    }
    if ((command.verb === 'task' || command.verb === 'node') && showsKeys(command.name))
      return mayNameKeys(this.#door);
    if (command.verb === 'task')
      return !/^(acl\||function\||shard\||member\||backup\|(open|shards|hold))/.test(command.name);
    // While no user exists, other groups and shards do not depend on the first group.
    if (users.revision === 0 && this.#client.group !== node.first) return true;
    if (
      users.revision === 0 &&
      users.wasConfirmed &&
      node.shards.map.isSplit &&
      !node.shards.gossip.hasUsers &&
      node.first.replica.leader === null
    )
      return true;
    if (!('request' in command)) return command.verb !== 'exec' || users.isTrusted('request');
    const { request } = command;
    // MEMBER LIST reveals no more than CLUSTER NODES, and operators need it when the users are unreadable.
    if (request.type === 'member-list') return true;
    const terms =
      isWrite(request) || command.verb === 'watch' ? undefined : (request.terms ?? this.#client.terms);
    // A shard's data may be newer than this node's copy of the users.
    const isStale = terms?.consistency === 'stale' && !node.shards.map.isSplit;
    return users.isTrusted(isStale ? 'stale-read' : 'request');
  }

  replyTo(dialect: Dialect, command: ClientCommand, request: Request, answered: Result): Reply {
    const { counts, cursors } = this.#door;
    const result = isEvaluated(request)
      ? takeCursors(request, takeTouchedKeys(request, answered, this.#scriptListener()), cursors)
      : answered;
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
      this.#door.noteRefusal(this.#client, {
        ...result.denial,
        context: 'lua',
        username: this.#client.userName,
      });
    const form = command.verb === 'ask' ? command.form : command.verb === 'scan-on' ? 'page' : 'plain';
    if (result.type !== 'list' || isWrite(request) || !reportsRevision(request.terms))
      return answer(dialect, form, result, this.#remember);
    const [revision, inner] = result.items;
    return {
      type: 'array',
      items: [answer(dialect, 'plain', revision, null), answer(dialect, form, inner, this.#remember)],
    };
  }

  readonly #remember = (key: Uint8Array): bigint => this.#door.cursors.remember(key, this.#client.userName);

  #rights(): Rights {
    assert(this.#client.rights !== null, 'a connection without a user was refused');
    return this.#client.rights;
  }

  refusalOf(command: ClientCommand, used: readonly FoundCommand[]): Reply | null {
    const client = this.#client;
    if (command.verb === 'invalid') {
      if (command.isHttp === true) this.#door.httpRefusals.onRefused(client.connection);
      return command.code === undefined
        ? errorReply(command.message)
        : failureReply(command.code, command.message);
    }
    if (client.rights === null) return ['auth', 'hello', 'quit'].includes(used[0].name) ? null : NO_AUTH;
    const denial = client.rights.check(command, used);
    if (denial === null) return null;
    this.#door.noteRefusal(client, {
      ...denial,
      context: this.isQueueing ? 'multi' : 'toplevel',
      username: client.userName,
    });
    return codedReply('NOPERM', describeDenial(denial));
  }

  /** Fills in what only this node knows: the key of a cursor, the source of a script. */
  #bind(command: Asking): Request | Reply {
    const { cursors, scripts, node } = this.#door;
    switch (command.verb) {
      case 'scan-on': {
        const from = cursors.find(command.cursor, this.#client.userName);
        return from === null ? errorReply(unknownCursor(command.cursor)) : { ...command.request, from };
      }
      case 'evalsha': {
        const source = scripts.find(command.request.source);
        if (source === null) return NO_SCRIPT;
        return this.#bindScript({ ...command.request, source });
      }
      case 'fcall':
        return this.#bindFunction(command.request);
      case 'eval':
        scripts.add(command.request.source);
        return this.#bindScript(command.request);
      default:
        return withSeeds(command.request, node.options.random);
    }
  }

  /** The caller has confirmed this node's copy of the functions. */
  #bindFunction(call: Script): Request | Reply {
    const found = this.#door.functions.find(textOf(call.source));
    if (found === undefined) return errorReply(NO_FUNCTION);
    if (found.mayWrite && call.mode === 'read')
      return errorReply('Can not execute a script with write flag using *_ro command.');
    const mode = found.mayWrite ? 'write' : 'read';
    return this.#bindScript({ ...call, source: found.source, args: [call.source, ...call.args], mode });
  }

  #bindScript(script: Script): Script {
    const { cursors, node } = this.#door;
    const reportsKeys = this.#scriptListener() !== null && mayUse(node, PeerRevision.Corrections);
    return withCursors(reportsKeys ? { ...script, reportsKeys } : script, this.#client.userName, cursors);
  }

  #scriptListener(): ScriptListener | null {
    return this.#client.tracker ?? this.#client.scriptKeys;
  }

  #queue(): TransactionQueue {
    this.#transaction ??= new TransactionQueue(this.#door.limits);
    return this.#transaction;
  }

  #enqueue(command: ClientCommand, used: readonly FoundCommand[]): Reply {
    const queue = this.#queue();
    // The following commands are parsed for the new bucket.
    if (command.verb === 'use') this.#client.parser.bucket = command.bucket;
    if (command.verb === 'task' && command.name === 'script|load')
      return queue.add({ verb: 'node', name: command.name, args: command.args }, used);
    if (['say', 'use', 'unwatch', 'node', 'publish'].includes(command.verb)) return queue.add(command, used);
    const request =
      'request' in command && command.verb !== 'watch' && !('terms' in command.request)
        ? this.#bind(command)
        : null;
    if (isRequest(request) && isStep(request)) {
      return queue.add(
        { verb: 'ask', request, form: nameOf(command) === 'scan' ? 'page' : 'plain', waitMs: 0 },
        used,
      );
    }
    queue.refuse();
    return request?.type === 'error'
      ? request
      : errorReply(`'${nameOf(command)}' is not allowed in a transaction`);
  }

  #exec({ once }: Exec): Request | Reply {
    const queue = this.#transaction;
    if (queue === null || !queue.isOpen) return errorReply('EXEC without MULTI');
    let refusal = queue.isBroken ? DISCARDED : null;
    const write = queue.requestFor(this.#rights());
    // The user's rights may have changed since the commands were queued and the keys watched.
    for (const { command, used } of queue.commands) refusal ??= this.refusalOf(command, used);
    refusal ??= this.refusalOf({ verb: 'ask', request: write, form: 'plain', waitMs: 0 }, []);
    this.#endTransaction();
    if (refusal !== null) return refusal;
    if (once !== null && write.type !== 'transaction')
      return errorReply('SESSION DO takes a write of named keys, not a transaction with a script or a scan');
    this.#executing.push(queue);
    this.#executingBytes += queue.bytes;
    if (once === null || write.type !== 'transaction') return write;
    const publishes = queue.commands.some(({ command }) => command.verb === 'publish');
    const stamped = publishes ? withStamp(write, this.#door.node.options.random.below(2 ** 32)) : write;
    return this.#rights().restrict({ type: 'session-write', ...once, write: stamped });
  }

  #onExecuted(dialect: Dialect, result: Result): Reply {
    const queue = this.#executing.shift();
    assert(queue !== undefined, 'each EXEC is answered once');
    const { commands, bytes } = queue;
    this.#executingBytes -= bytes;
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
    const items = commands.map(({ command }) =>
      command.verb === 'ask'
        ? answer(dialect, command.form, results[next++], this.#remember)
        : this.#answerLocal(command),
    );
    return { type: 'array', items };
  }

  /** Also undoes a queued SELECT. */
  #endTransaction(): void {
    const queue = this.#transaction;
    const { parser } = this.#client;
    this.#transaction = null;
    parser.bucket = queue?.bucketBefore ?? parser.bucket;
  }

  #reset(): Reply {
    const client = this.#client;
    this.#endTransaction();
    client.parser.bucket = DEFAULT_BUCKET;
    client.group = this.#door.node.first;
    client.protocol = 2;
    client.usesCodes = false;
    client.terms = undefined;
    client.name = '';
    client.followsMoved = false;
    this.#door.pubsub.subscriptions.removeAll(client.subscriber);
    this.#door.tracking.turnOff(client);
    this.#door.monitors.remove(client);
    client.logIn(null, this.#door.users);
    return { type: 'simple', text: 'RESET' };
  }

  #answerLocal(command: ClientCommand): Reply {
    const client = this.#client;
    switch (command.verb) {
      case 'say':
        return command.reply;
      case 'publish':
        return this.publisher.takeReply(command);
      case 'node':
        return HANDLERS[command.name](command.args, client, this.#door);
      case 'use':
        client.parser.bucket = command.bucket;
        return OK;
      case 'unwatch':
        this.#endTransaction();
        return OK;
      case 'group': {
        const found = this.#door.node.groups.get(command.group);
        if (found === undefined || shardOfGroup(command.group) !== null)
          return errorReply(`this node does not host group ${command.group}`);
        // A watched revision is valid only in the group that it was read from.
        if (this.#transaction?.isWatching === true)
          return errorReply('GROUP between WATCH and EXEC: UNWATCH first');
        if (client.tracker !== null)
          return errorReply('GROUP while CLIENT TRACKING is on: turn it off first');
        client.group = found;
        return OK;
      }
      case 'consistency':
        if (command.terms === null)
          return replyOf(formatTerms(client.terms ?? { consistency: 'linearizable' }));
        client.terms = command.terms.consistency === 'linearizable' ? undefined : command.terms;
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
