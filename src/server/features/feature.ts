/**
 * A **feature** is a folder here whose `index.ts` declares all that it adds to a node: commands, messages, fields of INFO,
 * metrics, settings, and what it does when something happens. `list.ts` names it, and `running_features.ts` starts it.
 *
 * Each of its functions gets the feature's **parts**, and nothing else of the node: the services that it `needs`, what the
 * features that it `uses` have started, and what its own `start` has returned.
 */

import type { Clock } from '../../io/clock.ts';
import type { Connection, ConnectionHandler } from '../../io/network.ts';
import type { FollowedChange } from '../../kv/reads/change_pages.ts';
import type { Request } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { GroupId } from '../../log/entry.ts';
import type { ClientCommand, Commands, ProtocolLimits } from '../../protocol/command.ts';
import type { Documented } from '../../protocol/definition.ts';
import type { Reply } from '../../protocol/reply.ts';
import type { NodeId } from '../../raft/message.ts';
import type { ClientState } from '../clients/client_state.ts';
import type { ClientEvents, Clients } from '../clients/clients.ts';
import type { DiskMonitor } from '../cluster/disk/disk_monitor.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import type { PieceExchange } from '../cluster/piece_exchange.ts';
import type { Shards } from '../cluster/shards.ts';
import type { NodeOptions } from '../options/node_options.ts';
import type { Bus } from '../peers/bus.ts';
import type { Peers } from '../peers/peers.ts';
import type { Families } from './families.ts';
import type { ConsoleFields, Fields } from './fields.ts';
import type { Settings } from './setting.ts';

/** What a feature can name in `needs`. */
export interface Services {
  readonly options: NodeOptions;
  readonly clock: Clock;
  /** Messages and questions to other nodes. */
  readonly bus: Bus;
  /** The links under the bus, and the members' versions. */
  readonly peers: Peers;
  /** The way to the keys, also in a cluster that was never split. */
  readonly shards: Shards;
  /** The long answers of all nodes. */
  readonly pieces: PieceExchange;
  /** The replicas on this node. */
  readonly groups: ReadonlyMap<GroupId, HostedGroup>;
  readonly disk: DiskMonitor;
  readonly clients: Clients;
  /** The command table, and the limits by which it parses. */
  readonly commands: Commands;
  readonly limits: ProtocolLimits;
  /** The node's own section of INFO. */
  readonly status: () => Fields;
  /** What all features declare as `info` and `settings`. */
  readonly reports: { info(client: ClientState): Sections[]; settings(): Settings[] };
  /** Stops the node. It is for a defect, never for a client's mistake. */
  readonly onFailure: (error: Error) => void;
}

/** What a feature can name in `on`. */
export interface Events extends ClientEvents {
  /** A command has passed its user's rights. This and the next two are on the hot path. */
  command(client: ClientState, command: ClientCommand): void;
  result(request: Request, result: Result): void;
  /** Leaves out the batches that wait on purpose. */
  batch(client: ClientState, batch: AnsweredBatch): void;
  /** A command in RESP or text has got an error reply, which begins so. */
  errorReply(command: string, start: string): void;
  /** The client's subscriptions and other modes end, by RESET, as a RESP session closes, or as a proxy stops listening. */
  clientReset(client: ClientState): void;
  /** A replica has started on this node. */
  group(hosted: HostedGroup): void;
  /**
   * A standby shows other data. No request has seen them yet.
   * @param early The changes that they include, and that its feeds will report only with a later moment.
   */
  moment(early: readonly FollowedChange[]): void;
  /** A new link to the peer is open. Earlier messages to it may have been lost. */
  linkUp(peer: NodeId): void;
  /** The first group has another leader, or none. */
  leaderChange(): void;
  /** An entry that changes the system bucket is being applied, or a snapshot was installed. */
  systemChange(): void;
  /** `Shards.retirement` is set, or has changed. */
  retirement(): void;
  /** `Shards.standbys` has changed. */
  standbys(): void;
  /** The routers and replicas are about to stop. */
  stopping(): void;
  /** They have stopped, and the links and connections close next. Cancel all timers. */
  stop(): void;
}

export interface AnsweredBatch {
  /** Those of its first command that has a request, or else of its last. */
  readonly name: string;
  readonly request: Request | null;
  readonly commands: number;
  readonly ms: number;
}

export type Handler<Parts> = (args: readonly Uint8Array[], client: ClientState, parts: Parts) => Reply;

/** Calls `done` once, possibly before returning. */
export type TaskHandler<Parts> = (
  args: readonly Uint8Array[],
  client: ClientState,
  parts: Parts,
  done: (reply: Reply) => void,
) => void;

/** Fetches something from other nodes. Calls `done` once, possibly before returning. */
export type Fetch = (done: () => void) => void;

/** Fields of INFO, by the name of their section. */
export type Sections = Readonly<Record<string, Fields>>;

/** A further port of the node. Its connections need no login, and are never taken for peers. */
export interface OwnPort {
  readonly port: number;
  isFull(): boolean;
  accept(connection: Connection): ConnectionHandler;
}

export interface Declarations<Parts> {
  /** Rows of the command table, by verb. `protocol/node_commands.ts` makes them. */
  readonly commands?: Readonly<Record<string, Documented>>;
  /** By the names that the rows give to `immediateCommand` and to `task`. */
  readonly handlers?: Readonly<Record<string, Handler<Parts>>>;
  readonly tasks?: Readonly<Record<string, TaskHandler<Parts>>>;
  /** What a command other than a plain request waits for, once, before it starts. */
  readonly prepare?: (parts: Parts, client: ClientState, command: ClientCommand) => Fetch | null;
  readonly info?: (parts: Parts, client: ClientState) => Sections;
  readonly metrics?: (parts: Parts, out: Families) => void;
  /** For CONFIG. */
  readonly settings?: (parts: Parts) => Settings;
  /** What the web console gets beside the node's status. */
  readonly consoleFields?: (parts: Parts) => ConsoleFields;
  readonly port?: (parts: Parts) => OwnPort | null;
  readonly on?: {
    readonly [Name in keyof Events]?: (parts: Parts, ...args: Parameters<Events[Name]>) => void;
  };
}

export interface Feature<Own extends object = object, Parts = never> extends Declarations<Parts> {
  readonly needs: readonly (keyof Services)[];
  readonly uses: readonly Feature[];
  readonly start: (given: never) => Own;
}

type StartedBy<Used> = Used extends readonly [Feature<infer Own>, ...infer Rest]
  ? Own & StartedBy<Rest>
  : unknown;
type Given<Need extends keyof Services, Used> = Pick<Services, Need> & StartedBy<Used>;

interface Declared<Need extends keyof Services, Used, Own>
  extends Declarations<NoInfer<Given<Need, Used> & Own>> {
  readonly needs?: readonly Need[];
  /** These start first. */
  readonly uses?: Used;
  /** Makes the feature's state, and registers its messages with the bus. The node has no client or link yet. */
  readonly start: (given: Given<Need, Used>) => Own;
}

/** Write `start` before the functions that get its result, or the compiler cannot infer their parts. */
export function feature<
  Need extends keyof Services = never,
  const Used extends readonly Feature[] = [],
  // The compiler checks named handlers against this default before it has inferred the result of `start`.
  Own extends object = never,
>(declared: Declared<Need, Used, Own>): Feature<Own, Given<Need, Used> & Own> {
  return { needs: [], uses: [], ...declared };
}
