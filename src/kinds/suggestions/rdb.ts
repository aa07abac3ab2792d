/**
 * A dictionary of RediSearch is a count, and for each suggestion its text and its weight. From version 1 a payload follows, and from
 * version 2 a number that only indexes use. Each string ends with a zero byte.
 */

import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { Members } from '../rdb/byte_queue.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import type { ModuleFormat } from '../rdb/module_format.ts';
import { double, item, string, Tag, unsigned } from '../rdb/module_items.ts';
import { type RdbInput, TOO_LONG } from '../rdb/rdb_input.ts';
import { isSuggestion, SUGGESTIONS_TYPE } from './entry.ts';

const NO_PAYLOAD = new Uint8Array(0);

export const SUGGESTIONS_RDB: ModuleFormat = {
  name: SUGGESTIONS_TYPE,
  versions: [0, 1, 2],
  // Every release of RediSearch reads it.
  writtenVersion: 1,
  peerRevision: 21,
  module: 'RediSearch',
  hasRedisCommands: true,
  read: readSuggestions,
  write(newQueue) {
    const members = new Members(newQueue);
    return {
      add: (_part, fields) => members.add(encodeSuggestion(fields)),
      finish: () => (members.count === 0 ? null : members.chunks([Buffer.of(Tag.unsigned)])),
    };
  },
};

function* readSuggestions(input: RdbInput, version: number, writes: KeyWrites): KeyReading {
  for (let left = yield* unsigned(input); left > 0n; left--) {
    const text = withoutEnd(yield* string(input));
    const weight = yield* double(input);
    const payload = version >= 1 ? withoutEnd(yield* string(input)) : NO_PAYLOAD;
    if (version >= 2) yield* unsigned(input);
    const options = payload.length > 0 || payload === TOO_LONG ? ['PAYLOAD', payload] : [];
    // Redis keeps 16 bits of each character, which turns some emoji into bytes that are no UTF-8.
    if (text === TOO_LONG || !isSuggestion(text) || Number.isNaN(weight))
      yield* writes.omit('a suggestion is no valid text, or its weight is no number');
    else
      yield* writes.command(
        'FT.SUGADD',
        writes.key,
        text,
        `${weight}`.replace('Infinity', 'inf'),
        ...options,
      );
  }
}

function withoutEnd(stored: Buffer): Buffer {
  return stored === TOO_LONG ? stored : stored.subarray(0, -1);
}

function encodeSuggestion({ text, weight, payload = NO_PAYLOAD }: ExportRecord['fields']): Buffer[] {
  const ended = (bytes: unknown): Buffer => item.string(Buffer.concat([bytes as Uint8Array, Buffer.of(0)]));
  return [ended(text), item.double(Number(String(weight).replace('inf', 'Infinity'))), ended(payload)];
}
