/** Checks a series against all filters of a query in one pass over its labels, so the cost is their sum and not their product. */

import type { Work } from '../../../kv/work.ts';
import { BytesMap } from './bytes_map.ts';
import type { Filter } from './filters.ts';
import { findLabel } from './label_lists.ts';

/** The cost of entering a name or value, of each of its bytes, and of noting that a series meets a filter. */
const ENTRY_COST = 0.5;
const BYTE_COST = 0.002;
const MET_COST = 0.005;

/** What it means for a series to have a name, or a name with a value. */
class Effect {
  isForbidden = false;
  /** The numbers of the filters that it meets. */
  readonly meets: number[] = [];
  /** The last series that had it. A series may have one label several times. */
  series = 0;
  /** For a name: the effects of its values. */
  values: BytesMap<Effect> | null = null;
}

export class Matcher {
  readonly #names = new BytesMap<Effect>();
  /** For each filter that needs a label, the last series that met it. */
  readonly #metBy: number[] = [];
  #series = 0;

  *add({ type, name, values }: Filter): Work<void> {
    const number = type === 'in' || type === 'present' ? this.#metBy.push(0) - 1 : null;
    const mark = (effect: Effect): void => {
      if (number === null) effect.isForbidden = true;
      else effect.meets.push(number);
    };
    const named = effectOf(this.#names, name);
    if (type === 'present' || type === 'absent') mark(named);
    yield ENTRY_COST + BYTE_COST * name.length;
    for (const value of values) {
      named.values ??= new BytesMap();
      mark(effectOf(named.values, value));
      yield ENTRY_COST + BYTE_COST * value.length;
    }
  }

  *matches(labelBytes: Uint8Array): Work<boolean> {
    const series = ++this.#series;
    let [met, noted] = [0, 0];
    const forbids = (effect: Effect | undefined): boolean => {
      if (effect === undefined || effect.series === series) return false;
      effect.series = series;
      noted += effect.meets.length;
      for (const number of effect.meets) {
        if (this.#metBy[number] !== series) met++;
        this.#metBy[number] = series;
      }
      return effect.isForbidden;
    };
    const forbidden = yield* findLabel(labelBytes, ([name, value]) => {
      const named = this.#names.get(name);
      return forbids(named) || forbids(named?.values?.get(value));
    });
    yield MET_COST * noted;
    return forbidden === null && met === this.#metBy.length;
  }
}

function effectOf(effects: BytesMap<Effect>, key: Uint8Array): Effect {
  return effects.get(key) ?? effects.add(key, new Effect());
}
