/** The order in which RedisJSON changes the selected places, and the order in which that leaves an object's members. */

import { compareCodePoints } from '../../codec/compare_code_points.ts';
import type { Work } from '../../kv/work.ts';
import type { Step } from './json_scan.ts';
import type { Json, JsonObject, StepCounter } from './json_tree.ts';

/** Names come first, ascending. Indexes and names that look like one follow, descending. */
export function compareSteps(one: Step, other: Step): number {
  const [isIndex, isOtherIndex] = [one, other].map((step) => /^\d{1,19}$/.test(`${step}`));
  if (isIndex !== isOtherIndex) return isIndex ? 1 : -1;
  return isIndex ? Number(other) - Number(one) : compareCodePoints(`${one}`, `${other}`);
}

/** Keeps the outcome of the place that RedisJSON changes last, which is what a legacy path answers. Undefined is no outcome. */
export function* lastInRedis<Outcome>(
  places: readonly { readonly path: readonly Step[] }[],
  outcomes: Outcome[],
  counter: StepCounter,
): Work<Outcome[]> {
  let last = outcomes.findIndex((one) => one !== undefined);
  for (const [at, { path }] of places.entries()) {
    if (outcomes[at] !== undefined && comparePaths(path, places[last].path) >= 0) last = at;
    counter.spend(8 + path.length);
    if (counter.isDue) yield counter.take();
  }
  return [outcomes[last]];
}

/** A part comes before what contains it. */
function comparePaths(one: readonly Step[], other: readonly Step[]): number {
  for (let at = 0; at < one.length && at < other.length; at++)
    if (one[at] !== other[at]) return compareSteps(one[at], other[at]);
  return other.length - one.length;
}

/** Follows the changes of an object. In RedisJSON, the last member takes the place of a deleted one. */
export interface MemberOrder {
  add(name: string): void;
  /** Call it before the object loses the member. */
  delete(name: string): void;
  /** Gives the object the order. */
  arrange(): Work<void>;
}

export function* followOrder(object: JsonObject, counter: StepCounter): Work<MemberOrder> {
  if (object instanceof Map) return yield* followMap(object, counter);
  counter.count(2 * object.size);
  return {
    add() {},
    delete: (name) => object.replaceByLast(name),
    *arrange() {
      counter.count(2 * object.size);
      yield counter.take();
    },
  };
}

/** A map can only move a member to its end, so it is arranged once, after all changes. */
function* followMap(object: Map<string, Json>, counter: StepCounter): Work<MemberOrder> {
  const names: string[] = [];
  const positions = new Map<string, number>();
  const add = (name: string): void => {
    if (!positions.has(name)) positions.set(name, names.push(name) - 1);
  };
  for (const name of object.keys()) {
    add(name);
    counter.spend(2);
    if (counter.isDue) yield counter.take();
  }
  return {
    add,
    delete(name) {
      const at = positions.get(name);
      if (at === undefined) return;
      names[at] = names[names.length - 1];
      positions.set(names[at], at).delete(name);
      names.pop();
    },
    *arrange() {
      for (const name of names) {
        const value = object.get(name) as Json;
        object.delete(name);
        object.set(name, value);
        counter.spend(2);
        if (counter.isDue) yield counter.take();
      }
    },
  };
}
