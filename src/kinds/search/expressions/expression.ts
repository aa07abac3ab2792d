/**
 * The expressions of APPLY and FILTER, such as `@price * 2 > 10 && exists(@name)`. A missing field is null. Arithmetic on null gives
 * null, and null is neither less nor greater than anything.
 */

import { compareBytes, utf8 } from '../../../codec/bytes.ts';
import { power } from '../../json/power.ts';
import { bytesIn, compareValues, isList, numberIn, sizeOfValue, type Value } from '../values.ts';
import { leftOut, refuse } from '../words.ts';
import { FUNCTIONS, UNPINNED } from './functions.ts';

type Columns = ReadonlyMap<string | undefined, Value>;
type Evaluate = (columns: Columns) => Value;

export interface Expression {
  /** The fields that it reads. */
  readonly names: readonly string[];
  /** The cost of its last evaluation, in tokens. */
  readonly size: number;
  /** @throws Refused */
  readonly evaluate: Evaluate;
}

const TOKENS_MAX = 8192;
const NESTING_MAX = 128;
/** An evaluation cannot pause. This decides what an index with a FILTER stores, so it must never change. */
const HANDLED_BYTES_MAX = 32 * 1024 * 1024;
const BYTES_PER_TOKEN = 8;
/** `power` computes with long integers, and takes about 50 microseconds. */
const POWER_TOKENS = 1500;
const POWERS_MAX = 128;
const TOKEN =
  /\s*(@(?:[\w\u0080-\uffff]|\\.)+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|\w+|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[=!<>]=|&&|\|\||\S)/isy;
/** From the loosest. */
const LEVELS = [['||'], ['&&'], ['==', '!=', '<', '<=', '>', '>='], ['+', '-'], ['*', '/', '%'], ['^']];

const ARITHMETIC: Readonly<Partial<Record<string, (one: number, other: number) => number>>> = {
  '+': (one, other) => one + other,
  '-': (one, other) => one - other,
  '*': (one, other) => one * other,
  '/': (one, other) => one / other,
  '%': (one, other) => one % other,
  '^': power,
};

export function isTrue(value: Value): boolean {
  return typeof value === 'number' ? value !== 0 : value !== null && value.length > 0;
}

/** @param use `stored`: it decides which documents an index has. @throws Refused */
export function parseExpression(text: string, use: 'stored' | 'asked'): Expression {
  const parser = new ExpressionParser(text, use);
  const evaluate = parser.whole();
  const powers = parser.tokens.filter((token) => /^(\^|exp)$/i.test(token)).length;
  if (powers > POWERS_MAX) refuse(`an expression has at most ${POWERS_MAX} powers`);
  const tokens = parser.tokens.length + powers * POWER_TOKENS;
  return {
    names: [...parser.names],
    get size() {
      return tokens + parser.handledBytes / BYTES_PER_TOKEN;
    },
    evaluate(columns) {
      parser.handledBytes = 0;
      return evaluate(columns);
    },
  };
}

class ExpressionParser {
  readonly names = new Set<string>();
  readonly tokens: string[] = [];
  /** The size of the columns that the current evaluation has read, and of its functions' results. */
  handledBytes = 0;
  readonly #use: 'stored' | 'asked';
  #at = 0;
  #nesting = 0;

