/** Executes VINDEX CREATE and VINDEX DROP, as changes of search indexes. */

import type { FollowerHost } from '../../../kv/records/kind.ts';
import { OK } from '../../../kv/requests/answers.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { specProblem, type VectorSpec } from '../../../vector/spec.ts';
import { specOf } from '../../vector_set/collection.ts';
import { searchIndexes } from '../define/definition.ts';
import { vectorDefinition } from '../define/vector_index.ts';
import { refuse } from '../words.ts';
import { stepsOf } from '../write/embedding.ts';
import { searchUpkeepOf } from '../write/upkeep.ts';
import type { Creation } from './requests.ts';

/** @throws Refused */
export function* createIndex(store: FollowerHost, creation: Creation): Work<void> {
  const definition = vectorDefinition(creation, checkedSpec(creation));
  yield* searchUpkeepOf(store).create(creation.bucket, creation.index, definition);
}

/** @throws Refused */
export function checkedSpec(creation: Creation): VectorSpec {
  const { path, dimensions } = creation;
  const spec = specOf(dimensions, creation);
  const problem = stepsOf(path) === null ? `invalid path '${path.slice(0, 64)}'` : specProblem(spec);
  return problem === null ? spec : refuse(problem);
}

export function dropIndex(store: FollowerHost, name: string): Result {
  const index = searchIndexes(store.state.catalogue).find(
    (one) => one.vectorPath !== undefined && one.name === name,
  );
  if (index === undefined) return noSuchIndex(name);
  searchUpkeepOf(store).drop(index);
  return OK;
}

export function noSuchIndex(name: string): Result {
  return errorResult('invalid', `no such vector index '${name}'`);
}
