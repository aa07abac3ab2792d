/** A parsed query. It knows no schema: `planner.ts` looks its fields up, and drops its stop words. */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Position } from '../../geo/geohash.ts';

/** Selects words or tags. `text` has no escapes, except in a wildcard pattern. */
export type Pattern =
  /** A tag may be written as several `words`, which keep their escapes. */
  | {
      readonly is: 'equal';
      readonly text: ByteText;
      readonly words?: readonly ByteText[];
      readonly isParameter?: true;
    }
  | { readonly is: 'prefix' | 'suffix' | 'infix' | 'wildcard'; readonly text: ByteText }
  | { readonly is: 'fuzzy'; readonly text: ByteText; readonly edits: number };

/** How near to each other the words of a conjunction must be. */
export interface Nearness {
  /** The most other words between them. */
  readonly slop?: number | undefined;
  readonly isInOrder?: boolean | undefined;
}

export interface NumberRange {
  readonly min: number;
  readonly max: number;
  readonly excludesMin: boolean;
  readonly excludesMax: boolean;
}

/** Where a field is named in the query. An option such as FILTER has no offset. */
export interface Located {
  readonly offset?: number;
}

export const RELATIONS = ['CONTAINS', 'WITHIN', 'DISJOINT', 'INTERSECTS'] as const;
export type Relation = (typeof RELATIONS)[number];

export type Attribute = readonly [name: ByteText, value: ByteText];

export interface VectorTerms extends Located {
  readonly field: string;
  readonly blob: Uint8Array;
  /** The column that gets each document's distance. */
  readonly alias?: string | undefined;
  readonly effort?: number | undefined;
  /** The vectors of all matches are compared, and no graph is asked. */
  readonly isExact?: boolean;
  /** The name of the blob, and the attributes other than the alias, as they were written. */
  readonly parameter?: string;
  readonly attributes?: readonly Attribute[];
}

export type Clause = Located &
  (
    | { readonly is: 'all' }
    | ({ readonly is: 'and'; readonly parts: readonly Clause[] } & Nearness)
    | { readonly is: 'or'; readonly parts: readonly Clause[] }
    | { readonly is: 'not' | 'optional'; readonly part: Clause }
    | { readonly is: 'weighted'; readonly part: Clause; readonly weight: number }
    | { readonly is: 'in-fields'; readonly part: Clause; readonly fields: readonly string[] }
    /** Without `isPhonetic`, it finds words of the same sound in the fields that have PHONETIC. */
    | ({ readonly is: 'word'; readonly pattern: Pattern; readonly isPhonetic?: boolean } & Nearness)
    /** Its words have no stems. */
    | ({ readonly is: 'phrase'; readonly text: ByteText } & Nearness)
    | ({ readonly is: 'tags'; readonly field: string; readonly patterns: readonly Pattern[] } & Nearness)
    | ({ readonly is: 'numbers'; readonly field: string } & NumberRange)
    | {
        readonly is: 'circle';
        readonly field: string;
        readonly middle: Position;
        readonly meters: number;
        readonly radius: number;
        readonly unit: string;
      }
    /** The relation is that of a document's shape to the one in `text`. */
    | { readonly is: 'shape'; readonly field: string; readonly relation: Relation; readonly text: ByteText }
    | { readonly is: 'missing'; readonly field: string }
    | ({ readonly is: 'vector-range'; readonly radius: number } & VectorTerms)
  );

export interface Nearest extends VectorTerms {
  readonly count: number;
  readonly alias: string;
}

export interface Query {
  readonly clause: Clause;
  /** Keeps only the nearest of the documents that the clause selects. */
  readonly nearest: Nearest | null;
  /** The clause before its nested conjunctions and unions were merged. */
  readonly written?: Clause | undefined;
}

export function withParts(clause: Clause, change: (part: Clause) => Clause): Clause {
  if ('parts' in clause) return { ...clause, parts: clause.parts.map(change) };
  return 'part' in clause ? { ...clause, part: change(clause.part) } : clause;
}

/** Whether the parts of a conjunction or a union may be those of another one of its kind. */
export function isMergeable(
  clause: Clause,
  into: 'and' | 'or',
): clause is Extract<Clause, { is: 'and' | 'or' }> {
  if (clause.is !== into) return false;
  return clause.is !== 'and' || (clause.slop === undefined && clause.isInOrder === undefined);
}

/** The clause and all below it. */
export function clausesIn(clause: Clause): Clause[] {
  const all = [clause];
  for (const one of all)
    for (const part of 'parts' in one ? one.parts : 'part' in one ? [one.part] : []) all.push(part);
  return all;
}

/** The columns that hold distances. */
export function distanceNames({ clause, nearest }: Query): string[] {
  const ofRanges = clausesIn(clause).flatMap((one) => (one.is === 'vector-range' ? (one.alias ?? []) : []));
  return [...new Set([...(nearest === null ? [] : [nearest.alias]), ...ofRanges])];
}
