/**
 * Keeps a plain Redis in step.
 *
 * A list's or a stream's commands must not run twice. So each MULTI also stores the ids of its last events, in the **mark**, a
 * key in Redis. Each attempt watches and reads the mark first, and skips what Redis has. That also stops a late MULTI of an
 * earlier connection, and shows when Redis has lost data: the mark is then behind the one that was confirmed.
 *
 * Redis lags, so it must not expire a key that a later event prolongs. Every expiry is held (see `held_expiry.ts`), and expired
 * keys go by their events. `finish` sets the true expiries.
 */

import { randomUUID } from 'node:crypto';
import { type ChangeEvent, isOfWalk, type KeyEvent } from '../../backup/changes/event.ts';
import { commandsOf } from '../../backup/changes/event_commands.ts';
import { equalBytes, utf8 } from '../../codec/bytes.ts';
import { DATABASES_MAX, databaseOfBucket } from '../../protocol/databases.ts';
import { REDIS_FIELD_DEADLINE_MS_MAX, type Words } from '../../protocol/kind_exchange.ts';
import { held } from '../../tools/exchange/follow/held_expiry.ts';
import type { RedisPlace } from '../../tools/exchange/from_redis/redis_url.ts';
import { bulkOf } from '../../tools/exchange/record.ts';
import { describeKey } from '../describe_key.ts';
import { Handled, type LastIds } from '../handled.ts';
import type { StreamDirectory } from '../stream_directory.ts';
import { retrying, type Target, type TargetContext } from '../target.ts';
import { RedisLink } from './redis_link.ts';
import { releaseExpiries } from './release_expiries.ts';

function withinRedisLimit(words: Words): Words {
  const isFar = words[0] === 'HPEXPIREAT' && Number(words[2]) > REDIS_FIELD_DEADLINE_MS_MAX;
  return isFar ? words.with(2, String(REDIS_FIELD_DEADLINE_MS_MAX)) : words;
}

export interface RedisOptions extends RedisPlace {
  /** Whether a new stream may begin in a Redis that has keys. */
  readonly overwrites: boolean;
}

/** The mark in the first database. Each other one that was written has a key of that name too, which shows a FLUSHDB. */
interface Mark {
  readonly stream: string;
  readonly last: LastIds;
  readonly databases: readonly number[];
}

/** While `ending`, Redis gets only the rest of its half-written transactions. Once `finished`, it gets no event. */
type Stage = 'following' | 'ending' | 'finished';

/** What the stream's directory remembers: the confirmed mark, and more. */
interface Saved extends Mark {
  /** The first key of each type and command that Redis has refused. */
  readonly omissions: Readonly<Record<string, string>>;
  readonly stage: Stage;
}

interface Write {
  readonly event: KeyEvent;
  readonly database: number;
  readonly commands: readonly Words[];
}

const MARK = utf8('envelopedb:changes');
/** A MULTI ends with the first transaction that takes it past this size. Redis serves nobody else while it executes one. */
const MULTI_BYTES = 1024 * 1024;
/** One shard's part of a transaction is cut only beyond this size. */
const MULTI_BYTES_MAX = 64 * 1024 * 1024;
/** Counted for each word, since it costs memory on both sides however short it is. */
const WORD_BYTES = 32;
const UNKNOWN_COMMAND = /^ERR (unknown (sub)?command|wrong number of arguments)/;
const OMISSIONS_SHOWN = 100;
const ANEW = 'Empty it, and begin again with a new --data directory';

export class RedisTarget implements Target {
  /** How many commands Redis has refused in this run. */
  refusals = 0;
  readonly #options: RedisOptions;
  readonly #context: TargetContext;
  readonly #link: RedisLink;
  readonly #home: number;
  #saved: Saved;
  /** The newest mark that Redis is known to have had. */
  #mark: Mark;
  readonly #omissions: Map<string, string>;
  #pending: Write[] = [];
  #pendingBytes = 0;

