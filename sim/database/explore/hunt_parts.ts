/** Short scenarios as parts of a bug hunt: the corpus, and with each seed some interrupted recoveries and requests, and new scenarios. They get no feedback from the bug's place. */

import { SimRandom } from '../../env/random.ts';
import { partsOf, TRIAL_PARTS } from '../world/parts.ts';
import { linesOfCorpus } from './corpus_file.ts';
import { INTERRUPTIONS } from './recoveries/interruptions.ts';
import { playDrawn } from './recoveries/play_recovery.ts';
import { RECOVERIES } from './recoveries/recoveries.ts';
import { REQUESTS_AT_ALL_ENTRANCES } from './requests/requests.ts';
import { type Played, playShortScenario, playSteps } from './run/short_run.ts';
import { decodeShortScenario } from './scenario_file.ts';
import { sceneFileNames } from './scene_files.ts';
import { playMutation, playNew } from './search/mutate.ts';
import type { ShortScenario } from './short_scenario.ts';

/** Small parts let a hunt skip more of those that never enter the bug's function. */
const REPLAYED_AT_ONCE = 8;
const PARTS_OF_A_SEED = 16;
/** Each part has one recovery, and they take turns. */
const RECOVERY_PARTS_OF_A_SEED = 2 * RECOVERIES.length;
const RECOVERIES_AT_ONCE = 6;
/** Each part has one fault, and every kind of request. */
const REQUEST_PARTS_OF_A_SEED = 2 * INTERRUPTIONS.length;
const PART = /^(corpus|short scenarios|recoveries|requests) (\d+)$/;

/** With a file's name after it, this names the part that plays its scenes. */
export const SCENES = 'scenes of ';

let lines: readonly string[] | undefined;

function corpus(): readonly string[] {
  lines ??= linesOfCorpus();
  return lines;
}

/** All parts of a seed, in the order of a blind hunt: those that find the most in their time come first. */
export function partsWithShortOnes(seed: number): string[] {
  const named = (name: string, length: number): string[] =>
    Array.from({ length }, (_none, at) => `${name} ${at + 1}`);
  const recoveries = named('recoveries', RECOVERY_PARTS_OF_A_SEED);
  const replayed = named('corpus', seed === 1 ? Math.ceil(corpus().length / REPLAYED_AT_ONCE) : 0);
  return [
    ...new Set([
      ...TRIAL_PARTS,
      ...named('requests', REQUEST_PARTS_OF_A_SEED),
      ...recoveries.slice(0, RECOVERIES.length),
      ...replayed.slice(0, replayed.length / 3),
      ...recoveries,
      ...replayed,
      ...named('short scenarios', PARTS_OF_A_SEED),
      ...partsOf(String(seed)),
    ]),
  ];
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
      yield playDrawn(new SimRandom(`${seed}/${part}/${at}`), playSteps, recovery);
    return;
  }
  if (name === 'requests') {
    const fault = INTERRUPTIONS[(Number(number) - 1) % INTERRUPTIONS.length];
    for (const request of REQUESTS_AT_ALL_ENTRANCES)
      yield playDrawn(new SimRandom(`${seed}/${part}/${request.name}`), playSteps, request, fault);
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
