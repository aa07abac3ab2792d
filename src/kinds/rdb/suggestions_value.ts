/**
 * A dictionary of RediSearch is a count, and for each suggestion its text and its weight. From version 1 a payload follows, and from
 * version 2 a number that only indexes use. Each string ends with a zero byte.
 */

import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { isSuggestion, SUGGESTIONS_TYPE } from '../suggestions/entry.ts';
import * as encode from './encode.ts';
import type { KeyReading, KeyWrites } from './key_writes.ts';
import { double, moduleId, string, Tag, unsigned } from './module_items.ts';
import { type RdbInput, TOO_LONG } from './rdb_input.ts';

export const SUGGESTIONS_VERSIONS = [0, 1, 2];
/** Every release of RediSearch reads it. */
const WRITTEN_VERSION = 1n;
const NO_PAYLOAD = new Uint8Array(0);

/** What precedes the count, and what follows the last suggestion. */
export const SUGGESTIONS_START = [
  encode.length(moduleId(SUGGESTIONS_TYPE, WRITTEN_VERSION)),
  Buffer.of(Tag.unsigned),
];
export const SUGGESTIONS_END = [Buffer.of(Tag.end)];

/** @throws RdbError */
export function* readSuggestions(input: RdbInput, version: number, writes: KeyWrites): KeyReading {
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

export function encodeSuggestion({ text, weight, payload = NO_PAYLOAD }: ExportRecord['fields']): Buffer[] {
  const ended = (bytes: unknown): Buffer[] => [
    Buffer.of(Tag.string),
    encode.string(Buffer.concat([bytes as Uint8Array, Buffer.of(0)])),
  ];
  const number = Number(String(weight).replace('inf', 'Infinity'));
  return [...ended(text), Buffer.of(Tag.double), encode.double(number), ...ended(payload)];
}
