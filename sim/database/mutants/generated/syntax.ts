/** The syntax tree of a TypeScript source, with the positions of its text: types are blanked before it is parsed. */
import { stripTypeScriptTypes } from 'node:module';
import { type AnyNode, type Program, parse } from 'acorn';

export interface Source {
  /** From the root of the project, with slashes. */
  readonly file: string;
  readonly text: string;
  /** The text with its types replaced by spaces. */
  readonly code: string;
  readonly tree: Program;
}

export function parseSource(file: string, text: string): Source {
  const code = stripTypeScriptTypes(text);
  return { file, text, code, tree: parse(code, { ecmaVersion: 'latest', sourceType: 'module' }) };
}

/**
 * Visits a node and its descendants in source order.
 * @param visit Receives the ancestors, the nearest last. Returning false skips the descendants.
 */
export function walk(
  node: AnyNode,
  visit: (node: AnyNode, around: readonly AnyNode[]) => boolean,
  around: AnyNode[] = [],
): void {
  if (!visit(node, around)) return;
  around.push(node);
  for (const value of Object.values(node)) {
    for (const child of Array.isArray(value) ? value : [value]) if (isNode(child)) walk(child, visit, around);
  }
  around.pop();
}

function isNode(value: unknown): value is AnyNode {
  return typeof value === 'object' && value !== null && 'type' in value && 'start' in value;
}
