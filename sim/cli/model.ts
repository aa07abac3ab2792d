/** `npm run sim -- model`: bounded model checking of the consensus core. */

import { writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { BOUND_MAX, type Bounds, DEFAULT_BOUNDS, KINDS, type Kind } from '../database/model_check/bounds.ts';
import { type CommitBounds, checkCommit } from '../database/model_check/commit.ts';
import { Model } from '../database/model_check/model.ts';
import { RAFT_MUTANTS } from '../database/model_check/mutants.ts';
import { loadOpenedRaft } from '../database/model_check/opened_raft.ts';
import {
  describeNodes,
  describePath,
  PathError,
  play,
  type SavedStep,
  saveStep,
  shorten,
} from '../database/model_check/path.ts';
import { type PlannedSearch, PORTFOLIO, type Setup } from '../database/model_check/portfolio.ts';
import { PropertyViolation } from '../database/model_check/properties.ts';
import {
  formatPath,
  PERSISTENCES,
  parsePath,
  type SavedPath,
  SETUP_RANGES,
} from '../database/model_check/saved_path.ts';
import { type Progress, type SearchResult, type Strategy, search } from '../database/model_check/search.ts';
import { begin, STARTS, type StartingPoint } from '../database/model_check/start.ts';
import type { Mutant } from '../database/mutants/mutant.ts';
import { expectWritable, readInput, UsageError } from './arguments.ts';
import { choiceOption, collect, commandLine, countOption, namesUnder, refuse } from './command_line.ts';
import { ProgressLine } from './progress_line.ts';

const ABOUT =
  'Drives the consensus core through every order of messages, timeouts, crashes and requests within bounds, and ' +
  "checks Raft's safety properties in each state. See docs/model_checking.md.";
const EXIT_CODES =
  '0 when no violation was found, 1 when one was (with --scoreboard: when a bug was not found), 2 for wrong usage';
const BOUNDED: Readonly<Record<Kind, string>> = {
  entries: 'proposals',
  reads: 'reads',
  crashes: 'crashes with a restart',
  drops: 'messages lost',
  duplicates: 'messages repeated',
  timeouts: 'election timeouts',
  beats: 'heartbeats',
  lapses: 'leaders forgotten',
  resets: 'connections made anew',
};
const OF_COMMIT = 'The commit over several shards, in place of the consensus core:';

interface Values extends Omit<Setup, 'bounds' | 'rarePaths'>, Bounds, CommitBounds {
  readonly rare?: string[];
  readonly mutant?: string;
  readonly list?: true;
  readonly search: Strategy;
  readonly depth: number;
  readonly maxStates: number;
  readonly seconds: number;
  readonly seed: string;
  readonly portfolio?: true;
  readonly scoreboard?: true;
  readonly json?: true;
  readonly save?: string;
  readonly path?: string;
  readonly commit?: true;
}

function modelLine(): Command {
  const within = ([min, max]: readonly [number, number], fallback: number) => ({ min, max, fallback });
  const starts = 'elected: node 1 leads in term 1; diverged: where figure 8 of the Raft paper begins';
  const line = commandLine('model', ABOUT, EXIT_CODES)
    .optionsGroup('The model:')
    .addOption(countOption('--nodes <n>', 'voters', within(SETUP_RANGES.nodes, 3)))
    .addOption(choiceOption('--start <state>', starts, STARTS))
    .addOption(choiceOption('--persistence <kind>', 'whether saves and syncs are steps', PERSISTENCES))
    .addOption(
      countOption('--max-term <n>', 'nobody campaigns for a later term', within(SETUP_RANGES.maxTerm, 3)),
    )
    .addOption(
      countOption('--letters <n>', 'messages on their way, at most', within(SETUP_RANGES.letters, 12)),
    )
    .addOption(
      countOption('--copies <n>', 'equal messages on their way, at most', within(SETUP_RANGES.copies, 1)),
    )
    .option(
      '--rare <name>',
      'take the rarer way at maybe(name), such as short-append; may be repeated',
      collect,
    )
    .option('--mutant <name>', 'plant a known bug of the core')
    .option('--list', 'print the known bugs')
    .optionsGroup(`Bounds on a way through it, each from 0 to ${BOUND_MAX}:`);
  for (const kind of KINDS)
    line.addOption(countOption(`--${kind} <n>`, BOUNDED[kind], within([0, BOUND_MAX], DEFAULT_BOUNDS[kind])));
  return line
    .optionsGroup('The search:')
    .addOption(
      choiceOption('--search <kind>', 'a walk is random, and proves nothing', ['breadth', 'depth', 'walk']),
    )
    .addOption(countOption('--depth <n>', 'steps, at most', { fallback: 100, min: 1 }))
    .addOption(countOption('--max-states <n>', 'distinct states, at most', { fallback: 2_000_000, min: 1 }))
    .addOption(countOption('--seconds <n>', 'time, at most', { fallback: 600, min: 1 }))
    .option('--seed <text>', 'of a walk', '1')
    .option('--portfolio', 'search a list of models instead, up to the first violation')
    .option('--scoreboard', 'the same for each known bug of the core, or that of --mutant')
    .option('--json', 'the result as JSON')
    .option('--save <file>', 'write the path to a violation there')
    .option('--path <file>', 'play such a path instead of a search')
    .optionsGroup(OF_COMMIT)
    .option('--commit', 'check that model')
    .addOption(countOption('--transactions <n>', 'that run at once', { fallback: 2, min: 1 }))
    .addOption(countOption('--faults <n>', 'refusals, timeouts and dead coordinators', { fallback: 1 }))
    .addOption(countOption('--suspicions <n>', 'inquiries while the coordinator may live', { fallback: 0 }));
}

export async function modelCommand(args: readonly string[]): Promise<number> {
  const line = modelLine().parse(args, { from: 'user' });
  const values = line.opts<Values>();
  const ofCommit = namesUnder(line, OF_COMMIT);
  const ofCore = line.options.map((option) => option.name()).filter((name) => !ofCommit.includes(name));
  if (values.commit) {
    refuse(line, ofCore, 'does not go with --commit');
    return searchCommit(values);
  }
  refuse(line, ofCommit, 'needs --commit');
  if (values.list === true) {
    return print(RAFT_MUTANTS.map(({ name, what }) => `${name.padEnd(34)}  ${what}\n`).join(''));
  }
  const mutant = values.mutant === undefined ? null : findMutant(values.mutant);
  if (values.path !== undefined) {
    refuse(line, ['save', 'portfolio', 'scoreboard'], 'does not go with --path');
    return playFile(values.path, mutant);
  }
  expectWritable(values.save);
  const { nodes, start, persistence, maxTerm, letters, copies, rare: rarePaths = [] } = values;
  const bounds = { ...DEFAULT_BOUNDS, ...Object.fromEntries(KINDS.map((kind) => [kind, values[kind]])) };
  const setup: Setup = { nodes, start, persistence, maxTerm, letters, copies, rarePaths, bounds };
  if (setup.start === 'diverged' && setup.nodes < 3) {
    throw new UsageError("--start 'diverged' needs 3 nodes or more");
  }
  const { search: strategy, depth, maxStates: states, seconds, seed } = values;
  if (values.scoreboard === true) return scoreboard(mutant === null ? RAFT_MUTANTS : [mutant]);
  const shows = values.json !== true;
  const planned: readonly PlannedSearch[] =
    values.portfolio === true ? PORTFOLIO : [{ name: '', setup, strategy, depth, states }];
  for (const plan of planned) {
    const found = await runSearch(plan, { mutant, seconds, seed, shows });
    if (plan.name !== '' && values.json !== true) print(`${plan.name}: `);
    if (values.json === true) print(`${JSON.stringify(summaryOf(plan, found))}\n`);
    else print(describeFound(found));
    const { outcome } = found.result;
    if (outcome.type !== 'violated') continue;
    if (values.save !== undefined) {
      writeFileSync(
        values.save,
        formatPath({
          mutant: mutant?.name ?? null,
          property: outcome.violation.property,
          setup: plan.setup,
          steps: found.steps,
        }),
      );
    }
    return 1;
  }
  return 0;
}

function searchCommit({ transactions, faults, suspicions }: CommitBounds): number {
  const { states, endings, violation } = checkCommit({ transactions, faults, suspicions });
  if (violation !== null)
    return print(`${[...violation.path, `violated: ${violation.what}`].join('\n')}\n`) + 1;
  const ends = endings.map((number, committed) => `${number} with ${committed} committed`).join(', ');
  return print(`exhausted: ${states} states, no violation. Ends: ${ends}\n`);
}

interface Found {
  readonly model: Model;
  readonly begun: StartingPoint;
  readonly result: SearchResult;
  /** The path from the start of the search to the violation. */
  readonly steps: readonly SavedStep[];
  readonly seconds: number;
}

async function runSearch(
  { setup, strategy, depth, states }: PlannedSearch,
  how: {
    readonly mutant: Mutant | null;
    readonly seconds: number;
    readonly seed: string;
    readonly shows: boolean;
  },
): Promise<Found> {
  const model = await makeModel(setup, how.mutant);
  const startedAt = performance.now();
  const elapsed = (): number => (performance.now() - startedAt) / 1000;
  let begun: StartingPoint;
  try {
    begun = begin(model, setup.start);
  } catch (error) {
    if (!(error instanceof PropertyViolation)) throw error;
    const progress: Progress = { reached: 1, distinct: 1, depth: 0, queue: 0 };
    const outcome = { type: 'violated', violation: error, steps: [] } as const;
    return {
      model,
      begun: begin(model, 'empty'),
      result: { outcome, progress },
      steps: [],
      seconds: elapsed(),
    };
  }
  const line = new ProgressLine();
  const result = search({
    model,
    from: begun.state,
    strategy,
    limits: { depth, states, seconds: how.seconds },
    seed: how.seed,
    nowMs: () => performance.now(),
    onProgress: (progress) => {
      if (how.shows) line.show(() => describeProgress(progress, elapsed()));
    },
  });
  const seconds = elapsed();
  line.end();
  return { model, begun, result, steps: stepsOf(model, begun, result, strategy), seconds };
}

/** Plants each known bug in turn, runs the standard set of searches, and reports the first violation for each bug. */
async function scoreboard(mutants: readonly Mutant[]): Promise<number> {
  let missed = 0;
  for (const mutant of mutants) {
    const startedAt = performance.now();
    let line = '';
    for (const plan of PORTFOLIO) {
      const found = await runSearch(plan, { mutant, seconds: 60, seed: '1', shows: false });
      const { outcome, progress } = found.result;
      if (outcome.type !== 'violated') continue;
      const { property } = outcome.violation;
      line = `${plan.name} | ${property} | ${found.steps.length} | ${progress.distinct} | ${found.seconds.toFixed(1)} s`;
      break;
    }
    if (line === '') missed++;
    const seconds = (performance.now() - startedAt) / 1000;
    print(
      `${mutant.name.padEnd(34)} | ${line === '' ? 'not found' : line} | ${seconds.toFixed(1)} s in all\n`,
    );
  }
  return missed === 0 ? 0 : 1;
}

/** A random walk's path is mostly detours, so it is shortened. */
function stepsOf(
  model: Model,
  begun: StartingPoint,
  { outcome }: SearchResult,
  strategy: Strategy,
): SavedStep[] {
  if (outcome.type !== 'violated') return [];
  const { steps, violation } = outcome;
  const best = strategy === 'breadth' ? steps : shorten(model, begun.state, steps, violation.property);
  return best.map(saveStep);
}

function makeModel(setup: Setup, mutant: Mutant | null): Promise<Model> {
  const { rarePaths } = setup;
  return loadOpenedRaft({ mutants: mutant === null ? [] : [mutant], rarePaths }).then(
    (raftClass) =>
      new Model({
        raftClass,
        nodes: setup.nodes,
        persistence: setup.persistence,
        bounds: setup.bounds,
        maxTerm: setup.maxTerm,
        maxLetters: setup.letters,
        copies: setup.copies,
      }),
  );
}

/** @throws UsageError that names the file and the field. */
function readPath(file: string): SavedPath {
  try {
    return parsePath(readInput(file));
  } catch (error) {
    throw error instanceof PathError ? new UsageError(`${file}: ${error.message}`) : error;
  }
}

async function playFile(file: string, mutant: Mutant | null): Promise<number> {
  const saved = readPath(file);
  const model = await makeModel(saved.setup, mutant);
  const begun = begin(model, saved.setup.start);
  const played = play(model, begun.state, saved.steps);
  print(describeSteps(model, begun, played.steps.map(saveStep)));
  if (played.violation !== null) return print(`\n${played.violation.message}\n`) + 1;
  const at = played.impossible;
  print(`\n${describeNodes(model, played.state).join('\n')}\n`);
  print(
    at === null
      ? 'played to its end: every property held\n'
      : `every property held; step ${at + 1} was not possible, and was left out as were ${saved.steps.length - played.steps.length} in all\n`,
  );
  return 0;
}

function describeFound({ model, begun, result: { outcome, progress }, steps, seconds }: Found): string {
  const figures = `${describeProgress(progress, seconds)}\n${describeWork(model)}\n`;
  switch (outcome.type) {
    case 'exhausted':
      return `${figures}every state within the bounds was looked at: every property holds\n`;
    case 'limited':
      return `${figures}no violation up to the limit of --${outcome.limit === 'states' ? 'max-states' : outcome.limit}\n`;
    case 'violated':
      return `${figures}\n${describeSteps(model, begun, steps)}\nVIOLATED ${outcome.violation.message}\n`;
  }
}

function describeSteps(model: Model, begun: StartingPoint, saved: readonly SavedStep[]): string {
  const { steps } = play(model, begun.state, saved);
  const head = begun.steps.length === 0 ? '' : `${describeNodes(model, begun.state).join('\n')}\n\n`;
  return `${head}${describePath(model, begun.state, steps).join('\n')}\n`;
}

function describeProgress({ reached, distinct, depth, queue }: Readonly<Progress>, seconds: number): string {
  const rate = seconds > 0 ? Math.round(distinct / seconds) : 0;
  return `${reached} states, ${distinct} distinct, depth ${depth}, queue ${queue}, ${seconds.toFixed(1)} s, ${rate} distinct/s`;
}

function describeWork(model: Model): string {
  const { locals, properties, crowded } = model;
  const left = crowded === 0 ? '' : `; ${crowded} states not searched on: too many messages on their way`;
  return `${locals.count} states of single nodes, ${locals.executed} runs of the core, ${properties.memories} memories${left}`;
}

function summaryOf(
  plan: PlannedSearch,
  { model, result: { outcome, progress }, steps, seconds }: Found,
): object {
  const violation: PropertyViolation | null = outcome.type === 'violated' ? outcome.violation : null;
  return {
    search: plan.name,
    outcome: outcome.type,
    limit: outcome.type === 'limited' ? outcome.limit : null,
    property: violation?.property ?? null,
    message: violation?.message ?? null,
    ...progress,
    crowded: model.crowded,
    seconds,
    steps: steps.length,
  };
}

function findMutant(name: string): Mutant {
  const found = RAFT_MUTANTS.find((mutant) => mutant.name === name);
  if (found === undefined) throw new UsageError(`no mutant '${name}' of the core; --list names them`);
  return found;
}

function print(text: string): number {
  process.stdout.write(text);
  return 0;
}
