/** Measures which regions of the sources the simulator and each test reach. */
import { Worker } from 'node:worker_threads';
import { bundle } from '../../../cli/compile.ts';
import { cached } from './cache.ts';
import { type Counts, instrument } from './regions.ts';
import { parseSource } from './syntax.ts';
import { type TestReach, TestTree } from './test_tree.ts';

/** How often a few seeds enter each region of each source that the simulator runs. */
export function simulatorCoverage(): Promise<Counts> {
  return cached('rig.json', async () => {
    const instrumented = await bundle('sim/database/mutants/generated/reach_worker.ts', {
      filter: /\.ts$/,
      change: (file, text) => instrumentFile(file, text) ?? text,
    });
    const worker = new Worker(instrumented, { eval: true });
    const counts = await new Promise<Counts>((resolve, reject) => {
      worker.on('message', resolve).on('error', reject);
    });
    return Object.fromEntries(Object.entries(counts).map(([file, of]) => [file, Array.from(of)]));
  });
}

/** The regions that each passing test file reaches. */
export function testReach(): Promise<readonly TestReach[]> {
  return cached('tests.json', async () => {
    const tree = new TestTree();
    try {
      return await tree.measure(instrumentFile);
    } finally {
      tree.remove();
    }
  });
}

function instrumentFile(file: string, text: string): string | null {
  return file.startsWith('src/') ? instrument(parseSource(file, text)) : null;
}
