/** Imports an RDB file: each database into its bucket, and then the function libraries. */

import { EnvelopeError, toError } from '../../../base/errors.ts';
import { MORE, RdbError } from '../../../kinds/rdb/rdb_input.ts';
import type { RdbPart } from '../../../kinds/rdb/read_rdb.ts';
import { printable } from '../../../protocol/arguments.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import type { BucketLink } from '../bucket_link.ts';
import type { Warn } from '../export_run.ts';
import { importerFor, type Kept } from '../keeping_importer.ts';
import { loadLibrary } from '../libraries.ts';
import { leaveOutExcess, notWhole, type Write } from '../record.ts';
import { RdbFileInput } from './long_strings.ts';

export interface ImportedDatabase {
  readonly number: number;
  readonly bucket: string;
  keys: number;
}

export const INCOMPLETE_RDB = 'The import may be incomplete. It is safe to run the command again.';

/**
 * @param bucket Null: the bucket that SELECT chooses for each database. Otherwise only the file's first database is imported.
 * @param warn Gets each thing that is not carried over.
 * @param onBase Called if the file is the base of an `appendonlydir`.
 * @throws EnvelopeError
 */
export async function importRdb(
  chunks: AsyncIterable<Buffer>,
  link: BucketLink,
  bucket: string | null,
  warn: Warn,
  onBase: () => void = () => {},
  kept: Kept | null = null,
): Promise<ImportedDatabase[]> {
  const databases = new Map<number, ImportedDatabase>();
  const skipped = new Set<number>();
  const libraries: Buffer[] = [];
  function enter(number: number): ImportedDatabase | null {
    if (!databases.has(number) && bucket !== null && databases.size > 0) {
      if (!skipped.has(number)) warn(`not imported: database ${number}, since --bucket takes only one`);
      skipped.add(number);
      return null;
    }
    const database = databases.getOrInsertComputed(number, () => ({
      number,
      bucket: bucket ?? bucketOfDatabase(number),
      keys: 0,
    }));
    database.keys++;
    return database;
  }
  async function* writes(): AsyncGenerator<Write> {
    let database: ImportedDatabase | null = null;
    for await (const parts of rdbPages(chunks)) {
      for (const part of parts) {
        if (part.type === 'key') database = enter(part.database);
        else if (part.type === 'library') libraries.push(Buffer.from(part.code));
        else if (part.type === 'module-data') warn(moduleDataLeftOut(part.module));
        else if (part.type === 'auxiliary' && part.name === 'aof-base' && String(part.value) === '1')
          onBase();
        else if (part.type === 'auxiliary' || database === null) continue;
        else if (part.type === 'omission') {
          warn(`bucket ${database.bucket}: ${notWhole(part.key, part.why)}`);
          importer.onOmission?.(database.bucket, part.key, part.why);
        } else yield { line: 0, words: part.words, key: part.key, bucket: database.bucket };
      }
    }
  }
  const warnOf =
    (write: Write): Warn =>
    (message) =>
      warn(`bucket ${write.bucket}: ${message}`);
  const importer = importerFor(kept, link, warn, {
    onRefused: (write, refusal) => leaveOutExcess(write, refusal, warnOf(write)),
    onEmptyReply: (write) => warnOfLostPending(write, warnOf(write)),
  });
  await importer.run(writes());
  for (const code of libraries) await loadLibrary(link, code, warn, kept);
  return [...databases.values()];
}

/** Reads a whole file for its damage alone. Only the checksum at its end shows that a value is wrong. @throws EnvelopeError */
export async function verifyRdb(chunks: AsyncIterable<Buffer>): Promise<void> {
  for await (const _page of rdbPages(chunks));
}

export function moduleDataLeftOut(module: string): string {
  return `not imported: what the module ${module} keeps outside of keys, such as indexes`;
}

/** For a write that was answered an empty array. XCLAIM answers no id if the stream lacks the entry. */
export function warnOfLostPending({ words: [verb, key, group, , , id] }: Write, warn: Warn): void {
  if (String(verb) === 'XCLAIM')
    warn(notWhole(key, `the pending id ${id} of the group '${printable(group)}' has no entry`));
}

/** Redis ends a snapshot that it streams with random digits. `redis-cli --rdb` cuts them off a file, but not off a pipe. */
const END_MARK = /^[0-9a-f]{40}$/;
const END_MARK_BYTES = 40;
/** A page ends with its chunk, or at this length: a compressed chunk may hold far more than its size. */
const PAGE_PARTS = 64;

/** @throws EnvelopeError that names the offset */
export async function* rdbPages(chunks: AsyncIterable<Buffer>): AsyncGenerator<RdbPart[]> {
  const input = new RdbFileInput();
  const source = chunks[Symbol.asyncIterator]();
  const page: RdbPart[] = [];
  let received = 0;
  let chunk: Buffer = Buffer.alloc(0);
  try {
    for (const part of input.parts()) {
      if (part !== MORE && page.push(part) < PAGE_PARTS) continue;
      yield page.splice(0);
      if (part !== MORE) continue;
      const next = await source.next();
      if (next.done === true) throw new RdbError('it ends too early');
      chunk = next.value;
      input.push(chunk);
      received += chunk.length;
    }
    yield page;
    let rest = chunk.toString('latin1', chunk.length - (received - input.offset));
    while (rest.length <= END_MARK_BYTES) {
      const next = await source.next();
      if (next.done === true) break;
      rest += next.value.toString('latin1');
    }
    if (rest !== '' && !END_MARK.test(rest))
      throw new RdbError(
        'more data follows its end; if it is an append-only file, import it by a name that ends in .aof',
      );
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    throw new EnvelopeError(
      'INPUT',
      `the RDB file is unreadable at byte ${input.offset}: ${toError(error).message}`,
    );
  }
}
