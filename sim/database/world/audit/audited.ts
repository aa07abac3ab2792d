/** What a check needs of a world whose keys the oracle knows. */

import type { Oracle } from '../oracle/oracle.ts';
import type { WorldState } from '../state.ts';

export interface Audited {
  readonly world: WorldState;
  readonly oracle: Oracle;
  /** All that the clients use. */
  readonly keys: readonly string[];
  /** Where a client may connect besides the nodes. */
  readonly otherHosts?: readonly string[];
  readonly options: { readonly userPermille: number };
}
