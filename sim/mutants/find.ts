import { UsageError } from '../cli/arguments.ts';
import { findGenerated } from './generated/candidates.ts';
import { MUTANTS } from './index.ts';
import type { Mutant } from './mutant.ts';

/** A known bug or a generated one. @throws UsageError when there is none of that name */
export function findMutant(name: string): Mutant {
  const found = MUTANTS.find((mutant) => mutant.name === name) ?? findGenerated(name);
  if (found === null) throw new UsageError(`no planted bug '${name}'; npm run mutants -- --list names them`);
  return found;
}
