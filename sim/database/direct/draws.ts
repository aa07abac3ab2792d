/** Draws the setup and the steps of a direct run. Each run has its own rate of each step and manner, which is often 0 (swarm testing). */

import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { sizeNames } from '../../../src/base/sizes.ts';
import { DEFAULT_JOURNAL_LIMITS } from '../../../src/kv/changes/journal.ts';
import type { SimRandom } from '../../env/random.ts';
import { hasTrait, isWords, type Request } from '../model/request.ts';
import { parse } from '../model/table.ts';
import type { Referee } from './referee.ts';
import { ENCODINGS, type Manner, type PlainStep, type Route, type Setup, type Step } from './steps.ts';
import { OLD_REVISIONS } from './upgrade.ts';
import type { Workload } from './workloads.ts';

/** The rates that a run chooses from, for each request and in thousandths, and what is drawn then. */
type Rated<T> = readonly [permilles: readonly number[], draw: (random: SimRandom) => T];

/** How often a step is aimed at the request before it. */
const AIMED_PERMILLE = 150;
const UPGRADE_PERMILLE = 150;
const CURSOR_PERMILLE = 250;

const plain =
  (...steps: PlainStep[]) =>
  (): Step[] =>
    steps.map((is) => ({ is }));

const STEPS: readonly Rated<Step[]>[] = [
  [[100, 400, 400, 1000], plain('read back')],
  [[0, 5], plain('read all')],
  [[20, 100, 400], (random) => [{ is: 'wait', ms: random.between(1, random.pick([3, 40, 40, 1500])) }]],
  [[0, 20], (random) => [{ is: 'new leader', aheadMs: random.pick([-40, 0, 25, 300]) }]],
  [[0, 30, 200], plain('tick')],
  [[0, 30, 200], plain('merge indexes')],
  [[0, 10, 50], plain('prune')],
  [[0, 0, 10], plain('sweep')],
  [[10, 100, 400], (random) => [{ is: 'pass', events: random.between(1, random.pick([3, 30])) }]],
  [[0, 10, 50], plain('flush')],
  [[0, 0, 10], plain('merge tables')],
  [[0, 20, 200], plain('evict')],
  [[0, 3, 10, 30], drawRestart],
  [[0, 20, 100], (random) => [{ is: 'feed', limit: random.pick([1, 3, 100, 100]) }]],
  [[0, 30], plain('checked read')],
  [[0, 10], (random) => [{ is: 'scan all', count: random.pick([1, 2, 7, 50]) }]],
  [[0, 10, 40], (random) => [{ is: 'copy', by: drawRoute(random) }]],
  [[0, 0, 15], (random) => [{ is: 'import', by: drawRoute(random), seed: random.below(1_000_000) }]],
  [[5, 20], plain('upgrade')],
  [[5], plain('new session')],
  [[20, 150], (random) => [{ is: 'repeat', back: random.below(4) }]],
];

const MANNERS: readonly Rated<Manner>[] = [
  [[0, 250, 1000], () => ({ isResp3: true })],
  [[0, 300], (random) => ({ rewording: random.below(1000) })],
  [[1000], (random) => ({ seed: random.below(1000) })],
  [[0, 100, 600], (random) => ({ pausesEvery: random.pick([1, 1, 2, 5, 20]) })],
  [[0, 0, 300], (random) => ({ pausesEvery: random.pick([1, 2, 5]), staysOpen: random.between(1, 4) })],
  [[0, 0, 50], (random) => ({ pausesEvery: 1, abandonsAfter: random.below(random.pick([2, 20])) })],
  [[0, 0, 100], (random) => ({ failsAfter: random.below(random.pick([4, 4, 30])) })],
  [[100, 700], () => ({ isDecoded: true })],
  [[0, 100], () => ({ isOnThread: true })],
  [[0, 500], () => ({ isDivided: true })],
  [[0, 200], (random) => ({ skips: random.pick([62, 63]) })],
];

