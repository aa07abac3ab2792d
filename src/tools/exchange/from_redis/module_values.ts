/**
 * Reads a module's value that Redis cannot list, such as a sketch or a dictionary with its weights. The records are the commands that
 * restore its DUMP, so Redis and a node give the same for equal values.
 */

import { ClientError } from '../../../client/client_error.ts';
import { MISSING } from '../../../kinds/collection/exchange.ts';
import { type KeyPart, toBuffer } from '../../../kinds/rdb/key_writes.ts';
import { RdbError } from '../../../kinds/rdb/rdb_input.ts';
import { readPayload } from '../../../kinds/rdb/read_rdb.ts';
import { newValueWriter } from '../../../kinds/rdb/value_writers.ts';
import {
  bulkBytesOf,
  EXPIRY_FIELD,
  type Exporting,
  type ExportRecord,
  integerOf,
  type KindExchange,
} from '../../../protocol/kind_exchange.ts';
import { bytesOfCommand } from '../key_writer.ts';
import { moduleValueParts } from '../long_restore.ts';
import { exceedsLimit, notWhole } from '../record.ts';
import { Spool } from '../spool.ts';

const PAGE_BYTES = 256 * 1024;
const LASTING = { expiresAtMs: null, nowMs: null };

export function* exportModuleValue(key: Uint8Array, exchange: KindExchange): Exporting {
  const [dump, expiry] = yield { send: ['DUMP', 'PEXPIRETIME'].map((verb) => [verb, key]) };
  if (expiry.type === 'error') throw new ClientError('REPLY', expiry.text);
  const expiresAtMs = integerOf(expiry);
  if (expiresAtMs === MISSING) return;
  if (dump.type !== 'error') {
    const payload = bulkBytesOf(dump);
    if (payload === null) return;
    yield* exportParts(key, readPayload(toBuffer(key), toBuffer(payload), LASTING));
  } else if (exceedsLimit(dump.text)) yield* exportLargeValue(key, exchange);
  else throw new ClientError('REPLY', dump.text);
  if (expiresAtMs >= 0)
    yield {
      records: [{ words: ['PEXPIREAT', key, String(expiresAtMs)], fields: { [EXPIRY_FIELD]: expiresAtMs } }],
    };
}

/** A node's DUMP has a limit, so this builds the value from the node's export. */
function* exportLargeValue(key: Uint8Array, { marker, exportKey }: KindExchange): Exporting {
  const writer = newValueWriter(marker, { key, nowMs: 0, newQueue: () => new Spool() });
  if (writer === null) return;
  try {
    const exporting = exportKey(key);
    for (let next = exporting.next([]); next.done !== true;) {
      const step = next.value;
      for (const { fields } of 'records' in step ? step.records : []) {
        const part = String(fields[marker]);
        if (part !== 'begin' && part !== 'expire') writer.add(part, fields);
      }
      next = exporting.next('records' in step ? [] : yield step);
    }
    const value = writer.finish();
    if (value !== null) yield* exportParts(key, moduleValueParts(toBuffer(key), value.chunks));
  } finally {
    writer.discard();
  }
}

function* exportParts(key: Uint8Array, parts: Iterable<KeyPart>): Exporting {
  const records: ExportRecord[] = [];
  let bytes = 0;
  try {
    for (const part of parts) {
      if (part.type === 'omission') {
        yield { warning: notWhole(key, part.why) };
        continue;
      }
      const [verb, ...args] = part.words;
      records.push({ words: [String(verb), ...args], fields: {} });
      bytes += bytesOfCommand(part.words);
      if (bytes < PAGE_BYTES) continue;
      yield { records: records.splice(0) };
      bytes = 0;
      // An exporter's records are passed on only when it waits for replies.
      yield { send: [] };
    }
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    yield { warning: notWhole(key, error.message) };
  }
  yield { records };
}
