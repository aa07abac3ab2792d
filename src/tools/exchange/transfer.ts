/** An export or an import from start to end: files, standard streams and signals. */

import { open } from 'node:fs/promises';
import { constants } from 'node:os';
import { pipeline } from 'node:stream/promises';
import { EnvelopeError, toError } from '../../base/errors.ts';
import { BucketLink, type LinkOptions } from './bucket_link.ts';
import { Importer } from './importer.ts';
import { formatJson } from './json_format.ts';
import { readBucket } from './read_bucket.ts';
import { readDefinitions } from './read_kinds.ts';
import { readWrites } from './read_writes.ts';
import { formatRedis } from './redis_format.ts';
import { writeWhole } from './write_whole.ts';

export interface TransferOptions extends LinkOptions {
  /** The file to read or write. Null means standard input or output. */
  readonly path: string | null;
  /** `total` is null when it is not known. */
  readonly onProgress: (bytes: number, total: number | null) => void;
}

interface ExportOptions extends TransferOptions {
  readonly format: 'jsonl' | 'redis';
  readonly prefix: string;
}

interface ImportOptions extends TransferOptions {
  readonly keyField: string | null;
}

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** @returns the number of keys; null when the reader closed the pipe. @throws EnvelopeError */
export async function exportBucket(options: ExportOptions): Promise<number | null> {
  const { path, format, prefix, onProgress } = options;
  const link = new BucketLink(options);
  const formatRecord = format === 'redis' ? formatRedis : formatJson;
  let keys = 0;
  async function* chunks(): AsyncGenerator<Buffer> {
    let bytes = 0;
    for await (const entries of readBucket(link, Buffer.from(prefix), warn)) {
      const chunk = Buffer.concat(entries.map(formatRecord));
      yield chunk;
      keys += entries.filter((entry) => !('words' in entry) || entry.isFirst).length;
      bytes += chunk.length;
      onProgress(bytes, null);
    }
    for await (const records of readDefinitions(link, options.bucket, Buffer.from(prefix), warn))
      yield Buffer.concat(records.map(formatRecord));
  }
  const outcome = path === null ? 'The output is incomplete.' : `${path} was not written.`;
  const restoreSignals = exitOnSignal(() => `interrupted\n${outcome}`);
  try {
    await (path === null ? pipeline(chunks(), process.stdout) : writeWhole(path, chunks()));
    return keys;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EPIPE') return null;
    throw new EnvelopeError('EXPORT', `${toError(error).message}\n${outcome}`);
  } finally {
    restoreSignals();
    link.close();
  }
}

/** @returns the number of records. @throws EnvelopeError that says how many are imported */
export async function importBucket(options: ImportOptions): Promise<number> {
  const { path, keyField, onProgress } = options;
  const file = path === null ? null : await open(path);
  const total = (await file?.stat())?.size || null;
  const stream = file?.createReadStream() ?? process.stdin;
  async function* chunks(): AsyncGenerator<Buffer> {
    let bytes = 0;
    for await (const chunk of stream) {
      yield chunk;
      bytes += chunk.length;
      onProgress(bytes, total);
    }
  }
  const link = new BucketLink(options);
  const importer = new Importer(link, warn);
  const describe = (error: unknown): string => `${path ?? 'standard input'}: ${importer.describeStop(error)}`;
  const restoreSignals = exitOnSignal(() => describe('interrupted'));
  try {
    await importer.run(readWrites(chunks(), keyField));
    return importer.imported;
  } catch (error) {
    throw new EnvelopeError('IMPORT', describe(error));
  } finally {
    restoreSignals();
    stream.destroy();
    link.close();
  }
}

function warn(message: string): void {
  process.stderr.write(`envelopedb: warning: ${message}\n`);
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
