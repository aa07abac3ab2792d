/** Reads keys with commands that Redis and EnvelopeDB both have, so that one reader serves the copy and the comparison. */

import { toError } from '../../../base/errors.ts';
import { isDenied } from '../../../client/error_reason.ts';
import { fromUtf8 } from '../../../codec/bytes.ts';
import { MISSING } from '../../../kinds/collection/exchange.ts';
import { LAYOUTS } from '../../../kinds/collection/stored_collection.ts';
import { KINDS } from '../../../kinds/index.ts';
import { JSON_TYPE } from '../../../kinds/json/document_type.ts';
import { comparableText } from '../../../kinds/json/whole_texts.ts';
import { BITMAP_EXCHANGE } from '../../../kinds/string/exchange.ts';
import { printable } from '../../../protocol/arguments.ts';
import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import {
  EXPIRY_FIELD,
  type Exporting,
  type ExportRecord,
  integerOf,
  itemsOf,
} from '../../../protocol/kind_exchange.ts';
import { requireSuccess } from '../bucket_link.ts';
import { ExportRun, type Link, startTogether } from '../export_run.ts';
import { isWrongTypeError } from '../read_kinds.ts';
import { bulkOf, commandsOfEntry, type Entry, notWhole, setCommand } from '../record.ts';
import { exportModuleValue } from './module_values.ts';
import { asString, NATIVE_BITMAP } from './native_bitmaps.ts';
import { withOmissions } from './omissions.ts';

export interface ReadKey {
  readonly key: Buffer;
  /** The answer of TYPE, but `string` for a native bitmap. */
  readonly type: string;
  /** None for a key that is missing, or whose type is not supported. */
  readonly pages: AsyncIterable<readonly ExportRecord[]>;
}

export type KeyWarn = (message: string, key: Buffer) => void;

const SCAN_KEYS = 500;
/** Keys are read together until their estimated sizes reach this. */
const TOGETHER_BYTES = 8 * 1024 * 1024;
/** The estimate for a key, if MEMORY USAGE is refused. */
const ASSUMED_BYTES = 256 * 1024;
const VECTOR_SET = 'vectorset';
/** A HyperLogLog has these bytes first, and caches its count in bytes 8 to 15. */
const HYPERLOGLOG = Buffer.from('HYLL');

export function isSupported(type: string): boolean {
  return (
    ['none', 'string', NATIVE_BITMAP, JSON_TYPE, VECTOR_SET].includes(type) || Object.hasOwn(LAYOUTS, type)
  );
}

/** Whether a node takes a key of this length. */
export function fitsHere(key: Buffer): boolean {
  return key.length <= DEFAULT_LIMITS.keyBytes;
}

/** A key may come more than once. */
export async function* scanKeys(link: Link, pageKeys = SCAN_KEYS): AsyncGenerator<Buffer[]> {
  let cursor = '0';
  do {
    const [next, page] = itemsOf((await link.ask([['SCAN', cursor, 'COUNT', String(pageKeys)]]))[0]);
    const keys = itemsOf(page).flatMap((key) => bulkOf(key) ?? []);
    if (keys.length > 0) yield keys;
    cursor = String(bulkOf(next));
  } while (cursor !== '0');
}

/**
 * Yields the keys in their order. Read the pages of each before asking for the next.
 * @param warn Gets what the records leave out. Null skips the reads that only find that out.
 * @param strings The type as which strings are read. TYPE may call a node's documents strings.
 */
