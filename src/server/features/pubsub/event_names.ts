/** Tells keyspace events from other messages, for nodes and the proxy. */

import { splitGlob } from '../../../kv/reads/glob.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import type { Scope } from '../../connection/subscriber.ts';

/** `named`: the subscription is for events. `matched`: it is a wider pattern, such as `*`, which needs no leader while events are off. */
export type Interest = 'named' | 'matched' | 'none';

export const EVENT_PREFIX = '__key';

export function interestOf(scope: Scope, name: Uint8Array): Interest {
  if (scope === 'shard') return 'none';
  const literal = nameOf(
    (scope === 'pattern' ? splitGlob(name).prefix : name).subarray(0, EVENT_PREFIX.length),
  );
  if (literal === EVENT_PREFIX) return 'named';
  return scope === 'pattern' && EVENT_PREFIX.startsWith(literal) ? 'matched' : 'none';
}

/** An event's id is its revision, slot, number and kind of channel. */
export function isEventId(id: string): boolean {
  return /^\d+(\.\d+){3}$/.test(id);
}
