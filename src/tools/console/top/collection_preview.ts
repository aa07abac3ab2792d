/** The first members of a hash, list, set, sorted set or stream, as lines of text. */

import { utf8 } from '../../../codec/bytes.ts';
import { type Cell, MEMBERS_MAX, readCollectionPage } from '../../../display/collection_page.ts';
import { escapeName } from '../../../display/escape.ts';
import { type Ask, bytesOf } from '../../../display/replies.ts';

const READ_BYTES = 64 * 1024;
/** Longer members are shown as far as `SHARED_BYTES` reach, which they share. */
const ITEM_BYTES_SHOWN = 200;
const SHARED_BYTES = 40 * 1024;
const ROW_ITEMS_SHOWN = 21;

/** Null for any other type. @param type The answer of TYPE. */
export async function previewCollection(
  ask: Ask,
  key: Uint8Array,
  type: string,
): Promise<{ name: string; summary: string; text: string } | null> {
  // A vector set shows its settings instead.
  const page =
    type === 'vectorset' ? null : await readCollectionPage({ ask, key, from: '' }, type, READ_BYTES);
  if (page === null) return null;
  const { size, noun } = page;
  const name = { zset: 'sorted set', trietype0: 'dictionary' }[type] ?? type;
  const rankCells = type === 'list' || type === 'zset' ? 1 : 0;
  const rows = page.rows.slice(0, MEMBERS_MAX);
  const cells = rows.map((row) => row.slice(rankCells).flatMap(itemsIn).slice(0, ROW_ITEMS_SHOWN));
  const long = cells.flat().filter(({ length }) => length > ITEM_BYTES_SHOWN);
  const bytesMax = ITEM_BYTES_SHOWN + Math.floor(SHARED_BYTES / Math.max(1, long.length));
  const lines = cells.map((row) => row.map((bytes) => showItem(bytes, bytesMax)).join('  '));
  if (size > rows.length) lines.push(`… and ${size - rows.length} more`);
  return { name, summary: `${name} of ${size} ${noun}`, text: lines.join('\n') };
}

function itemsIn(cell: Cell): Uint8Array[] {
  if (typeof cell === 'string') return [utf8(cell)];
  return cell instanceof Uint8Array ? [cell] : cell.map(bytesOf);
}

function showItem(bytes: Uint8Array, bytesMax: number): string {
  return escapeName(bytes.subarray(0, bytesMax)) + (bytes.length > bytesMax ? '…' : '');
}
