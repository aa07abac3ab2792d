/** The steps of each tier. */
import { basename, dirname } from 'node:path';
import { firstSeed } from './changes.ts';
import type { Step } from './run_steps.ts';
import * as steps from './steps.ts';
import { SUITE_NAMES, SUITES } from './suites.ts';
import { type Group, groupOf, testFiles } from './tiers.ts';

/** The same for every commit, so that CI fails only for what the commit has changed. */
export const CI_SEEDS = { first: 1, count: 100 };
/** The release run goes on past the first number until its seeds have reached every coverage mark. */
const LONG_SEEDS = { min: 1000, max: 20_000 };
const HUNT = { steps: 4, seconds: 300 };

const LINT = steps.program('lint', ['node_modules/@biomejs/biome/bin/biome', 'check', '.']);
const BUILD = steps.preparation('build', 'test/build.ts');
/** Each page has a project of its own, so that the DOM's types stay out of the rest. */
const ALL_TYPES = steps.types('all types', ['.', 'sim/playground/page', 'web']);

export function quickPlan(root: string): Step[] {
  const types = steps.types('types', ['tsconfig.quick.json']);
  return [steps.together(LINT, types, steps.tests('quick tests', filesOf(root, 'quick')))];
}

/** What CI adds to `quickPlan`. */
export function ciPlan(files: readonly string[]): Step[] {
  const seeds = steps.simulation(CI_SEEDS.first, ['--seeds', `${CI_SEEDS.count}`, '--jobs', '1']);
  return [steps.together(BUILD, ALL_TYPES, seeds), steps.tests('suites', files)];
}

export function planOf(root: string, groups: readonly Group[]): Step[] {
  const files = groups.flatMap((group) => filesOf(root, group));
  return [BUILD, steps.tests('tests', files)];
}

/** Everything once. Each suite is a step, and so is each file with the tag `long`. */
export function releasePlan(root: string): Step[] {
  const seeds = ['--seeds', `${LONG_SEEDS.max}`, '--until-marks', `${LONG_SEEDS.min}`];
  const groups = Map.groupBy(testFiles(root), groupOf);
  const own = (group: Group): string[] => groups.get(group) ?? [];
  const otherNode = process.env.ENVELOPEDB_OTHER_NODE;
  return [
    { ...steps.together(LINT, ALL_TYPES), name: 'checks' },
    steps.tests('quick', own('quick')),
    steps.simulation(firstSeed(root), seeds),
    steps.corpusReplay(),
    ...inParts('hunt', HUNT.steps, (name, part) => steps.hunt(name, part, HUNT)),
    ...(otherNode === undefined ? [] : [steps.comparisonWith(otherNode)]),
    BUILD,
    ...SUITE_NAMES.flatMap((suite) => {
      const [files, count] = [own(suite), SUITES[suite].steps ?? 1];
      const partOf = (part: number): string[] => files.filter((_file, at) => at % count === part);
      return inParts(suite, count, (name, part) => steps.tests(name, partOf(part)));
    }),
    ...own('long').map((file) =>
      steps.tests(`${dirname(file).slice('test/'.length)}/${basename(file).split('.')[0]}`, [file]),
    ),
  ];
}

/** The names of the steps that must have passed before a release. */
export function requiredSteps(root: string): string[] {
  return releasePlan(root).flatMap(({ name, isPreparation }) => (isPreparation ? [] : name));
}

function inParts(name: string, count: number, stepOf: (name: string, part: number) => Step): Step[] {
  return Array.from({ length: count }, (_none, part) =>
    stepOf(count === 1 ? name : `${name}-${part + 1}`, part),
  );
}

function filesOf(root: string, group: Group): string[] {
  return testFiles(root).filter((file) => groupOf(file) === group);
}
