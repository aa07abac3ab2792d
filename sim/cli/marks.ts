/** Finds the coverage marks in `src` and `sim`, which a campaign should reach. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.ts';

const SOURCES = ['src', 'sim'].map((folder) => join(ROOT, folder));

/** `sometimes`: every campaign should reach it; `rarely`: a long one may. */
export type MarkKind = 'sometimes' | 'rarely';

/** Names of the marks of a kind, sorted. */
export function declaredMarks(kind: MarkKind): string[] {
  const pattern = new RegExp(`\\b${kind}\\('([^']+)'\\)`, 'g');
  const names = new Set<string>();
  for (const directory of SOURCES) {
    for (const path of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
      if (!path.endsWith('.ts')) continue;
      for (const [, name] of readFileSync(join(directory, path), 'utf8').matchAll(pattern)) {
        names.add(name);
      }
    }
  }
  return [...names].sort();
}
