import { statSync } from 'node:fs';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { CORPUS_FILE } from '../../../sim/explore/corpus_file.ts';
import { Corpus, type Kept } from '../../../sim/explore/search/corpus.ts';

const run = (bytes: number, ...places: number[]): Kept => ({
  text: 'x'.repeat(bytes),
  hits: Uint32Array.from(places),
  events: 0,
});

it('keeps only a scenario that reaches a new place', () => {
  const corpus = new Corpus(3);
  expect([run(9, 0, 1), run(1, 1), run(9, 1, 2)].map((one) => corpus.offer(one))).toEqual([
    true,
    false,
    true,
  ]);
});

it('replaces a parent by a cheaper child, unless a place would be lost', () => {
  const corpus = new Corpus(3);
  const [other, parent, child] = [run(9, 0), run(9, 0, 1, 2), run(5, 1, 2)];
  for (const one of [other, parent, run(1, 0, 1), run(20, 1, 2), child]) corpus.offer(one, parent);
  expect([...corpus.kept]).toEqual([other, child]);
});

it('prunes until each scenario is needed, and loses no place', () => {
  const runs = fc.array(fc.tuple(fc.nat(50), fc.uniqueArray(fc.nat(11))));
  fc.assert(
    fc.property(runs, (all) => {
      const corpus = new Corpus(12);
      for (const [bytes, places] of all) corpus.offer(run(bytes, ...places), [...corpus.kept][0]);
      corpus.prune();
      expect(new Set([...corpus.kept].flatMap(({ hits }) => [...hits]))).toEqual(
        new Set(all.flatMap(([, places]) => places)),
      );
      for (const one of corpus.kept) expect(corpus.ownPlacesOf(one)).not.toEqual([]);
    }),
    { seed: 1 },
  );
});

it('drops what is worth the least for its length when it is full', () => {
  const corpus = new Corpus(3);
  const [short, long, valued] = [run(10, 0), run(30, 1), run(40, 2)];
  for (const one of [short, long, valued]) corpus.offer(one);
  corpus.limit(50, (place) => (place === 2 ? 5 : 1));
  expect([...corpus.kept]).toEqual([short, valued]);
});

it('the corpus of the repository is under 2 MB', () => {
  expect(statSync(CORPUS_FILE).size).toBeLessThan(2_000_000);
});
