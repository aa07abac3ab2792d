/** Makes new short scenarios: from nothing, or from those of the corpus. */

import type { SimRandom } from '../../../env/random.ts';
import { type Played, type Player, playSteps } from '../run/short_run.ts';
import { MISHAPS, type Setup, type ShortScenario, type Step } from '../short_scenario.ts';
import { preferredSetupOf, TALKS } from '../talks/all.ts';
import { drawLostCall } from './draw_faults.ts';
import { drawSetup, type Speed } from './draw_setup.ts';
import { rewrapped } from './rewrap.ts';
import { drawClient, StepDraws } from './step_draws.ts';

const STEPS_MAX = 150;

/** Steps that are drawn when the run gets there. */
type Drawn = (draws: StepDraws) => Iterable<Step>;

interface Plan {
  readonly setup: Setup;
  readonly steps: readonly (Step | Drawn)[];
  /** A step that reaches rare code. Most changes are made beside it. */
  readonly focus?: number;
}

type Mutation = (plan: Plan, random: SimRandom, other: ShortScenario) => Plan;

const placeIn = ({ steps, focus }: Plan, random: SimRandom): number =>
  focus !== undefined && random.chance(700) ? focus + random.below(2) : random.between(0, steps.length);

const activities =
  (count: number): Drawn =>
  (draws) =>
    draws.steps(count);

const inserting =
  (what: (random: SimRandom, plan: Plan, other: ShortScenario) => Plan['steps']): Mutation =>
  (plan, random, other) => ({
    ...plan,
    steps: plan.steps.toSpliced(placeIn(plan, random), 0, ...what(random, plan, other)),
  });

const partOf = (plan: Plan, random: SimRandom): Plan['steps'] =>
  plan.steps.slice(placeIn(plan, random)).slice(0, random.pick([1, 3, 12]));

/** Changes a third of the pipelines. */
const changingSends =
  (change: (step: Extract<Step, { send: unknown }>, random: SimRandom) => Step): Mutation =>
  (plan, random) => ({
    ...plan,
    steps: plan.steps.map((step) =>
      typeof step === 'object' && 'send' in step && random.chance(333) ? change(step, random) : step,
    ),
  });

const drawMore = inserting((random) => [activities(random.pick([1, 3, 8]))]);
const drawAlike: Mutation = (plan, random) => {
  const at = plan.focus ?? placeIn(plan, random);
  const step = plan.steps.at(at);
  return typeof step === 'object'
    ? { ...plan, steps: plan.steps.toSpliced(at + 1, 0, (draws) => draws.alike(step)) }
    : plan;
};
const aimMishap = inserting((random) => [
  { mishap: random.pick(MISHAPS), after: random.below(random.pick([8, 30])) },
]);

const MUTATIONS: readonly Mutation[] = [
  drawMore,
  drawMore,
  drawAlike,
  drawAlike,
  drawAlike,
  (plan, random) => ({ ...plan, steps: [...plan.steps, activities(random.pick([10, 25]))] }),
  (plan, random) => ({ ...plan, steps: [...plan.steps.slice(0, placeIn(plan, random)), activities(10)] }),
  (plan, random) => ({ ...plan, steps: plan.steps.toSpliced(placeIn(plan, random), random.between(1, 4)) }),
  inserting((random, _plan, other) => partOf(other, random)),
  inserting((random, plan) => partOf(plan, random)),
  aimMishap,
  aimMishap,
  inserting((random) => [drawLostCall(random)]),
  changingSends(({ client, send, overlapUs }, random) => ({
    client,
    send,
    ...(overlapUs === undefined && { overlapUs: random.below(3000) }),
  })),
  changingSends((step, random) => ({
    ...step,
    send: step.send.map((request) => rewrapped(request, random)),
  })),
  // A client takes another way in.
  (plan, random) => {
    const clients = plan.steps.flatMap((step) =>
      typeof step === 'object' && 'client' in step ? step.client : [],
    );
    const from = random.pick([...clients, 'a@1']);
    const client = drawClient(from.split('@')[0], plan.setup, random);
    return {
      ...plan,
      steps: plan.steps.map((step) =>
        typeof step === 'object' && 'client' in step && step.client === from ? { ...step, client } : step,
      ),
    };
  },
  (plan, random) => {
    const [drawn, field] = [
      drawSetup(random, 'full'),
      random.pick(['nodes', 'splits', 'settings', 'tiny', 'maybes', 'revision'] as const),
    ];
    // An old log is prepared for one shape of cluster.
    const { lastIndex: _lastIndex, ...kept } = plan.setup;
    return { ...plan, setup: { ...kept, [field]: drawn[field] } };
  },
];

export function playNew(random: SimRandom, speed: Speed, play: Player = playSteps): Played {
  return play({ noise: random.below(1000), setup: drawSetup(random, speed) }, function* (harness) {
    const draws = new StepDraws(harness, random, speed);
    yield* draws.opening();
    yield* draws.steps(random.pick(speed === 'fast' ? [15, 30, 50] : [6, 15, 30]));
    yield* draws.closing();
  });
}

/** Says one talk, and others that prefer the same cluster, before any fault can excuse a wrong answer. */
export function playTalks(random: SimRandom, play: Player = playSteps, rows = TALKS): Played {
  const first = random.pick(rows);
  const alike = rows.filter(({ topic, prefers }) => topic === first.topic && prefers === first.prefers);
  const setup = random.chance(500)
    ? preferredSetupOf(first)
    : { ...drawSetup(random, 'fast'), ...first.prefers };
  return play({ noise: random.below(1000), setup }, function* (harness) {
    const draws = new StepDraws(harness, random, 'fast');
    yield* draws.steps(random.pick([0, 0, 3, 8]));
    yield* draws.saying(first);
    for (let left = random.pick([3, 12]); left > 0 && !harness.state.isDisturbed; left--)
      yield* draws.saying(random.pick(alike));
  });
}

/** @param other May give some of its steps. */
export function playMutation(
  parent: ShortScenario & Pick<Plan, 'focus'>,
  other: ShortScenario,
  random: SimRandom,
  play: Player = playSteps,
): Played {
  let plan: Plan = parent;
  for (let left = random.pick([1, 2, 2, 4]); left > 0; left--)
    plan = random.pick(MUTATIONS)(plan, random, other);
  const { setup, steps } = plan;
  return play({ noise: parent.noise, setup }, function* (harness) {
    for (const step of steps.slice(-STEPS_MAX))
      if (typeof step === 'object') yield step;
      else yield* step(new StepDraws(harness, random, setup.nodes === 1 ? 'fast' : 'full', parent.steps));
  });
}
