/** Names the features that a world combines, so that a campaign can report the pairs that never met. */
import { NO_FAULTS, type WorldOptions } from './options.ts';

/** @param own The features of the profile's own clients. */
export function featuresOf(options: WorldOptions, own: readonly string[]): string[] {
  const { audit, faults, tuning, workload, clients, spares } = options;
  const drawn = {
    shards: audit?.isSplit === true,
    drivers: (audit?.drivers ?? 0) > 0,
    "drivers' collections": audit?.hasDriverCollections === true,
    proxy: audit?.hasProxy === true,
    users: (audit?.userPermille ?? 0) > 0,
    'text dialect': audit !== undefined || (clients > 0 && workload.respPermille < 1000),
    'membership changes': spares > 0,
    feeds: audit !== undefined,
    leases: tuning.clockDriftPpmMax !== null,
  };
  const names = Object.keys(NO_FAULTS) as (keyof typeof NO_FAULTS)[];
  return [
    ...own,
    ...(audit?.secondRegion ? [audit.secondRegion] : []),
    ...Object.entries(drawn).flatMap(([name, isOn]) => (isOn ? [name] : [])),
    ...names.filter((name) => faults[name]).map((name) => `${name.replace(/EveryMs|Permille/, '')} faults`),
  ];
}

export class FeaturePairs {
  /** For each feature, those that have shared a world with it. */
  readonly #met = new Map<string, Set<string>>();

  add(features: readonly string[]): void {
    for (const feature of features)
      this.#met.set(feature, new Set([...(this.#met.get(feature) ?? []), ...features]));
  }

  /** For each feature that has missed some, the others that it never met. */
  neverMet(): Record<string, string[]> {
    const all = [...this.#met.keys()].sort();
    const rows = all.map((one) => [one, all.filter((other) => !this.#met.get(one)?.has(other))] as const);
    return Object.fromEntries(rows.filter(([, others]) => others.length > 0));
  }
}
