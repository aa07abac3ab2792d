/**
 * The expressions of APPLY and FILTER, such as `@price * 2 > 10 && exists(@name)`. A missing field is null. Arithmetic on null gives
 * null, and null is neither less nor greater than anything.
 *
 * An expression is compiled to the instructions of a stack machine, so that its evaluation can pause between them.
 */

import { compareBytes, utf8 } from '../../../codec/bytes.ts';
import { finish, type Work } from '../../../kv/work.ts';
import { power } from '../../json/power.ts';
import {
  alike,
  bytesIn,
  compareValues,
  firstIn,
  isList,
  numberIn,
  sizeOfValue,
  type Value,
} from '../values.ts';
import { leftOut, refuse } from '../words.ts';
import { FUNCTIONS, UNPINNED } from './functions.ts';
import { checkedCall } from './typed_calls.ts';

type Columns = ReadonlyMap<string | undefined, Value>;

/**
 * `asked` is for APPLY and FILTER. The others decide which documents an index has, so their results and limits must never change.
 * In `strict`, a comparison with null is false, and `!` of null is null. In `stored`, `!` binds tightest, and `^` groups from the left.
 */
export type Use = 'stored' | 'strict' | 'asked';

export interface Expression {
  /** The fields that it reads. */
  readonly names: readonly string[];
  readonly tokens: number;
  /** @throws Refused */
  run(columns: Columns): Work<Value>;
  /** Like `run`, without a pause. */
  evaluate(columns: Columns): Value;
}

interface Machine {
  readonly columns: Columns;
  readonly stack: Value[];
  /** The next instruction. */
  at: number;
  /** The size of the columns that it has read, and of its functions' results. */
  handledBytes: number;
  /** In microseconds, since the last pause. */
  cost: number;
}

type Instruction = (machine: Machine) => void;

/** `matched_terms` reads it. An aggregation loads it like a field, and does not show it. */
export const TERMS_COLUMN = '__matched_terms';
export const TERMS_MAX = 100;

const TOKENS_MAX = 8192;
const NESTING_MAX = 128;
const HANDLED_BYTES_MAX = 32 * 1024 * 1024;
/** In microseconds. `power` computes with long integers. */
const COSTS = { instruction: 0.05, byte: 0.004, power: 45, reported: 256 };
const POWERS_MAX = 128;
const TOKEN =
  /\s*(@(?:[\w\u0080-\uffff]|\\.)+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|\w+|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[=!<>]=|&&|\|\||\S)/isy;
/** From the loosest. */
const LEVELS = [['||'], ['&&'], ['==', '!=', '<', '<=', '>', '>='], ['+', '-'], ['*', '/', '%'], ['^']];

const COMPARISON_LEVEL = 2;

const ARITHMETIC: Readonly<Partial<Record<string, (one: number, other: number) => number>>> = {
  '+': (one, other) => one + other,
  '-': (one, other) => one - other,
  '*': (one, other) => one * other,
  '/': (one, other) => one / other,
  '%': (one, other) => one % other,
  '^': power,
};

export function isTrue(given: Value): boolean {
  const value = firstIn(given);
  return typeof value === 'number' ? value !== 0 : value !== null && value.length > 0;
}

/** @throws Refused */
export function parseExpression(text: string, use: Use): Expression {
  const parser = new ExpressionParser(text, use);
  const program = parser.whole();
  if (parser.tokens.filter((token) => /^(\^|exp)$/i.test(token)).length > POWERS_MAX)
    refuse(`an expression has at most ${POWERS_MAX} powers`);
  return {
    names: [...parser.names],
    tokens: parser.tokens.length,
    run: (columns) => run(program, columns),
    evaluate: (columns) => finish(run(program, columns)),
  };
}

function* run(program: readonly Instruction[], columns: Columns): Work<Value> {
  const machine: Machine = { columns, stack: [], at: 0, handledBytes: 0, cost: 0 };
  while (machine.at < program.length) {
    program[machine.at++](machine);
    machine.cost += COSTS.instruction;
    if (machine.cost < COSTS.reported && machine.at < program.length) continue;
    yield machine.cost;
    machine.cost = 0;
  }
  return pop(machine);
}

function pop({ stack }: Machine): Value {
  return stack.pop() ?? null;
}

function pushHandled(machine: Machine, value: Value): void {
  const bytes = sizeOfValue(value);
  machine.handledBytes += bytes;
  machine.cost += COSTS.byte * bytes;
  if (machine.handledBytes > HANDLED_BYTES_MAX)
    refuse(`an expression handles at most ${HANDLED_BYTES_MAX} bytes for one row`);
  machine.stack.push(value);
}

