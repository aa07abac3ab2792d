/** Validates the options of a saved scenario, except the counts of machines and clients. */
import { NO_FAULTS, PLAIN_SURROUNDINGS, PLAIN_TUNING, PLAIN_WORKLOAD, type WorldOptions } from './options.ts';
import { PROFILES } from './profiles/all.ts';

const PROFILE_NAMES = PROFILES.map(({ name }) => name);
const PLAIN = {
  tuning: PLAIN_TUNING,
  surroundings: PLAIN_SURROUNDINGS,
  faults: NO_FAULTS,
  workload: PLAIN_WORKLOAD,
  damage: 'recoverable',
  powerCutPermille: 0,
};
const NAMES: ReadonlySet<string> = new Set([
  ...['profile', 'nodes', 'spares', 'clients', 'profileClients', 'audit', 'timing', 'maybes', 'tinySizes'],
  ...Object.keys(PLAIN),
]);
const TEXTS: Readonly<Record<string, readonly string[]>> = {
  damage: ['recoverable', 'unrecoverable'],
  compaction: ['levelled', 'size-tiered'],
  wallClocks: ['together', 'apart'],
  ownership: ['watched', 'trusted'],
};
/** For these options, null means no limit or no bound. */
const NULLABLE: ReadonlySet<string> = new Set(['clockDriftPpmMax', 'logTailEntries']);
/** These options may be absent, and then take the production default. */
const OPTIONAL: ReadonlySet<string> = new Set(['logBytesMax', 'appendEntriesMax', 'appendsPerTurnMax']);

/** Describes the first invalid field, or returns null. */
export function optionsProblem(options: WorldOptions): string | null {
  if (options.profile !== undefined && !PROFILE_NAMES.includes(options.profile))
    return `there is no profile ${JSON.stringify(options.profile)}: \`options.profile\` is one of ${PROFILE_NAMES.join(', ')}`;
  // A run without it would check less than its file says.
  const unknown = Object.keys(options).find((name) => !NAMES.has(name));
  if (unknown !== undefined) return `\`options.${unknown}\` is not known`;
  for (const [name, permille] of Object.entries(options.maybes)) {
    if (!isCount(permille)) return `\`options.maybes.${name}\` is not a whole number`;
  }
  if (!isCount(options.profileClients ?? 0)) return '`options.profileClients` is not a whole number';
  const { clients = 0, drivers = 0 } = options.audit ?? {};
  const { aimEveryMs = 0, outagePermille = 0 } = options.faults;
  const { compaction = 'levelled', digestWindowEntries = 1, largeValueBytes = 1 } = options.tuning;
  const { residentBytes = 0 } = options.tuning;
  const optional = { compaction, digestWindowEntries, largeValueBytes, residentBytes };
  return (
    problemIn({ ...options }, PLAIN, 'options') ??
    problemIn({ clients, drivers }, { clients: 0, drivers: 0 }, 'options.audit') ??
    problemIn({ aimEveryMs, outagePermille }, { aimEveryMs: 0, outagePermille: 0 }, 'options.faults') ??
    problemIn(
      optional,
      { compaction: '', digestWindowEntries: 0, largeValueBytes: 0, residentBytes: 0 },
      'options.tuning',
    )
  );
}

function problemIn(value: Readonly<Record<string, unknown>>, plain: object, path: string): string | null {
  for (const [name, usual] of Object.entries(plain)) {
    const problem = fieldProblem(name, value[name], usual, `${path}.${name}`);
    if (problem !== null) return problem;
  }
  return null;
}

function fieldProblem(name: string, value: unknown, usual: unknown, path: string): string | null {
  const texts = TEXTS[name];
  if (texts !== undefined)
    return texts.includes(value as string) ? null : `\`${path}\` is not one of ${texts.join(', ')}`;
  if (typeof usual === 'object' && usual !== null) {
    if (typeof value !== 'object' || value === null) return `\`${path}\` is not an object`;
    return problemIn(value as Record<string, unknown>, usual, path);
  }
  const isLeftOut = (value === null && NULLABLE.has(name)) || (value === undefined && OPTIONAL.has(name));
  return isLeftOut || isCount(value) ? null : `\`${path}\` is not a whole number`;
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
