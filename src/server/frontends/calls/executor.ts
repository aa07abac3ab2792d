/**
 * Executes the calls of one connection, whatever its protocol. Each takes these steps:
 *
 *     prepare   fetch what a command lacks: the users, the functions, a cursor
 *     take      the frontend has the conversation check the rights, and adds the command to the call
 *     run       put a write into its lane; then run the task, wait (`wait.ts`), or route the requests
 *     finish    check the results, and publish the messages (`publication.ts`)
 *     count     the frontend encodes the results, and has each command counted
 */

import { isWrite } from '../../../kv/operations/operation.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientCommand, TaskCommand } from '../../../protocol/command.ts';
import type { FailureCode } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { isStaleRead, type Requester } from '../../cluster/routing/router_job.ts';
import type { CommandClass } from '../../connection/command_class.ts';
import { countError } from '../../connection/command_statistics.ts';
import type { Fetch } from '../../features/feature.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';
import { type Call, NONE, type Slot } from './call.ts';
import { NOT_REPEATABLE } from './errors.ts';
import { publishAndAnswer } from './publication.ts';
import { hasLane, inLane, SessionClaims } from './session_claims.ts';
import { RIGHTS_CHANGED, wait } from './wait.ts';

/** What a command needs from other nodes. `fence`: the outcome of the connection's earlier writes. */
export type Need = 'users' | 'functions' | 'fence' | Fetch;

interface Unconfirmed {
  readonly call: Call;
  readonly need: 'users' | 'functions';
  readonly done: (failure: Result | null) => void;
}

export class Executor {
  /** The connection. It has the user, and runs the tasks. */
  readonly client: ClientState;
  readonly parts: FrontendParts;
  /** The calls that will share the next confirmation. Null while none is in flight. */
  #unconfirmed: Unconfirmed[] | null = null;
  /** Null until a call has an identity. */
  #claims: SessionClaims | null = null;

  constructor(client: ClientState, parts: FrontendParts) {
    this.client = client;
    this.parts = parts;
  }

  /** Null if the command, which was parsed last, can be taken now. */
  needOf(call: Call, command: ClientCommand, kind: CommandClass): Need | null {
    const { conversation, client } = call;
    if (command.verb !== 'ask') {
      if (!call.hasFunctions && client.rights !== null && conversation.needsFunctions(command))
        return 'functions';
      // A message must not overtake a write of unknown outcome. One of the same pipeline is withheld anyway.
      if (kind === 'publish' && !client.isSettled && call.withheld === null) return 'fence';
      const fetch = command === call.fetchedFor ? null : this.parts.features.prepare(client, command);
      if (fetch !== null) return fetch;
    }
    // The check of a call's first request holds for those that join it.
    if (call.hasUsers || (call.requests.length > 0 && (kind === 'read' || kind === 'write'))) return null;
    // A connection's local commands need no leader. A repeat must not be refused by an older copy than its first attempt.
    if (kind === 'local' && call.retrier === null) return null;
    return conversation.hasFreshUsersFor(command) ? null : 'users';
  }

