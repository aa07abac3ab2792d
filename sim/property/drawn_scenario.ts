/** A scenario as a value of fast-check. */
import { toStringMethod } from 'fast-check';
import { counted } from '../cli/counted.ts';
import { describeScenario, type LabScenario } from '../lab/scenario.ts';
import type { Scenario } from './scenario.ts';

export class DrawnScenario implements Scenario {
  readonly seed: string;
  readonly data: LabScenario;
  /** The drawn scenario from which this one is shrunk, if it is. */
  readonly origin: DrawnScenario | null;
  /** The check that it has failed last. */
  failedCheck: string | null = null;

  constructor(data: LabScenario, origin: DrawnScenario | null = null) {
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
