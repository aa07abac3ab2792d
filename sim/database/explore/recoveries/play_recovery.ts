/**
 * Plays a recovery as a short scenario. A **survey** lets it run to its end, and lists its **points**: its packets and syncs.
 * The same seed then gives the same run up to any point, where a second event interrupts it. The running nodes must finish the
 * recovery and serve before the faults heal, since healing would hide a wait for the wrong node.
 */

import { SimRandom } from '../../../env/random.ts';
import type { World } from '../../world/world.ts';
import { SERVED_MARK, unfinishedRecovery } from '../checks/majority.ts';
import type { Harness } from '../run/harness.ts';
import { type Played, type Player, playSteps } from '../run/short_run.ts';
import type { Point } from '../run/state.ts';
import type { Setup, Step } from '../short_scenario.ts';
import { CONDITIONS, type Condition } from './conditions.ts';
import { ANY_FAULT, INTERRUPTIONS, type Interruption, type Moment } from './interruptions.ts';
import { RECOVERIES, type Recovery } from './recoveries.ts';
import { Repeats } from './repeats.ts';
import { Traffic } from './traffic.ts';

const RECOVERY_MS = 20_000;
/** The last syncs and messages of a recovery follow the moment at which it looks finished. */
const AFTERMATH_MS = 10;
/** A second event may hide what the recovery leaves behind. */
const UNINTERRUPTED_PERMILLE = 200;
const OPTIONAL_SETTINGS = ['leases', 'power-cuts'];

export interface Survey extends Played {
  /** The numbers of its points, from 1. Repeats and the packets of clients are numbered too, but left out. */
  readonly pointNumbers: readonly number[];
}

/** Decides a run up to its second event. */
export interface Occasion {
  readonly recovery: Recovery;
  readonly seed: string;
  readonly conditions?: readonly Condition[];
}

export function surveyRecovery(occasion: Occasion): Survey {
  const { recovery, conditions = [] } = occasion;
  const pointNumbers: number[] = [];
  const played = playRecovery(occasion, playSteps, function* ({ harness: { state } }) {
    const { world, marks } = state;
    const missingMark = (): string | undefined => recovery.marks.find((mark) => !marks.has(mark));
    const repeats = new Repeats();
    let count = 0;
    state.onPoint = (point) => {
      count++;
      if (point !== null && repeats.add(point) === 'new') pointNumbers.push(count);
    };
    const endUs = state.nowUs + 1000 * RECOVERY_MS;
    while (state.nowUs < endUs && (missingMark() ?? unfinishedRecovery(world)) !== null) yield { pass: 1 };
    // If it is merely unfinished, the step `serve` says so. A condition may lead the cluster another way.
    if (missingMark() !== undefined && conditions.length === 0)
      world.fail('survey', `the steps of ${recovery.name} do not reach the mark '${missingMark()}'`);
    yield { waitMs: AFTERMATH_MS };
    state.onPoint = () => {};
  });
  return { ...played, pointNumbers };
}

export function interruptRecovery(
  occasion: Occasion,
  pointNumber: number,
  { mishap, steps }: Interruption,
  play: Player = playSteps,
): Played {
  return playRecovery(occasion, play, function* ({ harness: { state }, traffic }) {
    const points: (Point | null)[] = [];
    state.onPoint = (point) => points.push(point);
    if (mishap !== undefined) yield { mishap, after: pointNumber - 1 };
    yield { pass: pointNumber };
    state.onPoint = () => {};
    yield* steps({ traffic, ...nodesOf(points.at(pointNumber - 1) ?? null, state.world) });
  });
}

/** Draws the conditions and the second event. It needs no survey, so that event may come after the recovery has ended. */
export function playDrawnRecovery(
  random: SimRandom,
  play: Player = playSteps,
  recovery = random.pick(RECOVERIES),
): Played {
  const pointNumber = random.between(1, random.pick([20, 60, 200]));
  const conditions = CONDITIONS.filter(({ permille }) => random.chance(permille));
  const occasion = { recovery, seed: `${random.below(1e9)}`, conditions };
  return random.chance(UNINTERRUPTED_PERMILLE)
    ? playRecovery(occasion, play, () => [])
    : interruptRecovery(occasion, pointNumber, random.pick([...INTERRUPTIONS, ANY_FAULT, ANY_FAULT]), play);
}

function playRecovery(
  { recovery, seed, conditions = [] }: Occasion,
  play: Player,
  during: (run: { harness: Harness; traffic: Traffic }) => Iterable<Step>,
): Played {
  const random = new SimRandom(`${seed}/${recovery.name}`);
  const noise = random.below(1e6);
  const setup = conditions.reduce(
    (drawn, condition) => condition.setup?.(drawn, random) ?? drawn,
    drawSetup(recovery, random),
  );
  return play({ noise, setup }, function* (harness) {
    const traffic = new Traffic(harness, random);
    yield* traffic.answered([1, 2]);
    for (const { steps } of conditions) yield* steps?.(traffic, harness.state.world, random) ?? [];
    for (const step of recovery.cause(traffic, harness.state.world, random)) {
      harness.state.marks.clear();
      yield step;
    }
    yield* during({ harness, traffic });
    // Requests meet the recovery's end, but they would also hide a forgotten timer or report.
    if (random.chance(500)) yield* traffic.inFlight();
    harness.state.world.marks.delete(SERVED_MARK);
    yield { serve: true };
  });
}

function drawSetup({ setups }: Recovery, random: SimRandom): Setup {
  const setup = random.pick(setups);
  const optional = OPTIONAL_SETTINGS.filter(() => random.chance(500));
  return { ...setup, settings: [...(setup.settings ?? []), ...optional, 'blackout'] };
}

function nodesOf(point: Point | null, world: World): Omit<Moment, 'traffic'> {
  const running = world.inService().flatMap(({ id, process }) => (process.alive ? id : []));
  const candidates = [world.leader() ?? [], running, 1, 2].flat();
  const node = point?.node ?? candidates[0];
  return { world, node, peer: point?.packet?.sender ?? candidates.filter((id) => id !== node)[0] };
}
