import { describe, expect, it } from 'vitest';
import { readSource } from '../../../sim/cli/compile.ts';
import { plantIn } from '../../../sim/database/model_check/planting.ts';
import { drawMutants } from '../../../sim/database/mutants/generated/draw.ts';
import {
  fileOfName,
  type GeneratedMutant,
  generateMutants,
} from '../../../sim/database/mutants/generated/generate.ts';

const FILES = [
  'src/raft/quorum.ts',
  'src/raft/progress.ts',
  'src/codec/varint.ts',
  'src/lsm/bloom_filter.ts',
];
const MUTANTS = FILES.flatMap((file) => generateMutants(file, readSource(file)));

function draw(count: number, name: string, isReached: (mutant: GeneratedMutant) => boolean = () => true) {
  return drawMutants(MUTANTS, { count, draw: name, isReached, sound: (tried) => tried }).map(
    (mutant) => mutant.name,
  );
}

describe('a random sample of generated bugs', () => {
  it('is the same for the same name, and different for another name', () => {
    const first = draw(30, '1');
    expect(draw(30, '1')).toEqual(first);
    expect(draw(10, '1')).toEqual(first.slice(0, 10));
    expect(draw(30, '2')).not.toEqual(first);
  });

  it('takes the same number from each folder', () => {
    const folders = draw(30, '1').map((name) => name.split('/')[0]);
    for (const folder of ['raft', 'codec', 'lsm'])
      expect(folders.filter((each) => each === folder)).toHaveLength(10);
  });

  it('prefers code that the simulator reaches, but does not exclude the rest', () => {
    const ofQuorum = (isReached: boolean): number =>
      draw(30, '1', ({ file }) => (file === 'src/raft/quorum.ts') === isReached).filter((name) =>
        name.startsWith('raft/quorum:'),
      ).length;
    expect(ofQuorum(true)).toBeGreaterThan(ofQuorum(false));
    expect(ofQuorum(true)).toBeLessThan(10);
  });

  it('can be planted, each bug under a name that identifies its file', () => {
    const names = new Set(MUTANTS.map(({ name }) => name));
    expect(names.size).toBe(MUTANTS.length);
    for (const mutant of MUTANTS) {
      expect(fileOfName(mutant.name)).toBe(mutant.file);
      const source = readSource(mutant.file);
      expect(plantIn(source, mutant)).not.toBe(source);
    }
  });
});
