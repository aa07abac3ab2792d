/**
 * A command of the reference model: its syntax, from which the generator draws it, and its meaning. The meaning follows the
 * manual and Redis. It shares no code with the product.
 */
import type { SimRandom } from '../../env/random.ts';
import type { Database, Stored, Type } from './database.ts';
import type { Expected } from './reply.ts';
import type { Arguments, Words } from './syntax.ts';

export type Trait =
  /** It names no key, and reads or empties a whole database. With shards a read shows one moment of each. */
  | 'scans'
  /** It empties all databases, so only runs without other clients send it. */
  | 'flushes-all'
  /** It may wait. Sessions, drivers and TXN do not take it. */
  | 'blocks'
  /** A session takes it only inside MULTI. */
  | 'publishes'
  /** A write that picks at random. It is sent alone, and `Moment.chosen` has the pick. */
  | 'random'
  /** It is sent alone, since MULTI, TXN and scripts do not take it. */
  | 'alone'
  | 'only-in-script'
  | 'not-in-txn'
  | 'not-in-script'
  | 'not-in-session'
  /** MULTI treats it as it does a script, so all its keys must lie in one shard. */
  | 'evaluated'
  /** Its parser refuses a source that is also the destination. */
  | 'two-keys'
  /** Only runs without shards send it. */
  | 'unsplit'
  /** It came with the newest peer revision. Runs with an upgrade do not send it. */
  | 'newest'
  /** MULTI and scripts take it only since the newest peer revision. */
  | 'newly-nested'
  /** It destroys much, so it is drawn seldom. */
  | 'rare';

export interface Command {
  /** See `syntax.ts`. A verb may have several commands; the first whose syntax fits the words counts. */
  readonly syntax: string;
  readonly access: 'read' | 'write';
  readonly traits: readonly Trait[];
  /** @throws Refusal */
  readonly run: Run;
}

export type Run = (args: Arguments, db: Database) => Expected;

/** What a slot may use to draw its word. The word must never be one that the parser refuses. */
export interface Draws {
  readonly random: SimRandom;
  /** The command's database, as the request has left it so far. Absent outside the generator. */
  readonly db?: Database;
  /** The latest record of the command's latest key, if it is live. */
  readonly stored: Stored | undefined;
  /** Roughly the cluster's time. */
  readonly nowMs: number;
  /** About how many members the collections of this run have at most. */
  readonly membersMax: number;
  /** Draws another slot, also one of `COMMON_SLOTS`. */
  word(slot: string): string;
  /** A number that no earlier call has returned. */
  unique(): number;
}

export type Slots = Readonly<Record<string, (draws: Draws) => string>>;

/**
 * Commands that mostly use the same few keys. The slots `key`, `source` and `destination` draw one of those, and sometimes a
 * key of another family. `anyKey` draws a key of any family, even of an isolated one.
 */
export interface Family {
  readonly name: string;
  /** The type of its keys. Null if it has no keys of its own, and uses those of the other families. */
  readonly type: Type | null;
  /** The model does not know what other commands make of its values, so its keys and those of others are kept apart. */
  readonly isIsolated?: boolean;
  /** It gets so many times as many keys as other families. Default: 1. */
  readonly keysFactor?: number;
  readonly slots: Slots;
  readonly commands: readonly Command[];
  /** The reads that show a key of its type whole. One family of each type has it. */
  readonly dump?: (stored: Stored) => readonly Words[];
  /** Whether a value that can grow exponentially has become too large. No command is drawn that would write such a value. */
  readonly isOvergrown?: (stored: Stored) => boolean;
}

/** The databases that the generator uses. Other clients keep to the default bucket and named ones. */
export const DATABASES = [1, 2] as const;

/** The generator adds `value`, a unique string of a length that suits the run. */
export const COMMON_SLOTS: Slots = {
  member: ({ random, membersMax }) => `m${random.below(membersMax)}`,
  /** What a filter or sketch takes in. Some come again and again, and some only once. */
  item: (draws) => draws.word(draws.random.pick(['member', 'member', 'value'])),
  /** From 1. */
  count: ({ random, membersMax }) => `${random.between(1, random.pick([2, 5, membersMax + 2]))}`,
  /** A position from either end, perhaps outside the collection. */
  index: ({ random, membersMax }) => {
    const reach = random.pick([1, 3, membersMax + 2]);
    return `${random.between(-reach, reach)}`;
  },
  /** In seconds. The short ones end about when an attempt is in flight. */
  timeout: ({ random }) => `${random.between(1, random.pick([10, 40, 300])) / 1000}`,
  database: ({ random }) => `${random.pick(DATABASES)}`,
};

export function read(syntax: string, run: Run, ...traits: Trait[]): Command {
  return { syntax, access: 'read', traits, run };
}

export function write(syntax: string, run: Run, ...traits: Trait[]): Command {
  return { syntax, access: 'write', traits, run };
}
