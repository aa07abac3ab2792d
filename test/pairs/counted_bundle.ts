/**
 * Bundles a program with the product, and makes the product count its own steps: each call of a function, and each round of a
 * loop. The count is the same on every machine, and includes the work that the product forgets to report to its slices.
 */
import assert from 'node:assert';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type AnyNode, parse } from 'acorn';
import { bundle } from '../bundle.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** `meter.ts` describes `counted`. */
const HEAD = `var $steps = 0, $alarm = 2 ** 29;
function $passed(list) { if (Array.isArray(list)) $steps += list.length >> 3; return list; }
var counted = {
  take() { const steps = $steps; $steps = 0; return steps; },
  alarmAt(steps) { $alarm = steps; },
  onAlarm() {},
};
`;
/** These builtins search or move all elements of an array, some eight in the time of a step. */
const LOOPING = /^(indexOf|lastIndexOf|includes|splice|unshift)$/;
const CALL = '$steps++';
const ROUND = 'if (++$steps > $alarm) counted.onAlarm();';

/** What a turn may cost. Both are an eighth here, so small data take several slices, and a loop without a pause stands out. */
const SLICE_COSTS = [/(?<=^var SLICE_COST = )\w+/m, /(?<=size\("mixed-slice-steps", )\w+/];

/** Returns the file to import. */
export async function countedBundle(entry: string): Promise<string> {
  const outfile = `${ROOT}node_modules/.cache/counted/${basename(entry, '.ts')}.${process.pid}.mjs`;
  await bundle({ entryPoints: [entry], outfile, absWorkingDir: ROOT, target: 'esnext' });
  let whole = readFileSync(outfile, 'utf8');
  for (const cost of SLICE_COSTS) {
    assert.match(whole, cost, `the bundle has ${cost}`);
    whole = whole.replace(cost, '$& / 8');
  }
  // esbuild names each source file in a comment before its code.
  const files = whole.split(/^(?=\/\/ \S+\.[mt]\w+$)/m);
  writeFileSync(
    outfile,
    HEAD + files.map((code) => (code.startsWith('// src/') ? counting(code) : code)).join(''),
  );
  return outfile;
}

function counting(code: string): string {
  const insertions: [at: number, text: string][] = [];
  const visit = (node: AnyNode): void => {
    const around = wrappingOf(node);
    if (around !== null) insertions.push([around.from, around.before]);
    for (const field of Object.values(node))
      for (const child of Array.isArray(field) ? field : [field]) if (child?.type !== undefined) visit(child);
    if (around !== null) insertions.push([around.to, around.after]);
  };
  visit(parse(code, { ecmaVersion: 'latest', sourceType: 'module' }));
  insertions.sort(([one], [other]) => one - other);
  const parts = insertions.map(([at, text], n) => code.slice(insertions[n - 1]?.[0] ?? 0, at) + text);
  return parts.join('') + code.slice(insertions.at(-1)?.[0] ?? 0);
}

function wrappingOf(node: AnyNode): { from: number; before: string; to: number; after: string } | null {
  switch (node.type) {
    case 'ForStatement':
    case 'ForInStatement':
    case 'ForOfStatement':
    case 'WhileStatement':
    case 'DoWhileStatement':
      return { from: node.body.start, before: `{${ROUND}`, to: node.body.end, after: '}' };
    case 'FunctionDeclaration':
    case 'FunctionExpression':
    case 'ArrowFunctionExpression': {
      const { type, start, end } = node.body;
      if (type === 'BlockStatement') return { from: start + 1, before: `${CALL};`, to: end - 1, after: '' };
      return { from: start, before: `(${CALL}, `, to: end, after: ')' };
    }
    case 'CallExpression': {
      if (node.callee.type !== 'MemberExpression') return null;
      const { object, property } = node.callee;
      const name = property.type === 'Identifier' ? property.name : '';
      // With one argument, `splice` only takes off the end.
      const loops = LOOPING.test(name) && (name !== 'splice' || node.arguments.length > 1);
      return loops && isPath(object)
        ? { from: object.start, before: '$passed(', to: object.end, after: ')' }
        : null;
    }
    default:
      return null;
  }
}

/** Such as `this.items`. Brackets would change the meaning of a chain with `?.`. */
function isPath(node: AnyNode): boolean {
  if (node.type === 'MemberExpression') return !node.optional && isPath(node.object);
  return node.type === 'Identifier' || node.type === 'ThisExpression';
}
