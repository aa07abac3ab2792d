/** `npm run sim -- explore`: replays the corpus of short scenarios, grows it, and reports the branches that it does not reach. */

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { CORPUS_FILE, isCompressed, linesOfCorpus, writeCorpus } from '../database/explore/corpus_file.ts';
import { parseShortScenario } from '../database/explore/scenario_file.ts';
import { SCENES_FOLDER, sceneFileNames } from '../database/explore/scene_files.ts';
import { instrumentSources } from '../database/explore/search/counting_program.ts';
import type {
  Explored,
  ExploreOrder,
  SceneOrder,
  SceneReach,
} from '../database/explore/search/explore_worker.ts';
import { Explorer, type Play } from '../database/explore/search/explorer.ts';
import { CASES_OF_A_PLACE, type Place } from '../database/explore/search/instrument.ts';
import {
  describePlaces,
  describeShares,
  type Reach,
  reachOf,
  worthsOf,
} from '../database/explore/search/reach.ts';
import { HANG_MS, HuntThread, ThreadFailure } from '../database/mutants/hunt_thread.ts';
import { expectWritable, readBytes, readInput, UsageError } from './arguments.ts';
import { commandLine, countOption, jobsOption } from './command_line.ts';
import { bundle } from './compile.ts';
import { FailedScenarios } from './failed_scenarios.ts';
import { ProgressLine } from './progress_line.ts';

const WORKER = `${SCENES_FOLDER}/workers/explore.ts`;
const GATE_PERCENT = 85;
/** The dearest scenarios, such as the longest value in tiny chunks, take about `HANG_MS` while their branches are counted. */
const CONFIRMED_HANG_MS = 10 * HANG_MS;
const SAVE_EVERY_MS = 60_000;
/** Thousands of function calls. It bounds the time of a replay. */
const CORPUS_COST_MAX = 400_000;

const ABOUT =
  'Replays the corpus of short scenarios, then makes new ones and keeps those that reach new branches and cases of ' +
  'src. The branches that test/scenes reaches count towards the gate too, except with another corpus.';

interface Values {
  readonly minutes: number;
  readonly corpus?: string;
  readonly failures: string;
  readonly gate: number;
  readonly unreached?: string;
  readonly seed?: string;
  readonly jobs: number;
}

export async function exploreCommand(args: readonly string[]): Promise<number> {
  const values = commandLine(
    'explore',
    ABOUT,
    '0 when every check and gate held, 1 when one did not, 2 for wrong usage',
  )
    .addOption(
      countOption('--minutes <n>', 'how long to explore; 0 only replays, and changes no file', {
        fallback: 10,
      }),
    )
    .option('--corpus <file>', 'another corpus; a missing file is an empty one')
    .option('--failures <dir>', 'where failing scenarios are saved', 'failures')
    .addOption(
      countOption('--gate <percent>', "of each folder's branches that must be reached", {
        fallback: GATE_PERCENT,
      }),
    )
    .option('--unreached <file>', 'write the places that are not reached')
    .option('--seed <seed>', 'any text (default: the time)')
    .addOption(jobsOption())
    .parse(args, { from: 'user' })
    .opts<Values>();
  const { corpus: file = CORPUS_FILE, seed = `${Date.now()}`, minutes, failures, gate, jobs } = values;
  const lines = minutes === 0 || existsSync(file) ? linesOfCorpus(readCorpus(file)) : [];
  for (const [at, line] of lines.entries()) parseShortScenario(line, `line ${at + 1} of ${file}`);
  if (minutes > 0) expectWritable(file);
  expectWritable(values.unreached);

  const { places, counting } = instrumentSources();
  const run = new Exploration(places, await bundle(WORKER, counting), { seed, jobs, failures });
  try {
    await run.replay(lines);
    // Saving would drop the very scenarios that have found a bug.
    if (minutes > 0 && run.failures.count === 0) await run.explore(minutes, file);
    if (resolve(file) === CORPUS_FILE) await run.playScenes();
  } finally {
    run.end();
  }

  const reach = run.reach();
  const low = reach.filter(({ percent }) => percent < gate);
  if (values.unreached !== undefined)
    writeFileSync(values.unreached, describePlaces(reach.flatMap(({ unreached }) => unreached)));
  for (const one of low)
    process.stdout.write(
      `${describePlaces(one.unreached)}FAILED: ${describeShares([one])} is below the gate of ${gate} %; the unreached places are above\n`,
    );
  process.stdout.write(run.summary());
  return run.failures.count + run.failedScenes === 0 && low.length === 0 ? 0 : 1;
}

function readCorpus(file: string): string {
  if (!isCompressed(file)) return readInput(file);
  const bytes = readBytes(file);
  try {
    return gunzipSync(bytes).toString();
  } catch {
    throw new UsageError(`${file} is damaged, or not compressed with gzip`);
  }
}

class Exploration {
  readonly failures: FailedScenarios;
  failedScenes = 0;
  /** The cases that scenes have reached. The explorer does not know them, so it still tries to reach them amid faults. */
  readonly #sceneHits = new Set<number>();
  readonly #places: readonly Place[];
  readonly #program: string;
  readonly #explorer: Explorer;
  readonly #threads: HuntThread<ExploreOrder, Explored>[];
  readonly #progress = new ProgressLine();

