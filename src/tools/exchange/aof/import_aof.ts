/**
 * Imports Redis' append-only files by replaying them.
 *
 * A first pass finds damage before anything is written, and collects the keys that the files name. Those keys are deleted, since
 * INCR or RPUSH must not build on what a bucket has. FLUSHDB deletes only them too, so other keys stay, and a run may be repeated.
 * Expiries are held until the end, as in a move: a key whose first expiry is long past may have got a later one.
 */

import { type FileHandle, open } from 'node:fs/promises';
import { basename } from 'node:path';
import { toError } from '../../../base/errors.ts';
import { isDenied } from '../../../client/error_reason.ts';
import { RdbError } from '../../../kinds/rdb/rdb_input.ts';
import { printable } from '../../../protocol/arguments.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import { keysOfWrite } from '../../../protocol/keys_of_write.ts';
import { integerOf } from '../../../protocol/kind_exchange.ts';
import { COMMAND_TABLE } from '../../../server/features/command_table.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import type { Warn } from '../export_run.ts';
import { isTooFarToHold, releases } from '../follow/held_expiry.ts';
import { KeySets } from '../follow/key_sets.ts';
import { INDEXES_NOT_COPIED, isOfSearchIndex, translate, upper } from '../follow/translate.ts';
import { writtenDatabases } from '../follow/written_keys.ts';
import { fitsHere } from '../from_redis/read_keys.ts';
import { Importer } from '../importer.ts';
import { Libraries } from '../libraries.ts';
import { keysOfMove } from '../moves.ts';
import { type ImportedDatabase, moduleDataLeftOut, warnOfLostPending } from '../rdb/import_rdb.ts';
import { notWhole, toBuffer, type Write } from '../record.ts';
import { ModuleDefaults, type ModuleSettings } from './module_defaults.ts';
import { type AofPart, readAof } from './read_aof.ts';

export interface AofOptions extends LinkOptions {
  /** Imports only the first database that has any writes, into `bucket`. */
  readonly isBucketNamed?: boolean;
  /** Those of the Redis that differ from the defaults. Without it they are unknown. */
  readonly moduleSettings?: ModuleSettings | undefined;
  /** Gets each thing that is not carried over. */
  readonly warn: Warn;
  readonly onProgress: (bytes: number, total: number) => void;
}

interface AofFile {
  readonly name: string;
  readonly handle: FileHandle;
  /** At the start, so that both passes read the same while Redis appends. */
  readonly bytes: number;
}

/** SWAPDB exchanges the numbers of two databases. So a step names each by its `origin`, the number that it had at first. */
type Step =
  | { readonly type: 'flush'; readonly origin: number | 'all' }
  | {
      readonly type: 'write';
      readonly origin: number;
      readonly words: readonly Buffer[];
      readonly keys: readonly Buffer[];
      /** Set for a write of the RDB part. */
      readonly key?: Buffer;
    }
  /** MOVE or COPY. */
  | {
      readonly type: 'transfer';
      readonly origin: number;
      readonly to: number;
      readonly words: readonly Buffer[];
    };

const [DEL, DB, REPLACE] = ['DEL', 'DB', 'REPLACE'].map(toBuffer);
/** These change no key. PFCOUNT only caches its answer. */
const IGNORED = new Set(['PUBLISH', 'SPUBLISH', 'SCRIPT', 'PFCOUNT']);
const SKIPS_NAMED = 100;
const OMISSIONS_KEPT = 10_000;

/** @param paths The files in their order. @throws Error */
export async function importAof(paths: readonly string[], options: AofOptions): Promise<ImportedDatabase[]> {
  const files: AofFile[] = [];
  try {
    // A rewrite deletes the files, but not while they are open.
    for (const path of paths) {
      const handle = await open(path);
      files.push({ name: basename(path), handle, bytes: (await handle.stat()).size });
    }
    return await new Replay(files, options).run();
  } finally {
    for (const { handle } of files) await handle.close();
  }
}

class Replay {
  readonly #files: readonly AofFile[];
  readonly #options: AofOptions;
  /** By origin, those that are imported. */
  readonly #databases = new Map<number, ImportedDatabase>();
  /** By origin: after the first pass all named keys, and then those that the replay may have created. */
  readonly #keys = new KeySets();
  /** The origin of each database that has been swapped. */
  readonly #origins = new Map<number, number>();
  readonly #libraries = new Libraries();
  readonly #defaults: ModuleDefaults;
  /** Recent warnings. Each write of a key may repeat one. */
  readonly #omissions = new Set<string>();
  #pass: 'survey' | 'replay' = 'survey';
  #hasFieldExpiry = false;
  #readBytes = 0;
  #skips = 0;

