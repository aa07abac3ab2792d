/** Applies the entry of a script without executing it, by writing the records that its evaluation wrote. Only the leader has them. */

import { sendEvents } from './changes/drafted.ts';
import { recorderOf } from './changes/recorder.ts';
import type { Draft } from './drafts/draft.ts';
import type { TimedWrite } from './operations/write_codec.ts';
import type { LiveKeys, MachineState } from './records/live_keys.ts';
import type { Write } from './requests/request.ts';
import type { Result } from './requests/result.ts';
import { writeInLane } from './shard/lane_writes.ts';
import { type ResultOrWork, UNREPORTED_COST } from './slices.ts';
import type { Work } from './work.ts';

/** The records that a fork has written, their keyspace events, and its state after them. */
export interface ForkWrites {
  readonly draft: Draft;
  readonly events: readonly Uint8Array[];
  readonly state: Pick<MachineState, 'nextDueMs'>;
  /** Roughly what it has read, and what it holds. */
  readonly bytes: number;
}

/** An entry to apply. It was `executed` on a fork that had all earlier entries. */
export type EntryToApply = TimedWrite & {
  readonly executed?: ForkWrites;
  /** The caller counts the keys of this DEL itself, so its result is 0 or a refusal. */
  readonly isCountedLate?: true;
};

/** The script's client gets the evaluation's answer, so this has none. */
const ADOPTED: Result = { type: 'transaction', branch: 'success', results: [] };

const EVENTS_AT_ONCE = 256;

export function adopt(keys: LiveKeys, { draft, events, state }: ForkWrites, entry: Write): ResultOrWork {
  keys.state.nextDueMs = Math.min(keys.state.nextDueMs, state.nextDueMs);
  // The lane's records are written here, in the order in which other replicas write them.
  if (entry.type === 'lane-write')
    return writeInLane(keys, entry, () => commit(keys, draft, events), entry.answer);
  if (!draft.isShort || events.length > EVENTS_AT_ONCE || keys.unreportedCost >= UNREPORTED_COST.value)
    return commit(keys, draft, events);
  keys.unreportedCost += draft.commitAtOnce(keys.cells);
  for (const event of events) recorderOf(keys)?.readers.onEvent?.(event);
  return ADOPTED;
}

function* commit(keys: LiveKeys, draft: Draft, events: readonly Uint8Array[]): Work<Result> {
  yield keys.takeCost();
  yield* draft.commit(keys.cells);
  if (events.length > 0) yield* sendEvents(events, recorderOf(keys));
  return ADOPTED;
}
