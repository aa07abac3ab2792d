/**
 * Compares large keys part by part, so that a write to one costs the next round only what it has changed.
 *
 * This repeats within a key what the verifier does with keys. The first comparison looks up all parts of Redis' key in the copy,
 * while clients write. From its start on, the followers report each write after they have applied it, and its parts become due. A
 * part that differs stays due. The key is the same once no part is due and the sizes are equal. A write that replaces the key, or
 * whose parts are unknown, makes all of it due again.
 */

import { printable } from '../../../protocol/arguments.ts';
import { integerOf, type ReadReply, type Words } from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { differences } from '../from_redis/compare_keys.ts';
import { fitsHere, type KeyWarn } from '../from_redis/read_keys.ts';
import type { Sides } from '../from_redis/small_keys.ts';
import { bulkOf } from '../record.ts';
import type { Following } from './following.ts';
import { asIfReleased, namedFieldReleases, releases } from './held_expiry.ts';
import {
  BLOCK_BYTES,
  blocks,
  NotInParts,
  PARTS,
  type PartsFormat,
  readParts,
  replyText,
} from './key_parts.ts';
import { ListEnds } from './list_ends.ts';
import { upper } from './translate.ts';

export interface LargeVisit extends Sides {
  readonly database: number;
  readonly warn: KeyWarn;
  /** Applies commands to the copy while no follower writes. */
  readonly write: (commands: AsyncIterable<Buffer[]>) => Promise<void>;
}

/** Below this size in Redis, it takes no longer to compare a key whole. */
const LARGE_BYTES = 64 * 1024;
/** The size of a member, if Redis refuses MEMORY USAGE. */
const ASSUMED_BYTES = 1024;
const PAGE_BYTES = 1024 * 1024;
const PAGE_PARTS_MAX = 2000;
/** No member of a node is longer. */
const NAME_BYTES_MAX = 1024 * 1024;
/** The most memory for the due names of all keys. Beyond it, a written key is due as a whole. */
const DUE_BYTES_MAX = 256 * 1024 * 1024;
/** About what a short string takes in a Set. */
const NAME_OVERHEAD_BYTES = 64;
/** A repair reads both sides whole three times and copies the key. That takes about this many first comparisons. */
const REPAIR_COMPARISONS = 6;
/** A list that differs further from its ends than this many pages has not merely moved. */
const BUSY_PAGES = 8;
/** By how much the cluster's time may be ahead of this machine's. */
const CLOCK_MARGIN_MS = 600_000;
const NO_ENTRIES: ReadReply = { type: 'array', items: [] };

export class LargeKeys {
  readonly #following: Following;
  readonly #keys = new Map<string, LargeKey>();
  #dueBytes = 0;

  constructor(following: Following) {
    this.#following = following;
  }

  /** The keys that differ although no write explains it. They are too busy to be copied again before the pause. */
  get spoiled(): { readonly name: string; readonly repairMs: number }[] {
    return [...this.#keys.values()]
      .filter(({ isSpoiled }) => isSpoiled)
      .map(({ key, wholeMs }) => ({ name: printable(key), repairMs: REPAIR_COMPARISONS * wholeMs }));
  }

  /** @param words As they were applied; none if the write was skipped. */
  onWrite(database: number, key: Buffer, words: readonly Buffer[]): void {
    const large = this.#keys.size === 0 ? undefined : this.#keys.get(idOf(database, key));
    if (large === undefined) return;
    this.#dueBytes -= large.dueBytes;
    const isKnown = large.onWrite(words);
    this.#dueBytes += large.dueBytes;
    if (!isKnown || this.#dueBytes > DUE_BYTES_MAX) this.forget(database, key);
  }

  /** Makes all of the key due. */
  forget(database: number, key: Buffer): void {
    this.#dueBytes -= this.#keys.get(idOf(database, key))?.dueBytes ?? 0;
    this.#keys.delete(idOf(database, key));
  }

  clear(): void {
    this.#keys.clear();
    this.#dueBytes = 0;
  }

  /**
   * Compares the large ones among the keys, and sets back their held expiries.
   * @returns the keys that it has not compared, and those that it could not confirm.
   */
  async compare(
    visit: LargeVisit,
    keys: readonly Buffer[],
  ): Promise<{ others: Buffer[]; suspects: Buffer[] }> {
    const found = await findLarge(visit.source, keys.filter(fitsHere));
    const [others, suspects]: Buffer[][] = [[], []];
    for (const key of keys) {
      const shape = found.get(key);
      const isSame = shape === undefined ? null : await this.#compareKey(visit, key, shape);
      if (isSame === null) this.forget(visit.database, key);
      if (isSame !== true) (isSame === null ? others : suspects).push(key);
    }
    return { others, suspects };
  }

  /** Null if it cannot be compared in parts. */
  async #compareKey(visit: LargeVisit, key: Buffer, shape: Shape): Promise<boolean | null> {
    const id = idOf(visit.database, key);
    const large = this.#keys.getOrInsertComputed(
      id,
      () => new LargeKey(Buffer.from(key), shape.type, this.#following),
    );
    this.#dueBytes -= large.dueBytes;
    large.dueBytes = 0;
    try {
      return await large.compare(visit, shape.pageSize);
    } catch (error) {
      if (error instanceof NotInParts) return null;
      throw error;
    }
  }
}

class LargeKey {
  readonly key: Buffer;
  /** How long the first comparison took. */
  wholeMs = 0;
  /** The size of the names that writes have made due since the last comparison began. */
  dueBytes = 0;
  readonly #type: string;
  readonly #following: Following;
  readonly #parts: PartsFormat | ListEnds;
  /** The names of the parts that were written, and of those that differed at the last comparison, in Latin-1. */
  #written = new Set<string>();
  #differing = new Set<string>();
  /** In Redis, at the last comparison. Null before the first. */
  #size: number | null = null;
  /** The earliest expiry that a comparison has seen in the copy. */
  #expiresAtMs = Number.POSITIVE_INFINITY;
  #hasSkippedWrite = false;
  #hasLastingDifference = false;

