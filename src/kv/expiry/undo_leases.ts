/** Keeps the list of the undos for which a group notes its deletions (`records/deletion_notes.ts`). */

import type { ApplyContext } from '../operations/operation.ts';
import { NOTES_RANGE, type RunningUndo } from '../records/deletion_notes.ts';
import type { MachineState } from '../records/live_keys.ts';

export function setUndos({ store, keys }: ApplyContext, undos: readonly RunningUndo[]): void {
  if (undos.length === 0 && keys.state.catalogue.undos?.length)
    store.deleteRange(NOTES_RANGE.gte, NOTES_RANGE.lt);
  store.updateCatalogue({ undos });
}

/** Whether an undo has not renewed its lease by that time. */
export function hasLapsedUndo({ catalogue: { undos } }: MachineState, nowMs: number): boolean {
  return undos?.some(({ untilMs }) => untilMs <= nowMs) === true;
}

/** Each tick calls it, so a killed undo leaves nothing for long. */
export function endLapsedUndos(applying: ApplyContext): void {
  const { state } = applying.keys;
  const left = state.catalogue.undos?.filter(({ untilMs }) => untilMs > state.nowMs) ?? [];
  if (hasLapsedUndo(state, state.nowMs)) setUndos(applying, left);
}
