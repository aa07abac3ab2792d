/**
 * The small worlds of which a seed runs one. There are three kinds:
 * - a **storm** has clients and a nemesis that act at random times (`world/run.ts`);
 * - **steps** are a short scenario, drawn while it runs (`explore/run/short_run.ts`);
 * - a **trial** drives one component without a cluster around it. The direct ones drive the state machine (`direct`).
 */

import type { SimRandom } from '../../env/random.ts';
import { directTrial } from '../direct/direct_trial.ts';
import { playDrawn } from '../explore/recoveries/play_recovery.ts';
import { RECOVERIES } from '../explore/recoveries/recoveries.ts';
import { CROWD, REQUESTS } from '../explore/requests/requests.ts';
import { type Played, playSteps } from '../explore/run/short_run.ts';
import { playNew, playTalks } from '../explore/search/mutate.ts';
import { TALKS } from '../explore/talks/all.ts';
import { TRIALS } from '../trials/all.ts';
import type { Trial } from '../trials/trial.ts';
import { PROFILES } from '../world/profiles/all.ts';

export type SmallWorld =
  | { readonly kind: 'storm' }
  | { readonly kind: 'steps'; readonly play: (random: SimRandom) => Played }
  | { readonly kind: 'trial'; readonly run: Trial['run'] };

/** The storm without a profile. */
export const GENERAL = 'general';
/** Starting and checking a cluster costs more than one broken request. */
const REQUEST_ROUNDS = 3;

const STEPS: Readonly<Record<string, (random: SimRandom) => Played>> = {
  commands: (random) => playNew(random, 'fast'),
  faults: (random) => playNew(random, 'full'),
  talks: (random) => playTalks(random),
  copies: (random) =>
    playTalks(
      random,
      playSteps,
      TALKS.filter(({ topic }) => topic.name === 'copies'),
    ),
  recoveries: (random) => playDrawn(random, playSteps, { subject: random.pick(RECOVERIES) }),
  requests: (random) =>
    playDrawn(random, playSteps, { subject: random.pick(REQUESTS), rounds: REQUEST_ROUNDS }),
  crowds: (random) => playDrawn(random, playSteps, { subject: CROWD, rounds: REQUEST_ROUNDS }),
};

/** The families of commands at which each direct world aims. */
const DIRECT: Readonly<Record<string, readonly string[]>> = {
  search: ['search', 'search', 'search', 'search', 'search', 'search', 'suggestions'],
  series: ['series'],
  sketches: ['bloom', 'cuckoo', 'count-min', 'top-k', 't-digest'],
  vectors: ['vector', 'vector', 'document'],
  json: ['json-path', 'json-path', 'json'],
  streams: ['stream'],
  collections: ['hash', 'timed-hash', 'list', 'set', 'zset', 'geo', 'sort'],
  strings: ['string', 'number', 'bits', 'sketch'],
};

export const WORLDS: ReadonlyMap<string, SmallWorld> = new Map<string, SmallWorld>([
  ...[GENERAL, ...PROFILES.map(({ name }) => name)].map((name) => [name, { kind: 'storm' }] as const),
  ...Object.entries(STEPS).map(([name, play]) => [name, { kind: 'steps', play }] as const),
  ...Object.entries(DIRECT).map(
    ([name, families]) => [`direct-${name}`, { kind: 'trial', run: directTrial(families) }] as const,
  ),
  ...TRIALS.map(({ name, run }) => [name.replaceAll(' ', '-'), { kind: 'trial', run }] as const),
]);

/** A seed repeats a cheap trial, until it takes about as long as the others. A saved seed relies on these numbers. */
const RUNS: Readonly<Record<string, number>> = {
  'steady-time-trial': 20_000,
  'log-trial': 3,
  'vote-trial': 7,
  'store-trial': 2,
  'repair-trial': 6,
  'damage-trial': 7,
  'install-trial': 2,
  'reads-trial': 167,
  'copy-trial': 4,
  'embedded-trial': 3,
  'dial-trial': 39,
};

export function runsOf(world: string): number {
  return RUNS[world] ?? 1;
}
