/** Exports buckets as the databases of an RDB file. */

import { bucketOfDatabase, DATABASES, DATABASES_MAX, databaseOfBucket } from '../../../protocol/databases.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import { numbersBelow } from '../databases.ts';
import type { Documents } from '../documents.ts';
import { readLibraries } from '../libraries.ts';
import { Instant } from '../read_instant.ts';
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
  const { warn, note, documents } = options;
  const prefix = Buffer.from(options.prefix);
  const buckets = options.bucket === null ? numbersBelow(DATABASES).map(bucketOfDatabase) : [options.bucket];
  const link = new BucketLink({ ...options, bucket: buckets[0] });
  let aside = null as BucketLink | null;
  const linkTo = (bucket: string): BucketLink => {
    if (aside?.bucket === bucket) return aside;
    aside?.close();
    aside = new BucketLink({ ...options, bucket });
    return aside;
  };
  const warnOfIndexes = async (bucket: string): Promise<void> => {
    for await (const { exchange, records } of readDefinitions(linkTo(bucket), bucket, prefix, warn))
      for (const { words } of records) warn(exchange.notInRdb(words));
  };
  async function* pagesOf(instant: Instant): RdbContent['pages'] {
    let highest = 0;
    for await (const { bucket, records } of instant.pages()) {
      const database = databaseOfBucket(bucket, options.bucket === null ? DATABASES_MAX : DATABASES) ?? 0;
      if (database > highest && database >= DATABASES) await warnOfIndexes(bucket);
      highest = database;
      yield { database, records };
    }
    if (highest >= DATABASES)
      note(`the file has database ${highest}: start Redis with --databases ${highest + 1} or more`);
  }
  try {
    for (const bucket of buckets) await warnOfIndexes(bucket);
    const scope = options.bucket === null ? 'DATABASES' : 'BUCKET';
    const { instant, rest } = await Instant.open(
      link,
      { scope, prefix, documents, warn, linkTo },
      async () => {
        const warnings: string[] = [];
        return { libraries: await readLibraries(link, (message) => warnings.push(message)), warnings };
      },
    );
    try {
      for (const message of rest.warnings) warn(message);
      yield* writeRdb({ ...options, libraries: rest.libraries, pages: pagesOf(instant) });
    } finally {
      await instant.close();
    }
  } finally {
    link.close();
    aside?.close();
  }
}
