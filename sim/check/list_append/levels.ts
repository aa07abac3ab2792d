/** What each consistency level forbids. The names are those of Jepsen. */
import { showValue } from '../canonical.ts';
import type { ConsistencyLevel, CycleName, DirectAnomalyName } from './types.ts';

/** From the gravest to the mildest. A level that forbids one also forbids those before it. */
export const CYCLES: readonly CycleName[] = ['G0', 'G1c', 'G-single', 'G-nonadjacent', 'G2'];

/** What must be respected beyond the data. Each includes those before it. */
export const ORDERS = ['data', 'process', 'realtime'] as const;
export type Order = (typeof ORDERS)[number];

export interface Level {
  readonly mildestCycle: CycleName;
  readonly order: Order;
  readonly allowed: readonly DirectAnomalyName[];
}

export const DEFAULT_LEVEL: ConsistencyLevel = 'strict-serializable';

export const LEVELS: Readonly<Record<ConsistencyLevel, Level>> = {
  'read-committed': { mildestCycle: 'G1c', order: 'data', allowed: ['internal', 'lost-update'] },
  'snapshot-isolation': { mildestCycle: 'G-nonadjacent', order: 'data', allowed: [] },
  'strong-session-snapshot-isolation': { mildestCycle: 'G-nonadjacent', order: 'process', allowed: [] },
  'strong-snapshot-isolation': { mildestCycle: 'G-nonadjacent', order: 'realtime', allowed: [] },
  serializable: { mildestCycle: 'G2', order: 'data', allowed: [] },
  'strong-session-serializable': { mildestCycle: 'G2', order: 'process', allowed: [] },
  'strict-serializable': { mildestCycle: 'G2', order: 'realtime', allowed: [] },
};

/** @throws RangeError */
export function levelNamed(name: ConsistencyLevel): Level {
  if (Object.hasOwn(LEVELS, name)) return LEVELS[name];
  throw new RangeError(`level is ${showValue(name)}: give one of ${Object.keys(LEVELS).join(', ')}`);
}