  constructor(key: Buffer, type: string, following: Following) {
    this.key = key;
    this.#type = type;
    this.#following = following;
    this.#parts = PARTS[type] ?? new ListEnds(key);
  }

  get isSpoiled(): boolean {
    return this.#hasSkippedWrite || this.#hasLastingDifference;
  }

  /** Returns false if the write may have changed any part. */
  onWrite(words: readonly Buffer[]): boolean {
    this.#hasSkippedWrite ||= words.length === 0;
    if (words.length === 0) return true;
    // If the copy has expired before Redis prolonged the key, SETRANGE recreates it at its full size, filled with zeros.
    if (this.#type === 'string' && Date.now() + CLOCK_MARGIN_MS >= this.#expiresAtMs) return false;
    const verb = upper(words[0]);
    if (verb === 'PEXPIREAT' || verb === 'PERSIST') return true;
    // These only read their other keys.
    const destination = verb.endsWith('STORE') ? 1 : verb === 'COPY' || verb === 'BITOP' ? 2 : null;
    if (destination !== null) return !words[destination].equals(this.key);
    if (this.#parts instanceof ListEnds) return this.#parts.onWrite(verb, words);
    if (!Object.hasOwn(this.#parts.changes, verb)) return false;
    for (const name of this.#parts.changes[verb](words)) {
      const { size } = this.#written;
      if (this.#written.add(name.toString('latin1')).size > size)
        this.dueBytes += name.length + NAME_OVERHEAD_BYTES;
    }
    return true;
  }

  /** @throws NotInParts */
  async compare(visit: LargeVisit, pageSize: number): Promise<boolean> {
    const [startMs, isFirst, parts] = [performance.now(), this.#size === null, this.#parts];
    const [theirs, ours] = await this.#askBoth(visit, [[sizeVerbOf(this.#type), this.key]]);
    const [size, ourSize] = [integerOf(theirs[0]), integerOf(ours[0])];
    let left: number;
    if (parts instanceof ListEnds) {
      if (isFirst) parts.addAll(ourSize);
      left = await parts.compare(visit, this.#following, pageSize);
      this.#hasLastingDifference = left > BUSY_PAGES * pageSize;
    } else left = await this.#compareParts(visit, parts, pageSize, size);
    this.#size = size;
    if (isFirst) this.wholeMs = performance.now() - startMs;
    const isRestSame = await this.#compareRest(visit);
    return left === 0 && size === ourSize && isRestSame && !this.#hasSkippedWrite;
  }

  /** Returns the number of parts that differ. */
  async #compareParts(
    visit: LargeVisit,
    format: PartsFormat,
    pageSize: number,
    size: number,
  ): Promise<number> {
    const [written, differed] = [this.#written, this.#differing];
    [this.#written, this.#differing] = [new Set(), new Set()];
    if (this.#size === null)
      for await (const names of format.names(visit.source, this.key, pageSize, size))
        await this.#comparePage(visit, format, names);
    else if (this.#type === 'string' && size > this.#size)
      for (const name of blocks(this.#size, size - this.#size)) written.add(String(name));
    const unexplained = [...differed].filter((name) => !written.has(name));
    const due = [...written, ...unexplained];
    for (let at = 0; at < due.length; at += pageSize)
      await this.#comparePage(
        visit,
        format,
        due.slice(at, at + pageSize).map((name) => Buffer.from(name, 'latin1')),
      );
    this.#hasLastingDifference = unexplained.some(
      (name) => this.#differing.has(name) && !this.#written.has(name),
    );
    return this.#differing.size;
  }

  async #comparePage(visit: LargeVisit, format: PartsFormat, names: readonly Buffer[]): Promise<void> {
    if (names.length === 0) return;
    if (names.some(({ length }) => length > NAME_BYTES_MAX)) throw new NotInParts();
    const commands = names.map((name) => format.read(this.key, name));
    if (this.#type === 'hash' && this.#following.hasFieldExpiry()) {
      await visit.write(namedFieldReleases(visit.target, this.key, names));
      for (const name of names) commands.push(['HPEXPIRETIME', this.key, 'FIELDS', '1', name]);
    }
    const [theirs, ours] = await this.#askBoth(visit, commands);
    const textOf = this.#type === 'zset' ? scoreText : replyText;
    for (const [at, reply] of theirs.entries())
      if (textOf(reply) !== textOf(ours[at]))
        this.#differing.add(names[at % names.length].toString('latin1'));
  }

  /** Compares the key's expiry, and the groups and counters of a stream. */
  async #compareRest(visit: LargeVisit): Promise<boolean> {
    const { key } = this;
    let isHeld = false;
    const target = asIfReleased(visit.target, () => {
      isHeld = true;
    });
    const [[theirs], [ours]] = await this.#askBoth({ ...visit, target }, [['PEXPIRETIME', key]]);
    if (integerOf(ours) > 0) this.#expiresAtMs = Math.min(this.#expiresAtMs, integerOf(ours));
    if (Math.abs(integerOf(theirs) - integerOf(ours)) > visit.toleranceMs) return false;
    if (isHeld) await visit.write(releases(visit.target, [key], 'keys'));
    if (this.#type !== 'stream') return true;
    const sides = { ...visit, source: withoutEntries(visit.source), target: withoutEntries(visit.target) };
    return (await differences(sides, [key], visit.warn)).length === 0;
  }

  /** Waits for both even if one fails, since a link takes one request at a time. @throws NotInParts */
  async #askBoth({ source, target }: Sides, commands: readonly Words[]): Promise<ReadReply[][]> {
    const reads = [source, target].map((link) => readParts(link, commands));
    await Promise.allSettled(reads);
    return await Promise.all(reads);
  }
}

interface Shape {
  readonly type: string;
  /** How many parts to read together. */
  readonly pageSize: number;
}

/** Those of the keys that are large in Redis, and of a type that has parts. */
async function findLarge(source: Link, keys: readonly Buffer[]): Promise<Map<Buffer, Shape>> {
  const send = async (commands: Words[]) => (commands.length === 0 ? [] : await source.send(commands));
  const usages = await send(keys.map((key) => ['MEMORY', 'USAGE', key]));
  const heavy = usages.flatMap((usage, at) => {
    const bytes = usage.type === 'error' ? null : usage.type === 'integer' ? usage.value : 0;
    return bytes === null || bytes >= LARGE_BYTES ? { key: keys[at], bytes } : [];
  });
  const typed = (await send(heavy.map(({ key }) => ['TYPE', key]))).flatMap((reply, at) =>
    reply.type === 'simple' && (reply.text === 'list' || reply.text in PARTS)
      ? { ...heavy[at], type: reply.text }
      : [],
  );
  const sizes = await send(typed.map(({ key, type }) => [sizeVerbOf(type), key]));
  const found = new Map<Buffer, Shape>();
  for (const [at, { key, type, bytes }] of typed.entries()) {
    const size = sizes[at].type === 'integer' ? integerOf(sizes[at]) : 0;
    const parts = type === 'string' ? size / BLOCK_BYTES : size;
    const total = type === 'string' ? size : (bytes ?? parts * ASSUMED_BYTES);
    if (size > 0 && total >= LARGE_BYTES)
      found.set(key, { type, pageSize: Math.min(Math.ceil((PAGE_BYTES * parts) / total), PAGE_PARTS_MAX) });
  }
  return found;
}

function sizeVerbOf(type: string): string {
  return PARTS[type]?.sizeVerb ?? 'LLEN';
}

/** Servers write the same score with different digits. */
function scoreText(reply: ReadReply): string {
  const text = String(bulkOf(reply));
  return String(Number(text.replace('inf', 'Infinity')));
}

/** A link on which the exporter of a stream finds no page of entries. */
function withoutEntries(link: Link): Link {
  return {
    ask: (commands) => link.ask(commands),
    send: async (commands) =>
      commands[0][0] === 'XRANGE' && commands[0][4] === 'COUNT' ? [NO_ENTRIES] : await link.send(commands),
  };
}

function idOf(database: number, key: Buffer): string {
  return `${database} ${key.toString('latin1')}`;
}