  private constructor(options: RedisOptions, context: TargetContext) {
    this.#options = options;
    this.#context = context;
    this.#link = new RedisLink(options);
    context.signal.addEventListener('abort', () => this.#link.close());
    this.#home = options.database ?? 0;
    const fresh = {
      stream: randomUUID(),
      last: {},
      databases: [],
      omissions: {},
      stage: 'following' as const,
    };
    this.#saved = (context.directory.state as Saved | null) ?? fresh;
    const { stream, last, databases, omissions } = this.#saved;
    this.#mark = { stream, last, databases };
    this.#omissions = new Map(Object.entries(omissions));
  }

  /** @throws EnvelopeError `TARGET` */
  static async open(options: RedisOptions, context: TargetContext): Promise<RedisTarget> {
    const target = new RedisTarget(options, context);
    if (target.#saved.stage === 'finished') return target;
    try {
      await context.directory.save(target.#saved);
      await target.flush();
      return target;
    } catch (error) {
      await target.close();
      throw error;
    }
  }

  /** As the directory has it, before the target is open. Null if no stream to Redis has begun there. */
  static stageIn({ state }: StreamDirectory): Stage | null {
    return (state as Saved | null)?.stage ?? null;
  }

  /** One line for each type and command that Redis has refused, in any run. */
  get omissions(): string[] {
    return [...this.#omissions.values()];
  }

  async write(events: readonly ChangeEvent[]): Promise<void> {
    for (const event of events) {
      // The source has such a key if it was imported from a Redis with a mark.
      if (event.op === 'drop' || equalBytes(event.key, MARK)) continue;
      const isBetween = isOfWalk(event) || event.transaction !== this.#pending.at(-1)?.event.transaction;
      if (this.#pendingBytes >= (isBetween ? MULTI_BYTES : MULTI_BYTES_MAX)) await this.flush();
      const commands = commandsOf(event, (unixMs) => Number(String(held(unixMs)))).map(withinRedisLimit);
      this.#pending.push({ event, database: this.#databaseOf(event), commands });
      for (const words of commands) for (const word of words) this.#pendingBytes += WORD_BYTES + word.length;
    }
  }

  /** Without events, this only checks the mark. */
  async flush(): Promise<void> {
    const writes = this.#pending;
    this.#pending = [];
    this.#pendingBytes = 0;
    await retrying(this.#context, async () => {
      await this.#link.connect();
      const lacking = new Map<string, string>();
      while (!(await this.#attempt(writes, lacking))) this.#context.signal.throwIfAborted();
    });
  }

  async confirm(): Promise<void> {
    if (this.#pending.length > 0) await this.flush();
    await this.#save({ ...this.#saved, ...this.#mark, omissions: Object.fromEntries(this.#omissions) });
  }

  /** Call it after `confirm`. */
  beginEnding(): Promise<void> {
    return this.#save({ ...this.#saved, stage: 'ending' });
  }

  /** Makes Redis fit for clients: its keys get their true expiries, and the marks go. It may be repeated. */
  async finish(onProgress: (keys: number) => void): Promise<void> {
    await this.confirm();
    await this.#save({ ...this.#saved, stage: 'finished' });
    await retrying(this.#context, async () => {
      await this.#link.connect();
      // Clients may use a database without a mark, and none of its expiries is held.
      const all = this.#saved.databases;
      const marks = await this.#link.ask(all.flatMap((database) => [select(database), ['GET', MARK]]));
      const databases = all.filter((_database, at) => bulkOf(marks[2 * at + 1]) !== null);
      await releaseExpiries(this.#link, databases, onProgress);
      await this.#link.ask(databases.flatMap((database) => [select(database), ['DEL', MARK]]));
    });
  }

  async close(): Promise<void> {
    this.#link.close();
  }

  async #save(saved: Saved): Promise<void> {
    if (JSON.stringify(saved) !== JSON.stringify(this.#saved)) await this.#context.directory.save(saved);
    this.#saved = saved;
  }

  #databaseOf(event: KeyEvent): number {
    const database = this.#options.database ?? databaseOfBucket(event.bucket, DATABASES_MAX);
    if (database !== null) return database;
    throw this.#link.error(
      `no database has a number for ${describeKey(event)}. Choose buckets such as default and db1 with --bucket, or one bucket and its database: --bucket ${event.bucket} --to redis://HOST/0`,
    );
  }

  /**
   * Returns false if Redis has executed nothing, and another attempt is due at once.
   * @param lacking Gets Redis' answer to each verb that it does not know. The next attempt leaves those out.
   */
  async #attempt(all: readonly Write[], lacking: Map<string, string>): Promise<boolean> {
    const databases = await this.#watch(new Set(all.map(({ database }) => database)));
    const handled = new Handled(this.#mark.last);
    const writes = all.filter(({ event }) => !handled.has(event));
    if (writes.length === 0) return true;

    const commands: Words[] = [['MULTI']];
    const events: (KeyEvent | undefined)[] = [];
    const leftOut: [KeyEvent, Words, string][] = [];
    let selected = -1;
    for (const { event, database, commands: own } of writes) {
      if (database !== selected) commands.push(select(database));
      selected = database;
      handled.add(event);
      for (const words of own) {
        const refusal = lacking.get(String(words[0]));
        if (refusal === undefined) events[commands.push(words) - 1] = event;
        else leftOut.push([event, words, refusal]);
      }
    }
    const mark = { stream: this.#mark.stream, last: handled.ids, databases };
    for (const database of databases)
      if (!this.#mark.databases.includes(database))
        commands.push(select(database), ['SET', MARK, mark.stream]);
    commands.push(select(this.#home), ['SET', MARK, JSON.stringify(mark)], ['EXEC']);

    const replies = await this.#link.send(commands);
    const outcome = replies[replies.length - 1];
    if (outcome.type !== 'array') {
      const known = lacking.size;
      for (const [at, reply] of replies.entries()) {
        if (reply.type !== 'error' || (reply === outcome && lacking.size > known)) continue;
        if (events[at] === undefined || !UNKNOWN_COMMAND.test(reply.text))
          throw this.#link.refusal(reply.text.replace(/^EXECABORT .*? because of: /, ''));
        // Redis quotes the arguments, which are data.
        lacking.set(String(commands[at][0]), reply.text.replace(/, with args.*/s, ''));
      }
      return false;
    }
    if (outcome.items === null) return false;
    this.#mark = mark;
    for (const omission of leftOut) this.#omit(...omission);
    for (const [at, reply] of outcome.items.entries()) {
      if (reply.type !== 'error') continue;
      const event = events[at + 1];
      if (event === undefined) throw this.#link.error(reply.text);
      this.#omit(event, commands[at + 1], reply.text);
    }
    return true;
  }

  /**
   * Watches and checks the marks, and returns all databases that have or need one. Inside MULTI, a refused SELECT would send the
   * later commands to the wrong database, so it must fail here.
   */
  async #watch(needed: ReadonlySet<number>): Promise<number[]> {
    const databases = [...new Set([this.#home, ...this.#mark.databases, ...needed])];
    const reads = databases.flatMap((database) => [select(database), ['WATCH', MARK], ['GET', MARK]]);
    const replies = await this.#link.ask([['UNWATCH'], ...reads]);
    const texts = databases.map((_database, at) => bulkOf(replies[3 * at + 3])?.toString());
    const mark = parseMark(texts[0]);
    const { stream } = this.#mark;
    if (mark?.stream === stream) {
      this.#adopt(mark);
      if (mark.databases.some((database) => !databases.includes(database))) return await this.#watch(needed);
    } else if (this.#mark.databases.length > 0)
      throw this.#link.error(
        `${mark ? 'another stream has taken it over' : 'it has lost its data'}. ${ANEW}`,
      );
    const used = this.#mark.databases;
    for (const [at, database] of databases.entries()) {
      if (at === 0 || !used.includes(database) || texts[at] === stream) continue;
      const why = texts[at] ? 'was taken over by another stream' : 'has lost its data';
      throw this.#link.error(`its database ${database} ${why}. ${ANEW}`);
    }
    // A new stream to all databases checks them all. Later, another stream may have begun in one that this one did not need.
    const isWhole = used.length === 0 && this.#options.database === null;
    if (databases.length > used.length)
      await this.#assertEmpty(
        (database) => isWhole || (databases.includes(database) && !used.includes(database)),
      );
    return databases;
  }

  /** Redis may be ahead, since it executes a MULTI whose reply gets lost. */
  #adopt(mark: Mark): void {
    const found = new Handled(mark.last);
    if (!found.hasAllOf(new Handled(this.#mark.last))) {
      const mayRepeat = found.hasAllOf(new Handled(this.#saved.last));
      throw this.#link.error(
        `it has gone back to an earlier state. ${mayRepeat ? 'Start again to repeat the lost writes' : ANEW}`,
      );
    }
    this.#mark = mark;
  }

  async #assertEmpty(isNew: (database: number) => boolean): Promise<void> {
    if (this.#options.overwrites) return;
    const [reply] = await this.#link.ask([['INFO', 'keyspace']]);
    const filled = [...String(bulkOf(reply)).matchAll(/^db(\d+):keys=/gm)].find(([, at]) =>
      isNew(Number(at)),
    );
    if (filled !== undefined)
      throw this.#link.error(
        `its database ${filled[1]} is not empty. Empty it, or add --overwrite, which replaces the keys that both sides have and leaves the others`,
      );
  }

  #omit(event: KeyEvent, [verb]: Words, refusal: string): void {
    const line = `Redis cannot hold all of ${describeKey(event)}, a ${event.type}: it answers ${verb} with ${refusal}`;
    const sort = `${event.type} ${verb}`;
    const isFirst = !this.#omissions.has(sort);
    if (isFirst) this.#omissions.set(sort, line);
    if (++this.refusals <= OMISSIONS_SHOWN || isFirst) this.#context.warn(line);
  }
}

function select(database: number): Words {
  return ['SELECT', String(database)];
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
