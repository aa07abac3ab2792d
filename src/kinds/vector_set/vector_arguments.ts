/**
 * Reads the arguments of a vector command from left to right. After the first mistake every method returns a harmless value, so a
 * parser reads on and `finish` reports that mistake.
 */
import { equalBytes, fromUtf8, strictUtf8, utf8 } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import type { Request } from '../../kv/requests/request.ts';
import {
  checkKeys,
  checkValue,
  type Invalid,
  invalid,
  parseName,
  printable,
  syntaxError,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { FILTER_LENGTH_MAX } from '../../vector/filter_parser.ts';
import { bytesOf, componentProblem, FLOAT_BYTES, lendFloats } from '../../vector/floats.ts';
import {
  DEFAULT_COUNT,
  DEFAULT_EFFORT,
  DIMENSIONS_MAX,
  EFFORT_MAX,
  LINKS_MAX,
  LINKS_MIN,
  METRICS,
} from '../../vector/spec.ts';
import { parseComponent } from './components.ts';
import type { RecallTerms, SearchTerms, Settings } from './requests.ts';

type Writable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };
type OptionValue = string | number | Uint8Array;

export const ANY = Number.POSITIVE_INFINITY;
const EMPTY = new Uint8Array(0);
const OPEN_BRACKET = 0x5b;
const QUANTIZATIONS = [
  ['NOQUANT', 'none'],
  ['Q8', 'int8'],
  ['BIN', 'binary'],
  ['PQ', 'pq'],
] as const;

export class VectorArguments {
  /** Filled by `takeSetting`. */
  readonly settings: Writable<Settings> = {};
  /** Filled by `takeSearchOption`. */
  readonly search: Writable<SearchTerms> = {
    count: DEFAULT_COUNT,
    effort: DEFAULT_EFFORT,
    method: 'index',
    filter: null,
    filterEffort: 0,
  };
  readonly #args: readonly Uint8Array[];
  readonly context: CommandContext;
  readonly #verb: string;
  /** The values of the options so far. */
  #given: Map<string, OptionValue> | null = null;
  #at = 0;
  #mistake: Invalid | null = null;

  constructor(args: readonly Uint8Array[], context: CommandContext, verb: string) {
    this.#args = args;
    this.context = context;
    this.#verb = verb;
  }

  get hasMore(): boolean {
    return this.#mistake === null && this.#at < this.#args.length;
  }

  /** A word that is left over is a syntax error. */
  finish(request: Request): ClientCommand {
    if (this.hasMore) this.refuseNext();
    return this.#mistake ?? ask(request);
  }

  refuse(message: string): void {
    this.#mistake ??= invalid(message);
  }

  refuseNext(): void {
    this.#mistake ??= syntaxError(this.#verb, this.#args[this.#at]);
  }

  /** Takes the next word if it is this one, in any case. */
  take(option: string): boolean {
    const next = this.#args[this.#at];
    if (!this.hasMore || next.length !== option.length || printable(next).toUpperCase() !== option)
      return false;
    this.#at++;
    return true;
  }

  /** Returns the value of an option. It may be repeated, but not with another value. */
  option<Value extends OptionValue>(name: string, value: Value): Value {
    this.#given ??= new Map();
    const earlier = this.#given.get(name) ?? value;
    const isSame =
      typeof earlier === 'object' && typeof value === 'object'
        ? equalBytes(earlier, value)
        : earlier === value;
    if (!isSame) this.refuse(`contradictory options: ${name} is given twice, with different values`);
    this.#given.set(name, value);
    return value;
  }

  integerOption(name: string, min: number, max: number): number {
    return this.option(name, this.integer(name, min, max));
  }

  /** `[RECALL [EF n]]` */
  recallTerms(): RecallTerms {
    if (!this.take('RECALL')) return {};
    return { recallEffort: this.take('EF') ? this.integer('EF', 1, EFFORT_MAX) : DEFAULT_EFFORT };
  }

  word(): Uint8Array {
    if (this.hasMore) return this.#args[this.#at++];
    this.refuseNext();
    return EMPTY;
  }

  /** A key, or the name of an element. */
  key(word = this.word()): Uint8Array {
    this.#mistake ??= checkKeys([word], this.context);
    return word;
  }

  /** The connection's bucket. */
  get bucket(): string {
    return this.context.bucket;
  }

  set(): { bucket: string; key: Uint8Array } {
    return { bucket: this.bucket, key: this.key() };
  }

  value(): Uint8Array {
    const word = this.word();
    this.#mistake ??= checkValue(word, this.context);
    return word;
  }

  name(kind: 'bucket' | 'index'): string {
    const name = parseName(kind, this.word());
    if (typeof name === 'string') return name;
    this.#mistake ??= name;
    return '';
  }

  text(what: string, bytesMax: number): string {
    const word = this.word();
    const text = word.length <= bytesMax ? strictUtf8(word) : null;
    if (text === null) this.refuse(`invalid ${what}: it must be at most ${bytesMax} bytes of UTF-8`);
    return text ?? '';
  }

