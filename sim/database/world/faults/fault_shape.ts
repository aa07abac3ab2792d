/** Validates the faults of a saved scenario, because the world trusts their fields. */
import type { FaultAction } from './faults.ts';

type Field = 'node' | 'count' | 'positive' | 'integer' | 'drift' | 'routes' | 'command' | readonly string[];

const FILES = ['log', 'spare', 'table', 'manifest', 'current', 'vote', 'temporary', 'other'] as const;
const SEEN = ['at-crash', 'at-once'] as const;
const OF_A_NODE = { node: 'node' } as const;
const SYNCS = [...FILES, 'directory', 'any'] as const;
const AIM = { node: 'node', file: [...FILES, 'any'], after: 'positive', seen: SEEN } as const;

const FIELDS: Readonly<Record<FaultAction['kind'], Readonly<Record<string, Field>>>> = {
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
  'slow-group': { group: 'positive', ms: 'positive' },
  drift: { node: 'node', ppm: 'drift' },
  'wall-jump': { node: 'node', ms: 'integer' },
  freeze: OF_A_NODE,
  thaw: OF_A_NODE,
  'slow-disk': { node: 'node', factor: 'positive' },
  'disk-hangs': { node: 'node', of: SYNCS },
  'disk-crawls': { node: 'node', of: SYNCS, syncMs: 'positive' },
  'disk-recovers': OF_A_NODE,
  command: { node: 'node', text: 'command' },
  member: { node: 'node', change: ['add', 'remove'], subject: 'node' },
  'disk-error': { ...AIM, operation: ['read', 'write', 'sync'] },
  'stray-write': { ...AIM, goes: ['nowhere', 'same-file', 'other-file'] },
  'disk-full': { node: 'node', leftBytes: 'count' },
  'disk-short': { node: 'node', of: ['space-at-sync', 'descriptors'] },
  'disk-free': OF_A_NODE,
  damage: {
    node: 'node',
    how: ['rot', 'spreading-rot', 'lost-write', 'overwritten', 'bad-sector', 'lost-name'],
    file: FILES,
    which: 'count',
    where: 'count',
  },
  'disk-lost': OF_A_NODE,
};

/** The exclusive lower bound on clock drift: half speed. */
const DRIFT_PPM_MIN = -500_000;

/** Describes the first invalid field, or returns null. Nodes are numbered from 1 to `machines`. */
export function faultProblem(fault: Readonly<Record<string, unknown>>, machines: number): string | null {
  const { kind } = fault;
  if (typeof kind !== 'string' || !Object.hasOwn(FIELDS, kind)) return 'kind is not one that is known';
  for (const [name, field] of Object.entries(FIELDS[kind as FaultAction['kind']])) {
    const problem = fieldProblem(fault[name], field, machines);
    if (problem !== null) return `${name} is not ${problem}`;
  }
  return null;
}

function fieldProblem(value: unknown, field: Field, machines: number): string | null {
  if (typeof field !== 'string')
    return field.includes(String(value)) && typeof value === 'string' ? null : `one of ${field.join(', ')}`;
  switch (field) {
    case 'node':
      return isNode(value, machines) ? null : `a node from 1 to ${machines}`;
    case 'count':
      return isIntegerAtLeast(value, 0) ? null : 'a whole number';
    case 'positive':
      return isIntegerAtLeast(value, 1) ? null : 'a whole number from 1';
    case 'integer':
      return Number.isSafeInteger(value) ? null : 'a whole number, or one below 0';
    case 'drift':
      return isIntegerAtLeast(value, DRIFT_PPM_MIN + 1) ? null : `a whole number above ${DRIFT_PPM_MIN}`;
    case 'command':
      return /^(MERGE|FLUSH|MEMBER LIST|MEMBER (TRANSFER|PROMOTE) \d+|(SHARD|MEMBER DRAIN) [A-Z0-9 -]+)$/.test(
        String(value),
      )
        ? null
        : "an operator's command";
    case 'routes':
      return Array.isArray(value) && value.every((route) => isRoute(route, machines))
        ? null
        : `a list of pairs of nodes from 1 to ${machines}`;
  }
}

function isRoute(value: unknown, machines: number): boolean {
  return Array.isArray(value) && value.length === 2 && value.every((node) => isNode(node, machines));
}

function isNode(value: unknown, machines: number): boolean {
  return isIntegerAtLeast(value, 1) && (value as number) <= machines;
}

function isIntegerAtLeast(value: unknown, low: number): boolean {
  return Number.isSafeInteger(value) && (value as number) >= low;
}
