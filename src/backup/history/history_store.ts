/** An object store as tasks use it: calls are steps, and are repeated a few times while the store is unavailable. */
import { EnvelopeError, type Outcome } from '../../base/errors.ts';
import type { ArchivedPage, ObjectPage, ObjectStore } from '../../io/object_store.ts';
import type { Steps } from '../../io/steps.ts';
import { begin, type Waits } from '../waits.ts';
import { decodeContent } from './contents.ts';

const RETRY_PAUSES_MS = [200, 1000, 3000];
const SLICE_NAMES = 5000;

/** Both ends are excluded. */
export interface NameRange {
  readonly after?: string;
  readonly before?: string;
}

export interface NamingStore extends ObjectStore {
  /** Hexadecimal digits that stand for the text, and reveal nothing about it without the store's key. */
  fingerprint(text: string): string;
}

export function hasCode(error: unknown, ...codes: readonly string[]): error is EnvelopeError {
  return error instanceof EnvelopeError && codes.includes(error.code);
}

export class HistoryStore {
  readonly objects: NamingStore;
  readonly #waits: Waits;
  readonly #onPage: () => void;

  /** @param onPage Called for each page of a listing. */
  constructor(objects: NamingStore, waits: Waits, onPage = () => {}) {
    this.#onPage = onPage;
    this.objects = objects;
    this.#waits = waits;
  }

  addressOf(name: string): string {
    return `${this.objects.address.replace(/\/+$/, '')}/${name}`;
  }

  missing(name: string): EnvelopeError {
    return new EnvelopeError('DAMAGED_OBJECT', `${this.addressOf(name)} is missing`);
  }

  /** Like `get`, it begins at once, so that several can be in flight. */
  put(name: string, bytes: Uint8Array): Steps<void> {
    return this.#call((done) => this.objects.put(name, bytes, done));
  }

  /** @throws EnvelopeError `DAMAGED_OBJECT`, also if the object is missing. */
  get(name: string): Steps<Uint8Array> {
    return this.#present(
      name,
      this.#call((done) => this.objects.get(name, done)),
    );
  }

  *read<Content>(name: string, getting = this.get(name)): Steps<Content> {
    return this.decode<Content>(name, yield* getting);
  }

  /** Null if the object is damaged or missing. */
  *readIfWhole<Content>(name: string): Steps<Content | null> {
    try {
      return yield* this.read<Content>(name);
    } catch (error) {
      if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
      return null;
    }
  }

  decode<Content>(name: string, bytes: Uint8Array): Content {
    return decodeContent<Content>(bytes, this.addressOf(name));
  }

  /** Gives each name with its `get`, which began up to `ahead` names earlier. */
  *readAhead(names: readonly string[], ahead: number): Generator<readonly [string, Steps<Uint8Array>]> {
    const begun = names.slice(0, ahead).map((name) => this.get(name));
    for (const [at, name] of names.entries()) {
      if (at + ahead < names.length) begun.push(this.get(names[at + ahead]));
      for (const getting of begun.splice(0, 1)) yield [name, getting];
    }
  }

  /** Holds all that `parse` accepts. Use `scan` for what grows with the history. */
  *list<Parsed>(folder: string, parse: (name: string) => Parsed | null, after = ''): Steps<Parsed[]> {
    const all: Parsed[] = [];
    yield* this.scan(folder, { after }, function* (names) {
      for (const name of names) {
        const parsed = parse(name);
        if (parsed !== null) all.push(parsed);
      }
      yield null;
    });
    return all;
  }

  /** Passes the names on in ascending order, a slice at a time. It holds only one page. */
  *scan(folder: string, range: NameRange, use: (names: readonly string[]) => Steps<void>): Steps<void> {
    const { after = '', before } = range;
    for (let last = after, hasMore = true; hasMore;) {
      const page = yield* this.#call<ObjectPage>((done) => this.objects.list(folder, last, done));
      this.#onPage();
      const names = before === undefined ? page.names : page.names.filter((name) => name < before);
      last = names.at(-1) ?? last;
      hasMore = page.hasMore && names.length === page.names.length;
      for (let at = 0; at < names.length; at += SLICE_NAMES) yield* use(names.slice(at, at + SLICE_NAMES));
    }
  }

  /** Passes on the names of archived objects, a page at a time. Returns the first that `use` accepts, or null. */
  *findArchived(folder: string, after: string, use: (name: string) => boolean): Steps<string | null> {
    for (let next: string | null = after; next !== null;) {
      const last: string = next;
      const page: ArchivedPage = yield* this.#call<ArchivedPage>((done) =>
        this.objects.archived(folder, last, done),
      );
      this.#onPage();
      const found = page.names.find(use);
      if (found !== undefined) return found;
      next = page.next;
    }
    return null;
  }

  *remove(names: readonly string[]): Steps<void> {
    if (names.length > 0) yield* this.#call((done) => this.objects.remove(names, done));
  }

  *#present(name: string, getting: Steps<Uint8Array | null>): Steps<Uint8Array> {
    const bytes = yield* getting;
    if (bytes === null) throw this.missing(name);
    return bytes;
  }

  #call<Value>(start: (done: (outcome: Outcome<Value>) => void) => void): Steps<Value> {
    return this.#repeat(begin(start), start);
  }

  *#repeat<Value>(
    first: Steps<Outcome<Value>>,
    start: (done: (outcome: Outcome<Value>) => void) => void,
  ): Steps<Value> {
    let outcome = yield* first;
    for (const pauseMs of RETRY_PAUSES_MS) {
      if (outcome.ok || !hasCode(outcome.error, 'STORE_UNAVAILABLE')) break;
      yield* this.#waits.pause(pauseMs);
      outcome = yield* begin(start);
    }
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }
}
