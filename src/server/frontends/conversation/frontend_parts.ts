/** What the frontends need of their node and of its features. */

import type { Request } from '../../../kv/requests/request.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { ScriptCache } from '../../../script/script_cache.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { PieceExchange } from '../../cluster/piece_exchange.ts';
import type { Waits } from '../../features/blocking/index.ts';
import type { CursorTable } from '../../features/cursors/cursor_table.ts';
import type { Services } from '../../features/feature.ts';
import type { Handover } from '../../features/handover/handover.ts';
import type { Notifications } from '../../features/pubsub/notifications.ts';
import type { PubSub } from '../../features/pubsub/pubsub.ts';
import type { Dispatch } from '../../features/running_features.ts';
import type { Functions } from '../../features/scripts/functions.ts';
import type { ClusterNode } from '../../features/topology/cluster_nodes.ts';
import type { Refusals } from '../../features/users/refusals.ts';
import type { Users } from '../../features/users/users.ts';
import type { HttpRefusals } from './http_refusals.ts';

export type NodeServices = Pick<
  Services,
  'clock' | 'shards' | 'clients' | 'limits' | 'commands' | 'onFailure'
>;

export interface FrontendParts extends NodeServices {
  /** Differs between nodes, and between the starts of one. */
  readonly runId: string;
  readonly features: Dispatch;
  readonly pieces: PieceExchange;
  readonly users: Users;
  readonly refusals: Refusals;
  readonly httpRefusals: HttpRefusals;
  readonly pubsub: PubSub;
  readonly notifications: Notifications;
  readonly handover: Handover;
  readonly scripts: ScriptCache;
  readonly functions: Functions;
  readonly cursors: CursorTable;
  readonly waits: Waits;
  readonly movedReply: (request: Request, client: ClientState) => Reply | null;
  readonly nodesFor: (client: ClientState) => readonly ClusterNode[];
}
