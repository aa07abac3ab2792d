/** The state of a client connection that commands read and change: its user, name and settings. */

import type { Rights } from '../../access/rights.ts';
import { DEFAULT_USER, type UserTable } from '../../access/user.ts';
import type { Timer } from '../../io/clock.ts';
import type { Connection } from '../../io/network.ts';
import type { RequestBatch } from '../../kv/operations/request_batch.ts';
import type { ReadLevel, Request } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { KeyCollector } from '../../kv/transactions/touched_keys.ts';
import type { ClientCommand } from '../../protocol/command.ts';
import { Pipeline } from '../cluster/pipeline.ts';
import type { Done, Requester } from '../cluster/routing/router_job.ts';
import type { Task } from '../cluster/shards/shard_calls.ts';
import type { Shards } from '../cluster/shards.ts';
import { ConnectionState, type ParserState } from '../connection/connection_state.ts';
import type { Subscriber } from '../connection/subscriber.ts';
import { DEFAULT_TIMEOUTS } from '../options/node_options.ts';
import { LeaderWait } from './leader_wait.ts';

export interface Login {
  readonly name: string;
  /** The password hash that matched, or null if no password was needed. */
  readonly hash: string | null;
}

export interface KnownUsers {
  readonly table: UserTable;
  rightsOf(name: string): Rights | null;
}

/** Limits the commands on all keys to those that this node leads: see `features/topology/master_share.ts`. */
export interface Share {
  select(command: ClientCommand, name: string, user: string): void;
  taskFor(batch: RequestBatch, requester: Requester): Task<Result> | null;
}

/** The commands by which a follower or a backup gets the log. */
export const FOLLOWING: ReadonlySet<string> = new Set([
  'backup|mark',
  'backup|confirm',
  'backup|cut',
  'backup|log',
]);

export class ClientState<Parser extends ParserState = ParserState> extends ConnectionState<Parser> {
  readonly wait: LeaderWait;
  readonly #shards: Shards;
  readonly #pipeline: Pipeline;
  /** The default consistency of reads. Undefined means linearizable. */
  readLevel: ReadLevel | undefined;
  hasAskedInfo = false;
  /** The client has asked for the map of slots, as Redis' cluster clients do, so it follows MOVED. */
  followsMoved = false;
  /** Null unless the client came to the cluster port. */
  share: Share | null = null;
  /** Null while the client must log in. */
  rights: Rights | null = null;
  login: Login | null = null;
  /** It has run one of `FOLLOWING` since its login. */
  isFollowing = false;
  /** Set once such a client's user has changed. It may go on following until this timer closes it, and so gets that change. */
  parting: Timer | null = null;
  /** The client is a proxy. Its certificate must lend its own clients no rights. */
  isRelaying = false;
  /** Null until the first subscription. */
  subscriber: Subscriber | null = null;
  /** The pushes that wait for the end of a long answer. */
  waitingPushBytes = 0;
  /** A driver's subscriptions, each with a subscriber of its own. Null until the first. */
  streamSubscribers: Set<Subscriber> | null = null;
  /** Set in a relay whose client tracks keys at the proxy. */
  scriptKeys: KeyCollector | null = null;

  constructor(id: number, connection: Connection, parser: Parser, shards: Shards, nowMs: number) {
    super(id, connection, parser, nowMs);
    const { clock, timeouts = DEFAULT_TIMEOUTS } = shards.options;
    this.wait = new LeaderWait(clock, timeouts.noLeaderMs);
    this.#shards = shards;
    this.#pipeline = new Pipeline(shards);
  }

  get userName(): string {
    return this.rights?.user.name ?? DEFAULT_USER;
  }

  get isSubscribed(): boolean {
    return this.subscriber?.isSubscribed === true;
  }

  get mayKeepSubscriptions(): boolean {
    if (this.subscriber === null || !this.isSubscribed) return true;
    const { channel, pattern, shard } = this.subscriber.names;
    const channels = [...channel.values(), ...shard.values()];
    return (
      this.rights?.checkChannels(channels) === null &&
      this.rights.checkPatterns([...pattern.values()]) === null
    );
  }

  /** The same client with an order of its own, for one of its calls that run side by side. */
  fork<Own extends ParserState>(parser: Own): ClientState<Own> {
    const fork = new ClientState(this.id, this.connection, parser, this.#shards, this.connectedAtMs);
    fork.isRelaying = this.isRelaying;
    return fork;
  }

  /** Like `Pipeline.route`. One batch at a time. */
  route(batch: RequestBatch, done: Done, requester: Requester = this.wait, writtenBytes = 0): void {
    if (this.share !== null) this.#pipeline.scope = 'shard';
    this.#pipeline.waitsForIndexes = !this.isRelaying;
    const task = this.share?.taskFor(batch, requester) ?? null;
    if (task === null) this.#pipeline.route(batch, done, requester, writtenBytes);
    else this.#pipeline.performOnEach(batch[0], task, done, requester);
  }

  /** See `Pipeline.resume`. */
  resume(): void {
    this.#pipeline.resume();
  }

  /** See `Pipeline.onUnknown`. For a write that did not go through `route`. */
  onUnknown(write: Request): void {
    this.#pipeline.onUnknown(write);
  }

  /** See `Pipeline.isSettled`. */
  get isSettled(): boolean {
    return this.#pipeline.isSettled;
  }

  /** See `Pipeline.settle`. For a command that does not go through `route`. */
  settle(done: (refusal: Result | null) => void): void {
    this.#pipeline.settle(this.wait, done);
  }

  /** @param login Null logs the client out. */
  logIn(login: Login | null, users: KnownUsers): void {
    this.login = login;
    this.isFollowing = false;
    this.review(users);
  }

  /** Sets the rights from the login, else from the certificate, else from `default` if that user needs no password. */
  review(users: KnownUsers): void {
    const certified = this.isRelaying ? null : (this.connection.tls?.name ?? null);
    if (this.login === null && certified !== null && users.table.has(certified)) {
      this.rights = users.rightsOf(certified);
      return;
    }
    const rights = users.rightsOf(this.login?.name ?? DEFAULT_USER);
    // Check the password again: the login may have used an outdated copy of the users.
    const hashes = rights?.user.hashes;
    this.rights = hashes === null || hashes?.includes(this.login?.hash ?? '') === true ? rights : null;
  }
}

/** At the first port it is standalone. Otherwise clients would stop using SELECT and keys of several slots. */
export function modeOf({ share }: ClientState): string {
  return share === null ? 'standalone' : 'cluster';
}
