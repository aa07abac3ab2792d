import { readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { expect, it } from 'vitest';
import { addTo } from '../../src/base/add_to.ts';

const ROOT = new URL('../../', import.meta.url);
const STATIC = /^(?:import|export)\s(?:[^;]*?from )?'(\.[^']+)';/gms;
const OTHER = /(?:import\(|^declare module )'(\.[^']+)'/gm;

type Edge = readonly [from: string, to: string];

function importsIn(folder: string, patterns = [STATIC]): Edge[] {
  const files = readdirSync(new URL(folder, ROOT), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.[jt]sx?$/.test(path))
    .map((path) => `${folder}/${path.replaceAll('\\', '/')}`);
  expect(files.length).toBeGreaterThan(5);
  return files.flatMap((file) => {
    const text = readFileSync(new URL(file, ROOT), 'utf8');
    return patterns
      .flatMap((pattern) => [...text.matchAll(pattern)])
      .map(([, path]): Edge => [file, posix.join(file, '..', path)]);
  });
}

function circlesOf(edges: readonly Edge[]): string[] {
  const targets = new Map<string, string[]>();
  for (const [from, to] of edges) addTo(targets, from, to);
  const visited = new Set<string>();
  const circles = new Set<string>();
  const visit = (name: string, trail: readonly string[]): void => {
    if (trail.includes(name)) circles.add([...trail.slice(trail.indexOf(name)), name].join(' -> '));
    if (visited.has(name)) return;
    visited.add(name);
    for (const target of targets.get(name) ?? []) visit(target, [...trail, name]);
  };
  for (const name of targets.keys()) visit(name, []);
  return [...circles];
}

/** An import as one between two entries of a folder. Files count too, or one could hide a circle of the folders beside it. */
function betweenSiblings(edge: Edge): Edge {
  const [from, to] = edge.map((path) => path.split('/'));
  const depth = from.findIndex((name, at) => name !== to[at]) + 1;
  return [from.slice(0, depth).join('/'), to.slice(0, depth).join('/')];
}

it('sees a circle of folders whose files form none', () => {
  const edges: Edge[] = [
    ['s/a/1.ts', 's/b/x/2.ts'],
    ['s/b/3.ts', 's/4.ts'],
    ['s/4.ts', 's/a/5.ts'],
  ];
  expect(circlesOf(edges)).toEqual([]);
  expect(circlesOf(edges.map(betweenSiblings))).toEqual(['s/a -> s/b -> s/4.ts -> s/a']);
});

it('src has no circle between the folders and files of any folder, type imports included', () => {
  expect(circlesOf(importsIn('src', [STATIC, OTHER]).map(betweenSiblings))).toEqual([]);
});

it('sim has no circle of files, type imports included', () => {
  expect(circlesOf(importsIn('sim'))).toEqual([]);
});

it('the web console imports nothing from the tools or the simulator', () => {
  expect(importsIn('web').filter(([, to]) => /^(sim|src\/tools)\//.test(to))).toEqual([]);
});

it.each(['sentinel'])('only the list of features imports %s', (name) => {
  const folder = `src/server/features/${name}/`;
  const entering = ['src', 'sim', 'web']
    .flatMap((root) => importsIn(root))
    .filter(([from, to]) => to.startsWith(folder) && !from.startsWith(folder));
  expect(entering).toEqual([['src/server/features/list.ts', `${folder}index.ts`]]);
});
