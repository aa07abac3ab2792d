import { describe, expect, it } from 'vitest';
import { sceneFileNames } from '../../sim/database/explore/scene_files.ts';
import { IS_LONG, runs } from '../long.ts';
import { SCENE_FILES } from './all.ts';

it('the list has every file of scenes', () => {
  expect(Object.keys(SCENE_FILES)).toEqual(sceneFileNames());
});

describe.each(Object.keys(SCENE_FILES))('%s', (file) => {
  for (const { title, seeds, play } of SCENE_FILES[file])
    it(title, () => {
      for (let seed = 1; seed <= (IS_LONG ? runs(seeds) : 1); seed++)
        expect(play(seed), `seed ${seed}`).toBeNull();
    });
});
