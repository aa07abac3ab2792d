/** What a relay needs of its node and of the proxy's connection. */

import type { ClientParser } from '../../../protocol/client_parser.ts';
import type { Commands, ProtocolLimits } from '../../../protocol/command.ts';
import type { ScriptCache } from '../../../script/script_cache.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Notifications } from '../../features/pubsub/notifications.ts';
import type { PubSub } from '../../features/pubsub/pubsub.ts';
import type { SessionClaims } from '../calls/session_claims.ts';
import type { OpenConversation } from '../conversation/conversation.ts';
import type { ResponderParts } from '../conversation/responder.ts';
import type { RelayPieces } from './relay_pieces.ts';
import type { WaitParts } from './relay_wait.ts';

export interface RelayParts extends ResponderParts, WaitParts {
  /** Differs between nodes, and between the starts of one. */
  readonly runId: string;
  readonly shards: Shards;
  readonly limits: ProtocolLimits;
  readonly commands: Commands;
  readonly scripts: ScriptCache;
  readonly pubsub: PubSub;
  readonly notifications: Notifications;
  readonly openConversation: OpenConversation;
}

/** What the relays of one connection share. */
export interface RelayHost {
  readonly parts: RelayParts;
  /** The proxy's connection. It has the user, and the subscriptions. */
  readonly client: ClientState;
  readonly claims: SessionClaims;
  /** Empty between calls. */
  readonly parser: ClientParser;
  /** Null if the proxy takes only whole replies. */
  readonly pieces: RelayPieces | null;
}
