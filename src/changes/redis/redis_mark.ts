/**
 * A list's or a stream's commands must not run twice. So each MULTI also stores the ids of its last events, in the **mark**, a
 * key in Redis. Each attempt watches and reads the mark first, and skips what Redis has. That also stops a late MULTI of an
 * earlier connection, and shows when Redis has lost data: the mark is then behind the one that was confirmed.
 */

import { utf8 } from '../../codec/bytes.ts';
import type { Steps } from '../../io/steps.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import { bulkOf } from '../../tools/exchange/record.ts';
import { Handled, type LastIds } from '../handled.ts';
import type { RedisLink } from './redis_link.ts';

/** The mark in the first database. Each other one that was written has a key of that name too, which shows a FLUSHDB. */
export interface Mark {
  readonly stream: string;
  readonly last: LastIds;
  readonly databases: readonly number[];
  /** That of the last moment that Redis has got whole. */
  readonly progress?: string;
  /** The parts of transactions that Redis has got before their shards executed them: see `partOf`. */
  readonly early?: readonly string[];
  /** The names of the libraries that the stream has loaded. */
  readonly libraries?: readonly string[];
}

export const MARK = utf8('envelopedb:changes');
const ANEW = 'Empty it, and begin again with a new --data directory';

export function select(database: number): Words {
  return ['SELECT', String(database)];
}

export function partOf(shard: number | null, transaction: string): string {
  return `${shard} ${transaction}`;
}

export interface MarkOptions {
  /** Null: each bucket has its own. */
  readonly database: number | null;
  /** Whether a new stream may begin in a Redis that has keys. */
  readonly overwrites: boolean;
}

export class MarkKeeper {
  /** The newest mark that Redis is known to have had. */
  mark: Mark;
  /** The ids up to which the stream can repeat no event. */
  confirmed: LastIds;
  readonly #link: RedisLink;
  readonly #options: MarkOptions;

  constructor(link: RedisLink, options: MarkOptions, mark: Mark) {
    this.mark = mark;
    this.confirmed = mark.last;
    this.#link = link;
    this.#options = options;
  }

  /**
   * Watches and checks the marks, and returns all databases that have or need one. Inside MULTI, a refused SELECT would send the
   * later commands to the wrong database, so it must fail here.
   */
  *watch(needed: ReadonlySet<number>): Steps<number[]> {
    const databases = [...new Set([this.#options.database ?? 0, ...this.mark.databases, ...needed])];
    const reads = databases.flatMap((database) => [select(database), ['WATCH', MARK], ['GET', MARK]]);
    const replies = yield* this.#link.ask([['UNWATCH'], ...reads]);
    const texts = databases.map((_database, at) => bulkOf(replies[3 * at + 3])?.toString());
    const mark = parseMark(texts[0]);
    const { stream } = this.mark;
    if (mark?.stream === stream) {
      this.#adopt(mark);
      if (mark.databases.some((database) => !databases.includes(database))) return yield* this.watch(needed);
    } else if (this.mark.databases.length > 0)
      throw this.#link.error(
        `${mark ? 'another stream has taken it over' : 'it has lost its data'}. ${ANEW}`,
      );
    const used = this.mark.databases;
    for (const [at, database] of databases.entries()) {
      if (at === 0 || !used.includes(database) || texts[at] === stream) continue;
      const why = texts[at] ? 'was taken over by another stream' : 'has lost its data';
      throw this.#link.error(`its database ${database} ${why}. ${ANEW}`);
    }
    // A new stream to all databases checks them all. Later, another stream may have begun in one that this one did not need.
    const isWhole = used.length === 0 && this.#options.database === null;
    if (databases.length > used.length)
      yield* this.#assertEmpty(
        (database) => isWhole || (databases.includes(database) && !used.includes(database)),
      );
    return databases;
  }

  /** The last commands of a MULTI, which store that mark. */
  commandsOf(mark: Mark): Words[] {
    const added = mark.databases.filter((database) => !this.mark.databases.includes(database));
    return [
      ...added.flatMap((database): Words[] => [select(database), ['SET', MARK, mark.stream]]),
      select(this.#options.database ?? 0),
      ['SET', MARK, JSON.stringify(mark)],
    ];
  }

  /** Redis may be ahead, since it executes a MULTI whose reply gets lost. */
  #adopt(mark: Mark): void {
    const found = new Handled(mark.last);
    if (!found.hasAllOf(new Handled(this.mark.last)) || progressOf(mark) < progressOf(this.mark)) {
      const mayRepeat = found.hasAllOf(new Handled(this.confirmed));
      throw this.#link.error(
        `it has gone back to an earlier state. ${mayRepeat ? 'Start again to repeat the lost writes' : ANEW}`,
      );
    }
    this.mark = mark;
  }

  *#assertEmpty(isNew: (database: number) => boolean): Steps<void> {
    if (this.#options.overwrites) return;
    const [reply] = yield* this.#link.ask([['INFO', 'keyspace']]);
    const filled = [...String(bulkOf(reply)).matchAll(/^db(\d+):keys=/gm)].find(([, at]) =>
      isNew(Number(at)),
    );
    if (filled !== undefined)
      throw this.#link.error(
        `its database ${filled[1]} is not empty. Empty it, or add --overwrite, which replaces the keys that both sides have and leaves the others`,
      );
  }
}

export function progressOf({ progress = '0' }: Mark): bigint {
  return BigInt(progress);
}

/** Null if there is none, or the key holds something else. */
function parseMark(text: string | undefined): Mark | null {
  try {
    const mark = JSON.parse(text ?? '');
    return typeof mark.stream === 'string' ? mark : null;
  } catch {
    return null;
  }
}
