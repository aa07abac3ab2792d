/** An export or an import from start to end: files, standard streams and signals. */

import { statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { constants } from 'node:os';
import { pipeline } from 'node:stream/promises';
import { EnvelopeError, toError } from '../../base/errors.ts';
import { HEADER_BYTES, isRdb } from '../../kinds/rdb/read_rdb.ts';
import { EXPORT_LOST } from '../../protocol/export_stream.ts';
import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { type AofOptions, importAof } from './aof/import_aof.ts';
import { appendOnlyFiles, isOnlyPart, isPartName } from './aof/manifest.ts';
import { BucketLink, type LinkOptions } from './bucket_link.ts';
import { checkSelectable } from './databases.ts';
import { withWholeHead } from './decode_input.ts';
import type { Documents } from './documents.ts';
import { formatJson } from './json_format.ts';
import { importerFor, type Kept } from './keeping_importer.ts';
import { exportRdb } from './rdb/export_rdb.ts';
import { type ImportedDatabase, INCOMPLETE_RDB, importRdb, verifyRdb } from './rdb/import_rdb.ts';
import { Instant } from './read_instant.ts';
import { readDefinitions } from './read_kinds.ts';
import { readWrites } from './read_writes.ts';
import type { Entry, KindRecord } from './record.ts';
import { redisCommands } from './redis_commands.ts';
import { formatRedis } from './redis_format.ts';
import { Spool } from './spool.ts';
import { writeWhole } from './write_whole.ts';

export interface TransferOptions extends LinkOptions {
  /** The file to read or write. Null means standard input or output. */
  readonly path: string | null;
  /** An RDB file holds all databases, each for the bucket that SELECT chooses. This limits it to one, for `bucket`. */
  readonly isBucketNamed?: boolean;
  /** Called for each thing that an RDB file or its import leaves out, after the warning. */
  readonly onOmission?: () => void;
  /** `total` is null when it is not known. */
  readonly onProgress: (bytes: number, total: number | null) => void;
}

interface ExportOptions extends TransferOptions {
  readonly format: 'jsonl' | 'redis' | 'rdb';
  readonly prefix: string;
  readonly documents?: Documents;
}

interface ImportOptions extends TransferOptions, Pick<AofOptions, 'moduleSettings'> {
  readonly keyField: string | null;
  /** If it is given, existing keys are kept, and counted there. */
  readonly kept?: Kept | null;
}

const ONLY_A_PART =
  'this is only one file of an appendonlydir, and lacks the writes in the others: import the directory';
const KEEPS_NO_LOG =
  "--keep-existing needs whole keys, but Redis' append-only data is a log of changes: import an RDB file instead";
const EXPORT_ATTEMPTS = 3;
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** @returns the number of keys; null when the reader closed the pipe. @throws EnvelopeError */
export async function exportBucket(options: ExportOptions): Promise<number | null> {
  const { path, format, onProgress } = options;
  let keys = 0;
  async function* chunks(): AsyncGenerator<Buffer> {
    const bucket = options.isBucketNamed === true ? options.bucket : null;
    const onKey = (): number => keys++;
    keys = 0;
    let bytes = 0;
    for await (const chunk of format === 'rdb'
      ? exportRdb({ ...options, bucket, warn: omitting(options), note, onKey })
      : exportLines(options, onKey)) {
      yield chunk;
      bytes += chunk.length;
      onProgress(bytes, null);
    }
  }
  const outcome = path === null ? 'The output is incomplete.' : `${path} was not written.`;
  const restoreSignals = exitOnSignal(() => `interrupted\n${outcome}`);
  try {
    await (path === null ? pipeline(chunks(), process.stdout) : writeOneInstant(path, chunks));
    return keys;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EPIPE') return null;
    throw new EnvelopeError('EXPORT', `${toError(error).message}\n${outcome}`);
  } finally {
    restoreSignals();
  }
}

/** Begins again at a later instant if the nodes have lost theirs. A pipe or a device has passed on its bytes by then. */
async function writeOneInstant(path: string, chunks: () => AsyncIterable<Buffer>): Promise<void> {
  const attempts = statSync(path, { throwIfNoEntry: false })?.isFile() === false ? 1 : EXPORT_ATTEMPTS;
  for (let attempt = 1; ; attempt++) {
    try {
      return await writeWhole(path, chunks());
    } catch (error) {
      if (attempt === attempts || !toError(error).message.includes(EXPORT_LOST)) throw error;
      note(`${EXPORT_LOST}; beginning again`);
    }
  }
}

async function* exportLines(options: ExportOptions, onKey: () => void): AsyncGenerator<Buffer> {
  const { format, bucket, documents } = options;
  const prefix = Buffer.from(options.prefix);
  using link = new BucketLink(options);
  async function readIndexes(): Promise<{ records: ExportRecord[]; warnings: string[] }> {
    const warnings: string[] = [];
    const pages = await Array.fromAsync(readDefinitions(link, bucket, prefix, (text) => warnings.push(text)));
    return { records: pages.flatMap(({ records }) => records), warnings };
  }
  async function* pagesOf(instant: Instant): AsyncGenerator<readonly (Entry | KindRecord)[]> {
    for await (const { records } of instant.pages()) {
      yield records;
      for (const record of records) if (!('words' in record) || record.isFirst) onKey();
    }
  }
  const { instant, rest } = await Instant.open(
    link,
    { scope: 'BUCKET', prefix, documents, warn },
    readIndexes,
  );
  try {
    if (format === 'redis') yield* redisCommands(pagesOf(instant), note);
    else for await (const records of pagesOf(instant)) yield Buffer.concat(records.map(formatJson));
  } finally {
    await instant.close();
  }
  for (const message of rest.warnings) warn(message);
  yield Buffer.concat(rest.records.map(format === 'redis' ? formatRedis : formatJson));
}

/** @returns the number of records, or the databases of an RDB file. @throws EnvelopeError that says how many are imported */
export async function importBucket(options: ImportOptions): Promise<number | ImportedDatabase[]> {
  const { path, keyField, onProgress, kept = null } = options;
  const appended = path === null ? null : await importAppendOnly(path, options);
  if (appended !== null) return appended;
  const file = path === null ? null : await open(path);
  const stats = await file?.stat();
  const total = stats?.size || null;
  const stream = file?.createReadStream({ autoClose: false }) ?? process.stdin;
  const spool = new Spool();
  let [bytes, passes] = [0, 1];
  async function* counted(chunks: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      yield chunk;
      bytes += chunk.length;
      onProgress(Math.floor(bytes / passes), total);
    }
  }
  const link = new BucketLink(options);
  const importer = importerFor(kept, link, warn);
  let describeStop = (error: unknown): string => importer.describeStop(error);
  const describe = (error: unknown): string => `${path ?? 'standard input'}: ${describeStop(error)}`;
  const restoreSignals = exitOnSignal(() => describe('interrupted'));
  try {
    const rest = withWholeHead(counted(stream), HEADER_BYTES);
    const head: Buffer = (await rest.next()).value;
    async function* all(): AsyncGenerator<Buffer> {
      yield head;
      yield* rest;
    }
    if (isRdb(head)) {
      if (keyField !== null) throw new Error('--key is for JSON, but this is an RDB file');
      passes = 2;
      // A pipe can be read only once.
      const again = stats?.isFile() === true ? file : null;
      await verifyRdb(again === null ? spooled(all(), spool) : all());
      describeStop = (error) => `${toError(error).message}\n${INCOMPLETE_RDB}`;
      const isWhole = path !== null && (await isOnlyPart(path));
      const databases = await importRdb(
        counted(again?.createReadStream({ start: 0, autoClose: false }) ?? spool.drain()),
        link,
        options.isBucketNamed === true ? options.bucket : null,
        omitting(options),
        () => isWhole || omitting(options)(ONLY_A_PART),
        kept,
      );
      await checkSelectable(options, databases, omitting(options));
      return databases;
    }
    await importer.run(readWrites(all(), keyField));
    return importer.imported;
  } catch (error) {
    throw new EnvelopeError('IMPORT', describe(error));
  } finally {
    restoreSignals();
    stream.destroy();
    spool.clear();
    link.close();
  }
}

