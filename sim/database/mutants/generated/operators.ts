/**
 * Mutation operators. Each looks at one node of the syntax tree and offers replacements for it. Assertions, marks, log calls
 * and error messages are left alone, since changing them would not alter behaviour.
 */
import type { AnyNode, BlockStatement, CallExpression, Expression, NewExpression } from 'acorn';
import { type Source, walk } from './syntax.ts';

export type Operator =
  | 'comparison'
  | 'condition'
  | 'and-or'
  | 'statement'
  | 'arguments'
  | 'constant'
  | 'early-return'
  | 'min-max'
  | 'jump'
  | 'await'
  | 'update';

export interface Change {
  readonly operator: Operator;
  readonly start: number;
  readonly end: number;
  readonly replacement: string;
}

type Offer = (operator: Operator, place: { start: number; end: number }, replacement: string) => void;

const COMPARISONS: Readonly<Record<string, readonly string[]>> = {
  '<': ['<=', '>='],
  '<=': ['<', '>'],
  '>': ['>=', '<='],
  '>=': ['>', '<'],
  '===': ['!=='],
  '!==': ['==='],
};
const SILENT_FUNCTIONS: ReadonlySet<string> = new Set([
  'assert',
  'unreachable',
  'sometimes',
  'rarely',
  'maybe',
]);
/** An off-by-one in a larger decimal number is not a bug. */
const EXACT_MAX = 1000;
/** The same bound for a named constant, such as `const RETRY_MS = 500`. */
const NAMED_EXACT_MAX = 32;

/** All changes of a source, in the order of its text. */
export function changesOf(source: Source): Change[] {
  const changes: Change[] = [];
  const offer: Offer = (operator, { start, end }, replacement) => {
    if (source.text.slice(start, end) !== replacement) changes.push({ operator, start, end, replacement });
  };
  walk(source.tree, (node, around) => {
    if (onlyReports(node)) return false;
    offerFor(node, around, source, offer);
    return true;
  });
  return changes;
}

/** Whether the node only reports, like an assertion, a mark or a log call. */
function onlyReports(node: AnyNode): boolean {
  switch (node.type) {
    case 'ImportDeclaration':
    case 'ThrowStatement':
      return true;
    case 'NewExpression':
      return node.callee.type === 'Identifier' && node.callee.name.endsWith('Error');
    case 'CallExpression':
      return isReportingCall(node);
    case 'ChainExpression':
    case 'ExpressionStatement':
      return onlyReports(node.expression);
    case 'BlockStatement':
      return node.body.length > 0 && node.body.every(isReportingStatement);
    case 'IfStatement':
      return (
        isReportingStatement(node.consequent) &&
        (node.alternate == null || isReportingStatement(node.alternate))
      );
    default:
      return false;
  }
}

/** Whether a statement under a condition only reports, like an assertion or a log call. A throw does more. */
function isReportingStatement(node: AnyNode): boolean {
  if (node.type === 'ThrowStatement') return false;
  return onlyReports(node);
}

function isReportingCall({ callee }: CallExpression): boolean {
  if (callee.type === 'Identifier') return SILENT_FUNCTIONS.has(callee.name) || callee.name === 'log';
  if (callee.type !== 'MemberExpression') return false;
  const { object, property } = callee;
  if (object.type === 'Identifier' && object.name === 'witness') return true;
  return (property.type === 'Identifier' || property.type === 'PrivateIdentifier') && property.name === 'log';
}

