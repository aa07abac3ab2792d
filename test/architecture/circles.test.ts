import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

function importsOf(file: string): string[] {
  const found = readFileSync(file, 'utf8').matchAll(/^(?:import|export)\s(?:[^;]*?from )?'(\.[^']+)';/gms);
  return [...found].map(([, specifier]) => join(dirname(file), specifier));
}

it.each(['src', 'sim'])('%s has no import circle, type imports included', (folder) => {
  const visited = new Set<string>();
  const circles: string[] = [];
  const visit = (file: string, trail: readonly string[]): void => {
    if (trail.includes(file)) {
      const circle = [...trail.slice(trail.indexOf(file)), file];
      circles.push(circle.map((path) => relative(ROOT, path)).join(' -> '));
    }
    if (visited.has(file)) return;
    visited.add(file);
    for (const imported of importsOf(file)) visit(imported, [...trail, file]);
  };
  for (const path of readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })) {
    if (/\.[jt]s$/.test(path)) visit(join(ROOT, folder, path), []);
  }
  expect(visited.size).toBeGreaterThan(100);
  expect(circles).toEqual([]);
});
