/**
 * Exports values other than short strings, and definitions. A node runs the exporter of a value itself (`kinds/keyspace/export_key.ts`).
 * Its answer is spooled, so that a slow reader of the output keeps no state pinned, and a broken link leaves no half key behind.
 */

import { assert } from '../../base/assert.ts';
import { toError } from '../../base/errors.ts';
import { ClientError } from '../../client/client_error.ts';
import type { OnItem } from '../../client/reply_reader.ts';
import { KINDS } from '../../kinds/index.ts';
import { READ_IN_PARTS } from '../../kinds/string/chunks.ts';
import { printable } from '../../protocol/arguments.ts';
import { decodeFrames, EXPORT_PARTS_MAX } from '../../protocol/export_frames.ts';
import type {
  DefinitionExchange,
  Exporting,
  ExportRecord,
  KindExchange,
  ReadReply,
} from '../../protocol/kind_exchange.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import { ExportRun, type Link, type Warn } from './export_run.ts';
import { bulkOf, type KindRecord } from './record.ts';
import { Spool } from './spool.ts';

/** So many keys share a round trip. Their first parts are in memory at once. */
const KEYS_TOGETHER = 64;
const FIRST_PARTS = 2;
/** The node fills the parts that a key does not need with nulls, so their number grows in steps. */
const MORE_PARTS = [2 ** 12, 2 ** 17, EXPORT_PARTS_MAX];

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

/** Exports keys that GET cannot read, each as it was at one instant. Yields the pages of each in turn, or null if GET can read it by now. */
export async function* readKinds(
  link: Link,
  keys: readonly Buffer[],
  warn: Warn,
): AsyncGenerator<AsyncGenerator<KindRecord[]> | null, void> {
  for (let start = 0; start < keys.length; start += KEYS_TOGETHER) {
    const some = keys.slice(start, start + KEYS_TOGETHER);
    const replies = await link.send(some.map((key) => ['EXPORT', key, String(FIRST_PARTS)]));
    for (const [at, key] of some.entries()) {
      const spool = new Spool();
      try {
        yield (await spoolKey(link, key, replies[at], spool)) ? pagesOf(link, key, spool, warn) : null;
      } finally {
        spool.clear();
      }
    }
  }
}

/** Asks for more parts until they hold the whole key. Returns false if that has become a short string. */
async function spoolKey(link: Link, key: Buffer, first: ReadReply, spool: Spool): Promise<boolean> {
  let isWhole = false;
  const onItem: OnItem = (item, at) => {
    const part = bulkOf(item);
    if (at === 0) spool.clear();
    if (part !== null) spool.push(part);
    isWhole = part === null;
  };
  if (first.type === 'array') itemsOf(first).forEach(onItem);
  for (let [reply, round] = [first, 0]; ; round++) {
    if (isWrongType(reply)) return false;
    if (reply.type === 'error') throw refusal(key, reply.text);
    if (isWhole) return true;
    if (round === MORE_PARTS.length) throw refusal(key, 'it is too large; take a backup instead');
    [reply] = await link.send([['EXPORT', key, String(MORE_PARTS[round])]], undefined, onItem);
  }
}

function refusal(key: Buffer, why: string): ClientError {
  return new ClientError('REPLY', `cannot export the key '${printable(key)}': ${why}`);
}

async function* pagesOf(link: Link, key: Buffer, spool: Spool, warn: Warn): AsyncGenerator<KindRecord[]> {
  let count = 0;
  for (const frame of decodeFrames(key, spool.drain())) {
    if ('warning' in frame) {
      warn(frame.warning);
      continue;
    }
    const [completing] = KINDS.flatMap(({ exchange }) => exchange?.complete?.(key, frame.records) ?? []);
    const records = completing === undefined ? frame.records : await outcomeOf(completing, link, warn);
    yield records.map((record) => ({ ...record, key, isFirst: count++ === 0 }));
  }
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
