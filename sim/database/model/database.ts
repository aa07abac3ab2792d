/** The model's data: immutable records, and a draft in which one request reads and changes them. */
import { type Expected, Matcher, Refusal } from './reply.ts';
import { Rights } from './rights.ts';

/** What a key of each type holds. Families add their types by declaration merging. */
export interface Contents {
  string: string;
}

export type Type = keyof Contents;
export type Value = { [Some in Type]: { readonly type: Some; readonly content: Contents[Some] } }[Type] & {
  /** A string that a `JSON.*` command has written. */
  readonly isDocument?: true;
};

/** Never changed: a write makes a new one. */
export type Stored = Value & {
  readonly database: number;
  readonly key: string;
  /** Null: never. */
  readonly expiresAtMs: number | null;
  readonly revision: number;
  /** The record as a client wrote it, if a tick has restored its deadlines since. */
  readonly restoredFrom?: Stored | undefined;
};

/** The same object for as long as no client writes the key. */
export function writeOf(stored: Stored | undefined): Stored | undefined {
  return stored?.restoredFrom ?? stored;
}

/** By `nameOf`. Expired records may remain. */
export type Records = ReadonlyMap<string, Stored>;

/** When a request executes. The values depend on the key, since each shard has its own time and log. */
export interface Moment {
  nowMs(key: string): number;
  /** Keys that expire up to this time are gone. At most `nowMs`. */
  expiredThroughMs(key: string): number;
  /** How far `nowMs` is ahead of the times that clients name and read. Absent: 0. */
  wallOffsetMs?(key: string): number;
  /** The offsets before corrections of the clocks. */
  earlierOffsetsMs?(key: string): readonly number[] | undefined;
  revision(key: string): number;
  /** The first slot of the key's shard. Absent if there is only one. */
  shard?(key: string): number;
  /** The strings that a `random` write has answered. */
  readonly chosen: readonly string[];
}

/** A moment at which nothing has expired. */
export const TIMELESS: Moment = { nowMs: () => 0, expiredThroughMs: () => 0, revision: () => 0, chosen: [] };

/** This database holds the definitions of vector indexes and search indexes. They are no keys. */
export const CATALOGUE = -1;

export function nameOf(database: number, key: string): string {
  return `${database} ${key}`;
}

/** The content of a hash in which some fields have an expiry. */
export class TimedFields extends Map<string, string> {
  readonly expiries: ReadonlyMap<string, number>;

  constructor(fields: Iterable<readonly [string, string]>, expiries: ReadonlyMap<string, number>) {
    super(fields);
    this.expiries = new Map([...expiries].filter(([field]) => this.has(field)));
  }

  at(timeMs: number): TimedFields {
    const live = [...this].filter(
      ([field]) => (this.expiries.get(field) ?? Number.POSITIVE_INFINITY) > timeMs,
    );
    return live.length === this.size ? this : new TimedFields(live, this.expiries);
  }
}

export function isLive(stored: Stored | undefined, timeMs: number): stored is Stored {
  if (stored === undefined || (stored.expiresAtMs !== null && stored.expiresAtMs <= timeMs)) return false;
  return !(stored.content instanceof TimedFields) || stored.content.at(timeMs).size > 0;
}

/** The record without the fields that have expired by then. */
export function visibleAt(stored: Stored, timeMs: number): Stored {
  const content = stored.content instanceof TimedFields ? stored.content.at(timeMs) : stored.content;
  return content === stored.content ? stored : ({ ...stored, content } as Stored);
}

export interface KeyEvent {
  readonly database: number;
  readonly key: string;
  readonly name: string;
  /** The flag of `notify-keyspace-events` that turns it on. */
  readonly flag: string;
  /** Its command has changed nothing, so a script need not replicate it. */
  readonly isIdle: boolean;
}

export class Draft {
  /** Null unless somebody listens. */
  events: KeyEvent[] | null = null;
  /** The request is a script or a transaction. */
  isNested = false;
  /** Searches find strings that hold JSON too, as in the last release. */
  findsStrings = false;
  /** No search index still has to read its keys again. False if that is unknown. */
  isIndexed = false;
  /** Undefined: deleted. */
  changes = new Map<string, Stored | undefined>();
  /** Those of the request's user. */
  rights = Rights.ALL;
  readonly base: Records;
  readonly moment: Moment;

  constructor(base: Records, moment: Moment) {
    this.base = base;
    this.moment = moment;
  }

  /** Runs the task, and takes its changes back if it is refused. */
  attempt<T>(task: () => T): T | Refusal {
    const before = this.changes.size === 0 ? null : new Map(this.changes);
    const events = this.events?.length ?? 0;
    try {
      return task();
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.changes = before ?? new Map();
      this.events?.splice(events);
      return error;
    }
  }

