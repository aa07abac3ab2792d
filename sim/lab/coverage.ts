/** Counts how often each branch of the user's own files has run, with V8's block coverage. Packages and the simulator are left out. */
import { type Profiler, Session } from 'node:inspector';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ROOT } from '../root.ts';

const OWN_FOLDERS = ['sim', 'src', 'dist', 'entry', 'bundles', 'simulator.cjs'].map((name) =>
  join(ROOT, name),
);

export class Coverage {
  readonly #session = new Session();
  /** For each branch, a bit for each order of magnitude of its counts. */
  readonly #seen = new Map<string, number>();

  constructor() {
    // A session of the same thread answers at once.
    this.#session.connect();
    this.#session.post('Profiler.enable');
    this.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  /** How many have run. */
  get branches(): number {
    return this.#seen.size;
  }

  /** Returns whether the code since the last call has done something new. */
  take(): boolean {
    let scripts: Profiler.ScriptCoverage[] = [];
    this.#session.post('Profiler.takePreciseCoverage', (error, taken) => {
      if (error === null) scripts = taken.result;
    });
    let isNew = false;
    for (const { url, functions } of scripts.filter(({ url }) => isOfUser(url)))
      for (const { startOffset, endOffset, count } of functions.flatMap(({ ranges }) => ranges)) {
        if (count === 0) continue;
        const key = `${url} ${startOffset} ${endOffset}`;
        const [seen, bit] = [this.#seen.get(key) ?? 0, 1 << Math.min(15, Math.log2(count) >> 1)];
        isNew ||= (seen & bit) === 0;
        this.#seen.set(key, seen | bit);
      }
    return isNew;
  }

  [Symbol.dispose](): void {
    this.#session.disconnect();
  }
}

function isOfUser(url: string): boolean {
  const path = url.startsWith('file:') ? fileURLToPath(url) : url;
  return (
    /^(\/|\w:)/.test(path) &&
    !/[/\\]node_modules[/\\]/.test(path) &&
    !OWN_FOLDERS.some((folder) => path.startsWith(folder))
  );
}
