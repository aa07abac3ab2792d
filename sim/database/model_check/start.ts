/** The start states of a search: a new cluster, or one that has taken some scripted steps. */
import type { NodeId } from '../../../src/raft/message.ts';
import { BOUND_MAX } from './bounds.ts';
import type { Letter } from './local_states.ts';
import type { GlobalState, Model, Step } from './model.ts';
import type { Input } from './model_node.ts';

export type Start = 'empty' | 'elected' | 'diverged';

export const STARTS: readonly Start[] = ['empty', 'elected', 'diverged'];

export interface StartingPoint {
  readonly state: GlobalState;
  /** From the initial state of the model. */
  readonly steps: readonly Step[];
}

/** A cluster becomes idle in far fewer steps. */
const STEPS_MAX = 1000;

/**
 * - `elected`: node 1 leads in term 1, and all nodes have committed its first entry.
 * - `diverged` (three nodes or more): node 1 then wrote an entry that only it holds. Node 3 won term 2 and wrote one that
 *   only it holds. Node 1 restarted and follows in term 2. Figure 8 of the Raft paper starts here.
 *
 * @throws PropertyViolation if a property fails during these steps.
 */
export function begin(model: Model, start: Start): StartingPoint {
  const way = new PathBuilder(model);
  if (start === 'empty') return way.end();
  const everyone = model.initial.nodes.map(({ node }) => node);
  way.act(1, { type: 'timer' });
  way.settle(everyone);
  // The followers hear of the commit by the next heartbeat.
  way.act(1, { type: 'timer' });
  way.settle(everyone);
  if (start === 'elected') return way.end();
  way.act(1, { type: 'propose', ordinal: BOUND_MAX });
  way.settle([1]);
  way.act(3, { type: 'timer' });
  way.act(2, { type: 'lapse' });
  for (const { node } of model.initial.nodes) if (node > 3) way.act(node, { type: 'lapse' });
  way.settle(
    everyone.filter((node) => node !== 1),
    (letter) => letter.message.type !== 'append',
  );
  way.act(1, { type: 'crash', keptSaves: 0, keptRecords: 0 });
  // Node 1 learns of term 2 by campaigning in it.
  way.act(1, { type: 'timer' });
  way.settle([1, 2]);
  return way.end();
}

class PathBuilder {
  readonly #model: Model;
  readonly #steps: Step[] = [];
  #state: GlobalState;

  constructor(model: Model) {
    this.#model = model;
    this.#state = model.initial;
  }

  act(node: NodeId, input: Input): void {
    this.#take({ type: 'local', node, cause: this.#model.locals.input(input) });
  }

  /** Syncs everything and delivers the messages among these nodes, until they are idle. */
  settle(among: readonly NodeId[], delivers: (letter: Letter) => boolean = () => true): void {
    while (this.#steps.length < STEPS_MAX) {
      const local = this.#state.nodes.find((node) => node.savesInFlight > 0 || node.pendingRecords > 0);
      const [letter] = this.#state.letters;
      if (local !== undefined) {
        const { node, savesInFlight, pendingRecords } = local;
        this.act(node, savesInFlight > 0 ? { type: 'save' } : { type: 'sync', records: pendingRecords });
      } else if (letter === undefined) return;
      else if (among.includes(letter.from) && among.includes(letter.to) && delivers(letter)) {
        this.#take({ type: 'deliver', letter });
      } else this.#lose(letter);
    }
    throw new Error('the cluster does not come to rest');
  }

  end(): StartingPoint {
    return { state: { ...this.#state, spent: 0 }, steps: this.#steps };
  }

  #take(step: Step): void {
    const next = this.#model.take(this.#state, step);
    if (next !== null) {
      this.#state = next;
      this.#steps.push(step);
    } else if (step.type === 'deliver') this.#lose(step.letter);
    else throw new Error(`a step on the way to the start has no effect: ${JSON.stringify(step)}`);
  }

  #lose(letter: Letter): void {
    this.#state = { ...this.#state, letters: this.#state.letters.filter((other) => other !== letter) };
  }
}
