/** Checks a query against the schema of its index. Only dialect 1 takes a field that is unknown or of another type, and finds nothing in it. */

import type { FieldType } from '../define/definition.ts';
import { type Field, has, type Schema } from '../define/schema.ts';
import { bytesPerVector } from '../define/vectors.ts';
import { refuse } from '../words.ts';
import { refuseUnknownSetting } from './attributes.ts';
import type { Selection } from './options.ts';
import { type Clause, clausesIn, type Located, type Nearness, type VectorTerms } from './query.ts';

const TYPES: Readonly<Partial<Record<Clause['is'], FieldType>>> = {
  tags: 'TAG',
  numbers: 'NUMERIC',
  circle: 'GEO',
  shape: 'GEOSHAPE',
};
/** The attributes that only some algorithms take. */
const ALGORITHMS: Readonly<Partial<Record<string, readonly string[]>>> = {
  ef_runtime: ['HNSW'],
  epsilon: ['HNSW', 'SVS-VAMANA'],
  search_window_size: ['SVS-VAMANA'],
  use_search_history: ['SVS-VAMANA'],
  search_buffer_capacity: ['SVS-VAMANA'],
};

/** @throws Refused */
export function checkQuery(schema: Schema, selection: Selection): void {
  const { query, dialect } = selection;
  checkTextFields(schema, selection);
  if (dialect === 1) return;
  const aliases = new Set<string>();
  for (const clause of clausesIn(query.clause)) {
    if (clause.is === 'vector-range') checkVector(schema, clause, aliases);
    else if (clause.is === 'in-fields')
      for (const name of clause.fields) fieldOf(schema, name, 'TEXT', clause);
    else if ('field' in clause) {
      const field = fieldOf(schema, clause.field, TYPES[clause.is], clause);
      if (clause.is === 'missing' && !has(field, 'INDEXMISSING'))
        refuseAt("'ismissing' requires defining the field with 'INDEXMISSING'", field.name, clause);
    }
  }
  if (query.nearest !== null) checkVector(schema, query.nearest, aliases);
}

/** Refuses a slop or an order in a text field whose values have none. */
function checkTextFields({ unorderedFields }: Schema, { query, inFields, slop, isInOrder }: Selection): void {
  if (unorderedFields.size === 0) return;
  const isNear = (own: Nearness): boolean => own.slop !== undefined || own.isInOrder !== undefined;
  const isText = (part: Clause): boolean => part.is === 'word' || part.is === 'phrase';
  const narrowed = (unordered: readonly string[], names: readonly string[]): string[] =>
    unordered.filter((name) => names.includes(name));
  const visit = (clause: Clause, unordered: readonly string[]): void => {
    const asksNearness =
      clause.is === 'and'
        ? (isNear(clause) || slop !== undefined || isInOrder === true) && clause.parts.some(isText)
        : clause.is === 'phrase' && isNear(clause);
    if (asksNearness && unordered.length > 0)
      refuse(
        `slop/inorder are not supported for field with undefined ordering \`${unordered[0].slice(0, 64)}\``,
      );
    const inner = clause.is === 'in-fields' ? narrowed(unordered, clause.fields) : unordered;
    for (const part of 'parts' in clause ? clause.parts : 'part' in clause ? [clause.part] : [])
      visit(part, inner);
  };
  visit(query.clause, inFields ? narrowed([...unorderedFields], inFields) : [...unorderedFields]);
}

/** @param aliases Those of the query's other vectors. It gets this one's. */
function checkVector(schema: Schema, terms: VectorTerms, aliases: Set<string>): void {
  const { vector } = fieldOf(schema, terms.field, 'VECTOR', terms);
  const { blob, alias, attributes = [] } = terms;
  if (vector === undefined) return;
  if (blob.length !== bytesPerVector(vector))
    refuse(
      `SEARCH_QUERY_BAD Error parsing vector similarity query: query vector blob size (${blob.length}) does not match index's expected size (${bytesPerVector(vector)}).`,
    );
  if (attributes.some(([name]) => ALGORITHMS[name.toLowerCase()]?.includes(vector.algorithm) === false))
    refuseUnknownSetting();
  if (alias === undefined) return;
  if (schema.field(alias) !== undefined)
    refuse(`Property \`${alias.slice(0, 64)}\` already exists in schema`);
  if (aliases.size === aliases.add(alias).size)
    refuse(`Property \`${alias.slice(0, 64)}\` specified more than once`);
}

function fieldOf(schema: Schema, name: string, type: FieldType | undefined, place: Located): Field {
  const field = schema.field(name);
  if (field !== undefined && (type === undefined || field.type === type)) return field;
  // FILTER and GEOFILTER have texts of their own.
  if (place.offset === undefined && (type === 'NUMERIC' || type === 'GEO'))
    refuse(
      field === undefined
        ? `Unknown Field '${name.slice(0, 64)}'`
        : `Field is not a ${type.toLowerCase()} field, field: ${name.slice(0, 64)}`,
    );
  return refuseAt(field === undefined ? 'Unknown field' : `Expected a ${type} field`, name, place);
}

function refuseAt(why: string, name: string, { offset }: Located): never {
  const shown = name.slice(0, 64);
  return refuse(
    `SEARCH_SYNTAX ${why} ${offset === undefined ? `\`${shown}\`` : `at offset ${offset} near ${shown}`}`,
  );
}
