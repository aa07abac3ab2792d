/** Everything that a proxy needs: the nodes to begin with, its limits, and its seams. */

import type { Address } from '../base/address.ts';
import type { DriverSeams } from '../client/driver/engine/seams.ts';
import type { Clock } from '../io/clock.ts';
import type { Logger } from '../io/logger.ts';
import type { Network } from '../io/network.ts';
import type { Random } from '../io/random.ts';
import type { ProtocolLimits } from '../protocol/command.ts';

export interface ProxyOptions {
  /** Client ports of some nodes. The proxy finds the others. */
  readonly nodes: readonly Address[];
  readonly listen: readonly Address[];
  /** It listens without TLS, and dials with whatever the network is set up for. */
  readonly network: Network & DriverSeams['network'];
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** How long a command is repeated until it fails. A blocking command gets this much after its wait. */
  readonly timeoutMs?: number;
  readonly limits?: ProtocolLimits;
  readonly connectionsMax?: number;
  /** A client that does nothing for this long is closed. Default, and 0: never. */
  readonly idleTimeoutSeconds?: number;
  /** The budget for clients' commands and unread replies. */
  readonly memoryBytes?: number;
  readonly sentinelNames?: readonly string[];
  /** Reports a port that cannot be opened, or a defect. */
  readonly onFailure: (error: Error) => void;
}

export const PROXY_TIMEOUT_MS = 10_000;
export const PROXY_MEMORY_BYTES = 256 * 1024 * 1024;
