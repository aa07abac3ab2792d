/** What a hunt plays. A **part** is a world of the seeds, some scenarios of the corpus, or a file of scenes. */

import { linesOfCorpus } from '../explore/corpus_file.ts';
import { playShortScenario } from '../explore/run/short_run.ts';
import { decodeShortScenario } from '../explore/scenario_file.ts';
import { type SceneFiles, sceneFileNames } from '../explore/scene_files.ts';
import { named, playSeed } from '../seeds/play_seed.ts';
import { WORLDS } from '../seeds/worlds.ts';

export interface Run {
  readonly part: string;
  readonly seed: number;
}

const CORPUS = 'corpus ';
const SCENES = 'scenes of ';
const REPLAYED_AT_ONCE = 4;

let lines: readonly string[] | undefined;

function corpus(): readonly string[] {
  lines ??= linesOfCorpus();
  return lines;
}

/** The corpus, with its best scenarios first, and the scenes. */
export function keptParts(): string[] {
  const length = Math.ceil(corpus().length / REPLAYED_AT_ONCE);
  return [
    ...Array.from({ length }, (_none, at) => CORPUS + at),
    ...sceneFileNames().map((file) => SCENES + file),
  ];
}

export function allParts(): string[] {
  return [...WORLDS.keys(), ...keptParts()];
}

export function* plainSeeds(): Generator<Run> {
  for (let seed = 1; ; seed++) yield { part: named(`${seed}`).name, seed };
}

/** These parts take turns. The corpus comes only once. */
export function* runsOfParts(parts: readonly string[]): Generator<Run> {
  const repeated = parts.filter((part) => !part.startsWith(CORPUS));
  for (const part of parts) yield { part, seed: 1 };
  for (let seed = 2; repeated.length > 0; seed++) for (const part of repeated) yield { part, seed };
}

/** Returns the check that has failed, or ''. */
export function playRun({ part, seed }: Run, stormMs: number, files: SceneFiles): string {
  if (part.startsWith(SCENES)) {
    // A hunt's first seed plays a scene's seeds of CI, and each later one as many more.
    for (const { seeds, play } of files[part.slice(SCENES.length)])
      for (let own = (seed - 1) * seeds + 1; own <= seed * seeds; own++)
        if (play(own) !== null) return 'scene';
    return '';
  }
  if (!part.startsWith(CORPUS))
    return playSeed(`${seed}/${part}`, { stormMs, skipsShrinking: true }).failure?.check ?? '';
  const start = Number(part.slice(CORPUS.length)) * REPLAYED_AT_ONCE;
  for (const line of corpus().slice(start, start + REPLAYED_AT_ONCE)) {
    const { failure } = playShortScenario(decodeShortScenario(line)).result;
    if (failure !== null) return failure.check;
  }
  return '';
}