  /** Takes a 64-bit integer between the bounds, and clamps it to JavaScript's safe integers. */
  integer(what: string, min: number, max: number): number {
    const word = this.word();
    const number = Number(parseInteger(word) ?? Number.NaN);
    if (number >= min && number <= max)
      return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, number));
    const bounds = min === -ANY ? '' : ` from ${min} ${max === ANY ? 'on' : `to ${max}`}`;
    this.refuse(`invalid ${what}: '${printable(word)}' is not a whole number${bounds}`);
    return 0;
  }

  /** `FP32 blob` or `VALUES n x...` */
  vector(): Uint8Array {
    if (this.take('FP32')) return this.#checked(this.word());
    if (!this.take('VALUES')) this.refuseNext();
    const count = this.integer('vector specification', 1, DIMENSIONS_MAX);
    if (this.#at + count > this.#args.length)
      this.refuse(`invalid vector specification: fewer than ${count} numbers follow VALUES`);
    return this.#numbers(count);
  }

  /** Reads a vector in any form: `FP32 blob`, `VALUES n x...`, a JSON array, or bare numbers. */
  anyVector(): Uint8Array {
    const args = this.#args;
    if (args[this.#at]?.[0] === OPEN_BRACKET) return this.#jsonArray(fromUtf8(this.word()).trimEnd());
    let end = this.#at;
    while (end < args.length && !Number.isNaN(parseComponent(args[end]))) end++;
    return end === this.#at ? this.vector() : this.#numbers(end - this.#at);
  }

  /** `NOQUANT`, `Q8`, `BIN`, `PQ`, `METRIC m`, `M n` or `EF n`; anything else is a mistake. */
  takeSetting(): void {
    const { settings } = this;
    const quantization = QUANTIZATIONS.find(([option]) => this.take(option));
    if (quantization !== undefined) settings.quantization = this.option('the quantization', quantization[1]);
    else if (this.take('M')) settings.links = this.integerOption('M', LINKS_MIN, LINKS_MAX);
    else if (this.take('EF')) settings.buildEffort = this.integerOption('EF', 1, EFFORT_MAX);
    else if (this.take('METRIC')) {
      settings.metric = METRICS.find((metric) => this.take(metric.toUpperCase()));
      if (settings.metric === undefined)
        this.refuse(`invalid METRIC: it must be one of ${METRICS.join(', ')}`);
      else this.option('METRIC', settings.metric);
    } else this.refuseNext();
  }

  /** `EF n`, `FILTER e`, `FILTER-EF n` or `TRUTH`; anything else is a mistake. */
  takeSearchOption(): void {
    const { search } = this;
    if (this.take('EF')) search.effort = this.integerOption('EF', 1, EFFORT_MAX);
    else if (this.take('FILTER'))
      search.filter = this.option('FILTER', this.text('FILTER', FILTER_LENGTH_MAX));
    else if (this.take('FILTER-EF')) search.filterEffort = this.integerOption('FILTER-EF', 0, ANY);
    else if (this.take('TRUTH')) search.method = 'exact';
    else this.refuseNext();
  }

  #numbers(count: number): Uint8Array {
    this.#at += count;
    return this.#parsed(this.#args.slice(this.#at - count, this.#at));
  }

  #jsonArray(text: string): Uint8Array {
    if (!text.endsWith(']')) this.refuse("invalid vector specification: the array has no ']'");
    return this.#parsed(
      text
        .slice(1, -1)
        .split(',', DIMENSIONS_MAX + 1)
        .map((part) => utf8(part.trim())),
    );
  }

  #parsed(words: readonly Uint8Array[]): Uint8Array {
    const vector = new Float32Array(words.length);
    for (let at = 0; at < words.length && this.#mistake === null; at++) {
      vector[at] = parseComponent(words[at]);
      if (Number.isNaN(vector[at]))
        this.refuse(`invalid vector specification: '${printable(words[at])}' is not a number`);
    }
    return this.#checked(bytesOf(vector));
  }

  #checked(vector: Uint8Array): Uint8Array {
    const dimensions = vector.length / FLOAT_BYTES;
    const problem =
      Number.isInteger(dimensions) && dimensions >= 1 && dimensions <= DIMENSIONS_MAX
        ? componentProblem(lendFloats(vector))
        : `a vector has 1 to ${DIMENSIONS_MAX} components of ${FLOAT_BYTES} bytes`;
    if (problem !== null) this.refuse(`invalid vector specification: ${problem}`);
    return vector;
  }
}

/** Turns a function that reads vector arguments into a parser for the command table. */
export function parser(
  read: (args: VectorArguments) => Request,
): (args: readonly Uint8Array[], context: CommandContext, verb: string) => ClientCommand {
  return (words, context, verb) => {
    const args = new VectorArguments(words, context, verb);
    return args.finish(read(args));
  };
}
