/**
 * Rewrites a source so that it notes in the global `$hits` which of its places have run. Lines keep their numbers.
 *
 * A **branch** is the body of a function, each side of an `if` or `?:` (also a missing `else`), a `case`, a `catch`, and the right
 * operand of `&&`, `||` or `??`.
 *
 * A bug that harms only in an uncommon case hides in a branch that every run takes. So each place has a bit for each of its **cases**:
 * - A branch: that it ran, and which branches the same call had taken before. So a function's branches are tried in pairs, and twice.
 * - A **border**, which is a comparison by order: its operands are equal, or one apart.
 * - A **value** that is passed, named, tested or returned: its rough size, or its `type` and `code`.
 */
import type { AnyNode } from 'acorn';
import { parseSource, walk } from '../../mutants/generated/syntax.ts';

export interface Place {
  readonly file: string;
  readonly line: number;
  readonly kind: 'function' | 'then' | 'else' | 'case' | 'catch' | 'operand' | 'border' | 'value';
}

/** The number of a case is that of its place times this, plus its bit. Bit 0 of a branch says that it ran. */
export const CASES_OF_A_PLACE = 32;

/** Hash tables for the forms of requests (`forms.ts`) follow the places of the sources. Each takes `FORM_PLACES` places. */
export const FORM_TABLES = ['commandForm', 'talkForm'] as const;
export const FORM_PLACES = 2048;

const ORDERINGS = new Set(['<', '<=', '>', '>=']);
/** Such an expression seldom has a second case. */
const CONSTANT = /Literal|Function|Class|New|Object|This/;

/** A comparison inside a right operand may hide a border. */
const RUNTIME = `
let $left;
const $right = (value, place) => {
  if (value === $left) $hits[place] |= 1;
  else if (typeof value === 'number') $hits[place] |= value + 1 === $left ? 2 : value - 1 === $left ? 4 : 0;
  return value;
};
const $size = (size) => (size < 0 ? 4 : size < 3 ? 5 + Math.ceil(size) : size < 256 ? 8 : size < 2 ** 32 ? 9 : 10);
const $word = (word) => (typeof word === 'string' ? 7 * word.length + word.charCodeAt(0) + word.charCodeAt(word.length >> 1) : 0);
const $case = (value) => {
  if (typeof value === 'number') return $size(value);
  if (typeof value === 'bigint') return $size(Number(value));
  if (typeof value === 'boolean') return value ? 3 : 2;
  if (typeof value === 'string') return $size(value.length);
  if (typeof value !== 'object' || value === null) return value ? 1 : 0;
  if (Array.isArray(value) || ArrayBuffer.isView(value)) return $size(value.length);
  const { type } = value;
  return type === undefined ? 1 : 11 + (($word(type) + (type === 'error' ? $word(value.code) : 0)) % 21);
};
const $value = (value, place) => (($hits[place] |= 1 << $case(value)), value);`;

/** Declares the globals of a program with so many places. `$calls` counts function calls, a measure of time that no machine changes. */
export function hitGlobals(places: number): string {
  return `const $hits = (globalThis.$hits = new Int32Array(${places})), $calls = (globalThis.$calls = new Uint32Array(1));${RUNTIME}`;
}

export function isBranch({ kind }: Place): boolean {
  return kind !== 'border' && kind !== 'value';
}

