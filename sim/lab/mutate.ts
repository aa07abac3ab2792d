/**
 * Makes a scenario from another, for the explorer. It changes faults and latencies. The operations stay, since a lab's `draw` may
 * rely on their order, or on each being unique.
 */
import type { SimRandom } from '../env/random.ts';
import { type LabFault, renamed } from './faults/lab_fault.ts';
import { byTime, type LabScenario, US_PER_MS } from './scenario.ts';

const WINDOWS_US = [20_000, 200_000, 1_000_000];

/** @param fresh A drawn scenario, whose faults it may take. */
export function mutated(parent: LabScenario, fresh: LabScenario, random: SimRandom): LabScenario {
  const stormUs = parent.stormMs * US_PER_MS;
  const fromUs = random.below(Math.min(Math.max(1, stormUs), 2 ** 32));
  const untilUs = fromUs + random.pick(WINDOWS_US);
  const isInWindow = ({ atUs }: LabFault): boolean => atUs >= fromUs && atUs < untilUs;
  // A saved parent may have fewer hosts.
  const isGone = (host: string): boolean => {
    const [, role, number] = /^(node|client)(\d+)$/.exec(host) ?? [];
    return Number(number) > (role === 'node' ? parent.nodes : parent.clients);
  };
  const offered = fresh.faults.flatMap(
    (fault) => renamed(fault, (host) => (isGone(host) ? null : host)) ?? [],
  );
  const { faults } = parent;
  const ways: (() => readonly LabFault[])[] = [
    () => [...faults.filter(({ atUs }) => atUs < fromUs), ...offered.filter(({ atUs }) => atUs >= fromUs)],
    () => [...faults, ...offered.filter(isInWindow)],
    () => [...faults, ...offered.filter(({ when }) => when !== undefined && random.chance(200))],
    () => faults.filter((fault) => !isInWindow(fault)),
    () => faults.map((fault) => (isInWindow(fault) ? moved(fault, random) : fault)),
    () => faults,
  ];
  const changed = random.pick(ways)();
  const noise = changed === faults ? random.below(1_000_000) : parent.noise;
  return { ...parent, noise, faults: changed.filter(({ atUs }) => atUs < stormUs).sort(byTime) };
}

function moved(fault: LabFault, random: SimRandom): LabFault {
  const { atUs, forMs, when } = fault;
  if (random.chance(300)) return { ...fault, forMs: random.between(Math.min(1, forMs), forMs) };
  if (when !== undefined) return { ...fault, when: { ...when, count: random.between(1, when.count + 2) } };
  return { ...fault, atUs: Math.max(0, atUs + random.between(-WINDOWS_US[0], WINDOWS_US[0])) };
}
