/** The rules of the `JSON.*` requests of release 1.0, as far as they differ from the default rules of later ones. */

import { checkDepth, keptHead, WHOLE } from '../../kinds/json/document.ts';
import { areEqual, compareScalars, isArray, isObject, openJson } from '../../kinds/json/json_tree.ts';
import { merged, newMember, type Putting } from '../../kinds/json/puts.ts';
import { type Place, Selection, type Values } from '../../kinds/json/query.ts';
import {
  type Comparison,
  parseQuery,
  QueryParser,
  type Segment,
  type Selector,
  type Term,
} from '../../kinds/json/query_parser.ts';
import type { Rules } from '../../kinds/json/rules.ts';
import type { Work } from '../../kv/work.ts';
import { DEFAULT_RULES } from './default_rules.ts';

class FirstParser extends QueryParser {
  protected override readonly integer = /-?\d{1,18}/y;

  protected override withoutDot(): Segment[] {
    return [];
  }
}

class FirstSelection extends Selection {
  /** Several values count as none. */
  protected override *operands(term: Term, place: Place): Work<Values> {
    const values = yield* super.operands(term, place);
    return values.length > 1 ? [] : values;
  }

  protected override *compare(is: Comparison, [left]: Values, [right]: Values): Work<boolean> {
    if (left === undefined || right === undefined) return is === '!=';
    if (is.endsWith('=') && (yield* areEqual(left.value, right.value, 'by-value', this.counter)))
      return is !== '!=';
    const order = compareScalars(left.value, right.value, this.counter);
    return is === '!=' || (is[0] === '<' && order < 0) || (is[0] === '>' && order > 0);
  }

  protected override candidates(place: Place, selector: Selector, isDeep: boolean): Iterable<Place> {
    const { value } = place;
    // A filter tests a scalar itself, unless the descent has tested it as an item of its parent.
    if (typeof value === 'string') return selector.is === 'filter' && !isDeep ? [place] : [];
    const index = selector.is === 'step' && typeof selector.step === 'number' ? selector.step : 0;
    return isArray(value) && value.length + index < 0 ? [] : super.candidates(place, selector, isDeep);
  }
}

export const FIRST_RULES: Rules = {
  ...DEFAULT_RULES,
  parse: (path) => parseQuery(path, FirstParser),
  Selection: FirstSelection,
  answeredOutcomes: null,
  endsKey: () => false,
  headAfter: keptHead,
};

/** Each part of a JSON.MSET sees the parts before it, NX takes any path, and a patch that is `null` deletes a member. */
export const firstPut: Putting = function* (document, query, operand, mode) {
  const { counter } = document;
  const selected = yield* document.select(query.segments);
  if (mode === (selected.length === 0 ? 'present' : 'absent')) return false;
  const places = selected.length === 0 ? yield* newMember(document, query) : selected;
  const patch = mode === 'merge' ? yield* openJson(operand.text, WHOLE, counter) : null;
  for (const place of places) {
    checkDepth(place.depth + operand.depth);
    if (patch === 'null' && isObject(place.parent)) place.parent.delete(String(place.step));
    else place.value = patch === null ? operand.text : yield* merged(place.value, patch, document);
    counter.spend(1);
    if (counter.isDue) yield counter.take();
  }
  return places.length > 0;
};
