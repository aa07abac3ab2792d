import { expect, it } from 'vitest';
import { FEATURES } from '../../sim/database/seeds/features.ts';
import { named } from '../../sim/database/seeds/play_seed.ts';
import { linesOf, seamSources } from '../../sim/database/seeds/seam_sources.ts';
import { SHARES, seedMsOf, WEIGHTS } from '../../sim/database/seeds/shares.ts';
import { WORLDS } from '../../sim/database/seeds/worlds.ts';

it('every world has a feature and a time', () => {
  const used = new Set(Object.values(FEATURES).flatMap(({ worlds }) => Object.keys(worlds)));
  expect([...used].sort()).toEqual([...WORLDS.keys()].sort());
  expect(Object.keys(WEIGHTS.worldMs).sort()).toEqual([...used].sort());
});

it('the weights have about the lines of each feature: if not, run `npm run sim -- weigh`', () => {
  const sources = seamSources();
  const stale = Object.keys(FEATURES).filter((name) => {
    const ratio = linesOf(sources.get(name) ?? []) / WEIGHTS.features[name]?.lines;
    return !(ratio > 0.8 && ratio < 1.25);
  });
  expect(stale).toEqual([]);
});

it('seeds give each feature its share of the time', () => {
  const drawn = Array.from({ length: 5000 }, (_none, seed) => named(`${seed}`));
  const msOf = (seeds: typeof drawn) => seeds.reduce((sum, { name }) => sum + seedMsOf(name), 0);
  for (const [name, share] of SHARES) {
    const own = msOf(drawn.filter(({ feature }) => feature === name)) / msOf(drawn);
    expect(Math.abs(own / share - 1), name).toBeLessThan(0.2);
  }
});

it('a seed keeps the world that it names, and one that names none is refused', () => {
  const { seed, name } = named('any/text 7');
  expect(named(seed)).toMatchObject({ seed: `any/text 7/${name}`, name, feature: null });
  expect(() => named('7/backup')).toThrow('there is no world backup; there are general, ');
});
