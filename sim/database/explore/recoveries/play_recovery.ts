/**
 * Plays a **subject**, which is a recovery or a request, as a short scenario. A **survey** lets it run to its end, and lists its
 * **points**: its packets and syncs. The same seed then gives the same run up to any point, where a fault interrupts it. The running
 * nodes must finish their work and serve before the faults heal, since healing would hide a wait for the wrong node.
 */

import { SimRandom } from '../../../env/random.ts';
import { blocks } from '../../world/oracle/call.ts';
import type { World } from '../../world/world.ts';
import { SERVED_MARK, unfinishedRecovery } from '../checks/majority.ts';
import { CROWD, REQUESTS, type Subject } from '../requests/requests.ts';
import type { Harness } from '../run/harness.ts';
import { type Played, type Player, playSteps } from '../run/short_run.ts';
import type { Point } from '../run/state.ts';
import type { Setup, Step } from '../short_scenario.ts';
import { CONDITIONS, type Condition } from './conditions.ts';
import { ANY_FAULT, INTERRUPTIONS, type Interruption, type Moment } from './interruptions.ts';
import { byRarity, Repeats } from './points.ts';
import { RECOVERIES } from './recoveries.ts';
import { Traffic } from './traffic.ts';

const RECOVERY_MS = 20_000;
/** The last syncs and messages of a subject follow the moment at which it looks finished. */
const AFTERMATH_MS = 10;
/** A fault may hide what a recovery leaves behind. */
const UNINTERRUPTED_PERMILLE = 200;
/** A lone request is cheap enough for the corpus to keep. */
const DRAWN_SUBJECTS: readonly (readonly Subject[])[] = [
  [CROWD],
  RECOVERIES,
  RECOVERIES,
  REQUESTS,
  REQUESTS,
  REQUESTS,
];
/** A fault ends soon, or when the calls that it has hit are due. */
const BEFORE_HEALING_MS = [100, 2500, 2500];
/** Most links are back after this time. */
const RETRY_MS = 1000;
const PAIR_PERMILLE = 250;
/** About how much the points of a subject weigh together, see `byRarity`. */
const RECOVERY_WEIGHTS = [12, 24, 36];
const CROWD_WEIGHTS = [25, 42];
const REQUEST_WEIGHTS = [12, 22];
/** A fault that has not found its point strikes at this one. */
const POINTS_MAX = 700;

export interface Survey extends Played {
  /** The numbers of its points, from 1. Repeats are numbered too, but left out. */
  readonly pointNumbers: readonly number[];
}

/** Decides a run up to its first fault. */
export interface Occasion {
  readonly subject: Subject;
  readonly seed: string;
  readonly conditions?: readonly Condition[];
}

/** The points of a second strike count from the first. */
export interface Strike {
  /** Its point's number, or a function that is shown each point until it takes one. */
  readonly pointNumber: number | ((point: Point | null) => boolean);
  readonly interruption: Interruption;
}

interface Draw {
  readonly subject?: Subject;
  /** The first fault of each round. */
  readonly first?: Interruption;
  /** How often a request is sent and interrupted. Starting and checking a cluster costs more than one round. */
  readonly rounds?: number;
}

interface Run {
  readonly harness: Harness;
  readonly traffic: Traffic;
  /** The steps that send the request. None for a recovery. */
  readonly start: Iterable<Step>;
}

/** The steps from the beginning of a subject to its last fault. */
type Round = (run: Run) => Iterable<Step>;

export function survey(occasion: Occasion): Survey {
  const { subject, conditions = [] } = occasion;
  const pointNumbers: number[] = [];
  const played = playSubject(occasion, playSteps, [
    function* ({ harness, start }) {
      const { state } = harness;
      const { world, marks } = state;
      const missingMark = (): string | undefined => subject.marks.find((mark) => !marks.has(mark));
      const isOver = (): boolean =>
        subject.request === undefined
          ? (missingMark() ?? unfinishedRecovery(world)) === null
          : harness.waitingCalls.every(blocks);
      const repeats = new Repeats();
      let count = 0;
      state.onPoint = (point) => {
        count++;
        if (point !== null && repeats.add(point) === 'new') pointNumbers.push(count);
      };
      yield* start;
      for (const endUs = state.nowUs + 1000 * RECOVERY_MS; state.nowUs < endUs && !isOver();)
        yield { pass: 1 };
      // If it is merely unfinished, the step `serve` says so. A condition may lead the cluster another way.
      if (missingMark() !== undefined && conditions.length === 0)
        world.fail('survey', `the steps of ${subject.name} do not reach the mark '${missingMark()}'`);
      yield { waitMs: AFTERMATH_MS };
      state.onPoint = () => {};
    },
  ]);
  return { ...played, pointNumbers };
}

export function interrupt(occasion: Occasion, strikes: readonly Strike[], play: Player = playSteps): Played {
  return playSubject(occasion, play, [striking(strikes)]);
}

