import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { toError } from '../../../src/base/errors.ts';
import { decodeText } from '../../../src/codec/text_encoding.ts';
import { UsageError } from '../../cli/arguments.ts';
import { ROOT } from '../../root.ts';
import { findGenerated } from './generated/candidates.ts';
import { MUTANTS } from './index.ts';
import type { Mutant } from './mutant.ts';

const BLIND = join(ROOT, 'sim/database/mutants/blind');

/** A known bug, one of a blind set, or a generated one. @throws UsageError when there is none of that name */
export function findMutant(name: string): Mutant {
  const blind = readdirSync(BLIND).flatMap((file) => readFile(join(BLIND, file)));
  const found = [...MUTANTS, ...blind].find((mutant) => mutant.name === name) ?? findGenerated(name);
  if (found === null) throw new UsageError(`no planted bug '${name}'; npm run mutants -- --list names them`);
  return found;
}

/** The bugs of some JSON files, or those of them with these names. @throws UsageError */
export function readMutants(paths: readonly string[], names: readonly string[]): Mutant[] {
  const bugs = paths.flatMap(readFile);
  const unknown = names.find((name) => bugs.every((bug) => bug.name !== name));
  if (unknown !== undefined) throw new UsageError(`${paths.join(' or ')} has no bug '${unknown}'`);
  return bugs.filter(({ name }) => names.length === 0 || names.includes(name));
}

function readFile(path: string): Mutant[] {
  let all: unknown;
  try {
    all = JSON.parse(decodeText(readFileSync(path)) ?? '');
  } catch (error) {
    throw new UsageError(`cannot read bugs from ${path}: ${toError(error).message}`);
  }
  const fields = ['name', 'file', 'find', 'replace'];
  const isList =
    Array.isArray(all) && all.every((bug) => fields.every((field) => typeof bug?.[field] === 'string'));
  const bugs = isList ? (all as Mutant[]) : [];
  if (bugs.length === 0)
    throw new UsageError(`${path} is not a list of bugs, each with the texts ${fields.join(', ')}`);
  return bugs;
}