function offerFor(node: AnyNode, around: readonly AnyNode[], source: Source, offer: Offer): void {
  const textOf = ({ start, end }: { start: number; end: number }): string => source.text.slice(start, end);
  const parent = around.at(-1);
  switch (node.type) {
    case 'BinaryExpression': {
      const start = source.code.indexOf(node.operator, node.left.end);
      const place = { start, end: start + node.operator.length };
      for (const other of COMPARISONS[node.operator] ?? []) offer('comparison', place, other);
      return;
    }
    case 'LogicalExpression': {
      if (node.operator === '??') return;
      const start = source.code.indexOf(node.operator, node.left.end);
      offer('and-or', { start, end: start + 2 }, node.operator === '&&' ? '||' : '&&');
      offer('condition', node, textOf(node.left));
      offer('condition', node, textOf(node.right));
      return;
    }
    case 'IfStatement':
    case 'ConditionalExpression':
      offer('condition', node.test, 'true');
      offer('condition', node.test, 'false');
      offerNegated(node.test, textOf, offer);
      return;
    case 'WhileStatement':
    case 'ForStatement':
      if (node.test == null) return;
      offer('condition', node.test, 'false');
      offerNegated(node.test, textOf, offer);
      return;
    case 'ExpressionStatement':
      if (node.expression.type === 'CallExpression' && node.expression.callee.type === 'Super') return;
      offer('statement', node, ';');
      return;
    case 'CallExpression':
    case 'NewExpression':
      offerSwapped(node, textOf, offer);
      return;
    case 'Literal':
      if (parent?.type === 'Property' && parent.key === node) return;
      for (const other of neighboursOf(textOf(node), node.value, exactMax(around))) {
        offer('constant', node, other);
      }
      return;
    case 'BlockStatement':
      if (isBodyWithoutResult(node, parent)) offerEarlyReturn(node.body, offer);
      return;
    case 'MemberExpression':
      if (node.object.type !== 'Identifier' || node.object.name !== 'Math') return;
      if (textOf(node.property) === 'min') offer('min-max', node.property, 'max');
      if (textOf(node.property) === 'max') offer('min-max', node.property, 'min');
      return;
    case 'BreakStatement':
    case 'ContinueStatement':
      offer('jump', node, ';');
      return;
    case 'AwaitExpression':
      offer('await', node, textOf(node.argument));
      return;
    case 'UpdateExpression':
      // Reversing a loop's update only makes it hang. Update statements are deleted by another operator.
      if (parent?.type === 'ForStatement' || parent?.type === 'ExpressionStatement') return;
      offer('update', node, textOf(node.argument));
      return;
  }
}

/** Offers a mutation that negates the condition. It skips comparisons, which another mutation operator negates. */
function offerNegated(test: Expression, textOf: (node: Expression) => string, offer: Offer): void {
  if (test.type === 'BinaryExpression' && test.operator in COMPARISONS) return;
  if (test.type === 'UnaryExpression' && test.operator === '!')
    offer('condition', test, textOf(test.argument));
  else offer('condition', test, `!(${textOf(test)})`);
}

function offerSwapped(
  node: CallExpression | NewExpression,
  textOf: (node: { start: number; end: number }) => string,
  offer: Offer,
): void {
  if (/^Math\.(min|max)$/.test(textOf(node.callee))) return;
  for (const [at, second] of node.arguments.entries()) {
    const first = node.arguments[at - 1];
    if (first === undefined || first.type === 'SpreadElement' || second.type === 'SpreadElement') continue;
    const between = textOf({ start: first.end, end: second.start });
    const place = { start: first.start, end: second.end };
    offer('arguments', place, `${textOf(second)}${between}${textOf(first)}`);
  }
}

/**
 * The bound below which a number gets off-by-one mutations. It is 0 for constants named `_MS`, since durations are
 * approximate.
 */
function exactMax(around: readonly AnyNode[]): number {
  const declaration = around.find((node) => node.type === 'VariableDeclarator');
  if (declaration?.type !== 'VariableDeclarator' || declaration.id.type !== 'Identifier') return EXACT_MAX;
  const { name } = declaration.id;
  if (name !== name.toUpperCase()) return EXACT_MAX;
  return /_MS(_|$)/.test(name) ? 0 : NAMED_EXACT_MAX;
}

/** The replacements for an integer literal: 0, and its two neighbours if its exact value matters. None is negative. */
function neighboursOf(text: string, value: unknown, exact: number): string[] {
  if (typeof value !== 'bigint' && !Number.isInteger(value)) return [];
  const number = BigInt(value as number | bigint);
  const isExact = number < exact || text.startsWith('0x');
  const near = isExact ? [number + 1n, number - 1n] : [];
  const others = new Set([...near, 0n].filter((other) => other >= 0n && other !== number));
  return [...others].map((other) => (typeof value === 'bigint' ? `${other}n` : `${other}`));
}

/** Offers a mutation that returns before the last two statements. Another operator deletes only the last one. */
function offerEarlyReturn(statements: readonly AnyNode[], offer: Offer): void {
  const steps = statements.filter(
    (statement) => !onlyReports(statement) && statement.type !== 'FunctionDeclaration',
  );
  const start = steps.at(-2)?.start;
  if (start !== undefined && steps.length > 2) offer('early-return', { start, end: start }, 'return; ');
}

function isBodyWithoutResult(block: BlockStatement, parent: AnyNode | undefined): boolean {
  if (!isFunction(parent)) return false;
  let hasResult = false;
  walk(block, (node) => {
    if (node.type === 'ReturnStatement' && node.argument != null) hasResult = true;
    return !isFunction(node);
  });
  return !hasResult;
}

function isFunction(node: AnyNode | undefined): boolean {
  return (
    node?.type === 'FunctionDeclaration' ||
    node?.type === 'FunctionExpression' ||
    node?.type === 'ArrowFunctionExpression'
  );
}
