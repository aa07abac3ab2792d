/** Applies the entry of a script without executing it, by writing the records that its evaluation wrote. Only the leader has them. */

import type { TimedWrite } from './operations/write_codec.ts';
import type { LiveKeys, MachineState } from './records/live_keys.ts';
import type { Write } from './requests/request.ts';
import type { Result } from './requests/result.ts';
import { writeInLane } from './shard/lane_writes.ts';
import type { Draft } from './transactions/draft.ts';
import type { Work } from './work.ts';

/** The records that a fork has written, and its state after them. */
export interface ForkWrites {
  readonly draft: Draft;
  readonly state: Pick<MachineState, 'nextDueMs'>;
}

/** An entry to apply. It was `executed` on a fork that had all earlier entries. */
export type EntryToApply = TimedWrite & { readonly executed?: ForkWrites };

/** The script's client gets the evaluation's answer, so the result has none. */
export function adopt(keys: LiveKeys, writes: ForkWrites, entry: Write): Work<Result> {
  // The lane's records are written here, in the order in which other replicas write them.
  return entry.type === 'lane-write'
    ? writeInLane(keys, entry, () => commit(keys, writes), entry.answer)
    : commit(keys, writes);
}

function* commit(keys: LiveKeys, { draft, state }: ForkWrites): Work<Result> {
  keys.state.nextDueMs = Math.min(keys.state.nextDueMs, state.nextDueMs);
  yield* draft.commit(keys.cells);
  return { type: 'transaction', branch: 'success', results: [] };
}
