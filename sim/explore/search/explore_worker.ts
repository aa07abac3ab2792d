/** The explorer's worker thread. It runs in a program with instrumented sources, and reports the places that each run reaches. */

import { writeFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import { SimRandom } from '../../env/random.ts';
import type { Failure } from '../../world/result.ts';
import { type Played, type Player, playSteps } from '../run/short_run.ts';
import { decodeShortScenario, encodeShortScenario } from '../scenario_file.ts';
import type { ShortScenario, Step } from '../short_scenario.ts';
import type { Kept } from './corpus.ts';
import type { Speed } from './draw_setup.ts';
import { playMutation, playNew } from './mutate.ts';
import { trim } from './smaller.ts';

export type ExploreOrder = { readonly stepsFile?: string } & (
  | { readonly replay: string }
  | { readonly draw: Speed; readonly seed: string }
  | { readonly mutate: string; readonly other: string; readonly seed: string }
  | { readonly trim: string; readonly places: readonly number[] }
);

export interface Explored extends Kept {
  readonly failure: Failure | null;
  readonly operations: number;
  readonly points: Played['points'];
}

const { $hits } = globalThis as unknown as { $hits: Uint8Array };
/** The places that ran while the program loaded count for every scenario. */
const atLoad = $hits.slice();

function counted(play: () => Played): Explored {
  $hits.set(atLoad);
  const { scenario, result, points } = play();
  const hits: number[] = [];
  for (let place = 0; place < $hits.length; place++) if ($hits[place] === 1) hits.push(place);
  const { failure, operations, events } = result;
  return {
    text: encodeShortScenario(scenario),
    hits: Uint32Array.from(hits),
    events,
    failure,
    operations,
    points,
  };
}

function trimmed(scenario: ShortScenario, places: readonly number[], play: Player): Explored {
  const missing = (): number => places.filter((place) => $hits[place] === 0).length;
  const needed = new Set<number>();
  let best = counted(() =>
    play(scenario, function* () {
      for (const [at, step] of scenario.steps.entries()) {
        const before = missing();
        yield step;
        if (missing() < before) needed.add(at);
      }
      if (missing() > 0) needed.add(scenario.steps.length - 1);
    }),
  );
  // A module's cache makes some places run only once in a thread.
  const unrepeatable = missing();
  trim(scenario, needed, (smaller) => {
    if (best.failure !== null) return false;
    const run = counted(() => play(smaller, () => smaller.steps));
    if (run.failure !== null || missing() <= unrepeatable) best = run;
    return best === run;
  });
  return best;
}

function savingIn(file: string): Player {
  return (start, source) => {
    const steps: Step[] = [];
    const save = (): void => writeFileSync(file, encodeShortScenario({ ...start, steps }));
    save();
    return playSteps(start, function* (harness) {
      for (const step of source(harness)) {
        steps.push(step);
        save();
        yield step;
      }
    });
  };
}

function explore(order: ExploreOrder): Explored {
  const play = order.stepsFile === undefined ? playSteps : savingIn(order.stepsFile);
  if ('trim' in order) return trimmed(decodeShortScenario(order.trim), order.places, play);
  return counted(() => {
    if ('replay' in order) {
      const scenario = decodeShortScenario(order.replay);
      return play(scenario, () => scenario.steps);
    }
    const random = new SimRandom(order.seed);
    if ('draw' in order) return playNew(random, order.draw, play);
    return playMutation(decodeShortScenario(order.mutate), decodeShortScenario(order.other), random, play);
  });
}

parentPort?.on('message', (order: ExploreOrder) => parentPort?.postMessage(explore(order)));
