/**
 * Rewrites a source so that it notes in the global `$hits` which of its places have run. Lines keep their numbers.
 *
 * A **branch** is the body of a function, each side of an `if` or `?:` (also a missing `else`), a `case`, a `catch`, and the right
 * operand of `&&`, `||` or `??`. A **border** is a comparison whose operands are equal: only there do `<` and `<=` differ. Borders
 * steer the search, and count in no share.
 */
import type { AnyNode } from 'acorn';
import { parseSource, walk } from '../../mutants/generated/syntax.ts';

export interface Place {
  readonly file: string;
  readonly line: number;
  readonly kind: 'function' | 'then' | 'else' | 'case' | 'catch' | 'operand' | 'border';
}

const ORDERINGS = new Set(['<', '<=', '>', '>=']);

/** Declares the globals of a program with so many places. A comparison inside a right operand may hide a border. */
export function hitGlobals(places: number): string {
  return `const $hits = (globalThis.$hits = new Uint8Array(${places})); let $left; const $right = (value, place) => { if (value === $left) $hits[place] = 1; return value; };`;
}

/** Appends the places of the source to `places`. Their positions there are those in `$hits`. */
export function instrument(file: string, text: string, places: Place[]): string {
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
  const hit = (node: AnyNode, kind: Place['kind']): string => `$hits[${add(node, kind)}] = 1`;
  const enter = (node: AnyNode, kind: Place['kind']): void => {
    if (node.type === 'BlockStatement') insertAt(node.start + 1).opening += `${hit(node, kind)};`;
    else wrap(node, `(${hit(node, kind)}, `, ')');
  };

  walk(tree, (node) => {
    switch (node.type) {
      case 'FunctionDeclaration':
      case 'FunctionExpression':
      case 'ArrowFunctionExpression':
        enter(node.body, 'function');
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
        enter(node.body, 'catch');
        break;
      case 'LogicalExpression':
        enter(node.right, 'operand');
        break;
      case 'BinaryExpression':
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
