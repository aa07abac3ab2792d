/** What the sessions of a proxy share. */

import type { Address } from '../base/address.ts';
import type { Commands, ProtocolLimits } from '../protocol/command.ts';
import type { ScriptCache } from '../script/script_cache.ts';
import type { ClientMemory } from '../server/connection/client_memory.ts';
import type { CommandStatistics } from '../server/connection/command_statistics.ts';
import type { WriteAdmission } from '../server/connection/write_admission.ts';
import type { ClientRegistry } from '../server/features/client_list/client_commands.ts';
import type { Login } from './logins.ts';
import type { ProxyClient } from './proxy_client.ts';
import type { SeenMessages } from './seen_messages.ts';
import type { FeedHost, TrackingFeed } from './tracking_feed.ts';

export interface ProxyParts extends ClientRegistry, FeedHost {
  readonly limits: ProtocolLimits;
  readonly commands: Commands;
  readonly listedClients: readonly ProxyClient[];
  /** One feed of changed keys for each login that has a tracking client. */
  readonly feeds: Map<Login, TrackingFeed>;
  /** The proxy answers NOSCRIPT by this cache. A retry can then give any node the source. */
  readonly scripts: ScriptCache;
  readonly seenMessages: SeenMessages;
  readonly memory: ClientMemory;
  readonly writes: WriteAdmission;
  readonly statistics: CommandStatistics;
  /** Totals since the start. */
  readonly counts: Record<'clients' | 'rejected' | 'bytesIn' | 'bytesOut' | 'closedSubscribers', number>;
  /** Where the client has reached the proxy. */
  addressOf(client: ProxyClient): Address;
  onClosed(client: ProxyClient): void;
}
