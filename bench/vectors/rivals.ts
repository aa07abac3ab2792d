/** Runs the native vector libraries that we compare against, through their Python packages (see rival.py). */

import { spawnSync } from 'node:child_process';
import { type Contestant, GRAPH } from './contestant.ts';
import type { DataSet } from './data.ts';
import { lineChild } from './line_child.ts';
import { COUNT } from './truth.ts';

const PACKAGES: Readonly<Record<string, readonly string[] | undefined>> = {
  hnswlib: ['hnswlib'],
  faiss: ['faiss-cpu'],
  usearch: ['usearch'],
  recall: ['numpy'],
  sentences: ['onnxruntime', 'tokenizers', 'huggingface_hub'],
};

/**
 * Returns whether the Python packages for this contestant, part or data set are installed. Prints their versions if so, and
 * installation advice if not.
 */
export function isAvailable(name: string, python: string): boolean {
  const packages = PACKAGES[name];
  if (packages === undefined) return true;
  const script =
    'import sys, importlib.metadata as m; print(", ".join(f"{p} {m.version(p)}" for p in sys.argv[1:]))';
  const { status, stdout } = spawnSync(python, ['-c', script, ...packages], { encoding: 'utf8' });
  process.stdout.write(
    status === 0 ? stdout : `${name} is left out; it needs: ${python} -m pip install ${packages.join(' ')}\n`,
  );
  return status === 0;
}

export async function startRival(name: string, data: DataSet, python: string): Promise<Contestant> {
  const child = lineChild(python, 'rival.py', [
    name,
    data.directory,
    data.dimensions,
    GRAPH.links,
    GRAPH.buildEffort,
    COUNT,
  ]);
  return { build: await child.read(), search: child.ask, close: child.close };
}