  constructor(files: readonly AofFile[], options: AofOptions) {
    this.#files = files;
    this.#options = options;
    this.#defaults = new ModuleDefaults(options.moduleSettings ?? null);
  }

  async run(): Promise<ImportedDatabase[]> {
    const { warn } = this.#options;
    const link = new BucketLink(this.#options);
    const importer = new Importer(link, warn, {
      onRefused: ({ words }, refusal) => {
        if (isDenied(refusal) || refusal.startsWith('OOM '))
          throw new Error(`the node refuses a write: ${refusal}`);
        if (!this.#defaults.isHarmless(words, refusal)) this.#skip(words, refusal);
      },
      onEmptyReply: (write) => write.key && warnOfLostPending(write, warn),
    });
    try {
      await this.#survey();
      this.#pass = 'replay';
      await importer.run(this.#deletions('all'));
      for (const database of this.#databases.values()) database.keys -= await this.#sizeOf(database);
      await importer.run(this.#replay());
      await importer.run(this.#release());
      for (const database of this.#databases.values()) database.keys += await this.#sizeOf(database);
      await this.#libraries.load(link, warn);
      for (const warning of this.#defaults.warnings()) warn(warning);
      if (this.#skips > SKIPS_NAMED) warn(`skipped ${this.#skips - SKIPS_NAMED} more commands`);
      return [...this.#databases.values()].filter(({ keys }) => keys > 0);
    } finally {
      this.#keys.clear();
      link.close();
    }
  }

  async #survey(): Promise<void> {
    const { bucket, isBucketNamed, warn } = this.#options;
    const used = new Set<number>();
    for await (const step of this.#steps()) {
      if (step.type === 'flush') continue;
      used.add(step.type === 'transfer' ? step.to : step.origin);
      this.#remember(step);
    }
    const numbers = new Map([...this.#origins].map(([number, origin]) => [origin, number]));
    const numbered = [...used].map((origin) => [numbers.get(origin) ?? origin, origin]);
    for (const [number, origin] of numbered.sort(([one], [other]) => one - other)) {
      if (isBucketNamed && this.#databases.size > 0)
        warn(`not imported: database ${number}, since --bucket takes only one`);
      else
        this.#databases.set(origin, {
          number,
          bucket: isBucketNamed ? bucket : bucketOfDatabase(number),
          keys: 0,
        });
    }
  }

  async *#replay(): AsyncGenerator<Write> {
    for await (const step of this.#steps()) {
      if (step.type === 'write') this.#defaults.onWrite(step.origin, step.words, step.keys);
      else this.#defaults.forget();
      if (step.type === 'flush') {
        yield* this.#deletions(step.origin);
        continue;
      }
      this.#remember(step);
      const bucket = this.#databases.get(step.origin)?.bucket;
      const words = step.type === 'write' ? step.words : this.#transfer(step);
      if (bucket !== undefined && words.length > 0)
        yield { line: 0, words, bucket, ...('key' in step && { key: step.key }) };
    }
  }

  #transfer({ origin, to, words }: Extract<Step, { type: 'transfer' }>): Buffer[] {
    const [verb, key, copy] = words;
    const [isMove, target] = [upper(verb) === 'MOVE', this.#databases.get(to)];
    if (target === undefined) return isMove ? [DEL, key] : [];
    if (!this.#databases.has(origin))
      return this.#skip(words, 'it comes from a database that is not imported');
    const number = toBuffer(String(target.number));
    return isMove ? [verb, key, number] : [verb, key, copy, REPLACE, ...(origin === to ? [] : [DB, number])];
  }

  #remember(step: Exclude<Step, { type: 'flush' }>): void {
    const [origin, keys] =
      step.type === 'write'
        ? [step.origin, step.keys]
        : [step.to, [step.words[upper(step.words[0]) === 'MOVE' ? 1 : 2]]];
    for (const key of keys) if (fitsHere(key)) this.#keys.add(origin, key);
  }

  async *#deletions(flushed: number | 'all'): AsyncGenerator<Write> {
    for (const [origin, { bucket }] of this.#databases) {
      if (flushed !== 'all' && flushed !== origin) continue;
      for (const keys of this.#keys.drain(origin))
        for (const key of keys) yield { line: 0, words: [DEL, key], bucket };
    }
  }

  /** Sets back the held expiries. */
  async *#release(): AsyncGenerator<Write> {
    for (const [origin, database] of this.#databases) {
      const { bucket } = database;
      using link = new BucketLink({ ...this.#options, bucket });
      for (const keys of this.#keys.drain(origin))
        for await (const words of releases(link, keys, this.#hasFieldExpiry ? 'fields' : 'keys'))
          yield { line: 0, words, bucket };
    }
  }

  async #sizeOf({ bucket }: ImportedDatabase): Promise<number> {
    const link = new BucketLink({ ...this.#options, bucket });
    return integerOf((await link.ask([['DBSIZE']]).finally(() => link.close()))[0]);
  }

  async *#steps(): AsyncGenerator<Step> {
    this.#origins.clear();
    const warn: Warn = this.#pass === 'replay' ? this.#options.warn : () => {};
    for (const file of this.#files) {
      let origin = 0;
      try {
        for await (const part of readAof(this.#chunksOf(file))) {
          if (part.type === 'appended') yield* this.#stepsOf(part);
          else if (part.type === 'key') origin = part.database;
          else if (part.type === 'command')
            for (const words of this.#translate(part.words))
              yield { type: 'write', origin, words, keys: [part.key], key: part.key };
          else if (part.type === 'library' && this.#pass === 'survey') this.#libraries.add(part.code);
          else if (part.type === 'module-data') warn(moduleDataLeftOut(part.module));
          else if (part.type === 'omission') warn(notWhole(part.key, part.why));
          else if (part.type === 'torn') {
            if (file !== this.#files.at(-1)) throw new RdbError('it ends too early');
            warn(
              `not imported: the last ${part.bytes} bytes of ${file.name}, an unfinished write that Redis drops too`,
            );
          }
        }
      } catch (error) {
        throw new Error(`${file.name}: ${toError(error).message}`);
      }
    }
  }

  #stepsOf({ database, verb, words, isWhole }: Extract<AofPart, { type: 'appended' }>): Step[] {
    if (IGNORED.has(verb)) return [];
    if (!isWhole) return this.#skip(words, 'it is too long');
    if (isOfSearchIndex(verb)) return this.#skip(words, INDEXES_NOT_COPIED);
    const originOf = (number: number): number => this.#origins.get(number) ?? number;
    const [origin, written] = [originOf(database), writtenDatabases(verb, words, database)];
    if (!written.every(Number.isInteger) || (verb === 'COPY' && words.length < 3))
      throw new RdbError(`a ${verb} is damaged`);
    const origins = written.map(originOf);
    switch (verb) {
      case 'FLUSHALL':
      case 'FLUSHDB':
        return [{ type: 'flush', origin: verb === 'FLUSHDB' ? origin : 'all' }];
      case 'SWAPDB':
        this.#origins.set(written[0], origins[1]).set(written[1], origins[0]);
        return [];
      case 'FUNCTION':
        if (this.#pass === 'survey') this.#libraries.apply(words);
        return [];
      case 'MOVE':
      case 'COPY':
        return [{ type: 'transfer', origin, to: origins[origins.length - 1], words }];
      default: {
        const isReplayed = this.#pass === 'replay' && this.#databases.has(origin);
        const complete = isReplayed ? this.#defaults.complete(origin, verb, words) : [words];
        return complete
          .flatMap((one) => this.#translate(one))
          .flatMap((one): Step[] => {
            const keys = keysOfMove(one) ?? keysOfWrite(one, COMMAND_TABLE);
            return typeof keys === 'string'
              ? this.#skip(one, keys)
              : [{ type: 'write', origin, words: one, keys: keys.map(toBuffer) }];
          });
      }
    }
  }

  #translate(words: readonly Buffer[]): (readonly Buffer[])[] {
    const omit = (why: string): void => {
      const message = notWhole(words[1], why);
      if (this.#pass === 'survey' || this.#omissions.has(message)) return;
      if (this.#omissions.size === OMISSIONS_KEPT) this.#omissions.clear();
      this.#omissions.add(message);
      this.#options.warn(message);
    };
    const commands = translate(upper(words[0]), words, Date.now(), omit);
    for (const command of commands) {
      this.#hasFieldExpiry ||= /^(HPEXPIREAT|HSETEX)$/.test(upper(command[0]));
      if (command.some(isTooFarToHold)) omit('an expiry in the years 3554 to 4188 is moved to their end');
    }
    return commands;
  }

  async *#chunksOf({ handle, bytes }: AofFile): AsyncGenerator<Buffer> {
    if (bytes === 0) return;
    const total = this.#files.reduce((sum, file) => sum + file.bytes, 0);
    for await (const chunk of handle.createReadStream({ start: 0, end: bytes - 1, autoClose: false })) {
      yield chunk;
      this.#readBytes += chunk.length;
      this.#options.onProgress(Math.floor(this.#readBytes / 2), total);
    }
  }

  #skip(words: readonly Buffer[], why: string): [] {
    if (this.#pass === 'replay' && ++this.#skips <= SKIPS_NAMED)
      this.#options.warn(`skipped '${words.slice(0, 2).map(printable).join(' ')}': ${why}`);
    return [];
  }
}