class ExpressionParser {
  readonly names = new Set<string>();
  readonly tokens: string[] = [];
  readonly #offsets: number[] = [];
  readonly #program: Instruction[] = [];
  readonly #use: Use;
  #at = 0;
  #nesting = 0;

  constructor(text: string, use: Use) {
    this.#use = use;
    TOKEN.lastIndex = 0;
    for (let match = TOKEN.exec(text); match !== null; match = TOKEN.exec(text)) {
      if (this.tokens.push(match[1]) > TOKENS_MAX) refuse(`an expression has at most ${TOKENS_MAX} tokens`);
      const offset = TOKEN.lastIndex - match[1].length;
      this.#offsets.push(offset);
      if (/^["']$/.test(match[1])) refuse(`Syntax error at offset ${offset}: a string has no end`);
    }
    this.#offsets.push(text.length);
  }

  whole(): readonly Instruction[] {
    this.#level(0);
    if (this.#at < this.tokens.length) this.#unexpected();
    return this.#program;
  }

  #level(level: number): void {
    if (level === LEVELS.length) {
      this.#unary();
      return;
    }
    this.#level(level + 1);
    let powers = 0;
    while (LEVELS[level].includes(this.tokens[this.#at])) {
      const operator = this.tokens[this.#at++];
      if (operator === '||' || operator === '&&') this.#logical(operator, level);
      else {
        this.#level(level + 1);
        if (operator === '^' && this.#use !== 'stored') powers++;
        else this.#operator(operator);
      }
    }
    for (; powers > 0; powers--) this.#operator('^');
  }

  /** The right side is skipped if the left one decides. */
  #logical(operator: '||' | '&&', level: number): void {
    const deciding = operator === '||';
    const land = this.#jump((machine) => {
      const decides = isTrue(pop(machine)) === deciding;
      if (decides) machine.stack.push(Number(deciding));
      return decides;
    });
    this.#level(level + 1);
    this.#program.push((machine) => machine.stack.push(Number(isTrue(pop(machine)))));
    land();
  }

  /** Adds a jump. The returned function makes the next instruction its target. */
  #jump(isTaken: (machine: Machine) => boolean): () => void {
    let target = 0;
    this.#program.push((machine) => {
      if (isTaken(machine)) machine.at = target;
    });
    return () => {
      target = this.#program.length;
    };
  }

