/** Writes a node's mark (see `upgrade.ts`). A starting node reads it from the vote files, and the tools from the manifest. */
import type { GroupParts } from '../cluster/groups/hosted_group.ts';

/** The vote files come last, so their mark proves both. The store reports its errors through its `onFailure`. */
export function markFiles(
  { store, hardState }: GroupParts,
  revision: number,
  done: (error: Error | null) => void,
): void {
  store.saveMark(revision, () => hardState.saveMark(revision, done));
}