export async function* readKeys(
  link: Link,
  keys: readonly Buffer[],
  warn: KeyWarn | null,
  strings = 'string',
): AsyncGenerator<ReadKey> {
  if (keys.length === 0) return;
  const replies = await link.send(
    keys.flatMap((key) => [
      ['TYPE', key],
      ['MEMORY', 'USAGE', key],
    ]),
  );
  const types = requireSuccess(replies.filter((_reply, at) => at % 2 === 0))
    .map((reply) => ('text' in reply ? reply.text : fromUtf8(bulkOf(reply) ?? Buffer.alloc(0))))
    .map((type) => (type === 'string' ? strings : type));
  for (let start = 0; start < keys.length;) {
    const runs: ExportRun[] = [];
    for (let at = start, bytes = 0; at < keys.length && bytes < TOGETHER_BYTES; at++) {
      const size = replies[2 * at + 1];
      bytes += size.type === 'integer' ? size.value : size.type === 'error' ? ASSUMED_BYTES : 0;
      const exporting = exportKey(
        keys[at],
        types[at],
        warn === null ? (_key, plain) => plain : withOmissions,
      );
      runs.push(new ExportRun(exporting, (message) => warn?.(message, keys[at])));
    }
    await startTogether(runs, link);
    for (const run of runs) {
      const type = types[start] === NATIVE_BITMAP ? 'string' : types[start];
      yield { key: keys[start++], type, pages: run.pages(link) };
    }
  }
}

function* exportKey(key: Buffer, type: string, wrap: typeof withOmissions): Exporting {
  if (!isSupported(type)) return;
  const { exchange, rdb } = (type !== 'string' && KINDS.find(({ value }) => value?.name === type)) || {};
  try {
    if (type === 'string') yield* exportString(key);
    if (type === NATIVE_BITMAP) yield* asString(key, exportString(key));
    if (type === JSON_TYPE) yield* exportValue('JSON.GET', key);
    if (exchange === undefined) return;
    if (rdb === undefined) yield* wrap(key, exchange.exportKey(key));
    else yield* rdb.exportFromEither?.(key) ?? exportModuleValue(key, exchange);
  } catch (error) {
    if (type === VECTOR_SET && /unknown command .VRANGE/i.test(toError(error).message))
      yield {
        warning: `the vector set '${printable(key)}' cannot be listed without VRANGE: import an RDB file`,
      };
    // The commands of a module may be outside the category `@read`.
    else if (
      (rdb !== undefined || [VECTOR_SET, JSON_TYPE, NATIVE_BITMAP].includes(type)) &&
      isDenied(toError(error).message)
    )
      yield { warning: notWhole(key, toError(error).message) };
    else if (!isWrongTypeError(error)) throw error;
    else yield { warning: `the key '${printable(key)}' changed its type while it was read` };
  }
}

function* exportString(key: Buffer): Exporting {
  const length = integerOf((yield { ask: [['STRLEN', key]] })[0]);
  if (length > DEFAULT_LIMITS.valueBytes) return yield* BITMAP_EXCHANGE.exportKey(key);
  yield* exportValue('GET', key);
}

function* exportValue(readVerb: string, key: Buffer): Exporting {
  const [read, expiry] = yield { ask: [readVerb, 'PEXPIRETIME'].map((verb) => [verb, key]) };
  const [value, ms] = [bulkOf(read), integerOf(expiry)];
  if (value === null || ms === MISSING) return;
  const entry = { key, value, expiresAtMs: ms < 0 ? null : ms };
  if (readVerb === 'JSON.GET') return yield* exportDocument(entry);
  const words = setCommand(entry);
  const compared = value.subarray(0, 4).equals(HYPERLOGLOG)
    ? [value.subarray(0, 8), value.subarray(16)]
    : [value];
  yield { records: [{ words, fields: ms < 0 ? {} : { [EXPIRY_FIELD]: ms }, compared }] };
}

function* exportDocument(entry: Entry): Exporting {
  const { value, expiresAtMs } = entry;
  const records = commandsOfEntry({ ...entry, isDocument: true }).map(
    ([verb, ...args]): ExportRecord => ({
      words: [String(verb), ...args],
      fields: expiresAtMs === null ? {} : { [EXPIRY_FIELD]: expiresAtMs },
      // A copy does not pay for this.
      get compared() {
        return String(verb) === 'JSON.SET' ? [comparableText(String(value))] : [];
      },
    }),
  );
  yield { records };
}
