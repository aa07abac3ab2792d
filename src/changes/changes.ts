/** The change stream as an async iterator. Its code is loaded at the first call, since most programs need none of it. */

import type { ChangesOptions } from './changes_options.ts';
import type { ChangeEvent, StreamEvent } from './stream/event.ts';

/**
 * Gives every committed write of a cluster or a history. An event counts as handled once the next is asked for. Leaving the loop
 * closes everything.
 *
 * @example
 * for await (const change of changes({ node: '127.0.0.1:9001', data: './changes' })) await handle(change);
 */
export function changes(
  options: ChangesOptions & { readonly include?: never },
): AsyncGenerator<ChangeEvent, void, void>;
export function changes(options: ChangesOptions): AsyncGenerator<StreamEvent, void, void>;
export async function* changes(options: ChangesOptions): AsyncGenerator<StreamEvent, void, void> {
  const { iterateChanges } = await import('./iterate_changes.ts');
  yield* iterateChanges(options);
}
