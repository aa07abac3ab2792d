/** The reply of FT.INFO, but for its estimates and the figures of the node. */
import { describe, type Expected, groupsOf, Matcher, matches, numeral, type Reply } from '../reply.ts';
import { numberOf } from './search_options.ts';
import { pairsInAnyOrder } from './search_pages.ts';
import type { Scan } from './search_scan.ts';
import { type Definition, definitionOf, type Field, settingsOf } from './search_schema.ts';

type Pairs = Readonly<Record<string, Expected | undefined>>;

const SKIPPED_KEYS_MAX = 20;
const HINTS = /^(MAXTEXTFIELDS|NO(OFFSETS|HL|FIELDS|FREQS))$/;
const FLAGS = /^(SORTABLE|NOINDEX|INDEX(MISSING|EMPTY)|NOSTEM|WITHSUFFIXTRIE|CASESENSITIVE)$/;

/** The counts are exact once the index has read the keys that were there before it. */
export function infoReply({ index, documents, skipped }: Scan): Expected {
  const { definition } = index;
  const { options } = definition;
  const hints = new Set([
    ...Object.keys(options).filter((name) => HINTS.test(name)),
    ...(options.NOOFFSETS ? ['NOHL'] : []),
  ]);
  const defined = among({
    index_name: index.name,
    aliases: index.aliases,
    index_options: new Matcher(
      () => `${[...hints]}`,
      (reply) => Array.isArray(reply) && `${reply.toSorted()}` === `${[...hints].sort()}`,
    ),
    index_definition: describeDefinition(definition),
    attributes: definition.fields.map((field) => describeField(field, definition)),
    stopwords_list: options.STOPWORDS,
    create_arguments: new Matcher(
      () => settingsOf(definition),
      (reply) => Array.isArray(reply) && settingsOf(definitionOf(reply)) === settingsOf(definition),
    ),
  });
  const building = among({ indexing: 1, percent_indexed: numeral(0) });
  const built = among({
    indexing: 0,
    percent_indexed: numeral(1),
    num_docs: documents.length,
    skipped_documents: skipped.length,
    ...(skipped.length <= SKIPPED_KEYS_MAX && { skipped_keys: skipped.map(({ key }) => [key, REASON]) }),
  });
  return new Matcher(
    () => `${defined.describe()}, and ${built.describe()}`,
    (reply) => defined.test(reply) && (building.test(reply) || built.test(reply)),
  );
}

const REASON = new Matcher(
  () => 'a reason',
  (reply) => typeof reply === 'string' && reply !== '',
);

/** A flat map with at least these pairs. It lacks the names whose value is undefined. */
function among(pairs: Pairs): Matcher {
  return new Matcher(
    () => `${describe(present(pairs).flat())} among others`,
    (reply) => {
      const given = new Map(
        groupsOf<Reply>(Array.isArray(reply) ? reply : [], 2).map(([name, value]) => [name, value]),
      );
      // The last release counts as failures only the documents that are skipped now.
      given.getOrInsert('skipped_documents', given.get('hash_indexing_failures') ?? null);
      return Object.entries(pairs).every(([name, value]) =>
        value === undefined ? !given.has(name) : matches(value, given.get(name) ?? null),
      );
    },
  );
}

function present(pairs: Pairs): [string, Expected][] {
  return Object.entries(pairs).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]]));
}

function describeDefinition({ on, prefixes, options }: Definition): Expected {
  const [language] = options.LANGUAGE ?? [];
  return pairsInAnyOrder(
    present({
      key_type: on,
      prefixes,
      filter: options.FILTER?.[0],
      default_language: language === 'english' ? undefined : language,
      language_field: options.LANGUAGE_FIELD?.[0],
      default_score: numeral(numberOf(options.SCORE, 1)),
      score_field: options.SCORE_FIELD?.[0],
      payload_field: options.PAYLOAD_FIELD?.[0],
      indexes_all: 'false',
    }),
  );
}

/** Its flags follow its pairs: in RESP3 as one list. */
function describeField({ path, name, type, options }: Field, { on }: Definition): Expected {
  const pairs = among({
    identifier: path,
    attribute: name,
    type,
    WEIGHT: type === 'TEXT' ? numeral(numberOf(options.WEIGHT, 1)) : undefined,
    SEPARATOR: type === 'TAG' ? (options.SEPARATOR?.[0] ?? (on === 'HASH' ? ',' : '')) : undefined,
    coord_system: type === 'GEOSHAPE' ? (options.FLAT ? 'FLAT' : 'SPHERICAL') : undefined,
    ...(type === 'VECTOR' && {
      algorithm: ['FLAT', 'HNSW', 'SVS-VAMANA'].find((algorithm) => options[algorithm]),
      data_type: options.TYPE?.[0],
      dim: numberOf(options.DIM, 0),
      distance_metric: options.DISTANCE_METRIC?.[0],
      M: options.HNSW && numberOf(options.M, 16),
      ef_construction: options.HNSW && numberOf(options.EF_CONSTRUCTION, 200),
      ef_runtime: options.EF_RUNTIME && numberOf(options.EF_RUNTIME, 0),
    }),
  });
  const flagsIn = (words: readonly Reply[]): string =>
    `${words.filter((word) => FLAGS.test(`${word}`)).sort()}`;
  const flags = flagsIn(Object.keys(options));
  return new Matcher(
    () => `${pairs.describe()}, and the flags ${flags}`,
    (reply) => pairs.test(reply) && Array.isArray(reply) && flagsIn(reply.flat()) === flags,
  );
}
