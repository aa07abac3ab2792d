/**
 * Up to revision 20, a vector index was no search index: the catalogue had a list of its own for them. The requests below write that
 * list, and `ListedIndexes` keeps its indexes true until a tick migrates them.
 */

import { assert } from '../../base/assert.ts';
import { creationFields, VECTOR_INDEX_TRAITS } from '../../kinds/search/vector_index/commands.ts';
import type { Creation } from '../../kinds/search/vector_index/requests.ts';
import { type ApplyContext, installOperation, operation } from '../../kv/operations/operation.ts';
import { installFollower } from '../../kv/records/kind.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { ListedIndexes } from './listed_indexes.ts';

declare module '../../kv/requests/request.ts' {
  interface LargeWrites {
    'index-create': Creation;
    'index-drop': { readonly index: string };
  }
}

const WRITE = { is: 'large-write', ...VECTOR_INDEX_TRAITS } as const;

// It settles after the search indexes and before the vector collections. Digests depend on that order.
installFollower((store) => new ListedIndexes(store));

installOperation(
  operation('index-create', {
    ...WRITE,
    fields: creationFields,
    apply: (applying, creation) => listedIndexesOf(applying).create(creation),
  }),
);
installOperation(
  operation('index-drop', {
    ...WRITE,
    fields: { index: field.text },
    apply: (applying, { index }) => listedIndexesOf(applying).drop(index),
  }),
);

function listedIndexesOf({ store }: ApplyContext): ListedIndexes {
  const listed = store.followers.find((follower) => follower instanceof ListedIndexes);
  assert(listed !== undefined, 'the state machine was made after src/migrate was loaded');
  return listed;
}
