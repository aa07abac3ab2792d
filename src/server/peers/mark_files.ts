/** Writes a node's mark (see `upgrade.ts`). A starting node reads it from the vote files, and the tools from the manifest. */
import type { Store } from '../../lsm/store.ts';
import type { HardStateFile } from '../../replica/hard_state_file.ts';

export interface MarkedFiles {
  readonly store: Store;
  readonly hardState: HardStateFile;
}

/** The vote files come last, so their mark proves both. The store reports its errors through its `onFailure`. */
export function markFiles(
  { store, hardState }: MarkedFiles,
  revision: number,
  done: (error: Error | null) => void,
): void {
  store.saveMark(revision, () => hardState.saveMark(revision, done));
}
