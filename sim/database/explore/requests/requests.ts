/**
 * The **requests** that are broken at every point: each kind, at each entrance. A row states no expected answer: the oracle and the
 * checks of every run judge it.
 */

import type { SimRandom } from '../../../env/random.ts';
import { awaitBalance, type Recovery } from '../recoveries/recoveries.ts';
import type { Harness } from '../run/harness.ts';
import { hasSetting } from '../run/settings.ts';
import type { Setup, Step } from '../short_scenario.ts';
import { RequestDraws } from './request_draws.ts';

/** Node 1 leads at first. */
const ENTRANCES = { follower: '2', proxy: 'proxy', driver: 'driver', leader: '1' };

/** A batch's entries take several messages, and an answer several slices and pieces, which a follower mostly fetches. */
const SMALL = {
  settings: ['merged-packets'],
  tiny: ['answer-piece', 'listed-keys', 'unreported-cost'],
  maybes: {
    'short-append': 500,
    'short-slice': 800,
    'relayed-in-pieces': 800,
    'forwarded-read': 600,
    'early-piece-repeat': 100,
    'given-up-holder': 60,
  },
};
const WHOLE: Setup = { nodes: 3, ...SMALL };
/** A new leader may then have only the first entries of a batch. */
const NARROW: Setup = { ...WHOLE, settings: [...SMALL.settings, 'one-entry-in-flight'] };
const SPLIT: Setup = { ...WHOLE, splits: [8000] };
/** A node without a replica of a shard must fetch its answers. */
const SPREAD: Setup = { ...SPLIT, nodes: 5 };
const SETTLE_MS = 10;

/** A recovery, or a request. */
export interface Subject extends Recovery {
  /** Its points begin with the first of `steps`. */
  readonly request?: (
    harness: Harness,
    random: SimRandom,
  ) => Record<'before' | 'steps' | 'after', Iterable<Step>>;
}

type Steps = (draws: RequestDraws) => Iterable<Step>;

interface Kind {
  readonly name: string;
  readonly setups?: readonly Setup[];
  /** The share of crowds that have it, unless their setup is one of its own. Default: half. */
  readonly permille?: number;
  readonly before?: Steps;
  readonly steps: Steps;
  /** What follows the fault. By default, the same request from a new client. */
  readonly after?: Steps;
}

const KINDS: readonly Kind[] = [
  { name: 'write', steps: (draws) => [draws.send(draws.write())] },
  { name: 'read', steps: (draws) => [draws.send(draws.command('read'))] },
  {
    name: 'batch',
    setups: [NARROW, NARROW, SPLIT],
    steps: (draws) => [
      draws.send(draws.append(), draws.write(), ...Array.from({ length: 6 }, () => draws.append())),
    ],
  },
  {
    name: 'mixed-batch',
    steps: (draws) => [
      draws.send(draws.append(), draws.write(), draws.script(), draws.command('read'), draws.append()),
    ],
  },
  { name: 'script', steps: (draws) => [draws.send(draws.script())] },
  { name: 'transaction', setups: [SPLIT, SPREAD], steps: (draws) => [draws.send(draws.transaction())] },
  {
    name: 'long-answer',
    setups: [WHOLE, SPLIT, SPREAD],
    before: (draws) => [draws.fillLong()],
    steps: (draws) => draws.longReads().map((read) => draws.send(read)),
  },
  {
    name: 'pop-waits',
    steps: (draws) => [draws.wait()],
    // A second element would free the first from a waiter that sits on it.
    after: (draws) => [draws.pause(), draws.wait('3'), draws.wait('2'), draws.wake()],
  },
  {
    name: 'pop-wakes',
    before: (draws) => [draws.wait(), { waitMs: SETTLE_MS }, draws.wait('3'), { waitMs: SETTLE_MS }],
    steps: (draws) => [draws.wake()],
  },
  { name: 'message', before: (draws) => [draws.subscribe()], steps: (draws) => [draws.publish()] },
  // Its step waits for the answer, by when the rest of a crowd has ended.
  {
    name: 'subscription',
    permille: 100,
    steps: (draws) => [draws.subscribe()],
    after: (draws) => [draws.publish()],
  },
];

/** It needs sizes of its own, so it is in no crowd. */
const LONG_OLD_VALUE: Kind = {
  name: 'long-old-value',
  setups: [WHOLE, SPLIT].map((setup) => ({
    ...setup,
    tiny: [...SMALL.tiny, 'plain-bitmap', 'whole-old-bitmap'],
  })),
  steps: (draws) => draws.takeBitmap(),
};

export const REQUESTS: readonly Subject[] = [...KINDS, LONG_OLD_VALUE].flatMap((kind) =>
  Object.entries(ENTRANCES).map(([entrance, way]) =>
    subjectOf(`${kind.name}@${entrance}`, kind.setups ?? [WHOLE, SPLIT], () => [[kind, way]]),
  ),
);

/** Several kinds at all entrances at once, so that one fault meets many requests. Hunts and the explorer draw this one. */
export const CROWD = subjectOf(
  'crowd',
  [WHOLE, WHOLE, NARROW, NARROW, NARROW, SPLIT, SPLIT, SPREAD],
  (random, setup) =>
    KINDS.filter(({ permille = 500, setups }) =>
      random.chance(setups?.some((own) => isLike(own, setup)) ? 900 : permille),
    ).flatMap((kind) => Object.values(ENTRANCES).map((way): [Kind, string] => [kind, way])),
);

function subjectOf(
  name: string,
  setups: readonly Setup[],
  choose: (random: SimRandom, setup: Setup) => [Kind, string][],
): Subject {
  const request = (harness: Harness, random: SimRandom) => {
    const { setup, world } = harness.state;
    const chosen = choose(random, setup).map(([kind, way]) => ({
      kind,
      draws: new RequestDraws(harness, random, kind.name, way),
    }));
    function* each(stepsOf: (kind: Kind) => Steps | undefined): Iterable<Step> {
      for (const { kind, draws } of chosen) yield* stepsOf(kind)?.(draws) ?? [];
    }
    function* before(): Iterable<Step> {
      if (setup.nodes === SPREAD.nodes) yield* awaitBalance(world);
      yield* each(() => (draws) => draws.connect());
      yield* each((kind) => kind.before);
    }
    return {
      before: before(),
      steps: each((kind) => kind.steps),
      after: each((kind) => kind.after ?? kind.steps),
    };
  };
  return { name, setups, marks: [], cause: () => [], request };
}

/** A run adds settings of its own. */
function isLike({ nodes, splits, settings = [] }: Setup, setup: Setup): boolean {
  return (
    nodes === setup.nodes && splits === setup.splits && settings.every((name) => hasSetting(setup, name))
  );
}
