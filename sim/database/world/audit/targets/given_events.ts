/**
 * The events that a stream has given to its target, without repeats. `change_reader.ts` checks that such events are right, and the
 * ends check that they arrive. After a stop in order, none may come again.
 */

import type { StreamEvent } from '../../../../../src/changes/stream/event.ts';
import { eventOfSet } from '../../../../../src/changes/stream/event_batch.ts';
import type { Target } from '../../../../../src/changes/target.ts';

export class GivenEvents {
  /** By id, in the order in which they came first. */
  readonly all = new Map<string, StreamEvent>();
  /** The ids of those that the target has confirmed. */
  readonly confirmed = new Set<string>();
  readonly #fail: (what: string) => void;
  /** The ids that a run has given before its stop in order. */
  readonly #settled = new Set<string>();
  #ofRun: string[] = [];

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  /** Returns the target for a new run, which notes what passes. */
  watch(target: Target): Target {
    const [{ encoder }, { confirmed }, ids] = [target, this, [] as string[]];
    const note = (event: StreamEvent): void => {
      if (this.#settled.has(event.id)) this.#fail(`repeats ${event.id} after a stop in order`);
      this.all.getOrInsert(event.id, event);
      ids.push(event.id);
    };
    let count = 0;
    this.#ofRun = ids;
    return {
      encoder: encoder && {
        add(event) {
          note(event);
          encoder.add(event);
        },
        addSet(set) {
          note(eventOfSet(set));
          encoder.addSet(set);
        },
      },
      write(events) {
        events.forEach(note);
        return target.write(events);
      },
      showsState: target.showsState,
      ...(target.onMoment && { onMoment: target.onMoment.bind(target) }),
      *confirm() {
        yield* target.confirm();
        while (count < ids.length) confirmed.add(ids[count++]);
      },
      close: () => target.close(),
    };
  }

  onStopInOrder(): void {
    for (const id of this.#ofRun) this.#settled.add(id);
  }

  clear(): void {
    for (const known of [this.all, this.confirmed, this.#settled]) known.clear();
  }

  /**
   * Checks what a reader gets who skips the ids that it has seen: no event overtakes or outlasts an earlier one of its lane, and no
   * confirmed one is missing.
   * @param laneOf Names the events that must keep their order. Null for an event that the target leaves out.
   */
  checkArrived(ids: readonly string[], laneOf: (event: StreamEvent) => string | null): void {
    const lanes = Map.groupBy([...this.all.values()].reverse(), laneOf);
    for (const id of new Set(ids)) {
      const event = this.all.get(id);
      const due = event && lanes.get(laneOf(event))?.pop();
      if (due?.id !== id) this.#fail(`has delivered ${id} where ${due?.id ?? 'no event'} was due`);
    }
    lanes.delete(null);
    const lost = [...lanes.values()].flat().find(({ id }) => this.confirmed.has(id));
    if (lost !== undefined) this.#fail(`has lost the confirmed event ${lost.id}`);
  }
}
