/** Compiles the playground's bug into a program, behind the switch that `bug_switch.ts` sets. */
import { planting, type SourceChange } from '../cli/compile.ts';
import { findMutant } from '../database/mutants/find.ts';
import { insertBugSwitches, switchGlobals } from '../database/mutants/switches.ts';
import { PLANTED_BUG } from './stories.ts';

const MUTANT = findMutant(PLANTED_BUG);

export const SWITCHED_BUG = {
  filter: planting(MUTANT).filter,
  change: (_file, text) => insertBugSwitches(text, [MUTANT], new Map([[MUTANT.name, 1]])),
  before: switchGlobals(1),
} satisfies SourceChange;
