/** Reads and validates the fields of an operation in a history file. */
import { EnvelopeError } from '../../src/base/errors.ts';

/** The file is not a valid history. The message names the line, and the field if one is at fault. */
export class HistoryFileError extends EnvelopeError {
  /** Counted from 1. */
  readonly line: number;
  /** A path such as `op.key`, or empty if the whole line is at fault. */
  readonly field: string;

  constructor(line: number, field: string, problem: string) {
    super('HISTORY', `line ${line}: ${field === '' ? problem : `${field} ${problem}`}`);
    this.line = line;
    this.field = field;
  }
}

/** The most characters of a value that a message shows. */
const CHARACTERS_SHOWN_MAX = 60;

/** A value in an operation's JSON, with its path for error messages. */
export class HistoryField {
  readonly #line: number;
  readonly #name: string;
  readonly #value: unknown;

  constructor(line: number, name: string, value: unknown) {
    this.#line = line;
    this.#name = name;
    this.#value = value;
  }

  fail(problem: string): never {
    throw new HistoryFileError(this.#line, this.#name, problem);
  }

  /** Like `fail`, but the message also shows the value. */
  #refuse(problem: string): never {
    const json = JSON.stringify(this.#value);
    const shown = json.length > CHARACTERS_SHOWN_MAX ? `${json.slice(0, CHARACTERS_SHOWN_MAX)}...` : json;
    return this.fail(`${problem}: ${shown}`);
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

  text(): string {
    return typeof this.#value === 'string' ? this.#value : this.#refuse('is not a string');
  }

  textOrNull(): string | null {
    return this.#value === null || typeof this.#value === 'string'
      ? this.#value
      : this.#refuse('is neither a string nor null');
  }

  flag(): boolean {
    if (typeof this.#value === 'boolean') return this.#value;
    const word = this.#word();
    return word === 'true' || word === 'false' ? word === 'true' : this.#refuse('is neither true nor false');
  }

  integer(): number {
    const number = this.#number();
    return Number.isSafeInteger(number) ? number : this.#refuse('is not a whole number within +-(2^53 - 1)');
  }

  count(): number {
    const count = this.integer();
    return count >= 0 ? count : this.#refuse('is negative');
  }

  /** Times beyond 2^53 would lose their last digits, and with them their order. */
  time(): number {
    const number = this.#number();
    return Math.abs(number) <= Number.MAX_SAFE_INTEGER
      ? number
      : this.#refuse('is not a number within +-(2^53 - 1)');
  }

  timeOrNull(): number | null {
    return this.#value === null ? null : this.time();
  }

  oneOf<const T extends string>(names: readonly T[]): T {
    const word = this.#word();
    return names.find((name) => name === word) ?? this.#refuse(`is not one of ${names.join(', ')}`);
  }

  list<T>(parse: (element: HistoryField) => T): T[] {
    if (!Array.isArray(this.#value)) return this.#refuse('is not a list');
    return this.#value.map((element: unknown, at) =>
      parse(new HistoryField(this.#line, `${this.#name}[${at}]`, element)),
    );
  }

  /** The value as a case-insensitive keyword, or null if it is not a string. */
  #word(): string | null {
    return typeof this.#value === 'string' ? this.#value.trim().toLowerCase() : null;
  }

  /** The value as a number, which may be written as a string. NaN if it is not a number. */
  #number(): number {
    if (typeof this.#value === 'number') return this.#value;
    const text = this.#word() ?? '';
    if (/^-?\d{1,3}\.\d{3}$/.test(text)) {
      this.#refuse(`is text that may mean ${text.replace('.', '')} or ${text}`);
    }
    return /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
  }

  #find(name: string): HistoryField {
    const path = this.#name === '' ? name : `${this.#name}.${name}`;
    const object = this.#value;
    if (typeof object !== 'object' || object === null || Array.isArray(object))
      return this.#refuse('is not an object');
    if (Object.hasOwn(object, name)) return new HistoryField(this.#line, path, Reflect.get(object, name));
    const [other, ...more] = Object.keys(object).filter((one) => one.trim().toLowerCase() === name);
    if (more.length > 0) throw new HistoryFileError(this.#line, path, 'is there twice');
    const value: unknown = other === undefined ? undefined : Reflect.get(object, other);
    return new HistoryField(this.#line, path, value);
  }
}
