/**
 * The entry that retires a group, and what the group refuses afterwards.
 *
 * A retired group changes no client's data, except by finishing a transaction that its home committed before it retired. So any
 * cut in which all groups are retired has every write that was ever acknowledged.
 *
 * The group still prepares transactions, and refuses only a commit that writes. A refusal leaves a lane as it was: the client may
 * repeat the write at the successor, which has the same lanes.
 *
 * The successor soon has later writes, so a replica also refuses all that would show a client's data (`showsData`).
 */

import { isInFavourOf, type Retirement, retiredMessage } from '../base/retirement.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { SLOTS } from '../codec/slots.ts';
import { footprintOf } from './operations/footprint.ts';
import { isPointWrite, isWrite, operation } from './operations/operation.ts';
import { answerKey, laneKey } from './records/key_space.ts';
import type { Cells } from './records/key_value_store.ts';
import { saveRetirement } from './records/retirement_record.ts';
import * as field from './requests/field_codecs.ts';
import { type Request, SYSTEM_BUCKET, type Write } from './requests/request.ts';
import { errorResult, type Result, refusalResult } from './requests/result.ts';
import { answerInLane } from './transactions/lanes.ts';

declare module './requests/request.ts' {
  interface OtherWrites {
    /**
     * Answers the group's last slot plus one. Another successor is refused, unless it `replaces` the first. Only a retired group
     * learns that its successor serves.
     */
    retire: Retirement & { readonly replaces: boolean };
  }
}

/** The keys of the system bucket that describe only this cluster. The successor need not get their changes. */
const OWN_KEYS = ['shards', 'history', 'backup', 'followers'];

const NOT_RETIRED = errorResult('invalid', 'this cluster has not retired');

export const RETIRE_FIELDS = {
  successor: field.list(field.text),
  ids: field.list(field.text),
  isServing: field.flag,
  replaces: field.flag,
};

export const RETIRE = operation('retire', {
  is: 'other-write',
  fields: RETIRE_FIELDS,
  apply({ keys: { cells, state } }, { successor, ids, isServing, replaces }) {
    const known = state.retirement;
    const isSame = isInFavourOf(known, ids);
    if (known === undefined && isServing) return NOT_RETIRED;
    if (known !== undefined && !isSame && (isServing || !replaces)) return retiredResult(known);
    if (!isSame || isServing || known?.isServing !== true) {
      state.retirement = { successor, ids, isServing };
      saveRetirement(cells, state.retirement);
    }
    return { type: 'count', count: state.shard?.end ?? SLOTS };
  },
});

export function retiredResult(retirement: Retirement): Result {
  return refusalResult('retired', retiredMessage(retirement));
}

/** Whether a retired group must refuse the entry. @throws CorruptionError, DiskError */
export function changesData(cells: Pick<Cells, 'get'>, write: Write): boolean {
  switch (write.type) {
    case 'tick':
    case 'retire':
    case 'session-close':
    case 'session-touch':
    case 'sessions-forget':
    case 'shard-split':
    case 'shard-adopt':
    case 'txn-prepare':
    case 'txn-continue':
    case 'txn-write':
    case 'txn-finish':
    case 'txn-inquire':
    case 'txn-forget':
      return false;
    case 'set':
    case 'set-if':
      return write.bucket !== SYSTEM_BUCKET || !OWN_KEYS.includes(fromUtf8(write.key));
    case 'transaction':
      return write.success.some(isPointWrite) || write.failure.some(isPointWrite);
    case 'lane-write':
    case 'session-write':
    case 'shard-session-write':
      return changesData(cells, write.write) && !hasAnswer(cells, write);
    case 'txn-commit':
      return write.others !== null && (write.once === undefined || !hasAnswer(cells, write.once));
    default:
      return true;
  }
}

/** Whether the request reads a client's data, and writes none. */
export function showsData(request: Request): boolean {
  switch (request.type) {
    case 'lane-write':
    case 'session-write':
    case 'shard-session-write':
      return showsData(request.write);
    case 'transaction':
      return !request.success.some(isPointWrite) && !request.failure.some(isPointWrite);
    case 'txn-prepare':
      return request.write === undefined && !request.points.some(isPointWrite);
    case 'feed':
      // The node itself follows the journal in that way.
      return request.of === undefined;
    default: {
      const footprint = isWrite(request) ? [] : footprintOf(request);
      return footprint === 'all' || footprint.length > 0;
    }
  }
}

/** Whether the write is a repeat, which gets a stored answer and is not executed. */
function hasAnswer(
  cells: Pick<Cells, 'get'>,
  { session, number, lane }: { readonly session: number; readonly number: number; readonly lane?: number },
): boolean {
  if (lane === undefined) return cells.get(answerKey(session, number)) !== null;
  const record = cells.get(laneKey(session, lane));
  return record !== null && answerInLane(record, number) !== null;
}
