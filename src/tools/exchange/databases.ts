/** Redis may have more databases than the 16 that a node's SELECT chooses by default. */

import { DATABASES } from '../../protocol/databases.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import { BucketLink, type LinkOptions } from './bucket_link.ts';
import type { Link, Warn } from './export_run.ts';
import { bulkOf } from './record.ts';

export function numbersBelow(count: number): number[] {
  return Array.from({ length: count }, (_none, at) => at);
}

/** The node's setting `databases`, or its default if the user may not ask. */
export async function countDatabases(link: Link): Promise<number> {
  const [reply] = await link.send([['CONFIG', 'GET', 'databases']]);
  const value = reply.type === 'array' ? itemsOf(reply).at(1) : undefined;
  return value === undefined ? DATABASES : Number(String(bulkOf(value)));
}

/** Warns of the imported databases that clients will not find by their numbers. */
export async function checkSelectable(
  options: Omit<LinkOptions, 'bucket'>,
  imported: readonly { readonly number: number; readonly bucket: string }[],
  warn: Warn,
): Promise<void> {
  const higher = imported.filter(({ number, bucket }) => number >= DATABASES && bucket === `db${number}`);
  const needed = 1 + Math.max(...higher.map(({ number }) => number));
  for (const { number, bucket } of higher) {
    const link = new BucketLink({ ...options, bucket });
    const [reply] = await link.send([['SELECT', String(number)]]).finally(() => link.close());
    if (reply.type === 'error' && reply.text.includes('DB index'))
      warn(
        `database ${number} is in the bucket ${bucket}, but SELECT ${number} fails until the nodes run with --databases ${needed}`,
      );
  }
}
