/** The simulator as one compiled program. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { expect, it } from 'vitest';
import { bundle, THREAD_OPTIONS } from '../../sim/cli/compile.ts';

it('the compiled simulator reports source files and lines when it fails in a worker thread', async () => {
  const program = await bundle('sim/env/random.ts', {
    filter: /env[\\/]random\.ts$/,
    change: (_file, text) => `${text}\nnew SimRandom('seed').below(0);\n`,
  });
  const file = join(tmpdir(), `envelopedb-compiled-${process.pid}.cjs`);
  try {
    writeFileSync(file, program);
    const thread = new Worker(file, THREAD_OPTIONS);
    const error = await new Promise<Error>((resolve) => thread.once('error', resolve));
    const lines = readFileSync('sim/env/random.ts', 'utf8').split('\n');
    const line = lines.findIndex((text) => text.includes("assert(false, 'a bound is")) + 1;
    expect(error.stack).toContain(`sim/env/random.ts:${line}:`);
  } finally {
    rmSync(file, { force: true });
  }
});
