/** Reads the keys of the system bucket from this node's replica of the first group. */

import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { bytesOf, itemsOf } from '../../kv/requests/division.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { PROMOTION_KEY, type Promotion } from '../../wire/backup/promotion.ts';
import type { HostedGroup } from './groups/hosted_group.ts';

interface Groups {
  readonly first: HostedGroup;
}

/** Undefined while the replica cannot be read. */
export function readSystemKey({ first }: Groups, key: string): string | null | undefined {
  const { replica, stateMachine } = first;
  if (replica.isStopped || replica.isInstalling || stateMachine.isUnreadable) return undefined;
  const result = stateMachine.read({ type: 'get-revision', bucket: SYSTEM_BUCKET, key: utf8(key) }, 0);
  if (result === 'due') return undefined;
  const value = bytesOf(itemsOf(result)[1]);
  return value === null ? null : fromUtf8(value);
}

/** Null unless this cluster began as a standby, and the replica can be read. */
export function readPromotion(groups: Groups): Promotion | null {
  return JSON.parse(readSystemKey(groups, PROMOTION_KEY) ?? 'null');
}
