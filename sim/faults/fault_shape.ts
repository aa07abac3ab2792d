/** Validates the faults of a saved scenario, because the world trusts their fields. */
import type { Fault } from './fault.ts';

type Field =
  | 'node'
  | 'count'
  | 'positive'
  | 'integer'
  | 'drift'
  | 'routes'
  | readonly string[]
  | { readonly what: string; readonly fits: (value: unknown) => boolean };

export type Fields = Readonly<Record<string, Field>>;

/** The hosts that a fault may name, and what a message calls them. */
export interface KnownHosts {
  readonly one: string;
  readonly several: string;
  readonly has: (value: unknown) => boolean;
}

const FILES = ['log', 'spare', 'table', 'manifest', 'current', 'vote', 'temporary', 'other'] as const;
const SEEN = ['at-crash', 'at-once'] as const;
const OF_A_NODE = { node: 'node' } as const;
const SYNCS = [...FILES, 'directory', 'any'] as const;
const AIM = { node: 'node', file: [...FILES, 'any'], after: 'positive', seen: SEEN } as const;

export const FAULT_FIELDS: Readonly<Record<Fault['kind'], Fields>> = {
  crash: OF_A_NODE,
  kill: OF_A_NODE,
  'crash-inside': { node: 'node', operation: 'positive' },
  boot: OF_A_NODE,
  stop: OF_A_NODE,
  pause: OF_A_NODE,
  resume: OF_A_NODE,
  'slow-cpu': { node: 'node', taskUs: 'count' },
  cut: { routes: 'routes' },
  join: { routes: 'routes' },
  reset: { node: 'node', peer: 'node' },
  'slow-network': { longTailPermille: 'count' },
  'slow-link': { routes: 'routes', ms: 'positive' },
  drift: { node: 'node', ppm: 'drift' },
  'wall-jump': { node: 'node', ms: 'integer' },
  freeze: OF_A_NODE,
  thaw: OF_A_NODE,
  'slow-disk': { node: 'node', factor: 'positive' },
  'disk-hangs': { node: 'node', of: SYNCS },
  'disk-crawls': { node: 'node', of: SYNCS, syncMs: 'positive' },
  'disk-recovers': OF_A_NODE,
  'disk-error': { ...AIM, operation: ['read', 'write', 'sync'] },
  'stray-write': { ...AIM, goes: ['nowhere', 'same-file', 'other-file'] },
  'disk-full': { node: 'node', leftBytes: 'count' },
  'disk-short': { node: 'node', of: ['space-at-sync', 'descriptors'] },
  'disk-free': OF_A_NODE,
  damage: {
    node: 'node',
    how: ['rot', 'spreading-rot', 'lost-write', 'overwritten', 'bad-sector', 'lost-name'],
    file: [...FILES, 'any'],
    which: 'count',
    where: 'count',
  },
  'disk-lost': OF_A_NODE,
};

/** The exclusive lower bound on clock drift: half speed. */
const DRIFT_PPM_MIN = -500_000;

/** Describes the first invalid field, or returns null. @param kinds The fields of each known kind. */
export function problemOfFault(
  fault: Readonly<Record<string, unknown>>,
  kinds: Readonly<Record<string, Fields>>,
  hosts: KnownHosts,
): string | null {
  const { kind } = fault;
  if (typeof kind !== 'string' || !Object.hasOwn(kinds, kind)) return 'kind is not one that is known';
  return problemOfFields(fault, kinds[kind], hosts);
}

export function problemOfFields(
  given: Readonly<Record<string, unknown>>,
  fields: Fields,
  hosts: KnownHosts,
): string | null {
  for (const [name, field] of Object.entries(fields)) {
    const problem = fieldProblem(given[name], field, hosts);
    if (problem !== null) return `${name} is not ${problem}`;
  }
  return null;
}

function fieldProblem(value: unknown, field: Field, hosts: KnownHosts): string | null {
  if (typeof field !== 'string' && 'fits' in field) return field.fits(value) ? null : field.what;
  if (typeof field !== 'string')
    return field.includes(String(value)) && typeof value === 'string' ? null : `one of ${field.join(', ')}`;
  switch (field) {
    case 'node':
      return hosts.has(value) ? null : hosts.one;
    case 'count':
      return isIntegerAtLeast(value, 0) ? null : 'a whole number';
    case 'positive':
      return isIntegerAtLeast(value, 1) ? null : 'a whole number from 1';
    case 'integer':
      return Number.isSafeInteger(value) ? null : 'a whole number, or one below 0';
    case 'drift':
      return isIntegerAtLeast(value, DRIFT_PPM_MIN + 1) ? null : `a whole number above ${DRIFT_PPM_MIN}`;
    case 'routes': {
      const isRoute = (route: unknown): boolean =>
        Array.isArray(route) && route.length === 2 && route.every(hosts.has);
      return Array.isArray(value) && value.every(isRoute) ? null : `a list of pairs of ${hosts.several}`;
    }
  }
}

function isIntegerAtLeast(value: unknown, low: number): boolean {
  return Number.isSafeInteger(value) && (value as number) >= low;
}
