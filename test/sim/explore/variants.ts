/**
 * A **variant** differs from a plain node in something that must not show in any reply. The same pipelines run in each, as `ask`
 * steps, so they need no model and no expected answers.
 */

import { restart } from '../../../sim/database/explore/recoveries/fault_steps.ts';
import type { Setup, ShortScenario, Step } from '../../../sim/database/explore/short_scenario.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { tryToParse } from '../../../sim/database/model/table.ts';
import { slotOfKey } from '../../../sim/database/world/oracle/timeline.ts';
import { SLOTS } from '../../../src/codec/slots.ts';

export type Pipeline = readonly Words[];

export interface Variant {
  readonly name: string;
  readonly setup: Setup | ((pipelines: readonly Pipeline[]) => Setup);
  /** Default: `a@1`. */
  readonly client?: string;
  /** Puts other steps around the two halves of the pipelines. */
  readonly around?: (first: readonly Step[], second: readonly Step[]) => Step[];
}

/** The counters pass their border within the first pipelines. */
const BEFORE_BORDER = 12;
const BORDER_KEYS = 2;
const FLUSH_MS = 30;

const command = (node: number, text: 'FLUSH' | 'MEMBER TRANSFER 3'): Step => ({
  fault: { kind: 'command', node, text },
});
const midway =
  (...steps: readonly Step[]): NonNullable<Variant['around']> =>
  (first, second) => [...first, ...steps, ...second];

export const VARIANTS: readonly Variant[] = [
  { name: 'no resident set', setup: { nodes: 1, settings: ['no-resident-set'] } },
  { name: 'tiny sizes', setup: { nodes: 1, settings: ['small-files'], tiny: [''] } },
  { name: 'a split', setup: { nodes: 1, splits: [5000, 11_000] } },
  {
    name: 'a split midway',
    setup: { nodes: 1, splits: [] },
    around: midway(splitAt(8000), { until: 'a shard is forked from its parent' }),
  },
  { name: 'the first and last slot', setup: (pipelines) => ({ nodes: 1, splits: bordersOf(pipelines) }) },
  { name: 'the proxy', setup: { nodes: 1 }, client: 'a@proxy' },
  { name: 'a driver', setup: { nodes: 1 }, client: 'a@driver' },
  { name: 'a follower of three nodes', setup: { nodes: 3 }, client: 'a@2' },
  { name: 'a restart', setup: { nodes: 1 }, around: midway(...restart('crash', [1]), { heal: true }) },
  {
    name: 'a raft snapshot',
    setup: { nodes: 3, settings: ['short-log'] },
    around: (first, second) => [
      { fault: { kind: 'crash', node: 3 } },
      ...first,
      command(1, 'FLUSH'),
      { waitMs: FLUSH_MS },
      // A replica compacts its log in its next turn.
      { client: 'a@1', ask: [['DEL', 'no such key']] },
      { heal: true },
      command(1, 'MEMBER TRANSFER 3'),
      { waitMs: FLUSH_MS },
      ...second.map((step) => ({ ...step, client: 'a@3' })),
    ],
  },
  { name: 'a restore', setup: { nodes: 1 }, around: midway({ restore: true }) },
  { name: 'a restore of shards', setup: { nodes: 1, splits: [8000] }, around: midway({ restore: true }) },
  { name: 'indices near 2^16', setup: { nodes: 3, lastIndex: 2 ** 16 - BEFORE_BORDER }, client: 'a@2' },
  {
    name: 'indices near 2^32',
    setup: { nodes: 3, lastIndex: 2 ** 32 - BEFORE_BORDER, splits: [8000], settings: ['small-files'] },
    around: midway(...restart('crash', [1, 2, 3]), { heal: true }),
  },
];

export function scenarioOfVariant(
  { setup, client = 'a@1', around = midway() }: Variant,
  pipelines: readonly Pipeline[],
): ShortScenario {
  const steps = pipelines.map((ask) => ({ client, ask }));
  const half = steps.length >> 1;
  return {
    noise: 1,
    setup: typeof setup === 'function' ? setup(pipelines) : setup,
    steps: around(steps.slice(0, half), steps.slice(half)),
  };
}

function splitAt(slot: number): Step {
  return { fault: { kind: 'command', node: 1, text: `SHARD SPLIT AT ${slot}` } };
}

/** The slots of the most frequent keys become shards of their own. */
function bordersOf(pipelines: readonly Pipeline[]): number[] {
  const counts = new Map<string, number>();
  for (const key of pipelines.flat().flatMap(keysOf)) counts.set(key, (counts.get(key) ?? 0) + 1);
  const slots = [...counts].sort(([, one], [, other]) => other - one).map(([key]) => slotOfKey(key));
  const borders = slots.slice(0, BORDER_KEYS).flatMap((slot) => [slot, slot + 1]);
  return [...new Set(borders)].filter((slot) => slot > 0 && slot < SLOTS);
}

/** A command that the model does not know is taken to begin with its key. */
function keysOf(words: Words): readonly string[] {
  return tryToParse(words)?.keys ?? (/^(SELECT|TXN|EVAL|FCALL)/i.test(words[0]) ? [] : words.slice(1, 2));
}
