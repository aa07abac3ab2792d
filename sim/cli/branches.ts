/** Finds the branches of `src` that a campaign never ran, from V8's block coverage of the workers' bundle. */
import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapping } from 'node:module';
import { Worker } from 'node:worker_threads';
import { addTo } from '../../src/base/add_to.ts';
import { THREAD_OPTIONS } from './compile.ts';

/** The start and end of a block in the bundle, and whether it has run. Blocks nest. */
export type Block = readonly [start: number, end: number, hasRun: boolean];

const SOURCE_MAP = 'sourceMappingURL=data:application/json;base64,';

/** Counting must begin before the bundle is compiled. A session of the same thread answers at once. */
const COUNTER = `
const { parentPort, workerData: file } = require('node:worker_threads');
const session = new (require('node:inspector').Session)();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
require(file);
parentPort.on('message', (order) => order === 'blocks' && session.post('Profiler.takePreciseCoverage', (_, { result }) => {
  const { functions } = result.find(({ url }) => url.endsWith(require('node:path').basename(file)));
  parentPort.postMessage(functions.flatMap(({ ranges }) => ranges.map((one) => [one.startOffset, one.endOffset, one.count > 0])));
}));`;

/** A worker that runs the bundle, and answers the message `blocks` with its blocks. */
export function countingWorker(bundleFile: string): Worker {
  return new Worker(COUNTER, { ...THREAD_OPTIONS, eval: true, workerData: bundleFile });
}

export class Branches {
  readonly #bundle: string;
  /** For each character of the bundle: 1 if it lies in a block that has not run in any thread. */
  readonly #unreached: Uint8Array;

  constructor(bundleFile: string) {
    this.#bundle = readFileSync(bundleFile, 'utf8');
    this.#unreached = new Uint8Array(this.#bundle.length).fill(1);
  }

  /** Takes all that one thread has counted. */
  add(blocks: readonly Block[]): void {
    const own = new Uint8Array(this.#unreached.length);
    for (const [start, end, hasRun] of blocks.toSorted((a, b) => a[0] - b[0] || b[1] - a[1]))
      own.fill(Number(!hasRun), start, end);
    for (const [at, isUnreached] of own.entries()) this.#unreached[at] &= isUnreached;
  }

  /** For each file of `src`, the lines at which an unreached branch or function begins. */
  unreachedLines(): Record<string, number[]> {
    const [code, encoded] = this.#bundle.split(`//# ${SOURCE_MAP}`);
    const map = new SourceMap(JSON.parse(Buffer.from(encoded, 'base64').toString()));
    const lines = new Map<string, number[]>();
    let [offset, isInside] = [0, false];
    for (const [line, text] of code.split('\n').entries()) {
      for (const { index } of text.matchAll(/[^\s{};]/g)) {
        const begins = this.#unreached[offset + index] === 1 && !isInside;
        isInside = this.#unreached[offset + index] === 1;
        if (!begins) continue;
        const { originalSource = '', originalLine = 0 }: Partial<SourceMapping> = map.findEntry(line, index);
        const [file] = /(?<=^|\/)src\/.*/.exec(originalSource) ?? [];
        if (file === undefined || originalSource.includes('node_modules')) continue;
        if (lines.get(file)?.at(-1) !== originalLine + 1) addTo(lines, file, originalLine + 1);
      }
      offset += text.length + 1;
    }
    return Object.fromEntries([...lines].sort(([one], [other]) => (one < other ? -1 : 1)));
  }
}