  /** Calls `done` once, possibly before returning, and possibly inside the router or the replica. */
  prepare(call: Call, command: ClientCommand, need: Need, done: Unconfirmed['done']): void {
    if (need === 'fence') call.client.settle(done);
    else if (typeof need === 'function') {
      call.fetchedFor = command;
      need(() => done(null));
    } else if (this.#unconfirmed === null) this.#confirm([{ call, need, done }]);
    else this.#unconfirmed.push({ call, need, done });
  }

  /** The call may be answered before this returns. */
  run(call: Call): void {
    const { retrier, requests } = call;
    const once = retrier?.once;
    const request = requests.length === 1 ? requests[0] : null;
    if (retrier === null || once === undefined) this.#start(call);
    else if (request !== null && hasLane(request)) {
      this.#claims ??= new SessionClaims(this.client, this.parts.shards);
      this.#claims.claim(once, (place) => {
        if ('code' in place) return retrier.refuse(place);
        call.requests = [inLane(request, place, once)];
        this.#start(call);
      });
    } else if (once.repeated && !retrier.isRepeatable) retrier.refuse(NOT_REPEATABLE);
    else this.#start(call);
  }

  /** Takes the results of a prefix of the call's requests. */
  finish(call: Call, given: readonly Result[]): void {
    const { requests } = call;
    const { rights, connection } = this.client;
    try {
      if (given.length === 1) this.#claims?.onResult(requests[0], given[0]);
      const allowed = rights === call.rights ? given : underNewRights(call, given);
      const results = call.review(this.parts.clients.memory.refuseLongReads(requests, allowed, connection));
      if (results !== null) publishAndAnswer(call, results);
    } catch (error) {
      call.onDefect(error);
    }
  }

  /** Counts a command that is answered. @param error Null if it has succeeded. */
  count(
    { used, request }: Pick<Slot, 'used' | 'request'>,
    result: Result | null,
    error: FailureCode | 'rejected' | null,
    ms: number,
  ): void {
    const { clients, features } = this.parts;
    const counts = clients.statistics.of(used[0]);
    if (request !== null && result !== null) features.events.result(request, result);
    counts.durations.add(ms);
    clients.counts.commands++;
    if (error === null) return;
    countError(counts, error);
    clients.counts.errors++;
  }

  /** Reports the latency of the call's first commands, which were answered together. The time spent waiting is none. */
  report({ slots, requests, waitMs, client }: Call, commands: number, ms: number): void {
    if (waitMs > 0 || commands === 0) return;
    const { used } = slots.find(hasRequest) ?? slots[commands - 1];
    const name = used[0]?.name ?? 'unknown';
    this.parts.features.events.batch(client, { name, request: requests[0] ?? null, commands, ms });
  }

  /** Call it when the connection's turn of the event loop ends. */
  onTurnEnd(): void {
    this.#claims?.onTurnEnd();
  }

  #start(call: Call): void {
    const done = (results: readonly Result[]): void => this.finish(call, results);
    if (call.taskAt >= 0) this.#runTask(call);
    else if (call.requests.length === 0) done(NONE);
    else if (call.waitMs > 0) wait(call, this.client, done);
    else call.route(done);
  }

  #runTask(call: Call): void {
    const { slots, taskAt } = call;
    call.runTask(slots[taskAt].command as TaskCommand, this.client, (reply) => {
      // HELLO is answered in the protocol that it selects.
      slots[taskAt] = { ...slots[taskAt], reply, protocol: call.client.protocol };
      this.finish(call, NONE);
    });
  }

  /** Asks the leader once for all these calls. A call of a function also needs the users, if their copy is old. */
  #confirm(waiting: readonly Unconfirmed[]): void {
    const { clock, users, functions } = this.parts;
    const later: Unconfirmed[] = [];
    this.#unconfirmed = later;
    const requester: Requester = {
      // Calls that have waited behind an earlier confirmation do not wait for a leader anew.
      waitingSinceMs: waiting[0].call.requester.waitingSinceMs,
      get hasGivenUp() {
        return waiting.every(({ call }) => call.requester.hasGivenUp);
      },
    };
    const end = (result: Result): void => {
      const failure = result.type === 'error' ? result : null;
      if (later.length === 0) this.#unconfirmed = null;
      else clock.later(() => this.#confirm(later));
      for (const { call, need, done } of waiting) {
        call.hasUsers ||= need === 'users' || failure === null;
        call.hasFunctions ||= need === 'functions' && failure === null;
        done(failure);
      }
    };
    const lack = (what: Need): boolean => waiting.some(({ need }) => need === what);
    const confirmUsers = (): void => users.confirm(end, requester);
    const onFunctions = (result: Result): void =>
      result.type !== 'error' && (lack('users') || !users.isTrusted('request'))
        ? confirmUsers()
        : end(result);
    if (lack('functions')) functions.confirm(onFunctions, requester);
    else confirmUsers();
  }
}

/** Stale reads and feeds may wait for long, so they must not show what the new rights forbid. A retrier can repeat any read. */
function underNewRights({ requests, retrier }: Call, results: readonly Result[]): Result[] {
  const isVoid = (request: Request): boolean =>
    !isWrite(request) && (retrier !== null || request.type === 'feed' || isStaleRead(request));
  return results.map((result, at) => (isVoid(requests[at]) ? RIGHTS_CHANGED : result));
}

function hasRequest({ request }: Slot): boolean {
  return request !== null;
}