async function* spooled(chunks: AsyncIterable<Buffer>, spool: Spool): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    spool.push(chunk);
    yield chunk;
  }
}

/** Returns null if the path holds something else. */
async function importAppendOnly(path: string, options: ImportOptions): Promise<ImportedDatabase[] | null> {
  const omit = omitting(options);
  let outcome = 'Imported: nothing.';
  const restoreSignals = exitOnSignal(() => `${path}: interrupted\n${outcome}`);
  try {
    const files = await appendOnlyFiles(path);
    if (files === null) return null;
    if (options.keyField !== null) throw new Error("--key is for JSON, but this is Redis' append-only data");
    if (options.kept) throw new Error(KEEPS_NO_LOG);
    if (isPartName(path) && !(await isOnlyPart(path))) throw new Error(ONLY_A_PART);
    outcome =
      'The import may be incomplete, with expiries about 1,585 years late. Import the same files again, or drop the buckets.';
    const databases = await importAof(files, { ...options, warn: omit });
    await checkSelectable(options, databases, omit);
    return databases;
  } catch (error) {
    throw new EnvelopeError('IMPORT', `${path}: ${toError(error).message}\n${outcome}`);
  } finally {
    restoreSignals();
  }
}

function warn(message: string): void {
  process.stderr.write(`envelopedb: warning: ${message}\n`);
}

function note(message: string): void {
  process.stderr.write(`envelopedb: note: ${message}\n`);
}

function omitting({ onOmission }: TransferOptions): (message: string) => void {
  return (message) => {
    warn(message);
    onOmission?.();
  };
}

/** @returns a function that removes the handlers. */
export function exitOnSignal(describe: () => string): () => void {
  const exit = (signal: NodeJS.Signals): void => {
    process.stderr.write(`\nenvelopedb: ${describe()}\n`);
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.once(signal, exit);
  return () => {
    for (const signal of SIGNALS) process.off(signal, exit);
  };
}
