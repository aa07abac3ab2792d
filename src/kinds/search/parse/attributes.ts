/** The attributes of a query's clauses, as in `(a b)=>{$slop: 1}`, and those of its vectors, as in `[KNN 3 @v $blob EF_RUNTIME 50]`. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { EFFORT_MAX } from '../../../vector/spec.ts';
import { parseNumber } from '../values.ts';
import { refuse } from '../words.ts';
import { type Attribute, type Clause, type Nearness, type VectorTerms, withParts } from './query.ts';
import { excerpt } from './query_lexer.ts';

export const DISTANCE_ATTRIBUTE = 'yield_distance_as';
const OF_ANY_CLAUSE = ['weight', 'slop', 'inorder', 'phonetic'];
/** Redis knows these, also where it then refuses them. */
const OF_VECTORS = [
  'ef_runtime',
  'search_window_size',
  'epsilon',
  'hybrid_policy',
  'batch_size',
  'use_search_history',
  'search_buffer_capacity',
  'rerank',
  'shard_k_ratio',
  DISTANCE_ATTRIBUTE,
];

/** @throws Refused */
export function withAttributes(given: Clause, attributes: readonly Attribute[]): Clause {
  const own = attributes.filter(([name]) => !OF_ANY_CLAUSE.includes(name.toLowerCase()));
  checkNames(own, given.is === 'vector-range' ? OF_VECTORS : []);
  let clause = given.is === 'vector-range' ? withVectorAttributes(given, own, 'range') : given;
  // A repeated attribute keeps only its last value, so this walks the clause at most four times.
  for (const [name, value] of new Map(attributes.map(([name, value]) => [name.toLowerCase(), value]))) {
    const number = parseNumber(value);
    if (name === 'weight')
      clause = weighted(clause, number >= 0 && Number.isFinite(number) ? number : invalidValue(name, value));
    else if (name === 'inorder') clause = withNearness(clause, { isInOrder: isTrue(name, value) });
    else if (name === 'phonetic') clause = withSounds(clause, isTrue(name, value));
    else if (name === 'slop' && !(Number.isSafeInteger(number) && number >= -1)) invalidValue(name, value);
    else if (name === 'slop') clause = withNearness(clause, { slop: number < 0 ? undefined : number });
  }
  return clause;
}

/** Those in braces after KNN. @throws Refused */
export function checkVectorNames(attributes: readonly Attribute[]): void {
  checkNames(attributes, OF_VECTORS);
}

/** `check_query.ts` checks those that depend on the field's algorithm. @throws Refused */
export function withVectorAttributes<Terms extends VectorTerms>(
  given: Terms,
  attributes: readonly Attribute[],
  search: 'range' | 'nearest' | 'filtered-nearest',
): Terms {
  const settings = new Map<string, Attribute>();
  let { alias } = given;
  for (const attribute of [...(given.attributes ?? []), ...attributes]) {
    const [name, value] = [attribute[0].toLowerCase(), attribute[1]];
    if (name !== DISTANCE_ATTRIBUTE) {
      if (settings.has(name)) refuseSetting('SEARCH_PARAM_DUP Parameter was specified twice');
      checkSetting(name, value, search);
      settings.set(name, attribute);
    } else if (value === '') invalidValue(name, value);
    else if (alias === undefined) alias = excerpt(value, value.length);
    else
      refuse(`Distance field was specified twice for vector query: ${excerpt(alias)} and ${excerpt(value)}`);
  }
  const isExact = settings.get('hybrid_policy')?.[1].toUpperCase() === 'ADHOC_BF';
  const effort = (settings.get('ef_runtime') ?? settings.get('search_window_size'))?.[1];
  if (isExact && settings.has('batch_size'))
    refuseSetting("SEARCH_ADHOC_BATCH_SIZE_IRRELEVANT 'batch size' is irrelevant for the selected policy");
  if (isExact && settings.has('ef_runtime'))
    refuseSetting("SEARCH_ADHOC_EF_RUNTIME_IRRELEVANT 'EF_RUNTIME' is irrelevant for the selected policy");
  const terms = { ...given, alias, isExact, attributes: [...settings.values()] };
  return effort === undefined ? terms : { ...terms, effort: parseNumber(effort) };
}

