import {
  answersValues,
  isOnceWrite,
  type Operation,
  operation,
  peerRevisionNeeded,
  runWrite,
} from '../operations/operation.ts';
import { nested } from '../operations/request_codec.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { OK } from '../requests/answers.ts';
import * as field from '../requests/field_codecs.ts';
import { failure, type Result } from '../requests/result.ts';
import {
  forgetSession,
  loadSession,
  notOpen,
  storeSession,
  writeNumbered,
} from '../transactions/sessions.ts';
import type { Work } from '../work.ts';
import { updateShard } from './split.ts';

/** The number of a write in its session, which was open at `openIndex` of the first group. */
export interface Once {
  readonly session: number;
  readonly number: number;
  readonly openIndex: number;
  /** Set for a driver's write: see `kv/transactions/lanes.ts`. */
  readonly lane?: number;
  /** An attempt of a blocking command. If it finds nothing, the lane stays open for the next. */
  readonly isTrial?: boolean;
}

declare module '../requests/request.ts' {
  interface OtherWrites {
    'shard-session-write': Omit<Once, 'lane' | 'isTrial'> & { readonly write: OnceWrite };
    /** In the first group: renews the session for its idle time and `RENEWAL_SHARE` more. Answers the entry's index. */
    'session-touch': { readonly session: number; readonly owner: string };
    /** In a shard: these sessions had ended by that index of the first group. */
    'sessions-forget': { readonly sessions: readonly number[]; readonly closedIndex: number };
  }
}

/** A node renews a session in use once per this share of its idle time. */
export const RENEWAL_SHARE = 1 / 4;

export const SHARD_SESSION_OPERATIONS: readonly Operation[] = [
  operation('shard-session-write', {
    is: 'other-write',
    fields: {
      session: field.number,
      number: field.number,
      openIndex: field.number,
      write: nested(isOnceWrite, 'a session'),
    },
    peerRevision: ({ write }) => peerRevisionNeeded(write),
    answersValues: ({ write }) => answersValues(write),
    apply: (applying, once) => writeOnceInShard(applying.keys, once, () => runWrite(applying, once.write)),
  }),
  operation('session-touch', {
    is: 'other-write',
    fields: { session: field.number, owner: field.text },
    apply({ keys }, { session, owner }) {
      const record = loadSession(keys, session);
      if (record === null || record.owner !== owner) return notOpen(session);
      // A `last` above 0 spares a second entry in the expiry index.
      storeSession(
        keys,
        session,
        { ...record, last: Math.max(1, record.last) },
        Math.ceil(record.idleMs * RENEWAL_SHARE),
      );
      return { type: 'count', count: keys.revision };
    },
  }),
  operation('sessions-forget', {
    is: 'other-write',
    fields: { sessions: field.list(field.number), closedIndex: field.number },
    apply({ keys }, { sessions, closedIndex }) {
      for (const session of sessions) forgetSession(keys.cells, session);
      updateShard(keys, { sessionsIndex: Math.max(closedIndex, keys.state.shard?.sessionsIndex ?? 0) });
      return OK;
    },
  }),
];

/** Like `writeOnce`, in a shard. The node that sent the write has checked the session's owner. */
export function* writeOnceInShard(
  keys: LiveKeys,
  { session, number, openIndex }: Once,
  execute: () => Work<Result>,
): Work<Result> {
  const record = loadSession(keys, session);
  if (record === null && openIndex < (keys.state.shard?.sessionsIndex ?? 0))
    return failure('session-unproven');
  return yield* writeNumbered(keys, session, record ?? { idleMs: 0, last: 0, owner: '' }, number, execute);
}
