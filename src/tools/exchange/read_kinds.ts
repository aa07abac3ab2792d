/** Exports values other than strings, and definitions: runs each value kind's exporter (`protocol/kind_exchange.ts`) over a link. */

import { assert } from '../../base/assert.ts';
import { toError } from '../../base/errors.ts';
import { KINDS } from '../../kinds/index.ts';
import type {
  DefinitionExchange,
  Exporting,
  ExportRecord,
  KindExchange,
  ReadReply,
} from '../../protocol/kind_exchange.ts';
import type { BucketLink } from './bucket_link.ts';
import type { KindRecord } from './record.ts';

export type Link = Pick<BucketLink, 'ask' | 'send'>;
export type Warn = (message: string) => void;

export function exchanges(): KindExchange[] {
  return KINDS.flatMap(({ exchange }) => exchange ?? []);
}

export function definitionExchanges(): DefinitionExchange[] {
  return exchanges().flatMap(({ definitions }) => definitions ?? []);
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

export async function* readDefinitions(
  link: Link,
  bucket: string,
  prefix: Buffer,
  warn: Warn,
): AsyncGenerator<readonly ExportRecord[]> {
  for (const definitions of definitionExchanges())
    yield* drive(definitions.exportAll(bucket, prefix), link, warn);
}

/** Runs an exporter that makes no records. */
export async function outcomeOf<T>(exporting: Exporting<T>, link: Link, warn: Warn): Promise<T> {
  const { done, value } = await drive(exporting, link, warn).next();
  assert(done === true, 'the exporter makes no records');
  return value;
}

async function* drive<T>(
  exporting: Exporting<T>,
  link: Link,
  warn: Warn,
): AsyncGenerator<readonly ExportRecord[], T> {
  let next = exporting.next([]);
  while (next.done !== true) {
    const step = next.value;
    let replies: readonly ReadReply[] = [];
    if ('ask' in step) replies = await link.ask(step.ask);
    else if ('send' in step) replies = await link.send(step.send);
    else if ('warning' in step) warn(step.warning);
    else yield step.records;
    next = exporting.next(replies);
  }
  return next.value;
}
