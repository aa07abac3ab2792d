/** A scenario as it has really happened. Each of its events then stays where it is when an earlier one is dropped. */
import type { LabFault } from './faults/lab_fault.ts';
import { byTime, type LabScenario } from './scenario.ts';
import type { LabWorld } from './world.ts';

/** Two forms of it, the better one first. Both have only the faults that took effect, and each operation at its real start. */
export function asPlayed(scenario: LabScenario, { workload, injector }: LabWorld): Partial<LabScenario>[] {
  const { performed, startUs } = workload;
  const operations = performed.map((one) => ({ ...one.planned, atUs: one.startUs - startUs }));
  const faults = scenario.faults.filter((fault) => injector.struckAtUs.has(fault));
  const pinned = faults.map((fault) => pin(fault, (injector.struckAtUs.get(fault) ?? startUs) - startUs));
  return [
    { operations, faults: pinned.sort(byTime) },
    { operations, faults },
  ];
}

/** A fault that counts steps or requests begins just before the one that it has hit, and waits for that alone. */
function pin(fault: LabFault, struckUs: number): LabFault {
  const atUs = Math.max(fault.atUs, struckUs - 1);
  if (fault.when !== undefined) return { ...fault, atUs, when: { ...fault.when, count: 1 } };
  return 'count' in fault ? { ...fault, atUs, count: 1 } : fault;
}
