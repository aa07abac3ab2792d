/**
 * Divides a source file into regions that run as a whole, and instruments it to count their executions. Unlike V8's coverage
 * this needs no source map, and works alike in a bundle, a test and a child process.
 */
import type { AnyNode } from 'acorn';
import { type Source, walk } from './syntax.ts';

export interface Region {
  readonly start: number;
  readonly end: number;
  /** Decides how the counter is inserted without changing the region's meaning. */
  readonly form: 'module' | 'list' | 'statement' | 'expression';
}

/** Execution counts by file and region number. */
export type Counts = Readonly<Record<string, ArrayLike<number>>>;

/** The global variable that an instrumented source counts in. */
export const COUNTS = '$reached';

/** The module is the first region. Outer regions precede inner ones. */
export function regionsOf({ tree }: Source): Region[] {
  const regions: Region[] = [{ start: 0, end: tree.end, form: 'module' }];
  const add = ({ start, end }: { start: number; end: number }, form: Region['form']): void => {
    regions.push({ start, end, form });
  };
  const addBranch = (node: AnyNode | null | undefined): void => {
    if (node != null && node.type !== 'BlockStatement') add(node, 'statement');
  };
  walk(tree, (node) => {
    switch (node.type) {
      case 'BlockStatement':
        addBlockRegions(node.body, node.end, add);
        break;
      case 'SwitchCase':
        addBlockRegions(node.consequent, node.end, add);
        break;
      case 'IfStatement':
        addBranch(node.consequent);
        addBranch(node.alternate);
        break;
      case 'ForStatement':
      case 'ForOfStatement':
      case 'ForInStatement':
      case 'WhileStatement':
      case 'DoWhileStatement':
        addBranch(node.body);
        break;
      case 'ConditionalExpression':
        add(node.consequent, 'expression');
        add(node.alternate, 'expression');
        break;
      case 'LogicalExpression':
        add(node.right, 'expression');
        break;
      case 'ArrowFunctionExpression':
        if (node.body.type !== 'BlockStatement') add(node.body, 'expression');
        break;
    }
    return true;
  });
  return regions;
}

/** Adds a coverage region for a block, and one for the rest of the block after each statement that may exit it. */
function addBlockRegions(
  statements: readonly AnyNode[],
  end: number,
  add: (place: { start: number; end: number }, form: 'list') => void,
): void {
  let mayHaveLeft = true;
  for (const { start, type } of statements) {
    if (mayHaveLeft) add({ start, end }, 'list');
    mayHaveLeft = /^(If|For|ForOf|While|DoWhile|Switch|Try)Statement$/.test(type);
  }
}

/** The number of the innermost region around a place. */
export function regionAt(regions: readonly Region[], at: number): number {
  let found = 0;
  for (const [index, { start, end }] of regions.entries()) {
    const innermost = regions[found];
    if (start <= at && at < end && end - start <= innermost.end - innermost.start) found = index;
  }
  return found;
}

/** The source's text, with counters in it. */
export function instrument(source: Source): string {
  const regions = regionsOf(source);
  const edits: { at: number; text: string }[] = [];
  for (const [index, { start, end, form }] of regions.entries()) {
    const step = `$counts[${index}]++`;
    if (form === 'list') edits.push({ at: start, text: `${step};` });
    if (form === 'statement') edits.push({ at: start, text: `{${step};` }, { at: end, text: '}' });
    if (form === 'expression') edits.push({ at: start, text: `(${step},` }, { at: end, text: ')' });
  }
  edits.sort((a, b) => a.at - b.at);
  const name = JSON.stringify(source.file);
  let text = `const $counts = (globalThis.${COUNTS} ??= {})[${name}] ??= new Float64Array(${regions.length}); $counts[0]++;`;
  let at = 0;
  for (const edit of edits) {
    text += source.text.slice(at, edit.at) + edit.text;
    at = edit.at;
  }
  return text + source.text.slice(at);
}
