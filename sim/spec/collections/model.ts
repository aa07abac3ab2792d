/**
 * The reference model of Redis' collections, written from Redis' documented behaviour. It shares no code with `src/kinds`.
 *
 * A command is drawn together with its meaning, as a `Step`, so the model parses nothing. A state maps keys to JSON, so a search
 * can keep and compare many states. The model has no clock: a key with an expiry may vanish before any request.
 */
import { type Answer, isRefusal, sameAnswer } from '../answer.ts';

export interface Group {
  lastId: number;
  /** The consumer of each pending id. */
  pending: Record<number, string>;
}

export interface Stream {
  /** See `streams.ts` for the form of an id. */
  entries: [id: number, value: string][];
  lastId: number;
  groups: Record<string, Group>;
}

export interface Values {
  hash: Record<string, string>;
  list: string[];
  set: Record<string, 1>;
  zset: Record<string, number>;
  stream: Stream;
  /** A string, as its bits. */
  bits: number[];
  /** A HyperLogLog, as the elements that it has counted. */
  sketch: Record<string, 1>;
}

export type Kind = keyof Values;

export interface Stored {
  readonly kind: Kind;
  readonly value: Values[Kind];
  expires: boolean;
}

export type State = Readonly<Record<string, string | undefined>>;

/** An error reply. The message is a pattern for its text. */
export class Failure extends Error {}

export interface Step {
  readonly words: readonly string[];
  /** @param seen The real answer, for a command whose answer is random. @throws Failure */
  readonly run: (keys: Keys, seen: Answer | undefined) => Answer;
  /** Puts an answer whose order is unspecified into the model's order. */
  readonly sort?: (answer: Answer) => Answer;
  /** The answers that a random write may have given. Such a step is only sent alone. */
  readonly choices?: (keys: Keys) => Answer[];
  readonly isRead?: boolean;
  readonly isBlocking?: boolean;
}

/** Steps that take effect together, or not at all. */
export interface Request {
  readonly form: 'command' | 'transaction' | 'script' | 'failing script';
  readonly steps: readonly Step[];
}

const EMPTY: { readonly [K in Kind]: () => Values[K] } = {
  hash: () => ({}),
  list: () => [],
  set: () => ({}),
  zset: () => ({}),
  stream: () => ({ entries: [], lastId: 0, groups: {} }),
  bits: () => [],
  sketch: () => ({}),
};

/** A state, opened for one request. Steps change its values in place. */
export class Keys {
  readonly #before: State;
  readonly #opened = new Map<string, Stored | null>();

  constructor(before: State) {
    this.#before = before;
  }

  stored(key: string): Stored | null {
    if (!this.#opened.has(key)) this.#opened.set(key, JSON.parse(this.#before[key] ?? 'null'));
    return this.#opened.get(key) ?? null;
  }

  store(key: string, stored: Stored | null): void {
    this.#opened.set(key, stored);
  }

  /** A missing key reads as empty, and stays missing. */
  read<K extends Kind>(key: string, kind: K): Values[K] {
    const stored = this.stored(key);
    if (stored !== null && stored.kind !== kind) throw new Failure('WRONGTYPE');
    return (stored?.value ?? EMPTY[kind]()) as Values[K];
  }

  /** Creates a missing key. */
  open<K extends Kind>(key: string, kind: K): Values[K] {
    const value = this.read(key, kind);
    if (this.stored(key) === null) this.replace(key, kind, value);
    return value;
  }

  /** Overwrites the key and its expiry. Returns the number of members. */
  replace<K extends Kind>(key: string, kind: K, value: Values[K]): number {
    this.store(key, { kind, value, expires: false });
    return sizeOf(value);
  }

  /** Ends a command. A collection without members loses its key. */
  dropEmpty(): void {
    for (const [key, stored] of this.#opened)
      if (stored !== null && stored.kind !== 'sketch' && sizeOf(stored.value) === 0) this.store(key, null);
  }

  get state(): State {
    const state = { ...this.#before };
    for (const [key, stored] of this.#opened)
      state[key] = stored === null ? undefined : JSON.stringify(stored);
    return state;
  }
}

export function sizeOf(value: object): number {
  return Object.keys(value).length;
}

export function write(words: readonly (string | number)[], run: Step['run'], traits?: Partial<Step>): Step {
  return { words: words.map(String), run, ...traits };
}

export function read(words: readonly (string | number)[], run: Step['run'], traits?: Partial<Step>): Step {
  return write(words, run, { isRead: true, ...traits });
}

/** Returns how many of the names were there. */
export function removeFrom(members: Record<string, unknown>, names: readonly (string | number)[]): number {
  const before = sizeOf(members);
  for (const name of names) delete members[name];
  return before - sizeOf(members);
}

/** Returns how many of the names are new. */
export function addTo<T>(members: Record<string, T>, added: readonly (readonly [string, T])[]): number {
  const before = sizeOf(members);
  for (const [name, value] of added) members[name] = value;
  return sizeOf(members) - before;
}

/** The items of an inclusive range. A negative index counts from the end. */
export function between<T>(items: readonly T[], from: number, to: number): T[] {
  return items.slice(from, Math.max(0, (to < 0 ? items.length + to : to) + 1));
}

/**
 * The states in which a request can leave `state`.
 * @param answer Its answer. If that is undefined, the request has succeeded with any answer.
 */
export function statesAfter(state: State, request: Request, answer: Answer | undefined): State[] {
  let starts = [state];
  for (const [key, json] of Object.entries(state)) {
    if (json?.endsWith('"expires":true}') && request.steps.some(({ words }) => words.includes(key)))
      starts = starts.flatMap((start) => [start, { ...start, [key]: undefined }]);
  }
  return starts.flatMap((start) => {
    const answers = answer === undefined ? choicesOf(start, request) : [answer];
    return answers.map((one) => stateAfter(start, request, one)).filter((after) => after !== null);
  });
}

function choicesOf(state: State, { steps: [{ choices }] }: Request): (Answer | undefined)[] {
  return choices?.(new Keys(state)) ?? [undefined];
}

function stateAfter(state: State, { form, steps }: Request, answer: Answer | undefined): State | null {
  const keys = new Keys(state);
  const hasFailed = answer !== undefined && isRefusal(answer);
  const answers = form === 'command' ? [answer] : Array.isArray(answer) ? answer : [];
  let isRight = answer === undefined || answers.length === steps.length;
  try {
    for (const [at, { run, sort }] of steps.entries()) {
      const seen = answers[at];
      const meant = run(keys, seen);
      keys.dropEmpty();
      isRight &&= seen === undefined || sameAnswer(sort?.(seen) ?? seen, meant);
    }
    if (form === 'failing script') throw new Failure('');
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    // Shards execute a transaction side by side, so any of its errors may be reported.
    return hasFailed && (form !== 'command' || new RegExp(error.message).test(answer)) ? state : null;
  }
  return isRight && !hasFailed ? keys.state : null;
}
