/** The fields that exports and the change stream have in common, and the commands that they stand for. */

import { utf8 } from '../../codec/bytes.ts';
import { formatDouble } from '../../protocol/double_text.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import type { Fields } from '../collection/exchange.ts';
import type { Settings } from './series/settings.ts';
import { parseValue } from './series/words.ts';

/** A text where JSON has no number. */
export function fieldOfValue(value: number): number | string {
  return Number.isFinite(value) ? value : formatDouble(value);
}

export function valueOfField(field: unknown): number {
  if (typeof field === 'number') return field;
  return parseValue(field instanceof Uint8Array ? field : utf8(String(field))) ?? Number.NaN;
}

/** @param labels Names and values, alternating. */
export function settingsFields(settings: Settings, labels: readonly Uint8Array[]) {
  return {
    retention_ms: settings.retentionMs,
    encoding: settings.isCompressed ? 'compressed' : 'uncompressed',
    chunk_size: settings.chunkBytes,
    duplicate_policy: settings.policy,
    ignore_ms: settings.ignoredMs,
    ignore_change: fieldOfValue(settings.ignoredChange),
    labels,
  };
}

export function settingsWords(
  verb: 'TS.CREATE' | 'TS.ALTER',
  key: Uint8Array,
  { word, list }: Fields,
): Words {
  return [
    ...[verb, key, 'RETENTION', word('retention_ms'), 'ENCODING', word('encoding')],
    ...['CHUNK_SIZE', word('chunk_size'), 'DUPLICATE_POLICY', word('duplicate_policy')],
    ...['IGNORE', word('ignore_ms'), word('ignore_change'), 'LABELS', ...list('labels')],
  ];
}

export function linkWords(key: Uint8Array, { option, list }: Fields): Words {
  return ['TS.SETLINKS', key, ...option('SOURCE', 'source'), 'RULES', ...list('rules')];
}
