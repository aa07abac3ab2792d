import { statSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CORPUS_FILE } from '../../../sim/database/explore/corpus_file.ts';
import { Corpus, type Run } from '../../../sim/database/explore/search/corpus.ts';

const run = (cost: number, ...cases: number[]): Run => ({ cost, hits: Uint32Array.from(cases) });
const corpusOf = (worth: number) => new Corpus(new Uint16Array(12).fill(worth));

it('keeps only a scenario whose new cases are worth its cost', () => {
  const corpus = corpusOf(10);
  const runs = [run(9, 0, 1), run(1, 1), run(11, 1, 2), run(11, 2, 3)];
  expect(runs.map((one) => corpus.offer(one))).toEqual([true, false, false, true]);
});

it('replaces a scenario by a cheaper one, unless that loses more than it saves', () => {
  const corpus = corpusOf(10);
  const [dear, poor, cheap] = [run(25, 0, 1, 2, 3), run(1, 0), run(5, 0, 1, 2)];
  for (const one of [dear, poor]) corpus.offer(one);
  expect(corpus.kept).toEqual([dear]);
  corpus.offer(cheap);
  expect(corpus.kept).toEqual([cheap]);
});

it('needs each of its scenarios, and loses no case that is worth any cost', async () => {
  const runs = fc.array(fc.tuple(fc.integer({ min: 1, max: 50 }), fc.uniqueArray(fc.nat(11))));
  await fc.assert(
    fc.property(runs, (all) => {
      const corpus = corpusOf(100);
      for (const [cost, cases] of all) corpus.offer(run(cost, ...cases));
      const reached = new Set(all.flatMap(([, cases]) => cases));
      expect(new Set(corpus.ranked().flatMap(({ hits }) => [...hits]))).toEqual(reached);
      expect(corpus.cases).toBe(reached.size);
      for (const { hits } of corpus.kept) expect(corpus.ownWorthAmong(hits)).toBeGreaterThan(0);
    }),
    { seed: 1 },
  );
});

it('ranks by worth for the cost, and drops the last when it is full', () => {
  const corpus = new Corpus(Uint16Array.of(100, 100, 500));
  const [short, long, valued] = [run(10, 0), run(30, 1), run(40, 2)];
  for (const one of [short, long, valued]) corpus.offer(one);
  expect(corpus.ranked()).toEqual([valued, short, long]);
  corpus.limit(50);
  expect(corpus.kept).toEqual([valued, short]);
});

it('the corpus of the repository is under 2 MB', () => {
  expect(statSync(CORPUS_FILE).size).toBeLessThan(2_000_000);
});
