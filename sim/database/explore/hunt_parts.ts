/** Short scenarios as parts of a bug hunt: the corpus, and with each seed some interrupted recoveries and requests, and new scenarios. They get no feedback from the bug's place. */

import { SimRandom } from '../../env/random.ts';
import { partsOf, TRIAL_PARTS } from '../world/parts.ts';
import { linesOfCorpus } from './corpus_file.ts';
import { INTERRUPTIONS } from './recoveries/interruptions.ts';
import { playDrawn } from './recoveries/play_recovery.ts';
import { RECOVERIES } from './recoveries/recoveries.ts';
import { CROWD } from './requests/requests.ts';
import { type Played, playShortScenario, playSteps } from './run/short_run.ts';
import { decodeShortScenario } from './scenario_file.ts';
import { sceneFileNames } from './scene_files.ts';
import { playMutation, playNew } from './search/mutate.ts';
import type { ShortScenario } from './short_scenario.ts';

/** Small parts let a hunt skip more of those that never enter the bug's function. */
const REPLAYED_AT_ONCE = 8;
const PARTS_OF_A_SEED = 16;
/** Each part has one recovery, and they take turns. */
const RECOVERY_PARTS_OF_A_SEED = 3 * RECOVERIES.length;
const RECOVERIES_AT_ONCE = 2;
/** Each part has one fault, and they take turns. */
const REQUEST_PARTS_OF_A_SEED = 3 * INTERRUPTIONS.length;
const REQUEST_ROUNDS = 3;
const PART = /^(corpus|short scenarios|recoveries|requests) (\d+)$/;

/** With a file's name after it, this names the part that plays its scenes. */
export const SCENES = 'scenes of ';

let lines: readonly string[] | undefined;

function corpus(): readonly string[] {
  lines ??= linesOfCorpus();
  return lines;
}

/**
 * All parts of a seed, in the order of a blind hunt. The kinds of parts take turns, so that a hunt's first round, of about a minute, meets
 * every command, every recovery and every fault. The corpus has its best scenarios first.
 */
export function partsWithShortOnes(seed: number): string[] {
  const named = (name: string, length: number): string[] =>
    Array.from({ length }, (_none, at) => `${name} ${at + 1}`);
  const worlds = partsOf(String(seed)).filter((part) => !TRIAL_PARTS.includes(part));
  // Each with the number of its parts in a round.
  const kinds: [string[], number][] = [
    [TRIAL_PARTS, TRIAL_PARTS.length],
    [named('requests', REQUEST_PARTS_OF_A_SEED), INTERRUPTIONS.length],
    [named('recoveries', RECOVERY_PARTS_OF_A_SEED), RECOVERIES.length],
    [named('corpus', seed === 1 ? Math.ceil(corpus().length / REPLAYED_AT_ONCE) : 0), 28],
    [named('short scenarios', PARTS_OF_A_SEED), 1],
    [worlds, 2],
  ];
  return kinds
    .flatMap(([parts, perRound]) => parts.map((part, at) => ({ part, round: (at + 0.5) / perRound })))
    .sort((one, other) => one.round - other.round)
    .map(({ part }) => part);
}

export function sceneParts(): string[] {
  return sceneFileNames().map((file) => SCENES + file);
}

export function isShortPart(part: string): boolean {
  return PART.test(part);
}

/** Returns the first run that fails, or null. */
export function runShortPart(seed: string, part: string): Played | null {
  for (const played of runsOf(seed, part)) if (played.result.failure !== null) return played;
  return null;
}

function* runsOf(seed: string, part: string): Iterable<Played> {
  const [, name, number] = PART.exec(part) ?? [];
  if (name === 'corpus') {
    const end = Number(number) * REPLAYED_AT_ONCE;
    for (const line of corpus().slice(end - REPLAYED_AT_ONCE, end))
      yield playShortScenario(decodeShortScenario(line));
    return;
  }
  if (name === 'recoveries') {
    const recovery = RECOVERIES[(Number(number) - 1) % RECOVERIES.length];
    for (let at = 0; at < RECOVERIES_AT_ONCE; at++)
      yield playDrawn(new SimRandom(`${seed}/${part}/${at}`), playSteps, { subject: recovery });
    return;
  }
  if (name === 'requests') {
    const fault = INTERRUPTIONS[(Number(number) - 1) % INTERRUPTIONS.length];
    yield playDrawn(new SimRandom(`${seed}/${part}`), playSteps, {
      subject: CROWD,
      first: fault,
      rounds: REQUEST_ROUNDS,
    });
    return;
  }
  for (const [at, way] of (
    ['fast', 'fast', 'fast', 'fast', 'fast', 'full', 'mutate', 'mutate', 'mutate', 'mutate'] as const
  ).entries()) {
    const random = new SimRandom(`${seed}/${part}/${at}`);
    const any = (): ShortScenario => decodeShortScenario(random.pick(corpus()));
    yield way === 'mutate' ? playMutation(any(), any(), random) : playNew(random, way);
  }
}
