/** Exports values other than strings: runs each value kind's exporter (`protocol/kind_exchange.ts`) over a link. */

import { toError } from '../../base/errors.ts';
import { KINDS } from '../../kinds/index.ts';
import type { Exporting, ExportRecord, KindExchange, ReadReply } from '../../protocol/kind_exchange.ts';
import type { BucketLink } from './bucket_link.ts';
import type { KindRecord } from './record.ts';

export type Link = Pick<BucketLink, 'ask' | 'send'>;
export type Warn = (message: string) => void;

export function exchanges(): KindExchange[] {
  return KINDS.flatMap(({ exchange }) => exchange ?? []);
}

export function isWrongType(reply: ReadReply): boolean {
  return reply.type === 'error' && reply.text.startsWith('WRONGTYPE ');
}

/** Exports a key that holds no string. It tries the kinds in turn, because TYPE would need a further permission. */
export async function* readKind(link: Link, key: Buffer, warn: Warn): AsyncGenerator<KindRecord[]> {
  const all = exchanges();
  for (const [at, exchange] of all.entries()) {
    let count = 0;
    try {
      for await (const records of drive(exchange.exportKey(key), link, warn))
        yield records.map((record) => ({ ...record, key, isFirst: count++ === 0 }));
      return;
    } catch (error) {
      const isOtherKind = count === 0 && isWrongType({ type: 'error', text: toError(error).message });
      if (!isOtherKind || at === all.length - 1) throw error;
    }
  }
}

export async function warnOfOmissions(link: Link, bucket: string, warn: Warn): Promise<void> {
  for (const exchange of exchanges()) {
    // This generator yields no records, so one `next` runs it to its end.
    if (exchange.warnOfOmissions !== undefined)
      await drive(exchange.warnOfOmissions(bucket), link, warn).next();
  }
}

async function* drive(exporting: Exporting, link: Link, warn: Warn): AsyncGenerator<readonly ExportRecord[]> {
  for (let next = exporting.next([]); next.done !== true; ) {
    const step = next.value;
    let replies: readonly ReadReply[] = [];
    if ('ask' in step) replies = await link.ask(step.ask);
    else if ('send' in step) replies = await link.send(step.send);
    else if ('warning' in step) warn(step.warning);
    else yield step.records;
    next = exporting.next(replies);
  }
}
