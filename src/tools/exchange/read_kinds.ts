/** Exports values other than strings, and definitions: runs each value kind's exporter (`protocol/kind_exchange.ts`) over a link. */

import { assert } from '../../base/assert.ts';
import { toError } from '../../base/errors.ts';
import { KINDS } from '../../kinds/index.ts';
import { READ_IN_PARTS } from '../../kinds/string/chunks.ts';
import type {
  DefinitionExchange,
  Exporting,
  ExportRecord,
  KindExchange,
  ReadReply,
} from '../../protocol/kind_exchange.ts';
import { ExportRun, type Link, startTogether, type Warn } from './export_run.ts';
import type { KindRecord } from './record.ts';

/** So many keys share their round trips. The first page of each is in memory at once. */
const KEYS_TOGETHER = 64;

export function exchanges(): KindExchange[] {
  return KINDS.flatMap(({ exchange }) => exchange ?? []);
}

export function definitionExchanges(): DefinitionExchange[] {
  return KINDS.flatMap(({ definitionExchange }) => definitionExchange ?? []);
}

export function isWrongType(reply: ReadReply): boolean {
  return reply.type === 'error' && reply.text.startsWith('WRONGTYPE ');
}

/** Whether the reply to GET says that the key holds no string, or a bitmap that is too long for one record. */
export function needsKindExport(reply: ReadReply): boolean {
  return isWrongType(reply) || (reply.type === 'error' && reply.text.endsWith(READ_IN_PARTS));
}

export function isWrongTypeError(error: unknown): boolean {
  return isWrongType({ type: 'error', text: toError(error).message });
}

/** Exports keys that GET cannot read. Yields the pages of each key in turn. */
export async function* readKinds(
  link: Link,
  keys: readonly Buffer[],
  warn: Warn,
): AsyncGenerator<AsyncGenerator<KindRecord[]>, void> {
  for (let start = 0; start < keys.length; start += KEYS_TOGETHER) {
    const some = keys.slice(start, start + KEYS_TOGETHER);
    const runs = some.map((key) => new ExportRun(exportAnyKind(key), warn));
    await startTogether(runs, link);
    for (const [at, key] of some.entries()) yield withKey(runs[at].pages(link), key);
  }
}

/** Tries the kinds in turn, because TYPE would need a further permission. */
function* exportAnyKind(key: Buffer): Exporting {
  const all = exchanges();
  for (const [at, exchange] of all.entries()) {
    try {
      return yield* exchange.exportKey(key);
    } catch (error) {
      // If the key has changed its type halfway, the first record of the next kind deletes what came before.
      if (!isWrongTypeError(error) || at === all.length - 1) throw error;
    }
  }
}

async function* withKey(
  pages: AsyncIterable<readonly ExportRecord[]>,
  key: Buffer,
): AsyncGenerator<KindRecord[]> {
  let count = 0;
  for await (const records of pages)
    yield records.map((record) => ({ ...record, key, isFirst: count++ === 0 }));
}

export async function* readDefinitions(
  link: Link,
  bucket: string,
  prefix: Buffer,
  warn: Warn,
): AsyncGenerator<{ readonly exchange: DefinitionExchange; readonly records: readonly ExportRecord[] }> {
  for (const exchange of definitionExchanges())
    for await (const records of new ExportRun(exchange.exportAll(bucket, prefix), warn).pages(link))
      yield { exchange, records };
}

/** Runs an exporter that makes no records. */
export async function outcomeOf<T>(exporting: Exporting<T>, link: Link, warn: Warn): Promise<T> {
  const { done, value } = await new ExportRun(exporting, warn).pages(link).next();
  assert(done === true, 'the exporter makes no records');
  return value;
}
