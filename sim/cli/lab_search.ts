/** What `requests` and `explore` share for a lab: they run scenarios in this thread, until one fails or a signal comes. */

import { writeFileSync } from 'node:fs';
import { dirname, relative } from 'node:path';
import type { Command } from 'commander';
import type { LabSource } from '../lab/lab.ts';
import { type Played, type PlayOptions, play } from '../lab/play.ts';
import type { LabScenario } from '../lab/scenario.ts';
import { encodeScenario } from '../lab/scenario_file.ts';
import { SIM } from '../root.ts';
import { expectWritable, quoted } from './arguments.ts';
import { ProgressLine } from './progress_line.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** The values of `labSearchOptions`. */
export interface LabSearchValues {
  readonly lab: string;
  readonly out: string;
}

export function labSearchOptions(line: Command, name: string): Command {
  return line
    .requiredOption('--lab <file>', 'your lab; see docs/lab.md')
    .option('--out <file>', 'where a failing scenario is saved', `failure-${name}.json`);
}

export class LabSearch {
  runs = 0;
  readonly progress = new ProgressLine();
  readonly #lab: LabSource;
  readonly #values: LabSearchValues;
  #failed: Played | null = null;
  #isStopped = false;

  constructor(lab: LabSource, values: LabSearchValues) {
    expectWritable(values.out);
    this.#lab = lab;
    this.#values = values;
    for (const signal of SIGNALS)
      process.on(signal, () => {
        this.#isStopped = true;
      });
  }

  get isOver(): boolean {
    return this.#isStopped || this.#failed !== null;
  }

  /** @param excused The checks that may fail, since the search itself has left the run too little to do. */
  async run(
    scenario: LabScenario,
    options: PlayOptions = {},
    excused: readonly string[] = [],
  ): Promise<Played> {
    const played = await play(this.#lab, scenario, options);
    const { failure } = played.result;
    this.runs++;
    if (failure !== null && !excused.includes(failure.check)) this.#failed ??= played;
    return played;
  }

  /** Prints the verdict, and returns the exit code. */
  end(): number {
    const { lab, out } = this.#values;
    const failed = this.#failed === null ? 0 : 1;
    this.progress.end();
    process.stdout.write(`${this.runs} scenarios: ${this.runs - failed} held, ${failed} failed\n`);
    if (this.#failed === null) return 0;
    const { scenario, result } = this.#failed;
    writeFileSync(out, encodeScenario(scenario, relative(dirname(out), lab).replaceAll('\\', '/')));
    process.stdout.write(
      `\nFAILED: ${result.failure?.check}\n${result.failure?.message}\n\nreplay: ${SIM} replay ${quoted(out)}\nshrink: ${SIM} shrink ${quoted(out)} --out ${quoted(out)}\n`,
    );
    return 1;
  }
}
