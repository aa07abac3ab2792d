/** Sets up the real seams for the compliance suites, with a temporary directory and the loopback interface. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const PATIENCE_MS = 10_000;

/** Runs the event loop until `isDone` returns true. The time limit only catches bugs, and no passing test depends on it. */
export async function settle(isDone: () => boolean): Promise<void> {
  const startMs = performance.now();
  while (!isDone()) {
    if (performance.now() - startMs > PATIENCE_MS) throw new Error(`nothing came for ${PATIENCE_MS} ms`);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

export function makeRoot(): { root: string; cleanup: () => void } {
  const root = mkdtempSync(join(tmpdir(), 'envelopedb-io-'));
  return { root, cleanup: () => rmSync(root, { recursive: true, force: true }) };
}
