/** Runs the export and import tools without files or sockets. */

import { KINDS } from '../../../../../src/kinds/index.ts';
import { MORE, RdbError, RdbInput } from '../../../../../src/kinds/rdb/rdb_input.ts';
import { type RdbPart, readRdb } from '../../../../../src/kinds/rdb/read_rdb.ts';
import { BITMAP_EXCHANGE } from '../../../../../src/kinds/string/exchange.ts';
import type {
  Exporting,
  ExportRecord,
  ImportedObject,
  KindExchange,
  ReadReply,
} from '../../../../../src/protocol/kind_exchange.ts';
import { formatJson, importedObject } from '../../../../../src/tools/exchange/json_format.ts';
import { bytesOf, ErrorReply, type Reply, textOf } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import type { Talk } from '../talk.ts';
import { wallMsOf } from './cluster.ts';

export interface Exported<T> {
  readonly records: ExportRecord[];
  readonly warnings: string[];
  readonly value: T;
}

/** @throws RdbError */
export function partsOfFile(t: Talk, text: string, chunkBytes: number): RdbPart[] {
  const [file, input, parts] = [Buffer.from(text, 'latin1'), new RdbInput(), [] as RdbPart[]];
  for (const part of readRdb(input, () => Math.floor(wallMsOf(t)))) {
    if (part !== MORE) parts.push(part);
    else if (input.offset >= file.length)
      throw new RdbError('the reader has gone beyond the end of the file');
    else input.push(file.subarray(input.offset, input.offset + chunkBytes));
  }
  return parts;
}

export function exchangeOf(type: string): KindExchange {
  return KINDS.find(({ value }) => value?.name === type)?.exchange ?? BITMAP_EXCHANGE;
}

export function runExport<T>(exporting: Exporting<T>, askAll: (commands: Words[]) => Reply[]): Exported<T> {
  const [records, warnings]: [ExportRecord[], string[]] = [[], []];
  let next = exporting.next([]);
  while (next.done !== true) {
    const step = next.value;
    if ('records' in step) records.push(...step.records);
    if ('warning' in step) warnings.push(step.warning);
    const commands = 'ask' in step ? step.ask : 'send' in step ? step.send : null;
    next = exporting.next(commands === null ? [] : askAll(commands.map(textsOf)).map(readReplyOf));
  }
  return { records, warnings, value: next.value };
}

export function objectOf(record: Parameters<typeof formatJson>[0]): ImportedObject {
  return objectOfLine(formatJson(record));
}

export function objectOfLine(source: Buffer): ImportedObject {
  const fields = Object.entries(JSON.parse(source.toString())).map(
    ([name, value]) => [name, JSON.stringify(value)] as const,
  );
  return importedObject({ line: 1, source, fields: new Map(fields) });
}

export function textsOf(words: readonly (string | Uint8Array)[]): Words {
  return words.map((word) => textOf(Buffer.from(word)));
}

export function readReplyOf(reply: Reply): ReadReply {
  if (reply instanceof ErrorReply) return { type: 'error', text: reply.text };
  if (reply === null || typeof reply === 'string')
    return { type: 'bulk', value: reply === null ? null : bytesOf(reply) };
  return typeof reply === 'object'
    ? { type: 'array', items: reply.map(readReplyOf) }
    : { type: 'integer', value: Number(reply) };
}
