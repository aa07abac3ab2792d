/** Exports buckets as the databases of an RDB file. */

import { bucketOfDatabase, DATABASES, databaseOfBucket } from '../../../protocol/databases.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import { higherDatabases, numbersBelow } from '../databases.ts';
import type { Documents } from '../documents.ts';
import { readLibraries } from '../libraries.ts';
import { readBucket } from '../read_bucket.ts';
import { readDefinitions } from '../read_kinds.ts';
import { type RdbContent, writeRdb } from './write_rdb.ts';

export interface RdbExportOptions
  extends Omit<LinkOptions, 'bucket'>,
    Pick<RdbContent, 'warn' | 'note' | 'onKey'> {
  /** Null: the buckets of all databases. A named one other than `db1` to `db15` becomes database 0. */
  readonly bucket: string | null;
  readonly prefix: string;
  readonly documents?: Documents;
}

export async function* exportRdb(options: RdbExportOptions): AsyncGenerator<Buffer> {
  const { warn } = options;
  const prefix = Buffer.from(options.prefix);
  const buckets = options.bucket === null ? numbersBelow(DATABASES).map(bucketOfDatabase) : [options.bucket];
  async function* pages(bucket: string) {
    const link = new BucketLink({ ...options, bucket });
    try {
      yield* readBucket(link, prefix, warn, options.documents);
      for await (const { exchange, records } of readDefinitions(link, bucket, prefix, warn))
        for (const { words } of records) warn(exchange.notInRdb(words));
    } finally {
      link.close();
    }
  }
  const link = new BucketLink({ ...options, bucket: buckets[0] });
  let [libraries, higher]: [Buffer[], number[]] = [[], []];
  try {
    libraries = await readLibraries(link, warn);
    if (options.bucket === null) higher = await higherDatabases(link, options.note);
  } finally {
    link.close();
  }
  const highest = higher.at(-1);
  if (highest !== undefined)
    options.note(`the file has database ${highest}: start Redis with --databases ${highest + 1} or more`);
  const databases = [
    ...buckets.map((bucket) => ({ number: databaseOfBucket(bucket) ?? 0, pages: pages(bucket) })),
    ...higher.map((number) => ({ number, pages: pages(bucketOfDatabase(number)) })),
  ];
  yield* writeRdb({ ...options, libraries, databases });
}
