/**
 * Vector search on embeddings of real sentences, against NumPy's exact search. The sentences are from Princeton
 * University's WordNet 3.1 and the model is all-MiniLM-L6-v2. Both are downloaded; `bench/vectors/embed.py` has the credits.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { type DataSet, DIMENSIONS, embeddings, writeRows } from '../../bench/vectors/data.ts';
import { measureRecall, numpySearch } from '../../bench/vectors/recall.ts';
import { type Answers, recallOf } from '../../bench/vectors/truth.ts';
import { open } from '../../src/index.ts';
import { missingPython, virtualEnvironment } from '../drivers/python.ts';
import { canRun } from '../drivers/toolchain.ts';
import { IS_LONG } from '../long.ts';

const REQUIREMENTS = fileURLToPath(new URL('../../bench/vectors/requirements.txt', import.meta.url));
const SIZE = 5000;
const QUERIES = 200;
const METRICS = ['cosine', 'l2', 'ip'] as const;
const COUNTS = [10, 100];

describe.skipIf(!IS_LONG || !canRun('recall on real sentences', missingPython(14)))(
  'a set of sentence embeddings',
  () => {
    let data: DataSet;
    const truths: Record<string, Answers> = {};

    beforeAll(() => {
      const directory = mkdtempSync(join(tmpdir(), 'envelopedb-sentences-'));
      data = { name: 'sentences', size: SIZE, dimensions: DIMENSIONS.sentences, directory };
      return () => rmSync(directory, { recursive: true, force: true });
    });

    beforeAll(async () => {
      const python = await virtualEnvironment(REQUIREMENTS);
      const rows = embeddings(QUERIES + SIZE, { cache: data.directory, python });
      writeRows(join(data.directory, 'queries.f32'), rows.slice(0, QUERIES));
      writeRows(join(data.directory, 'base.f32'), rows.slice(QUERIES));
      for (const metric of METRICS) truths[metric] = numpySearch(python, data, metric, Math.max(...COUNTS));
    });

    it('has other neighbours by each metric, so that no metric can pass for another', () => {
      const { cosine, l2, ip } = truths;
      expect(Math.max(recallOf(cosine, l2), recallOf(cosine, ip), recallOf(l2, ip))).toBeLessThan(0.95);
    });

    it.each(METRICS)('finds 95 % of the nearest 10 and 100 by %s, with default settings', async (metric) => {
      const searches = COUNTS.map((count) => ({ count }));
      const results = await measureRecall(data, { open, metric, truth: truths[metric], searches });
      for (const { count, recall } of results) expect(recall, `recall@${count}`).toBeGreaterThanOrEqual(0.95);
    });
  },
);
