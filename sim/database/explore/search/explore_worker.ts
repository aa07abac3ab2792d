/** The explorer's worker thread. It runs in a program with instrumented sources, and reports the cases that each run reaches. */

import { writeFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import { utf8 } from '../../../../src/codec/bytes.ts';
import { crc32 } from '../../../../src/codec/crc32.ts';
import { SimRandom } from '../../../env/random.ts';
import { isWords } from '../../model/request.ts';
import type { Failure } from '../../world/result.ts';
import { playDrawn } from '../recoveries/play_recovery.ts';
import type { Harness } from '../run/harness.ts';
import { type Played, type Player, playSteps } from '../run/short_run.ts';
import { decodeShortScenario, encodeShortScenario } from '../scenario_file.ts';
import type { SceneFiles } from '../scene_files.ts';
import type { Step } from '../short_scenario.ts';
import type { Run } from './corpus.ts';
import type { Speed } from './draw_setup.ts';
import { formsOfCommand, formsOfTalk } from './forms.ts';
import { CASES_OF_A_PLACE, FORM_PLACES, FORM_TABLES } from './instrument.ts';
import { playMutation, playNew, playTalks } from './mutate.ts';

export type ExploreOrder = { readonly stepsFile?: string } & (
  | { readonly replay: string }
  | { readonly draw: Speed | 'talks' | 'recovery'; readonly seed: string }
  | { readonly mutate: string; readonly focus: number; readonly other: string; readonly seed: string }
);

export interface Explored extends Run {
  /** Its line in the corpus. */
  readonly text: string;
  readonly failure: Failure | null;
  readonly operations: number;
  /** Before each step and after the last: how many of `hits` it had reached, and its cost so far. */
  readonly readings: readonly { readonly hits: number; readonly cost: number }[];
}

/** Plays one scene of a file. */
export interface SceneOrder {
  readonly file: string;
  readonly at: number;
}

/** Null past the file's last scene. */
export type SceneReach = (Pick<Explored, 'hits' | 'failure'> & { readonly title: string }) | null;

const { $hits, $calls } = globalThis as unknown as { $hits: Int32Array; $calls: Uint32Array };
/** The cases that ran while the program loaded count for every scenario. */
const atLoad = $hits.slice();

/** A talk that finds its conditions unmet calls fewer functions. */
const IDLE_TALK_CALLS = 100;
/** The corpus can afford to keep only a run of one round. */
const ROUNDS = [1, 1, 1, 3];
let callsBeforeStep = 0;

function explore(order: ExploreOrder): Explored {
  const play = order.stepsFile === undefined ? playSteps : savingIn(order.stepsFile);
  const seen = new Int32Array($hits.length);
  const hits: number[] = [];
  const read = () => {
    callsBeforeStep = $calls[0];
    collect(seen, hits);
    return { hits: hits.length, cost: Math.ceil($calls[0] / 1000) };
  };
  const readings: Explored['readings'][number][] = [];
  $hits.set(atLoad);
  $calls[0] = 0;
  const { scenario, result } = obey(order, (start, source) =>
    play(start, function* (harness) {
      watchForms(harness);
      readings.push(read());
      for (const step of source(harness)) {
        yield step;
        readings.push(read());
      }
    }),
  );
  const [{ cost }, { failure, operations }] = [read(), result];
  return {
    text: encodeShortScenario(scenario),
    hits: Uint32Array.from(hits),
    cost,
    failure,
    operations,
    readings,
  };
}

function reachOf(files: SceneFiles, { file, at }: SceneOrder): SceneReach {
  const scene = files[file].at(at);
  if (scene === undefined) return null;
  const hits: number[] = [];
  $hits.set(atLoad);
  const failure = scene.play(1);
  collect(new Int32Array($hits.length), hits);
  return { title: scene.title, hits: Uint32Array.from(hits), failure };
}

function watchForms(harness: Harness): void {
  harness.onTalked = (words) => {
    if ($calls[0] - callsBeforeStep > IDLE_TALK_CALLS) noteForms(formsOfTalk(words), 'talkForm');
  };
  harness.state.oracle.onChecked = ({ request: { action } }, reply) => {
    if (isWords(action)) noteForms(formsOfCommand(action, reply), 'commandForm');
  };
}

function noteForms(forms: readonly string[], table: (typeof FORM_TABLES)[number]): void {
  const firstPlace = $hits.length - (FORM_TABLES.length - FORM_TABLES.indexOf(table)) * FORM_PLACES;
  for (const form of forms) {
    const hash = crc32(utf8(form)) % (FORM_PLACES * CASES_OF_A_PLACE);
    $hits[firstPlace + Math.floor(hash / CASES_OF_A_PLACE)] |= 1 << (hash % CASES_OF_A_PLACE);
  }
}

/** Appends the cases that are not in `seen` yet. */
function collect(seen: Int32Array, hits: number[]): void {
  for (let place = 0; place < seen.length; place++) {
    if ($hits[place] === seen[place]) continue;
    for (let bits = $hits[place] & ~seen[place]; bits !== 0; bits &= bits - 1)
      hits.push(CASES_OF_A_PLACE * place + 31 - Math.clz32(bits & -bits));
    seen[place] = $hits[place];
  }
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

function obey(order: ExploreOrder, play: Player): Played {
  if ('replay' in order) {
    const scenario = decodeShortScenario(order.replay);
    return play(scenario, () => scenario.steps);
  }
  const random = new SimRandom(order.seed);
  if ('draw' in order) {
    if (order.draw === 'recovery') return playDrawn(random, play, { rounds: random.pick(ROUNDS) });
    return order.draw === 'talks' ? playTalks(random, play) : playNew(random, order.draw, play);
  }
  const parent = { ...decodeShortScenario(order.mutate), focus: order.focus };
  return playMutation(parent, decodeShortScenario(order.other), random, play);
}

export function serveExplorer(files: SceneFiles): void {
  parentPort?.on('message', (order: ExploreOrder | SceneOrder) =>
    parentPort?.postMessage('file' in order ? reachOf(files, order) : explore(order)),
  );
}
