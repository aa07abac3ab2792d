/** Answers the calls of `envelopedb/marks` in one run. */
import type { MarkListener } from '../../src/marks.ts';
import { SimRandom } from '../env/random.ts';
import type { Injector } from './faults/injector.ts';
import { type Hosts, labelOf } from './hosts.ts';
import type { LabScenario } from './scenario.ts';

/** Each seed draws one of these for each rare branch. */
const PERMILLES = [0, 0, 0, 20, 200, 600];
/** A story tells only the first times that a branch is taken. */
const TOLD_MAX = 3;

interface Branch {
  readonly permille: number;
  readonly random: SimRandom;
  taken: number;
}

export class Marks implements MarkListener {
  /** Whether the condition of each mark has ever held. */
  readonly reached = new Map<string, boolean>();
  isInStorm = false;
  readonly #hosts: Hosts;
  readonly #injector: Injector;
  readonly #scenario: LabScenario;
  readonly #branches = new Map<string, Branch>();

  constructor(hosts: Hosts, injector: Injector, scenario: LabScenario) {
    this.#hosts = hosts;
    this.#injector = injector;
    this.#scenario = scenario;
  }

  /** Listens until it is disposed. */
  listen(): Disposable {
    Object.assign(globalThis, { envelopedbMarks: this });
    return { [Symbol.dispose]: () => Reflect.deleteProperty(globalThis, 'envelopedbMarks') };
  }

  sometimes(name: string, condition: boolean): void {
    const { running, triggers } = this.#hosts;
    this.reached.set(name, Boolean(condition) || this.reached.get(name) === true);
    if (condition && running !== null) triggers.note(running.name, 'mark');
  }

  maybe(name: string): boolean {
    if (!this.isInStorm || !this.#scenario.rareBranches) return false;
    const branch = this.#branches.getOrInsertComputed(name, () => ({
      permille: new SimRandom(`${name}/${this.#scenario.seed}/rare branch`).pick(PERMILLES),
      random: this.#hosts.random.fork(`rare branch ${name}`),
      taken: 0,
    }));
    if (!branch.random.chance(branch.permille)) return false;
    const { running } = this.#hosts;
    if (++branch.taken <= TOLD_MAX)
      this.#injector.tell(`${running ? labelOf(running) : 'the lab'} takes the rare branch '${name}'`);
    return true;
  }
}
