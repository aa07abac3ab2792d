/** The first members of a collection, or the description of a filter, sketch or series, as lines of text. */

import { utf8 } from '../../../codec/bytes.ts';
import { type Cell, MEMBERS_MAX, readCollectionPage } from '../../../display/collection_page.ts';
import { escapeName } from '../../../display/escape.ts';
import { formatPercent } from '../../../display/figures.ts';
import { type Ask, bytesOf } from '../../../display/replies.ts';
import { readSketchPage, type SeriesPlot, type SketchPage } from '../../../display/sketch_page.ts';

const READ_BYTES = 64 * 1024;
/** Longer members are shown as far as `SHARED_BYTES` reach, which they share. */
const ITEM_BYTES_SHOWN = 200;
const SHARED_BYTES = 40 * 1024;
const ROW_ITEMS_SHOWN = 21;
const BARS = '▁▂▃▄▅▆▇█';
const BARS_SHOWN = 40;

/** Null for any other type. @param type The answer of TYPE. */
export async function previewCollection(
  ask: Ask,
  key: Uint8Array,
  type: string,
): Promise<{ name: string; summary: string; text: string } | null> {
  const sketch = await readSketchPage({ ask, key, from: '' }, type);
  if (sketch !== null) return previewSketch(sketch);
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

function previewSketch({ name, summary, fields, fullness, plot }: SketchPage) {
  const lines = fields.map(([field, value]) => `${field}: ${value}`);
  return {
    name,
    summary: fullness === undefined ? summary : `${summary}, ${formatPercent(fullness)} full`,
    text: [...(plot ? barsOf(plot) : []), ...lines].join('\n'),
  };
}

/** The lines of a small plot. Each bar is the mean of some neighbouring points. */
function barsOf({ points }: SeriesPlot): string[] {
  const values = points.flatMap(([, value]) => value ?? []);
  if (values.length === 0) return [];
  const all = points.flatMap(([, ...figures]) => figures.filter((figure) => figure !== null));
  const [least, most] = [Math.min(...all), Math.max(...all)];
  const width = Math.ceil(values.length / BARS_SHOWN);
  const bars = Array.from({ length: Math.ceil(values.length / width) }, (_none, at) => {
    const some = values.slice(width * at, width * (at + 1));
    const mean = some.reduce((sum, value) => sum + value / some.length, 0);
    return BARS[Math.round(((BARS.length - 1) * (mean - least)) / (most - least))] ?? BARS[0];
  });
  return [bars.join(''), `between ${Number(least.toPrecision(6))} and ${Number(most.toPrecision(6))}`];
}

function itemsIn(cell: Cell): Uint8Array[] {
  if (typeof cell === 'string') return [utf8(cell)];
  return cell instanceof Uint8Array ? [cell] : cell.map(bytesOf);
}

function showItem(bytes: Uint8Array, bytesMax: number): string {
  return escapeName(bytes.subarray(0, bytesMax)) + (bytes.length > bytesMax ? '…' : '');
}
