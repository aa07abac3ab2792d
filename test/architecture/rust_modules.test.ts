/** Rust allows modules to use each other, so neither the compiler nor clippy reports a circle. This test reads the sources. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const SRC = new URL('../../clients/rust/src/', import.meta.url);
const MODULES = readdirSync(SRC)
  .filter((name) => name.endsWith('.rs') && name !== 'lib.rs')
  .map((name) => name.replace(/\.rs$/, ''));

/** The module behind each `crate::NAME`. The name is a module's own, or one that `lib.rs` exports from a module. */
const OWNERS = new Map(MODULES.map((module) => [module, module]));
for (const [, module, names] of codeOf('lib').matchAll(/\buse (\w+)::([^;]+);/g)) {
  if (MODULES.includes(module)) for (const [name] of names.matchAll(/\w+/g)) OWNERS.set(name, module);
}

function codeOf(module: string): string {
  return readFileSync(new URL(`${module}.rs`, SRC), 'utf8').replace(/^\s*\/\/.*$/gm, '');
}

/** Follows paths in expressions as well as in `use`. */
function modulesUsedBy(module: string): string[] {
  return [...codeOf(module).matchAll(/\bcrate::(\w+|\{[^;]+)/g)]
    .flatMap(([, paths]) => paths.replace(/::(\w+|\{[^}]*\})/g, '').match(/\w+/g) ?? [])
    .flatMap((name) => OWNERS.get(name) ?? [])
    .filter((used) => used !== module);
}

it('the modules of the Rust driver form no circle', () => {
  const visited = new Set<string>();
  const circles: string[] = [];
  const visit = (module: string, trail: readonly string[]): void => {
    if (trail.includes(module)) circles.push([...trail.slice(trail.indexOf(module)), module].join(' -> '));
    if (visited.has(module)) return;
    visited.add(module);
    for (const used of modulesUsedBy(module)) visit(used, [...trail, module]);
  };
  for (const module of MODULES) visit(module, []);
  expect(modulesUsedBy('keys')).toEqual(expect.arrayContaining(['proto', 'client']));
  expect(circles).toEqual([]);
});