  constructor(
    places: readonly Place[],
    program: string,
    { seed, jobs, failures }: { seed: string; jobs: number; failures: string },
  ) {
    this.#places = places;
    this.#program = program;
    this.failures = new FailedScenarios(failures, this.#progress);
    this.#explorer = new Explorer(worthsOf(places), seed, (text, failure) =>
      this.failures.add(text, failure),
    );
    this.#threads = Array.from({ length: jobs }, () => new HuntThread(program));
  }

  replay(lines: readonly string[]): Promise<unknown> {
    let next = 0;
    return this.#inThreads(async (play) => {
      while (next < lines.length) {
        await this.#explorer.replay(lines[next++], play);
        this.#progress.show(() => `replayed ${next} of ${lines.length}: ${describeShares(this.reach())}`);
      }
    });
  }

  /** Saves the corpus every minute, so that little is lost if the user stops it. */
  async explore(minutes: number, file: string): Promise<void> {
    const explorer = this.#explorer;
    const endMs = performance.now() + 60_000 * minutes;
    let savedAtMs = performance.now();
    await this.#inThreads(async (play) => {
      while (performance.now() < endMs) {
        await explorer.step(play);
        const left = Math.ceil((endMs - performance.now()) / 60_000);
        this.#progress.show(
          () =>
            `${left} min left, ${explorer.runs} runs, ${explorer.corpus.cases} cases: ${describeShares(this.reach())}`,
        );
        if (performance.now() < savedAtMs + SAVE_EVERY_MS) continue;
        savedAtMs = performance.now();
        this.#save(file);
      }
    });
    this.#save(file);
  }

  async playScenes(): Promise<void> {
    const files = sceneFileNames();
    const playFiles = async (): Promise<void> => {
      const thread = new HuntThread<SceneOrder, SceneReach>(this.#program);
      try {
        for (let file = files.shift(); file !== undefined; file = files.shift())
          await this.#playFile(file, thread);
      } finally {
        thread.end();
      }
    };
    await Promise.all(this.#threads.map(playFiles));
  }

  async #playFile(file: string, thread: HuntThread<SceneOrder, SceneReach>): Promise<void> {
    for (let at = 0; ; at++) {
      const scene = await thread.run({ file, at }).catch((cause) => {
        throw new Error(`scene ${at + 1} of ${file} does not end: ${cause}`, { cause });
      });
      if (scene === null) return;
      for (const hit of scene.hits) this.#sceneHits.add(hit);
      this.#progress.show(() => `scenes of ${file}: ${describeShares(this.reach())}`);
      if (scene.failure === null) continue;
      this.failedScenes++;
      this.#progress.end();
      process.stdout.write(`FAILED: ${file}: ${scene.title}: ${scene.failure.message}\n`);
    }
  }

  reach(): Reach[] {
    const isReached = (one: number): boolean =>
      this.#explorer.corpus.reaches(one) || this.#sceneHits.has(one);
    return reachOf(this.#places, (place) => isReached(CASES_OF_A_PLACE * place));
  }

  summary(): string {
    const { corpus, runs, operations, fastOperations, spentMs } = this.#explorer;
    const speed =
      spentMs.fast > 0
        ? `, ${Math.round((60_000 * fastOperations) / spentMs.fast)} a minute and thread at the fast speed`
        : '';
    return `${operations} answers checked${speed}
corpus of ${corpus.kept.length} scenarios, ${corpus.cases} cases, ${Math.ceil(corpus.cost / 1000)} million function calls: ${describeShares(this.reach())}
${runs} scenarios: ${runs - this.failures.count} held, ${this.failures.count} failed
`;
  }

  end(): void {
    this.#progress.end();
    for (const thread of this.#threads) thread.end();
  }

  #inThreads(work: (play: Play) => Promise<void>): Promise<unknown> {
    return Promise.all(this.#threads.map((_thread, at) => work((order) => this.#play(at, order))));
  }

  /** A thread that seems to hang may only be slow, and cannot tell its steps. So its order runs again with more time, and saves each step. */
  async #play(at: number, order: ExploreOrder): Promise<Explored> {
    try {
      return await this.#threads[at].run(order, order.stepsFile === undefined ? HANG_MS : CONFIRMED_HANG_MS);
    } catch (error) {
      if (!(error instanceof ThreadFailure)) throw error;
      this.#threads[at] = new HuntThread(this.#program);
      if (order.stepsFile === undefined) {
        const folder = mkdtempSync(join(tmpdir(), 'envelopedb-hang-'));
        return this.#play(at, { ...order, stepsFile: join(folder, 'steps.json') }).finally(() =>
          rmSync(folder, { recursive: true }),
        );
      }
      return {
        text: readInput(order.stepsFile),
        hits: new Uint32Array(),
        cost: 0,
        readings: [],
        operations: 0,
        failure: { check: 'thread', message: error.message },
      };
    }
  }

  #save(file: string): void {
    const { corpus } = this.#explorer;
    corpus.limit(CORPUS_COST_MAX);
    writeCorpus(
      file,
      corpus.ranked().map(({ text }) => text),
    );
  }
}
