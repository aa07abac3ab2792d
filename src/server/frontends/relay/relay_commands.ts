/** Turns the bytes of one relay into a batch, as a session does with the commands of its connection. `relay.ts` executes it. */

import { witness } from '../../../base/witness.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientParser } from '../../../protocol/client_parser.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { say } from '../../../protocol/node_commands.ts';
import { OK, QUEUED, type Reply } from '../../../protocol/reply.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { type Problem, problemOfResult } from '../calls/errors.ts';
import { UntilCutOff } from '../calls/until_cut_off.ts';
import { type Conversation, isRequest } from '../conversation/conversation.ts';
import { PendingBatch } from '../conversation/pending_batch.ts';
import type { MessageSink } from '../conversation/publisher.ts';
import { Arrival } from './arrival.ts';
import type { RelayHost } from './relay_host.ts';
import { bucketOf, guardOf, learnScripts } from './relay_input.ts';

/** A call has no more commands than a batch, or than one transaction. */
const UNITS_MAX = 4096;
const QUEUED_COMMAND = say('queued', QUEUED);

export class RelayCommands {
  conversation: Conversation;
  batch = new PendingBatch();
  /** The parser's bucket after the commands. */
  bucket = '';
  /** Null unless the call has a stale read. */
  arrival: Arrival | null = null;
  readonly #host: RelayHost;
  readonly #requestId: wire.Request['id'];
  readonly #relay: wire.Relay;
  readonly #client: ClientState<ClientParser>;
  readonly #sink: MessageSink;
  /** The proxy has told its client that the commands up to EXEC are queued, so they must not run by themselves. */
  #refusedMulti: Reply | null = null;
  /** The users and the cursors have been fetched. */
  #isPrepared = false;
  #hasFunctions = false;

  constructor(
    host: RelayHost,
    requestId: wire.Request['id'],
    relay: wire.Relay,
    client: ClientState<ClientParser>,
    sink: MessageSink,
  ) {
    this.#host = host;
    this.#requestId = requestId;
    this.#relay = relay;
    this.#client = client;
    this.#sink = sink;
    this.conversation = host.parts.openConversation(client, sink);
  }

  /** Parses and interprets the commands. Returns a command that needs something from other nodes first. */
  take(): 'taken' | 'malformed' | 'needs-sources' | ClientCommand {
    const { parts, client: proxy } = this.#host;
    const { bucket, input, settings, resp3, watched, sources } = this.#relay;
    const client = this.#client;
    const { parser } = client;
    const name = bucket === parser.bucket ? bucket : bucketOf(bucket);
    if (name === null) return 'malformed';
    parser.bucket = name;
    client.rights = proxy.rights;
    client.protocol = resp3 ? 3 : 2;
    if (sources.length > 0) learnScripts(sources, client, parts);
    for (const one of watched) {
      const guard = guardOf(one, parts.limits);
      if (guard === null) return 'malformed';
      this.conversation.watched.push(guard);
    }
    const outcome =
      (settings.length > 0 ? this.#takeEach(settings, 'settings') : null) ??
      this.#takeEach(input, 'commands');
    this.bucket = parser.bucket;
    if (outcome === null && parser.isEmpty && !this.conversation.isQueueing) return 'taken';
    parser.reset();
    return outcome ?? 'malformed';
  }

  #takeEach(
    bytes: Uint8Array,
    what: 'settings' | 'commands',
  ): 'malformed' | 'needs-sources' | ClientCommand | null {
    const { parts } = this.#host;
    const conversation = this.conversation;
    const client = this.#client;
    const { parser } = client;
    parser.push(bytes);
    let units = 0;
    for (let command = parser.next(); command !== null; command = parser.next()) {
      const isSetting = command.verb === 'errors' || command.verb === 'consistency';
      if ((command.verb === 'invalid' && command.fatal) || (what === 'settings' && !isSetting))
        return 'malformed';
      if (!conversation.isQueueing && ++units > UNITS_MAX) return 'malformed';
      if (command.verb === 'fcall' && !this.#hasFunctions) return command;
      if (!this.#isPrepared && this.#needsPeers(command)) return command;
      const isMissing = command.verb === 'evalsha' && parts.scripts.find(command.request.source) === null;
      if (isMissing && this.#relay.sources.length === 0) return 'needs-sources';
      if (what === 'settings') conversation.take(command);
      else this.#add(command);
    }
    return null;
  }

  #needsPeers(command: ClientCommand): boolean {
    if (!this.conversation.hasFreshUsersFor(command)) return true;
    return this.#host.parts.features.prepare(this.#client, command) !== null;
  }

  #add(command: ClientCommand): void {
    const conversation = this.conversation;
    const { protocol, usesCodes, parser, terms } = this.#client;
    const { dialect, used } = parser;
    const kind = conversation.classOf(command);
    const taken = this.#relay.checksOnly
      ? (conversation.refusalOf(command, used) ?? OK)
      : (this.#refusedMulti ?? conversation.take(command));
    const isForGroup = isRequest(taken);
    const request = isForGroup ? this.#sinceArrival(taken) : null;
    const reply = isForGroup ? null : taken;
    if (command.verb === 'exec') this.#refusedMulti = null;
    else if (command.verb === 'multi' && !conversation.isQueueing) this.#refusedMulti = reply;
    const counts = this.#host.parts.clients.statistics.of(used[0]);
    witness?.onRelayed(this.#client.connection, this.#requestId, this.batch.slots.length, request);
    // The transaction has its own copy of a queued request.
    const kept = reply === QUEUED && command.verb === 'ask' ? QUEUED_COMMAND : command;
    this.batch.add({ command: kept, dialect, protocol, usesCodes, counts, request, reply }, kind, terms);
  }

  #sinceArrival(request: Request): Request {
    if (!('terms' in request) || request.terms?.consistency !== 'stale') return request;
    const { runId, clock } = this.#host.parts;
    this.arrival ??= new Arrival(this.#relay.arrival, runId, clock.monotonicMs());
    return { ...request, terms: this.arrival.limit(request.terms) };
  }

  /** Fetches the users, the functions and the command's cursors, and forgets the commands, which must then be taken again. */
  prepare(command: ClientCommand, done: (problem: Problem | null) => void): void {
    const { parts } = this.#host;
    const again = (): void => {
      this.#isPrepared = true;
      this.#refusedMulti = null;
      this.batch = new PendingBatch();
      this.conversation = parts.openConversation(this.#client, this.#sink);
      done(null);
    };
    const onConfirmed = (result: Result): void => {
      const fetch = parts.features.prepare(this.#client, command);
      if (result.type === 'error') done(problemOfResult(result, null));
      else if (fetch === null) parts.clock.later(again);
      else fetch(() => parts.clock.later(again));
    };
    this.#hasFunctions ||= command.verb === 'fcall';
    if (command.verb !== 'fcall' && this.conversation.hasFreshUsersFor(command)) onConfirmed({ type: 'ok' });
    else
      this.conversation.confirm(
        command.verb === 'fcall' ? 'functions' : 'users',
        onConfirmed,
        new UntilCutOff(this.#client.wait, this.#host.parts.shards),
      );
  }
}
