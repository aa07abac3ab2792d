/** Reads and validates the fields of an operation in a history file. */
import { EnvelopeError } from '../../src/base/errors.ts';
import { canonical, cutShort } from './canonical.ts';
import { LongNumber, nearestDouble, numberOf } from './long_number.ts';

/** Where a record is that does not start its line, as in a list on one line. Both count from 1. */
export interface Place {
  readonly line: number;
  readonly record: number;
}

function describePlace(place: number | Place): string {
  return typeof place === 'number' ? `line ${place}` : `line ${place.line}, record ${place.record}`;
}

/** The file is not a valid history. The message names the line, and the field if one is at fault. */
export class HistoryFileError extends EnvelopeError {
  /** Counted from 1. */
  readonly line: number;
  /** A path such as `op.key`, or empty if the whole line is at fault. */
  readonly field: string;

  constructor(place: number | Place, field: string, problem: string) {
    super('HISTORY', `${describePlace(place)}: ${field === '' ? problem : `${field} ${problem}`}`);
    this.line = typeof place === 'number' ? place : place.line;
    this.field = field;
  }
}

/** The most characters of a value that a message shows. */
const CHARACTERS_SHOWN_MAX = 60;
/** Limits for times, keys and values. They keep the cost of exact arithmetic and of recursion small. */
const DIGITS_MAX = 1000;
const DEPTH_MAX = 200;

/** A value in a record of a history file, with its path for error messages. */
export class HistoryField {
  readonly #place: number | Place;
  readonly #name: string;
  readonly #value: unknown;

  constructor(place: number | Place, name: string, value: unknown) {
    this.#place = place;
    this.#name = name;
    this.#value = value;
  }