export function drawSetup(random: SimRandom): Setup {
  const [sizes, tinyPermille] = [random.fork('sizes'), random.pick([0, 300, 600, 900, 900])];
  return {
    seed: random.seed,
    peerRevision: random.chance(UPGRADE_PERMILLE) ? random.pick(OLD_REVISIONS) : PEER_REVISION,
    tinySizes: sizeNames().filter(() => sizes.chance(tinyPermille)),
    store: {
      memtableBytes: 1 << random.pick([10, 12, 14, 14, 17, 17]),
      residentBytes: random.pick([0, 4000, 1 << 20, 1 << 20]),
      blockBytes: 1 << random.between(6, 10),
      largeValueBytes: random.pick([33, 300, 8192]),
      immutableMemtablesMax: random.pick([1, 2, 4]),
      mergeAtTables: random.between(2, 5),
      compaction: random.pick(['levelled', 'size-tiered']),
      tableBytes: 1 << random.between(11, 15),
      levelBytes: 1 << random.between(12, 16),
      stepBytes: 1 << random.between(8, 12),
      reclaimAfterMs: random.pick([1, 5, 5000]),
    },
    journal: random.chance(300) ? { changes: 12, keyBytes: 1000 } : DEFAULT_JOURNAL_LIMITS,
    digestWindowEntries: random.between(1, 6),
    vectors: {
      kernel: random.pick(['simd', 'scalar']),
      indexedFrom: random.pick([1, 1, 16, 256]),
      checkpointChanges: random.pick([4, 16, 48]),
      inlineWorkMax: random.pick([0, 750_000]),
    },
    sendsEvents: random.chance(300),
    derivesChanges: random.chance(200),
  };
}

/** Each step must be played before the next is drawn, since requests are drawn for the model's state. */
export function* drawSteps(random: SimRandom, workload: Workload, referee: Referee): Iterable<Step> {
  const [steps, manners] = [withRates(STEPS, random), withRates(MANNERS, random)];
  const stepOf = (request: Request): Step & Manner => {
    const step: Step & Manner = { is: 'request', request };
    for (const [permille, draw] of manners) if (random.chance(permille)) Object.assign(step, draw(random));
    return step;
  };
  yield { is: 'new session' };
  for (;;) {
    for (const request of workload(referee.watched.length > 0)) {
      if (takesCursor(request) && random.chance(CURSOR_PERMILLE)) {
        yield { is: 'cursor', request, rows: random.pick([1, 2, 5]), holdsRows: random.chance(500) };
        continue;
      }
      const step = stepOf(request);
      yield step;
      if (step.staysOpen !== undefined && random.chance(AIMED_PERMILLE)) yield { is: 'read all' };
      if (changesDatabase(request) && random.chance(AIMED_PERMILLE)) yield* drawRestart(random);
    }
    for (const [permille, draw] of steps) if (random.chance(permille)) yield* draw(random);
  }
}

function drawRoute(random: SimRandom): Route {
  return random.pick<Route>(['DUMP', 'EXPORT', random.below(ENCODINGS)]);
}

function takesCursor({ action, level, rules }: Request): boolean {
  return (
    isWords(action) &&
    action[0] === 'FT.AGGREGATE' &&
    !action.includes('WITHCOUNT') &&
    level === undefined &&
    !rules
  );
}

/** A flush, or a change of an index, leaves work for later entries. */
function changesDatabase({ action }: Request): boolean {
  return isWords(action) && hasTrait(action, 'scans') && parse(action).row.access === 'write';
}

/** After a flush, the state machine must find in its records all that the replay would have told it. */
function drawRestart(random: SimRandom): Step[] {
  const before: Step[] = random.chance(500)
    ? [{ is: 'flush' }, { is: 'pass', events: random.pick([5, 200]) }]
    : [];
  const after: Step[] = random.chance(500) ? [{ is: 'read all' }, { is: 'sweep' }] : [];
  return [...before, { is: random.pick(['kill', 'power loss']) }, ...after];
}

function withRates<T>(all: readonly Rated<T>[], random: SimRandom): [number, Rated<T>[1]][] {
  return all
    .map(([permilles, draw]): [number, Rated<T>[1]] => [random.pick(permilles), draw])
    .filter(([permille]) => permille > 0);
}