/** Appends the places of the source to `places`. Their positions there are those in `$hits`. */
export function instrument(
  file: string,
  text: string,
  places: Place[],
  detail: 'branches' | 'cases',
): string {
  const { code, tree } = parseSource(file, text);
  const lineEnds = Array.from(code.matchAll(/\n|$/g), ({ index }) => index);
  const inserts = new Map<number, { closing: string; opening: string }>();
  const insertAt = (offset: number) => {
    const insert = inserts.get(offset) ?? { closing: '', opening: '' };
    inserts.set(offset, insert);
    return insert;
  };
  // Outer nodes are visited first, so they open first and close last.
  const wrap = ({ start, end }: AnyNode, opening: string, closing: string): void => {
    insertAt(start).opening += opening;
    insertAt(end).closing = closing + insertAt(end).closing;
  };
  const add = ({ start }: AnyNode, kind: Place['kind']): number =>
    places.push({ file, line: lineEnds.findIndex((end) => end >= start) + 1, kind }) - 1;
  const watch = (node: AnyNode | null | undefined): void => {
    if (detail === 'cases' && node && !CONSTANT.test(node.type))
      wrap(node, '$value((', `), ${add(node, 'value')})`);
  };
  const branchCounts = new Map<AnyNode, number>();

  walk(tree, (node, around) => {
    const hit = (branch: AnyNode, kind: Place['kind']): string => {
      const body = detail === 'cases' ? blockAround(around) : undefined;
      if (body === undefined) return `$hits[${add(branch, kind)}] = 1`;
      const count = branchCounts.get(body) ?? 0;
      branchCounts.set(body, count + 1);
      return `$hits[${add(branch, kind)}] |= $taken, $taken |= ${2 << (count % (CASES_OF_A_PLACE - 1))}`;
    };
    switch (node.type) {
      case 'FunctionDeclaration':
      case 'FunctionExpression':
      case 'ArrowFunctionExpression': {
        const { body, params } = node;
        const notes = [`$calls[0]++, $hits[${add(body, 'function')}] = 1`];
        for (const one of detail === 'cases' ? params : [])
          if (one.type === 'Identifier') notes.push(`$value(${one.name}, ${add(one, 'value')})`);
        if (body.type === 'BlockStatement') insertAt(body.start + 1).opening += `let $taken = 1; ${notes};`;
        else {
          wrap(body, `(${notes}, `, ')');
          watch(body);
        }
        break;
      }
      case 'VariableDeclarator':
        if (node.init?.type !== 'Identifier') watch(node.init);
        break;
      case 'ReturnStatement':
        watch(node.argument);
        break;
      case 'ForOfStatement':
        watch(node.right);
        break;
      case 'IfStatement':
      case 'ConditionalExpression': {
        const [then, otherwise] = [hit(node.consequent, 'then'), hit(node.alternate ?? node, 'else')];
        wrap(node.test, '((', `) ? (${then}, true) : (${otherwise}, false))`);
        break;
      }
      case 'SwitchCase':
        if (node.consequent.length > 0) insertAt(node.consequent[0].start).opening += `${hit(node, 'case')};`;
        break;
      case 'CatchClause':
        insertAt(node.body.start + 1).opening += `${hit(node.body, 'catch')};`;
        break;
      case 'LogicalExpression':
        wrap(node.right, `(${hit(node.right, 'operand')}, `, ')');
        watch(node.operator === '??' ? node.left : node.right);
        break;
      case 'BinaryExpression':
        if (/^[!=]==$/.test(node.operator) && /Member|Call|Chain/.test(node.left.type)) watch(node.left);
        if (!ORDERINGS.has(node.operator)) break;
        wrap(node.left, '($left = (', '))');
        wrap(node.right, '$right((', `), ${add(node, 'border')})`);
    }
    return true;
  });

  const offsets = [...inserts.keys()].sort((a, b) => a - b);
  const parts = offsets.map((offset, at) => {
    const { closing, opening } = insertAt(offset);
    return closing + opening + code.slice(offset, offsets[at + 1]);
  });
  return code.slice(0, offsets[0]) + parts.join('');
}

/** The body of the innermost function, if the node lies in it and it can declare a variable. */
function blockAround(around: readonly AnyNode[]): AnyNode | undefined {
  const at = around.findLastIndex(({ type }) => type.includes('Function'));
  return around[at + 1]?.type === 'BlockStatement' ? around[at + 1] : undefined;
}
