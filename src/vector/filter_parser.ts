/**
 * Parses a FILTER expression into postfix steps with Dijkstra's shunting-yard algorithm.
 * The parser alternates between operands and operators, which tells the sign in `-1` from the subtraction in `2-1`.
 * It does not recurse, so neither long chains nor deep nesting use the call stack.
 */
import { EnvelopeError } from '../base/errors.ts';
import { BINARY_OPERATORS, type BinaryOperator, type Scalar, Tuple, type Value } from './filter_values.ts';

/** The longest expression, in UTF-16 code units. Positions in error messages use the same unit. */
export const FILTER_LENGTH_MAX = 1 << 20;
/** Limit on operators plus pairs of parentheses. It bounds the nesting and the work per element. */
export const FILTER_OPERATORS_MAX = 1 << 14;

export type Step =
  | { readonly type: 'literal'; readonly value: Value }
  | { readonly type: 'selector'; readonly path: readonly string[] }
  | OperatorStep;
type OperatorStep = { readonly type: 'not' } | ({ readonly type: 'binary' } & BinaryOperator);

const SPACE = /[ \t-\r]*/y;
const PREFIX = /[(!]|not/y;
const OPERATOR = /\*\*|&&|\|\||[=!<>]=|[-+*/%<>]|and|or|in/y;
const SELECTOR = /\.[\p{Letter}\p{Mark}\p{Number}\p{Join_Control}_.-]*/uy;
const NUMBER = /-?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?/y;
const CONSTANT = /null|true|false/y;
const ESCAPE = /\\(?:u[\da-fA-F]{4}|["'\\/bfnrt])/g;
const EXCERPT_LENGTH = 16;

export class FilterParser {
  readonly #text: string;
  readonly #steps: Step[] = [];
  /** Open parentheses, and operators whose right operand is not complete yet. */
  readonly #pending: (OperatorStep | { readonly type: 'open'; readonly at: number })[] = [];
  #at = 0;
  #operators = 0;

  constructor(text: string) {
    this.#text = text;
  }

  parse(): readonly Step[] {
    if (this.#text.length > FILTER_LENGTH_MAX)
      throw syntaxError(FILTER_LENGTH_MAX, `longer than ${FILTER_LENGTH_MAX} characters`);
    this.#operand();
    while (this.#peek() !== undefined) {
      this.#operator();
      this.#operand();
    }
    this.#emitPending(0);
    const open = this.#pending.pop();
    if (open?.type === 'open') throw syntaxError(open.at, "'(' is not closed");
    return this.#steps;
  }

  /** Reads a value with the negations and parentheses around it. */
  #operand(): void {
    for (let prefix = this.#take(PREFIX); prefix !== ''; prefix = this.#take(PREFIX)) {
      this.#count(prefix);
      this.#pending.push(prefix === '(' ? { type: 'open', at: this.#at - 1 } : { type: 'not' });
    }
    if (this.#peek() === '.') this.#steps.push({ type: 'selector', path: this.#path() });
    else if (this.#skip('[')) this.#steps.push({ type: 'literal', value: this.#tuple() });
    else this.#steps.push({ type: 'literal', value: this.#scalar('a value or a .field') });
    while (this.#skip(')')) {
      this.#emitPending(0);
      if (this.#pending.pop() === undefined) throw syntaxError(this.#at - 1, "')' has no matching '('");
    }
  }

  #operator(): void {
    const symbol = this.#take(OPERATOR);
    const operator = BINARY_OPERATORS.get(symbol);
    if (operator === undefined) throw this.#expected('an operator');
    this.#count(symbol);
    // Only ** groups from the right.
    this.#emitPending(symbol === '**' ? operator.precedence + 1 : operator.precedence);
    this.#pending.push({ type: 'binary', ...operator });
  }

  /** Emits the operators after the last open parenthesis that bind at least this tightly. `not` binds tightest. */
  #emitPending(precedence: number): void {
    for (let top = this.#pending.at(-1); top !== undefined; top = this.#pending.at(-1)) {
      if (top.type === 'open' || (top.type === 'binary' && top.precedence < precedence)) return;
      this.#steps.push(top);
      this.#pending.pop();
    }
  }

  #count(symbol: string): void {
    if (++this.#operators > FILTER_OPERATORS_MAX)
      throw syntaxError(
        this.#at - symbol.length,
        `more than ${FILTER_OPERATORS_MAX} operators and parentheses`,
      );
  }

  #path(): string[] {
    const start = this.#at;
    const selector = this.#take(SELECTOR);
    // `.a-.b` was probably meant as a subtraction. Taken as the field `b` of `a-`, it would silently match nothing.
    if (selector.includes('-.'))
      throw syntaxError(start, "'-' is part of the name: put a space before it to subtract");
    const path = selector.slice(1).split('.');
    if (path.includes(''))
      throw syntaxError(start, "a name of letters, digits, _ and - must follow each '.'");
    return path;
  }

  #tuple(): Tuple {
    const items: Scalar[] = [];
    while (!this.#skip(']')) {
      items.push(this.#scalar("a literal or ']'"));
      if (!this.#skip(',') && this.#peek() !== ']') throw this.#expected("',' or ']'");
    }
    return new Tuple(items);
  }

  #scalar(expected: string): Scalar {
    const first = this.#peek();
    if (first === '"' || first === "'") return this.#string(first);
    const number = this.#take(NUMBER);
    if (number !== '') return Number(number);
    const constant = this.#take(CONSTANT);
    if (constant === '') throw this.#expected(expected);
    return constant === 'null' ? null : Number(constant === 'true');
  }

  /** Decodes \' and the escapes of JSON. Any other backslash stands for itself. */
  #string(quote: string): string {
    const text = this.#text;
    const start = this.#at;
    let end = start + 1;
    while (end < text.length && text[end] !== quote) end += text[end] === '\\' ? 2 : 1;
    if (end >= text.length) throw syntaxError(start, 'the string is not closed');
    this.#at = end + 1;
    return text
      .slice(start + 1, end)
      .replace(ESCAPE, (code) => (code === "\\'" ? "'" : JSON.parse(`"${code}"`)));
  }

  /** Skips white space and returns the next character. */
  #peek(): string | undefined {
    SPACE.lastIndex = this.#at;
    SPACE.test(this.#text);
    this.#at = SPACE.lastIndex;
    return this.#text[this.#at];
  }

  #skip(character: string): boolean {
    const isNext = this.#peek() === character;
    if (isNext) this.#at++;
    return isNext;
  }

  /** Consumes the next token if it matches, and returns '' otherwise. */
  #take(pattern: RegExp): string {
    this.#peek();
    pattern.lastIndex = this.#at;
    const token = pattern.exec(this.#text)?.[0] ?? '';
    this.#at += token.length;
    return token;
  }

  #expected(what: string): EnvelopeError {
    const found = this.#text.slice(this.#at, this.#at + EXCERPT_LENGTH);
    return syntaxError(
      this.#at,
      `expected ${what}, found ${found === '' ? 'the end' : JSON.stringify(found)}`,
    );
  }
}

function syntaxError(at: number, cause: string): EnvelopeError {
  return new EnvelopeError('INVALID', `syntax error in FILTER expression at character ${at + 1}: ${cause}`);
}
