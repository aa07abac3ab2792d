/**
 * Draws pipelines whose replies depend on neither time, chance nor revisions. Two models with different clocks and logs execute each
 * of the generator's requests, and one on which they disagree is dropped.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Family } from '../../../sim/database/model/command.ts';
import { VECTORS } from '../../../sim/database/model/commands/vectors.ts';
import { Draft, type Moment, type Records, type Stored } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import { describe } from '../../../sim/database/model/reply.ts';
import {
  type Action,
  commandsIn,
  hasScript,
  isWords,
  keysIn,
  type Request,
  wireOf,
} from '../../../sim/database/model/request.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { dumpOf } from '../../../sim/database/model/table.ts';
import { slotOfKey } from '../../../sim/database/world/oracle/timeline.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import type { Pipeline } from './variants.ts';

/** The simulated clocks lie between these, so it is certain whether an absolute time that is drawn near one has passed. */
const [PAST_MS, FUTURE_MS] = [1e12, 4e12];
const SIMULATED_MS = 1.8e12;
const NEW_PIPELINE_PERMILLE = 300;
/** The manual lets the server choose what these answer. */
const UNSTEADY =
  /^([HSZ]?SCAN|RANDOMKEY|[SZ]RANDMEMBER|HRANDFIELD|VRANDMEMBER|OBJECT|MEMORY|VINFO|TS\.INFO|VINDEX INFO|FT\.(INFO|SEARCH|HYBRID|AGGREGATE .* APPLY)|VSIM .* NORERANK)\b/;
/** A vector set cannot move to another shard. */
const MOVES_A_KEY = /^(COPY|RENAME|RENAMENX) /;

export function drawSteadyPipelines(family: Family, random: SimRandom, count: number): Pipeline[] {
  let records: Records = new Map();
  const drawnAtMs = random.pick([PAST_MS, FUTURE_MS]);
  const generator = new Generator({
    random,
    latest: () => new Draft(records, { ...momentOf(drawnAtMs, 1), expiredThroughMs: () => SIMULATED_MS }),
    without: ['only-in-script', 'blocks', 'random', 'unsplit'],
    chosen: [family],
  });
  const keep = (request: Request): Words[] => {
    if (!isSteady(request.action, family)) return [];
    const [one, other] = [0, 1].map((at) => {
      const base = at === 0 ? records : withRevision(records, 1e6);
      const draft = new Draft(base, momentOf(SIMULATED_MS + at * 1e9, 1 + at * 1e6));
      return { answer: describe(execute(request, draft, 'one')), draft };
    });
    const [changes, otherChanges] = [one, other].map(({ draft }) => withRevision(draft.changes, 0));
    if (one.answer !== other.answer || !isDeepStrictEqual(changes, otherChanges)) return [];
    records = one.draft.records();
    return [['SELECT', `${request.database}`], ...wireOf(request)];
  };
  const pipelines: Words[][] = [[]];
  while (pipelines.length < count) {
    for (const { database, action } of [generator.request('connection'), ...generator.inspection()]) {
      const commands = keep({ database, action });
      if (commands.length === 0) continue;
      // On shards, a script keeps its place in a pipeline only for the keys that it declares.
      if (hasScript(action)) pipelines.push(commands, []);
      else if (random.chance(NEW_PIPELINE_PERMILLE)) pipelines.push(commands);
      else pipelines[pipelines.length - 1].push(...commands);
    }
  }
  const dumps = [...records.values()].flatMap((stored) =>
    stored.database < 0
      ? []
      : dumpOf(stored).flatMap((action) => keep({ database: stored.database, action })),
  );
  return [...pipelines, dumps].filter(({ length }) => length > 0);
}

/** Leaves out what the manual lets differ on shards, and what depends on earlier commands of the connection or the node. */
function isSteady(action: Action, family: Family): boolean {
  if ('watch' in action || 'inert' in action) return false;
  const has = (pattern: RegExp): boolean => commandsIn(action).some((words) => pattern.test(words.join(' ')));
  if (has(UNSTEADY) || (family === VECTORS && has(MOVES_A_KEY))) return false;
  if (isWords(action) || !hasScript(action)) return true;
  const isLoaded = !wireOf({ database: 0, action }).some(([verb]) => verb.startsWith('EVALSHA'));
  return isLoaded && ('script' in action || new Set(keysIn(action).map(slotOfKey)).size === 1);
}

function momentOf(nowMs: number, revision: number): Moment {
  return { nowMs: () => nowMs, expiredThroughMs: () => nowMs, revision: () => revision, chosen: [] };
}

function withRevision<Some extends Stored | undefined>(
  records: ReadonlyMap<string, Some>,
  revision: number,
): Map<string, Some> {
  return new Map([...records].map(([name, stored]) => [name, stored && { ...stored, revision }]));
}
