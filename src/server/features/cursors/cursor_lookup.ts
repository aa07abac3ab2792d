/** Holds a connection's command back while the peers are asked for SCAN cursors that it names and this node does not know. */

import { fromUtf8 } from '../../../codec/bytes.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { isShortCursor, shortCursorIn } from '../../../protocol/scan_cursor.ts';
import type { ScriptCache } from '../../../script/script_cache.ts';
import type { Fetch } from '../feature.ts';
import type { Functions } from '../scripts/functions.ts';
import type { CursorExchange } from './cursor_exchange.ts';
import type { CursorTable } from './cursor_table.ts';
import type { RowExchange } from './row_exchange.ts';

/** The most cursors that are looked up for one script. */
const SCRIPT_CURSORS_MAX = 100;
const NONE: readonly bigint[] = [];

export interface LookupParts {
  readonly cursors: CursorTable;
  readonly exchange: CursorExchange;
  readonly rowExchange: RowExchange;
  readonly scripts: ScriptCache;
  readonly functions: Functions;
}

/** Null if this node knows all cursors of the command, and has the held rows that it needs. */
export function lookupFor(parts: LookupParts, command: ClientCommand): Fetch | null {
  const unknown = unknownIn(parts, command);
  if (unknown.length === 0) return rowsFor(parts, command);
  return (done) => parts.exchange.fetch(unknown, () => (rowsFor(parts, command) ?? ((next) => next()))(done));
}

function rowsFor({ cursors, rowExchange }: LookupParts, command: ClientCommand): Fetch | null {
  const place = command.verb === 'scan-on' ? cursors.lackedBlockOf(command.cursor) : null;
  return place && ((done) => rowExchange.fetch(place, done));
}

function unknownIn({ cursors, scripts, functions }: LookupParts, command: ClientCommand): readonly bigint[] {
  if (command.verb === 'scan-on')
    return isShortCursor(command.cursor) && cursors.get(command.cursor) === undefined
      ? [command.cursor]
      : NONE;
  if (command.verb !== 'eval' && command.verb !== 'evalsha' && command.verb !== 'fcall') return NONE;
  const { keys, args, source } = command.request;
  const unknown = addUnknown(cursors, args, addUnknown(cursors, keys, NONE));
  if (unknown === NONE) return NONE;
  // Other scripts take numbers of this size too, and must not wait for the peers at each call.
  const text =
    command.verb === 'fcall'
      ? (functions.find(nameOf(source))?.source ?? null)
      : command.verb === 'eval'
        ? source
        : scripts.find(source);
  return text !== null && /\bscan\b/i.test(fromUtf8(text)) ? unknown : NONE;
}

function addUnknown(
  cursors: CursorTable,
  words: readonly Uint8Array[],
  before: readonly bigint[],
): readonly bigint[] {
  let unknown = before;
  for (let at = 0; at < words.length && unknown.length < SCRIPT_CURSORS_MAX; at++) {
    const number = shortCursorIn(words[at]);
    if (number !== null && cursors.get(number) === undefined) unknown = [...unknown, number];
  }
  return unknown;
}