export function refuseUnknownSetting(): never {
  return refuseSetting('SEARCH_OPTION_INVALID Invalid option');
}

function checkSetting(name: string, value: ByteText, search: 'range' | 'nearest' | 'filtered-nearest'): void {
  const number = parseNumber(value);
  const check = (isValid: boolean): void => {
    if (!isValid) refuseSetting('SEARCH_VALUE_BAD Invalid value was given');
  };
  if ((name === 'hybrid_policy' || name === 'batch_size') && search !== 'filtered-nearest')
    refuseSetting('SEARCH_HYBRID_ATTR_NON_HYBRID hybrid query attributes were sent for a non-hybrid query');
  if (name === 'epsilon' && search !== 'range')
    refuseSetting('SEARCH_RANGE_ATTR_NON_RANGE range query attributes were sent for a non-range query');
  if (name === 'ef_runtime' && search === 'range') refuseUnknownSetting();
  if (name === 'epsilon') check(number > 0);
  else if (name === 'use_search_history') check(/^(on|off|auto)$/i.test(value));
  else if (name === 'batch_size') check(Number.isSafeInteger(number) && number > 0);
  else if (name === 'ef_runtime' || name === 'search_window_size' || name === 'search_buffer_capacity')
    check(Number.isInteger(number) && number > 0 && number <= EFFORT_MAX);
  else if (name === 'hybrid_policy') {
    if (!/^(batches|adhoc_bf)$/i.test(value))
      refuseSetting('SEARCH_HYBRID_POLICY_BAD invalid hybrid policy was given');
  } else if (name !== 'shard_k_ratio') refuseUnknownSetting();
  else if (!(number > 0 && number <= 1))
    refuse(`Invalid shard k ratio value '${excerpt(value)}': it must be greater than 0 and at most 1`);
}

function refuseSetting(why: string): never {
  return refuse(`${why} (Error parsing vector similarity parameters)`);
}

function checkNames(attributes: readonly Attribute[], known: readonly string[]): void {
  for (const [name] of attributes)
    if (!known.includes(name.toLowerCase()))
      refuse(`SEARCH_OPTION_INVALID Invalid attribute ${excerpt(name)}`);
}

/** A second weight replaces the first. */
function weighted(clause: Clause, weight: number): Clause {
  if (clause.is === 'in-fields') return { ...clause, part: weighted(clause.part, weight) };
  return clause.is === 'weighted' ? { ...clause, weight } : { is: 'weighted', part: clause, weight };
}

/** It reaches the outermost conjunctions and phrases, through fields, alternatives and signs. A single word or tag fulfils any nearness. */
function withNearness(clause: Clause, nearness: Nearness): Clause {
  if (clause.is === 'and' || clause.is === 'phrase' || clause.is === 'word' || clause.is === 'tags')
    return { ...clause, ...nearness };
  return withParts(clause, (part) => withNearness(part, nearness));
}

/** The innermost `$phonetic` counts. */
function withSounds(clause: Clause, isPhonetic: boolean): Clause {
  if (clause.is === 'word') return { isPhonetic, ...clause };
  return withParts(clause, (part) => withSounds(part, isPhonetic));
}

function isTrue(name: string, value: ByteText): boolean {
  return /^(true|1)$/i.test(value) || (/^(false|0)$/i.test(value) ? false : invalidValue(name, value));
}

function invalidValue(name: string, value: ByteText): never {
  return refuse(`SEARCH_SYNTAX Invalid value (${excerpt(value)}) for \`${name}\``);
}
