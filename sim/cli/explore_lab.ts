/**
 * `sim explore --lab FILE`: searches for the states that no run of a lab has reached, as AFL does. It keeps each scenario that takes
 * a branch of the user's code for the first time, or much more often than before, or reaches a new mark. It makes further ones from those.
 */

import { appendFileSync, existsSync } from 'node:fs';
import { SimRandom } from '../env/random.ts';
import { Coverage } from '../lab/coverage.ts';
import { loadLab } from '../lab/load.ts';
import { mutated } from '../lab/mutate.ts';
import { drawScenario, type LabScenario } from '../lab/scenario.ts';
import { encodeScenario, parseScenario } from '../lab/scenario_file.ts';
import { settingsOf } from '../lab/settings.ts';
import { expectWritable, readInput } from './arguments.ts';
import { commandLine, countOption } from './command_line.ts';
import { counted } from './counted.ts';
import { LabSearch, type LabSearchValues, labSearchOptions } from './lab_search.ts';

const ABOUT =
  "Runs a lab's seeds, keeps those that reach new branches of your code or new marks, and changes their faults.";
const FRESH_PERMILLE = 300;
/** The scenarios that were kept last have reached the rarest branches. */
const LATEST = 10;

interface Values extends LabSearchValues {
  readonly minutes: number;
  readonly runs?: number;
  readonly seed: string;
  readonly corpus?: string;
}

export async function exploreLabCommand(args: readonly string[]): Promise<number> {
  const values = labSearchOptions(commandLine('explore', ABOUT), 'explore')
    .addOption(
      countOption('--minutes <n>', 'how long to explore; 0 only replays the corpus', { fallback: 10 }),
    )
    .addOption(countOption('--runs <n>', 'stop after so many new scenarios'))
    .option('--corpus <file>', 'keep the scenarios there, and begin with them the next time')
    .option('--seed <seed>', 'any text', '1')
    .parse(args, { from: 'user' })
    .opts<Values>();
  const { corpus: file, minutes, runs = Number.POSITIVE_INFINITY } = values;
  expectWritable(file);
  // V8 counts only the code that it compiles from now on.
  using coverage = new Coverage();
  const lab = await loadLab(values.lab);
  const search = new LabSearch(lab, values);
  const [kept, marks, random] = [
    [] as LabScenario[],
    new Set<string>(),
    new SimRandom(`explore/${values.seed}`),
  ];
  const isNew = async (scenario: LabScenario): Promise<boolean> => {
    const { result } = await search.run(scenario);
    const marksBefore = marks.size;
    for (const mark of result.marks) marks.add(mark);
    return (coverage.take() || marks.size > marksBefore) && result.failure === null;
  };
  const describe = (): string =>
    `corpus of ${counted(kept.length, 'scenario')}: ${counted(coverage.branches, 'branch', 'branches')}, ${counted(marks.size, 'mark')}`;

  const lines = file !== undefined && existsSync(file) ? readInput(file).split('\n') : [];
  for (const [at, line] of lines.entries()) {
    if (line.trim() === '' || search.isOver) continue;
    const scenario = parseScenario(line, `line ${at + 1} of ${file}`, settingsOf(lab));
    if (await isNew(scenario)) kept.push(scenario);
  }
  const endMs = performance.now() + 60_000 * minutes;
  for (let run = 1; run <= runs && performance.now() < endMs && !search.isOver; run++) {
    const fresh = drawScenario(settingsOf(lab), `${values.seed}.${lines.length}.${run}`);
    const parents = random.chance(500) ? kept.slice(-LATEST) : kept;
    const scenario =
      kept.length === 0 || random.chance(FRESH_PERMILLE)
        ? fresh
        : mutated(random.pick(parents), fresh, random);
    if (await isNew(scenario)) {
      kept.push(scenario);
      if (file !== undefined)
        appendFileSync(file, `${encodeScenario(scenario, null).replaceAll(/\n */g, '')}\n`);
    }
    search.progress.show(
      () => `${Math.ceil((endMs - performance.now()) / 60_000)} min left, ${search.runs} runs, ${describe()}`,
    );
  }
  search.progress.end();
  process.stdout.write(`${describe()}\n`);
  return search.end();
}
