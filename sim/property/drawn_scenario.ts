/** A scenario as a value of fast-check. */
import { toStringMethod } from 'fast-check';
import { counted } from '../cli/counted.ts';
import { describeScenario, type LabScenario } from '../lab/scenario.ts';
import type { Scenario } from './scenario.ts';

export class DrawnScenario implements Scenario {
  readonly seed: string;
  readonly data: LabScenario;
  /** The check that has failed first. A drawn scenario shares it with all that are shrunk from it. */
  readonly origin: { check: string | null };

  constructor(data: LabScenario, origin: DrawnScenario['origin'] = { check: null }) {
    this.seed = data.seed;
    this.data = data;
    this.origin = origin;
  }

  schedule(): string {
    return describeScenario(this.data);
  }

  [toStringMethod](): string {
    const { faults, operations } = this.data;
    return `scenario ${this.seed} with ${counted(operations.length, 'operation')} and ${counted(faults.length, 'fault')}`;
  }
}
