/** The order in which RedisJSON changes the selected places, and the order in which that leaves an object's members. */

import type { Work } from '../../kv/work.ts';
import type { Step } from './json_scan.ts';
import { compareCodePoints, type Effort, type Json } from './json_tree.ts';

/** Names come first, ascending. Indexes and names that look like one follow, descending. */
export function compareSteps(one: Step, other: Step): number {
  const [isIndex, isOtherIndex] = [one, other].map((step) => /^\d{1,19}$/.test(`${step}`));
  if (isIndex !== isOtherIndex) return isIndex ? 1 : -1;
  return isIndex ? Number(other) - Number(one) : compareCodePoints(`${one}`, `${other}`);
}

/** A part comes before what contains it. */
export function comparePaths(one: readonly Step[], other: readonly Step[]): number {
  for (let at = 0; at < one.length && at < other.length; at++)
    if (one[at] !== other[at]) return compareSteps(one[at], other[at]);
  return other.length - one.length;
}

/** Follows the changes of an object. In RedisJSON, the last member takes the place of a deleted one. */
export class MemberOrder {
  readonly #names: string[] = [];
  readonly #positions = new Map<string, number>();

  static *of(object: Map<string, Json>, effort: Effort): Work<MemberOrder> {
    const order = new MemberOrder();
    for (const name of object.keys()) {
      order.add(name);
      effort.spend(2);
      if (effort.isDue) yield effort.take();
    }
    return order;
  }

  add(name: string): void {
    if (!this.#positions.has(name)) this.#positions.set(name, this.#names.push(name) - 1);
  }

  delete(name: string): void {
    const at = this.#positions.get(name);
    if (at === undefined) return;
    this.#names[at] = this.#names[this.#names.length - 1];
    this.#positions.set(this.#names[at], at).delete(name);
    this.#names.pop();
  }

  *arrange(object: Map<string, Json>, effort: Effort): Work<void> {
    for (const name of this.#names) {
      const value = object.get(name) as Json;
      object.delete(name);
      object.set(name, value);
      effort.spend(2);
      if (effort.isDue) yield effort.take();
    }
  }
}