  constructor(text: string, use: 'stored' | 'asked') {
    this.#use = use;
    TOKEN.lastIndex = 0;
    for (let match = TOKEN.exec(text); match !== null; match = TOKEN.exec(text)) {
      if (this.tokens.push(match[1]) > TOKENS_MAX) refuse(`an expression has at most ${TOKENS_MAX} tokens`);
      if (/^["']$/.test(match[1])) refuse('Syntax error in expression: a string has no end');
    }
  }

  whole(): Evaluate {
    const evaluate = this.#level(0);
    if (this.#at < this.tokens.length) this.#unexpected();
    return evaluate;
  }

  #level(level: number): Evaluate {
    if (level === LEVELS.length) return this.#unary();
    const first = this.#level(level + 1);
    const rest: [operator: string, operand: Evaluate][] = [];
    while (LEVELS[level].includes(this.tokens[this.#at]))
      rest.push([this.tokens[this.#at++], this.#level(level + 1)]);
    if (rest.length === 0) return first;
    return (columns) => {
      let value = first(columns);
      for (const [operator, operand] of rest) {
        if (operator === '||') value = Number(isTrue(value) || isTrue(operand(columns)));
        else if (operator === '&&') value = Number(isTrue(value) && isTrue(operand(columns)));
        else value = operate(operator, value, operand(columns));
      }
      return value;
    };
  }

  #unary(): Evaluate {
    if (++this.#nesting > NESTING_MAX) refuse(`an expression is nested at most ${NESTING_MAX} deep`);
    const evaluate = this.#operand();
    this.#nesting--;
    return evaluate;
  }

  #operand(): Evaluate {
    const token = this.tokens.at(this.#at) ?? this.#unexpected();
    if (!/^([-+!("'\w]|[@.].)/s.test(token)) this.#unexpected();
    this.#at++;
    if (token === '!' || token === '-' || token === '+') {
      const operand = this.#unary();
      return (columns) =>
        token === '!' ? Number(!isTrue(operand(columns))) : operate(token, 0, operand(columns));
    }
    if (token === '(') {
      const inner = this.#level(0);
      this.#expect(')');
      return inner;
    }
    if (token[0] === '@') {
      const name = token.slice(1).replace(/\\(.)/gs, '$1');
      this.names.add(name);
      return (columns) => this.#handled(columns.get(name) ?? null);
    }
    if (this.tokens[this.#at] === '(') return this.#call(token.toLowerCase());
    const value = literalOf(token);
    return () => value;
  }

  #call(name: string): Evaluate {
    const args: Evaluate[] = [];
    this.#expect('(');
    while (this.tokens[this.#at] !== ')') {
      if (args.length > 0) this.#expect(',');
      args.push(this.#level(0));
    }
    this.#at++;
    if (name === 'case' && args.length === 3)
      return (columns) => args[isTrue(args[0](columns)) ? 1 : 2](columns);
    const builtin = Object.hasOwn(FUNCTIONS, name) ? FUNCTIONS[name] : undefined;
    if (builtin === undefined)
      return leftOut(`the function '${name.slice(0, 64)}' with ${args.length} arguments`);
    if (this.#use === 'stored' && UNPINNED.includes(name))
      leftOut(`the function '${name}' in the FILTER of an index`);
    const [least, most] = builtin.args;
    if (args.length < least || args.length > most)
      refuse(`Function '${name}' expects ${least} to ${most} arguments, but got ${args.length}`);
    return (columns) => this.#handled(builtin.call(args.map((arg) => arg(columns))));
  }

  #handled(value: Value): Value {
    this.handledBytes += sizeOfValue(value);
    if (this.handledBytes > HANDLED_BYTES_MAX)
      refuse(`an expression handles at most ${HANDLED_BYTES_MAX} bytes for one row`);
    return value;
  }

  #expect(token: string): void {
    if (this.tokens[this.#at] !== token) this.#unexpected();
    this.#at++;
  }

  #unexpected(): never {
    const token = this.tokens.at(this.#at);
    return refuse(
      `Syntax error in expression ${token === undefined ? 'at its end' : `near '${token.slice(0, 64)}'`}`,
    );
  }
}

function literalOf(token: string): Value {
  if (/^["']/.test(token)) return utf8(token.slice(1, -1).replace(/\\([^\w])/gs, '$1'));
  if (token.toUpperCase() === 'NULL') return null;
  const value = numberIn(utf8(token));
  return Number.isNaN(value) ? refuse(`Unknown symbol '${token.slice(0, 64)}'`) : value;
}

function operate(operator: string, one: Value, other: Value): Value {
  const compute = ARITHMETIC[operator];
  if (compute !== undefined) {
    if (one === null || other === null) return null;
    const [left, right] = [numberIn(one), numberIn(other)];
    if ((Number.isNaN(left) && typeof one !== 'number') || (Number.isNaN(right) && typeof other !== 'number'))
      refuse(`Invalid numeric value for '${operator}'`);
    return compute(left, right);
  }
  const order = orderOf(one, other);
  if (operator === '==' || operator === '!=') return Number((order === 0) === (operator === '=='));
  if (one === null || other === null) return 0;
  return Number(order === 0 ? operator.length === 2 : operator[0] === '<' ? order < 0 : order > 0);
}

/** A number and a string compare as numbers if the string spells one, and otherwise as strings. */
function orderOf(one: Value, other: Value): number {
  if (one === null || other === null || isList(one) || isList(other) || typeof one === typeof other)
    return compareValues(one, other);
  const [left, right] = [numberIn(one), numberIn(other)];
  return Number.isNaN(left) || Number.isNaN(right)
    ? compareBytes(bytesIn(one), bytesIn(other))
    : compareValues(left, right);
}
