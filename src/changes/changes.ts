/** The change stream as an async iterator. Its code is loaded at the first call, since most programs need none of it. */
import type { ChangeEvent } from '../backup/changes/event.ts';
import type { ChangesOptions } from './changes_options.ts';

/**
 * Gives every committed write of a cluster or a history. An event counts as handled once the next is asked for. Leaving the loop
 * closes everything.
 *
 * @example
 * for await (const change of changes({ node: '127.0.0.1:9001', data: './changes' })) await handle(change);
 */
export async function* changes(options: ChangesOptions): AsyncGenerator<ChangeEvent, void, void> {
  const { iterateChanges } = await import('./iterate_changes.ts');
  yield* iterateChanges(options);
}