  find(name: string): Stored | undefined {
    const stored = this.written(name);
    return stored && visibleAt(stored, this.moment.expiredThroughMs(stored.key));
  }

  /** The live record as it was written. It stays the same object when fields expire. */
  written(name: string): Stored | undefined {
    const stored = (this.changes.size > 0 && this.changes.has(name) ? this.changes : this.base).get(name);
    return stored && isLive(stored, this.moment.expiredThroughMs(stored.key)) ? stored : undefined;
  }

  /** The live records of all databases. */
  all(): Stored[] {
    const all: Stored[] = [];
    const add = (name: string): void => {
      const stored = this.find(name);
      if (stored !== undefined && stored.database !== CATALOGUE) all.push(stored);
    };
    for (const name of this.base.keys()) add(name);
    for (const name of this.changes.keys()) if (!this.base.has(name)) add(name);
    return all;
  }

  records(): Records {
    if (this.changes.size === 0) return this.base;
    const records = new Map(this.base);
    for (const [name, stored] of this.changes)
      if (stored === undefined) records.delete(name);
      else records.set(name, stored);
    return records;
  }
}

/** One numbered database of a draft, as a command sees it. */
export class Database {
  readonly draft: Draft;
  readonly number: number;

  constructor(draft: Draft, number: number) {
    this.draft = draft;
    this.number = number;
  }

  nowMs(key: string): number {
    return this.draft.moment.nowMs(key);
  }

  wallOffsetMs(key: string): number {
    return this.draft.moment.wallOffsetMs?.(key) ?? 0;
  }

  /** A stored time as clients read it. 0 and -1 stand for no time. */
  toWallMs(key: string, ms = this.nowMs(key)): number {
    return ms <= 0 ? ms : Math.max(0, ms - this.wallOffsetMs(key));
  }

  /**
   * A deadline as clients read it. One that was given as a point in time shows that point before a tick has moved it. The model
   * does not know which those are, so after a correction it also takes the point under an earlier offset.
   */
  pointOf(key: string, atMs: number, inUnit: (ms: number) => number): Expected {
    const earlier = this.draft.moment.earlierOffsetsMs?.(key) ?? [];
    const points = [this.wallOffsetMs(key), ...earlier].map((offsetMs) =>
      inUnit(Math.max(0, atMs - offsetMs)),
    );
    if (earlier.length === 0) return points[0];
    return new Matcher(
      () => points.join(' or '),
      (reply) => points.includes(Number(reply)),
    );
  }

  find(key: string): Stored | undefined {
    return this.draft.find(nameOf(this.number, key));
  }

  /** @throws Refusal if the key has another type. */
  get<Some extends Type>(key: string, type: Some): Contents[Some] | undefined {
    const stored = this.find(key);
    if (stored !== undefined && stored.type !== type) throw new Refusal('WRONGTYPE');
    return stored?.content as Contents[Some] | undefined;
  }

  /** @throws Refusal with this phrase if the key is missing. */
  existing<Some extends Type>(key: string, type: Some, ifMissing: string): Contents[Some] {
    const content = this.get(key, type);
    if (content === undefined) throw new Refusal(ifMissing);
    return content;
  }

  /** Gives the key a new revision, so WATCH sees a change. An expiry in the past deletes the key. */
  put(key: string, { type, content, isDocument }: Value, expiry: number | null | 'keep' = 'keep'): void {
    const expiresAtMs = expiry === 'keep' ? (this.find(key)?.expiresAtMs ?? null) : expiry;
    const revision = this.draft.moment.revision(key);
    const database = this.number;
    const stored = (
      isDocument
        ? { type, content, database, key, expiresAtMs, revision, isDocument }
        : { type, content, database, key, expiresAtMs, revision }
    ) as Stored;
    if (isLive(stored, this.nowMs(key))) this.draft.changes.set(nameOf(this.number, key), stored);
    else this.delete(key);
  }

  /** Returns whether the key existed. */
  delete(key: string): boolean {
    if (this.find(key) === undefined) return false;
    this.draft.changes.set(nameOf(this.number, key), undefined);
    return true;
  }

  /** In byte order of the keys. */
  all(): Stored[] {
    const own = this.draft.all().filter(({ database }) => database === this.number);
    return own.sort((one, other) => (one.key < other.key ? -1 : 1));
  }

  /** The records that the user's scans show. */
  visible(): Stored[] {
    return this.all().filter(({ key }) => this.draft.rights.mayRead(key));
  }
}
