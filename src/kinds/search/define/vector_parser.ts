/** Parses what follows VECTOR in a schema. Its errors have the texts of Redis'. */

import { DIMENSIONS_MAX, EFFORT_MAX, LINKS_MAX } from '../../../vector/spec.ts';
import { badArguments, refuse, type Words } from '../words.ts';
import { ALGORITHMS, COMPONENT_TYPES, DISTANCE_METRICS, type VectorDefinition } from './definition.ts';

type Algorithm = VectorDefinition['algorithm'];

const SETTINGS: Readonly<Record<Algorithm, readonly string[]>> = {
  FLAT: ['INITIAL_CAP', 'BLOCK_SIZE'],
  HNSW: ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON'],
  'SVS-VAMANA': [
    'GRAPH_MAX_DEGREE',
    'CONSTRUCTION_WINDOW_SIZE',
    'SEARCH_WINDOW_SIZE',
    'EPSILON',
    'COMPRESSION',
    'TRAINING_THRESHOLD',
    'REDUCE',
  ],
};
const COMPRESSIONS = ['LVQ4', 'LVQ8', 'LVQ4X4', 'LVQ4X8', 'LEANVEC4X8', 'LEANVEC8X8'];
const LARGEST: Readonly<Partial<Record<string, number>>> = {
  DIM: DIMENSIONS_MAX,
  M: LINKS_MAX,
  GRAPH_MAX_DEGREE: 2 * LINKS_MAX,
  EF_CONSTRUCTION: EFFORT_MAX,
  EF_RUNTIME: EFFORT_MAX,
  CONSTRUCTION_WINDOW_SIZE: EFFORT_MAX,
  SEARCH_WINDOW_SIZE: EFFORT_MAX,
};
/** They decide the memory of one vector. */
const SIZES = ['DIM', 'M', 'GRAPH_MAX_DEGREE'];
const TRAINING_THRESHOLD_MIN = 1024;

export function parseVector(words: Words): VectorDefinition {
  const algorithm = words.oneOf('vector similarity algorithm', ALGORITHMS);
  const count = words.integer('vector similarity number of parameters', 0);
  if (algorithm === 'HNSW' && words.left < Math.max(2, count))
    badArguments('vector similarity', 'not enough arguments');
  if (count % 2 === 1)
    refuse(`Bad number of arguments for vector similarity index: got ${count} but expected even number`);
  const settings: Record<string, string | number> = {};
  let type: VectorDefinition['type'] | undefined;
  let metric: VectorDefinition['metric'] | undefined;
  let dimensions: number | undefined;
  for (let read = 0; read < count; read += 2) {
    if (!words.hasMore) refuse(`Expected ${count} parameters but got ${read}`);
    const name = words.keyword();
    const what = `vector similarity ${algorithm} index \`${name}\``;
    if (
      SIZES.includes(name) &&
      (name === 'DIM' || SETTINGS[algorithm].includes(name)) &&
      Number(words.peek()) > (LARGEST[name] ?? 0)
    )
      refuse(`SEARCH_LIMIT_OVER Vector index element size is too large: ${what} is at most ${LARGEST[name]}`);
    if (name === 'TYPE') type = words.oneOf(what, COMPONENT_TYPES);
    else if (name === 'DIM') dimensions = words.integer(what, 1, DIMENSIONS_MAX);
    else if (name === 'DISTANCE_METRIC') metric = words.oneOf(what, DISTANCE_METRICS);
    else if (!SETTINGS[algorithm].includes(name)) badArguments(`algorithm ${algorithm}`, name);
    else if (name === 'EPSILON') settings[name] = words.number(what, 0, Number.MAX_SAFE_INTEGER);
    else if (name !== 'COMPRESSION') settings[name] = words.integer(what, 0, LARGEST[name]);
    else
      settings[name] = COMPRESSIONS.includes(words.peek())
        ? words.text(what)
        : words.oneOf(what, COMPRESSIONS);
  }
  const missing = (name: string): never =>
    refuse(
      `Missing mandatory parameter: cannot create ${algorithm} index without specifying ${name} argument`,
    );
  const vector = {
    algorithm,
    type: type ?? missing('TYPE'),
    dimensions: dimensions ?? missing('DIM'),
    metric: metric ?? missing('DISTANCE_METRIC'),
    settings,
  };
  if (algorithm === 'SVS-VAMANA') checkVamana(vector);
  return vector;
}

function checkVamana({ settings }: VectorDefinition): void {
  const { COMPRESSION, TRAINING_THRESHOLD, REDUCE } = settings;
  if (Number(TRAINING_THRESHOLD) < TRAINING_THRESHOLD_MIN)
    refuse(`Invalid TRAINING_THRESHOLD: it is at least ${TRAINING_THRESHOLD_MIN}`);
  if (TRAINING_THRESHOLD !== undefined && COMPRESSION === undefined)
    refuse('TRAINING_THRESHOLD is irrelevant when compression was not requested');
  if (REDUCE !== undefined && !/^leanvec/i.test(`${COMPRESSION}`))
    refuse('REDUCE is irrelevant when compression is not of type LeanVec');
}