function striking(strikes: readonly Strike[]): Round {
  return function* ({ harness: { state }, traffic, start }) {
    if (strikes.length === 0) yield* start;
    for (const [at, { pointNumber, interruption }] of strikes.entries()) {
      const { mishap } = interruption;
      const points: (Point | null)[] = [];
      let isTaken = typeof pointNumber === 'number' ? null : pointNumber;
      let last = typeof pointNumber === 'number' ? pointNumber : POINTS_MAX;
      // These two steps get their final numbers when the point comes, so the scenario replays without the function.
      const [arming, passing] = [mishap && { mishap, after: last - 1 }, { pass: 0 }];
      state.onPoint = (point) => {
        if (points.push(point) > last || !isTaken?.(point)) return;
        passing.pass -= last - points.length;
        [isTaken, last] = [null, points.length];
        if (arming) arming.after = last - 1;
      };
      if (arming) yield arming;
      if (at === 0) yield* start;
      passing.pass = last - points.length;
      if (passing.pass > 0) yield passing;
      state.onPoint = () => {};
      const moment = { traffic, ...nodesOf(points.at(last - 1) ?? null, state.world) };
      yield* interruption.steps?.(moment) ?? [];
    }
  };
}

/**
 * Draws the conditions and the points, and what is not given. It needs no survey, so a fault may come after the subject has ended.
 */
export function playDrawn(
  random: SimRandom,
  play: Player = playSteps,
  { subject = random.pick(random.pick(DRAWN_SUBJECTS)), first, rounds = 1 }: Draw = {},
): Played {
  const isRequest = subject.request !== undefined;
  // A condition that is a fault excuses delays and errors, which are what most bugs of a request come to.
  const conditions = CONDITIONS.filter(({ permille }) => random.chance(isRequest ? permille >> 2 : permille));
  const weights = subject === CROWD ? CROWD_WEIGHTS : isRequest ? REQUEST_WEIGHTS : RECOVERY_WEIGHTS;
  const strike = (
    interruption = random.pick([...INTERRUPTIONS, ANY_FAULT, ANY_FAULT, ANY_FAULT]),
  ): Strike => ({
    pointNumber: byRarity(random.below(random.pick(weights))),
    interruption,
  });
  const strikes = Array.from({ length: isRequest ? rounds : 1 }, () =>
    !isRequest && random.chance(UNINTERRUPTED_PERMILLE)
      ? []
      : [strike(first), ...(random.chance(PAIR_PERMILLE) ? [strike()] : [])],
  );
  return playSubject({ subject, seed: `${random.below(1e9)}`, conditions }, play, strikes.map(striking));
}

function playSubject(
  { subject, seed, conditions = [] }: Occasion,
  play: Player,
  rounds: readonly Round[],
): Played {
  const random = new SimRandom(`${seed}/${subject.name}`);
  const noise = random.below(1e6);
  const setup = conditions.reduce(
    (drawn, condition) => condition.setup?.(drawn, random) ?? drawn,
    drawSetup(subject, random),
  );
  return play({ noise, setup }, function* (harness) {
    const { world, marks } = harness.state;
    const traffic = new Traffic(harness, random);
    if (subject.request === undefined) yield* traffic.answered([1, 2]);
    for (const { steps } of conditions) yield* steps?.(traffic, world, random) ?? [];
    for (const [at, round] of rounds.entries()) {
      if (at > 0) yield* [{ heal: 'faults' } as const, { waitMs: RETRY_MS }];
      const request = subject.request?.(harness, random);
      for (const step of request?.before ?? subject.cause(traffic, world, random)) {
        marks.clear();
        yield step;
      }
      yield* round({ harness, traffic, start: request?.steps ?? [] });
      if (request !== undefined) {
        // The next request comes before the nodes know of the fault, while they react, or after that.
        yield { waitMs: random.pick([0, 10, 10, 300]) };
        yield* request.after;
        if (at + 1 < rounds.length) yield { waitMs: random.pick(BEFORE_HEALING_MS) };
      }
      // Requests meet the recovery's end, but they would also hide a forgotten timer or report.
      else if (random.chance(500)) yield* traffic.inFlight();
    }
    world.marks.delete(SERVED_MARK);
    yield { serve: true };
  });
}

function drawSetup({ setups, request }: Subject, random: SimRandom): Setup {
  const setup = random.pick(setups);
  // The last two multiply the time of a run.
  const permilles = request === undefined ? [500, 150, 300] : [500, 30, 100];
  const optional = ['leases', 'power-cuts', 'blackout'].filter((_name, at) => random.chance(permilles[at]));
  return {
    ...setup,
    tiny: [...(setup.tiny ?? []), 'range-idle'],
    settings: [...(setup.settings ?? []), ...optional],
  };
}

function nodesOf(point: Point | null, world: World): Omit<Moment, 'traffic'> {
  const running = world.inService().flatMap(({ id, process }) => (process.alive ? id : []));
  const candidates = [world.leader() ?? [], running, 1, 2].flat();
  const node = point?.node ?? candidates[0];
  return { world, node, peer: point?.packet?.sender || candidates.filter((id) => id !== node)[0] };
}
