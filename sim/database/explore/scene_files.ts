/**
 * What hunts and the explorer know of the scenes, the ordinary tests in `test/scenes`. The package has no `test`, so the programs
 * of their worker threads begin there, and pass the scenes in.
 */
import { readdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import { ROOT } from '../../root.ts';
import type { Failure } from '../world/result.ts';

export const SCENES_FOLDER = 'test/scenes';

export interface Scene {
  readonly title: string;
  /** CI plays the seed 1, and the release run three times this many. A seed decides latencies, and whatever the scene draws. */
  readonly seeds: number;
  play(seed: number): Failure | null;
}

/** By the names that `sceneFileNames` returns. */
export type SceneFiles = Readonly<Record<string, readonly Scene[]>>;

/** Such as `clients/waits`. */
export function sceneFileNames(): string[] {
  return readdirSync(join(ROOT, SCENES_FOLDER), { recursive: true, encoding: 'utf8' })
    .flatMap((path) => /^(?!rigs\/|workers\/)\w+\/\w+(?=\.ts$)/.exec(path.replaceAll(sep, '/')) ?? [])
    .sort();
}