  #operator(operator: string): void {
    const isStrict = this.#use === 'strict' && ARITHMETIC[operator] === undefined;
    this.#program.push((machine) => {
      const other = firstIn(pop(machine));
      const one = firstIn(pop(machine));
      if (operator === '^') machine.cost += COSTS.power;
      const edge = operator === '^' && this.#use === 'asked' ? powerAtEdge(one, other) : null;
      machine.stack.push(
        edge ?? (isStrict && !areComparable(operator, one, other) ? 0 : operate(operator, one, other)),
      );
    });
  }

  #unary(): void {
    if (++this.#nesting > NESTING_MAX) refuse(`an expression is nested at most ${NESTING_MAX} deep`);
    this.#operand();
    this.#nesting--;
  }

  #operand(): void {
    const token = this.tokens.at(this.#at) ?? this.#unexpected();
    if (!/^([-+!("'\w]|[@.].)/s.test(token)) this.#unexpected();
    this.#at++;
    if (token === '!') this.#negation();
    else if (token === '-' || token === '+') {
      this.#literal(0);
      this.#unary();
      this.#operator(token);
    } else if (token === '(') {
      this.#level(0);
      this.#expect(')');
    } else if (token[0] === '@') {
      const name = token.slice(1).replace(/\\(.)/gs, '$1');
      this.names.add(name);
      this.#program.push((machine) => pushHandled(machine, machine.columns.get(name) ?? null));
    } else if (this.tokens[this.#at] === '(') this.#call(token.toLowerCase());
    else this.#literal(literalOf(token) ?? (token.toUpperCase() === 'NULL' ? null : this.#unknown(token)));
  }

  #negation(): void {
    const keepsNull = this.#use === 'strict';
    if (this.#use === 'stored') this.#unary();
    else this.#level(COMPARISON_LEVEL);
    this.#program.push((machine) => {
      const value = pop(machine);
      machine.stack.push(keepsNull && value === null ? null : Number(!isTrue(value)));
    });
  }

  #literal(value: Value): void {
    const cost = COSTS.byte * sizeOfValue(value);
    this.#program.push((machine) => {
      machine.cost += cost;
      machine.stack.push(value);
    });
  }

  #call(name: string): void {
    let count = 0;
    let land = (): void => {};
    this.#expect('(');
    for (; this.tokens[this.#at] !== ')'; count++) {
      if (count > 0) this.#expect(',');
      // `case` evaluates only one of its branches.
      if (name === 'case' && count > 0) {
        const landBefore = land;
        land = this.#jump(count === 1 ? (machine) => !isTrue(pop(machine)) : () => true);
        landBefore();
      }
      this.#level(0);
    }
    this.#at++;
    land();
    if (name === 'matched_terms' && this.#use === 'asked') {
      this.#matchedTerms(count);
      return;
    }
    const builtin = Object.hasOwn(FUNCTIONS, name) ? FUNCTIONS[name] : undefined;
    const [least, most] =
      builtin?.args ?? (name === 'case' ? [3, 3] : refuse(`Unknown function name '${name.slice(0, 64)}'`));
    if (this.#use !== 'asked' && UNPINNED.includes(name))
      leftOut(`the function '${name}' in the FILTER of an index`);
    if (count < least || count > most) {
      const expected = least === most ? least : `between ${least} and ${most}`;
      refuse(`Function '${name}' expects ${expected} arguments, but got ${count}`);
    }
    if (builtin === undefined) return;
    const call = this.#use === 'asked' ? checkedCall(name, builtin) : builtin.call;
    this.#program.push((machine) => {
      if (name === 'exp') machine.cost += COSTS.power;
      pushHandled(machine, call(machine.stack.splice(machine.stack.length - count)));
    });
  }

  /** As in Redis, an argument that is no fitting count is ignored. */
  #matchedTerms(count: number): void {
    if (count > 1) refuse(`Function 'matched_terms' expects between 0 and 1 arguments, but got ${count}`);
    this.names.add(TERMS_COLUMN);
    this.#program.push((machine) => {
      const most = count === 0 ? TERMS_MAX : numberIn(firstIn(pop(machine)));
      const terms = machine.columns.get(TERMS_COLUMN) ?? null;
      pushHandled(machine, isList(terms) && most >= 1 ? terms.slice(0, most) : terms);
    });
  }

  #expect(token: string): void {
    if (this.tokens[this.#at] !== token) this.#unexpected();
    this.#at++;
  }

  #unexpected(): never {
    const token = this.tokens.at(this.#at) ?? this.tokens.at(-1) ?? '';
    return refuse(`Syntax error at offset ${this.#offsets[this.#at]} near '${token.slice(0, 64)}'`);
  }

  #unknown(token: string): never {
    const shown = token.slice(0, 64);
    if (this.tokens.length === 1) refuse(`SEARCH_EXPR Unknown symbol '${shown}'`);
    return refuse(
      `Syntax error at offset ${this.#offsets[this.#at - 1]} near '${shown}': Unknown symbol '${shown}'`,
    );
  }
}

/** Null unless it is a string or a number. */
function literalOf(token: string): Value {
  if (/^["']/.test(token)) return utf8(token.slice(1, -1).replace(/\\([^\w])/gs, '$1'));
  const value = numberIn(utf8(token));
  return Number.isNaN(value) ? null : value;
}

/** The power of 0 or an infinity, for which `power` gives NaN and Redis does not. Null for other bases. */
function powerAtEdge(one: Value, other: Value): number | null {
  const [base, exponent] = [numberIn(one), numberIn(other)];
  const isEdge = base === 0 || Math.abs(base) === Number.POSITIVE_INFINITY;
  return isEdge && !Number.isNaN(exponent) ? base ** exponent : null;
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
  const order = orderOf(...alike(one, other));
  if (operator === '==' || operator === '!=') return Number((order === 0) === (operator === '=='));
  if (one === null || other === null) return 0;
  return Number(order === 0 ? operator.length === 2 : operator[0] === '<' ? order < 0 : order > 0);
}

/** Null compares with nothing, and a number is neither less nor greater than a string that spells none. */
function areComparable(operator: string, one: Value, other: Value): boolean {
  if (one === null || other === null) return false;
  if (operator === '==' || operator === '!=' || (typeof one !== 'number' && typeof other !== 'number'))
    return true;
  return !Number.isNaN(numberIn(one)) && !Number.isNaN(numberIn(other));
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