  /** Such as `line 7`. */
  get where(): string {
    return describePlace(this.#place);
  }

  get isNull(): boolean {
    return this.#value === null;
  }

  get isList(): boolean {
    return Array.isArray(this.#value);
  }

  fail(problem: string): never {
    throw new HistoryFileError(this.#place, this.#name, problem);
  }

  /** Like `fail`, but the message also shows the value. */
  refuse(problem: string): never {
    return this.fail(`${problem}: ${cutShort(jsonOf(this.#value), CHARACTERS_SHOWN_MAX)}`);
  }

  /** @throws HistoryFileError when it is missing. */
  get(name: string): HistoryField {
    const field = this.#find(name);
    if (field.#value === undefined) field.fail('is missing');
    return field;
  }

  /** Returns null if the field is missing or null. */
  optional(name: string): HistoryField | null {
    const field = this.#find(name);
    return field.#value === undefined || field.#value === null ? null : field;
  }

  /** A missing field counts as null. */
  orNull(name: string): HistoryField {
    const field = this.#find(name);
    return field.#value === undefined ? new HistoryField(this.#place, field.#name, null) : field;
  }

  has(name: string): boolean {
    return this.#find(name).#value !== undefined;
  }

  text(): string {
    return typeof this.#value === 'string' ? this.#value : this.refuse('is not a string');
  }

  /** A key or value for the built-in model, which holds strings. Anything else stands for its JSON text. */
  stored(): string {
    if (typeof this.#value === 'string') return this.#value;
    const data = this.data();
    if (data === null) this.fail('is null');
    return typeof data === 'object' ? canonical(data) : String(data);
  }

  storedOrNull(): string | null {
    return this.#value === null ? null : this.stored();
  }

  /** Any value. Integers beyond +-(2^53 - 1) become bigints, and other numbers doubles. */
  data(): unknown {
    return this.#dataOf(this.#value, 0);
  }

  /** A whole number, perhaps in quotes, or else a name. */
  process(): number | string {
    const value = this.#value;
    if (value instanceof LongNumber && /^-?\d+$/.test(value.text)) return value.text;
    const word = this.#word();
    if (word === null || word === '') {
      return Number.isSafeInteger(nearestDouble(this.#number()))
        ? this.integer()
        : this.refuse('is neither a whole number nor a name');
    }
    return /^-?\d+(\.0+)?$/.test(word) && Number.isSafeInteger(Number(word)) ? this.integer() : this.text();
  }

  flag(): boolean {
    if (typeof this.#value === 'boolean') return this.#value;
    const word = this.#word();
    return word === 'true' || word === 'false' ? word === 'true' : this.refuse('is neither true nor false');
  }

  integer(): number {
    const number = nearestDouble(this.#number());
    return Number.isSafeInteger(number) ? number : this.refuse('is not a whole number within +-(2^53 - 1)');
  }

  count(): number {
    const count = this.integer();
    return count >= 0 ? count : this.refuse('is negative');
  }

  time(): number | LongNumber {
    const number = this.#number();
    const isExtreme =
      number instanceof LongNumber && (number.text.length > DIGITS_MAX || /e[-+]?\d{4}/i.test(number.text));
    if (isExtreme || Math.abs(nearestDouble(number)) === Number.POSITIVE_INFINITY)
      this.refuse('has too many digits');
    return Number.isNaN(number) ? this.refuse('is not a number') : number;
  }

  timeOrNull(): number | LongNumber | null {
    return this.#value === null ? null : this.time();
  }

  oneOf<const T extends string>(names: readonly T[]): T {
    const word = this.#word();
    return names.find((name) => name === word) ?? this.refuse(`is not one of ${names.join(', ')}`);
  }

  list<T>(parse: (element: HistoryField) => T): T[] {
    if (!Array.isArray(this.#value)) return this.refuse('is not a list');
    return this.#value.map((element: unknown, at) =>
      parse(new HistoryField(this.#place, `${this.#name}[${at}]`, element)),
    );
  }

  /** The elements of a list of two, or null for any other value. */
  pair(): HistoryField[] | null {
    return Array.isArray(this.#value) && this.#value.length === 2 ? this.list((one) => one) : null;
  }

  #dataOf(value: unknown, depth: number): unknown {
    if (typeof value !== 'object' || value === null) return value;
    if (value instanceof LongNumber) {
      if (value.text.length > DIGITS_MAX) this.fail(`has a number of more than ${DIGITS_MAX} digits`);
      return /^-?\d+$/.test(value.text) ? BigInt(value.text) : nearestDouble(value);
    }
    if (depth === DEPTH_MAX) this.fail(`is nested more than ${DEPTH_MAX} deep`);
    const inner = (one: unknown): unknown => this.#dataOf(one, depth + 1);
    if (Array.isArray(value)) return value.map(inner);
    if (value instanceof Set) return new Set(Array.from(value, inner));
    if (value instanceof Map) return new Map(Array.from(value, ([key, one]) => [inner(key), inner(one)]));
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, inner(one)]));
  }

  /** The value as a case-insensitive keyword, or null if it is not a string. */
  #word(): string | null {
    return typeof this.#value === 'string' ? this.#value.trim().toLowerCase() : null;
  }

  /** The value as a number, which may be written as a string. NaN if it is not a number. */
  #number(): number | LongNumber {
    if (typeof this.#value === 'number' || this.#value instanceof LongNumber) return this.#value;
    const text = this.#word() ?? '';
    if (/^-?\d{1,3}\.\d{3}$/.test(text)) {
      this.refuse(`is text that may mean ${text.replace('.', '')} or ${text}`);
    }
    return /^-?\d+(\.\d+)?$/.test(text) ? numberOf(text) : Number.NaN;
  }

  #find(name: string): HistoryField {
    const path = this.#name === '' ? name : `${this.#name}.${name}`;
    const object = this.#value;
    if (
      typeof object !== 'object' ||
      object === null ||
      Array.isArray(object) ||
      object instanceof LongNumber
    )
      return this.refuse('is not an object');
    if (Object.hasOwn(object, name)) return new HistoryField(this.#place, path, Reflect.get(object, name));
    const [other, ...more] = Object.keys(object).filter((one) => one.trim().toLowerCase() === name);
    if (more.length > 0) throw new HistoryFileError(this.#place, path, 'is there twice');
    const value: unknown = other === undefined ? undefined : Reflect.get(object, other);
    return new HistoryField(this.#place, path, value);
  }
}

function jsonOf(value: unknown): string {
  if (value instanceof LongNumber) return value.text;
  if (typeof value === 'number') return String(value);
  try {
    return JSON.stringify(value, (_name, one: unknown) =>
      one instanceof Set || one instanceof Map ? [...one] : one,
    );
  } catch {
    return 'a value that is nested too deep to show';
  }
}
