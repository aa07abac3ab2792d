/** Applies all operators to a source file. A bug's name survives changes elsewhere in the file. */
import { createHash } from 'node:crypto';
import type { Mutant } from '../mutant.ts';
import { type Change, changesOf, type Operator } from './operators.ts';
import { regionAt, regionsOf } from './regions.ts';
import { parseSource } from './syntax.ts';

export interface GeneratedMutant extends Mutant {
  readonly operator: Operator;
  /** Counted from 1. */
  readonly line: number;
  /** The trimmed text of the changed lines. */
  readonly before: string;
  readonly after: string;
  /** The piece of the file that must run for the bug to show, see `regions.ts`. */
  readonly region: number;
}

const NAME = /^([\w/]+):[0-9a-f]{6}$/;

/** The file of a generated bug, or null for any other name. */
export function fileOfName(name: string): string | null {
  const [, path] = NAME.exec(name) ?? [];
  return path === undefined ? null : `src/${path}.ts`;
}

export function generateMutants(file: string, text: string): GeneratedMutant[] {
  const source = parseSource(file, text);
  const regions = regionsOf(source);
  const found = new Map<string, GeneratedMutant>();
  for (const change of changesOf(source)) {
    const mutant = mutantOf(file, text, change, regionAt(regions, change.start));
    // Two operators may produce the same text.
    if (!found.has(mutant.name)) found.set(mutant.name, mutant);
  }
  return [...found.values()];
}

function mutantOf(file: string, text: string, change: Change, region: number): GeneratedMutant {
  const { operator, start, end, replacement } = change;
  let from = text.lastIndexOf('\n', start - 1) + 1;
  let to = endOfLine(text, end);
  const changed = (): string => text.slice(from, start) + replacement + text.slice(end, to);
  const before = text.slice(from, to).trim();
  const after = changed().trim();
  const line = text.slice(0, from).split('\n').length;
  const earlier = text.slice(0, from).split(before).length;
  const hash = createHash('sha256').update(`${before}\n${after}\n${earlier}`).digest('hex').slice(0, 6);
  // A planted text must be unique in its file, so it is widened line by line.
  while (text.indexOf(text.slice(from, to)) !== text.lastIndexOf(text.slice(from, to))) {
    from = text.lastIndexOf('\n', from - 2) + 1;
    to = endOfLine(text, to + 1);
  }
  return {
    name: `${file.replace(/^src\/|\.ts$/g, '')}:${hash}`,
    what: operator,
    file,
    find: text.slice(from, to),
    replace: changed(),
    operator,
    line,
    before,
    after,
    region,
  };
}

function endOfLine(text: string, at: number): number {
  const end = text.indexOf('\n', at);
  return end < 0 ? text.length : end;
}
