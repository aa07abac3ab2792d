/** Reads keys and their values for the console, a page at a time whatever their size. */
import { ClientError } from '../../../client/client_error.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { type Cell, MEMBERS_MAX, readCollectionPage } from '../../../display/collection_page.ts';
import { escapeBytes, escapeName, escapeText, fromLatin1, toLatin1 } from '../../../display/escape.ts';
import { formatBytes } from '../../../display/figures.ts';
import { prettyJson } from '../../../display/json.ts';
import { type KeyQuery, readKeyPage } from '../../../display/key_page.ts';
import type { Ask } from '../../../display/replies.ts';
import { bytesOf, fieldsOf, inRows, itemsOf, numberOf, textOf } from '../../../display/replies.ts';
import type { SeriesPlace } from '../../../display/series_plot.ts';
import { readSketchPage } from '../../../display/sketch_page.ts';
import { checksumOf, headOf, keyName, SHOWN_BYTES, shownExactly } from './names.ts';
import type { KeyList, Table, ValuePage } from './views.ts';

const STRING_PAGE_BYTES = 32 * 1024;
const PAGE_BYTES = 256 * 1024;
const ENTRY_FIELDS_SHOWN = 20;
const GROUPS_SHOWN = 1000;
const TRAIL_MAX = 32;

interface Place extends SeriesPlace {
  /** Asks for a page of this `CutCell` of the page at `from`, beginning at the byte `memberFrom`. */
  readonly member?: string;
  readonly memberFrom?: string;
}

type TextPage = Pick<ValuePage, 'summary' | 'content' | 'next'>;

export async function listKeys(ask: Ask, query: KeyQuery): Promise<KeyList> {
  const { entries, next } = await readKeyPage(ask, query);
  const parts = [...query.prefix.matchAll(/[^:/]*[:/]|[^:/]+/g)].slice(-TRAIL_MAX);
  const folderBytes = Math.max(query.prefix.lastIndexOf(':'), query.prefix.lastIndexOf('/')) + 1;
  return {
    trail: parts.map(({ 0: part, index }) =>
      keyName(fromLatin1(query.prefix.slice(0, index + part.length)), index),
    ),
    entries: entries.map(({ kind, path }) => ({
      // A key that is named like its folder keeps its whole name.
      ...keyName(fromLatin1(path), path.length > folderBytes ? folderBytes : 0),
      isFolder: kind === 'folder',
    })),
    next,
  };
}

export async function readValuePage(place: Place): Promise<ValuePage> {
  const { ask, key } = place;
  const type = textOf(await ask('TYPE', key));
  const head = { name: escapeName(key), type, ttlMs: numberOf(await ask('PTTL', key)) };
  if (type === 'string' || type === 'ReJSON-RL') return { ...head, ...(await readString(place)) };
  const sketch = await readSketchPage(place, type);
  if (sketch !== null) {
    const { name: _name, fields, ...shown } = sketch;
    const info = { titles: ['Field', 'Value'], rows: fields };
    if (type === 'TopK-TYPE') return { ...head, ...shown, info, ...(await readTopItems(place)) };
    return { ...head, ...shown, content: info };
  }
  const page = await readCollectionPage(place, type, PAGE_BYTES);
  if (page === null) return { ...head, summary: '', content: 'There is no such key.', next: null };
  const { rows, next, titles, size, bytes, noun } = page;
  if (place.member) return { ...head, ...readMember(rows.flat(), place) };
  return {
    ...head,
    summary: `${size.toLocaleString('en')} ${noun}, ${formatBytes(bytes)}`,
    content: { titles, rows: rows.map((row) => row.map(showCell)) },
    ...(type === 'stream' && { groups: await readGroups(place) }),
    next,
  };
}

async function readString({ ask, key, from }: Place): Promise<TextPage> {
  const [start, size] = [Number(from), numberOf(await ask('STRLEN', key))];
  const read = bytesOf(await ask('GETRANGE', key, `${start}`, `${start + STRING_PAGE_BYTES + 3}`));
  return textPageOf(read, start, size);
}

/** TOPK.LIST has no cursor, so each page reads all items. */
async function readTopItems(place: Place): Promise<Pick<ValuePage, 'content' | 'next'>> {
  let items: readonly ClientReply[];
  try {
    items = itemsOf(await place.ask('TOPK.LIST', place.key, 'WITHCOUNT'));
  } catch (error) {
    // The list may be too long for one answer.
    if (!(error instanceof ClientError) || error.message.startsWith('NOPERM')) throw error;
    return { content: `The items cannot be listed: ${error.message}`, next: null };
  }
  const start = Number(place.from);
  const end = start + MEMBERS_MAX;
  const rows = inRows(items.slice(2 * start, 2 * end), 2).map(([item, count], at) => [
    `${start + at + 1}`,
    bytesOf(item),
    numberOf(count).toLocaleString('en'),
  ]);
  if (place.member) return readMember(rows.flat(), place);
  return {
    content: { titles: ['Rank', 'Item', 'Estimated count'], rows: rows.map((row) => row.map(showCell)) },
    next: 2 * end < items.length ? `${end}` : null,
  };
}

/** Finds the member by its checksum, since another may have taken its place. */
function readMember(cells: readonly Cell[], { member, memberFrom = '' }: Place): TextPage {
  const bytes = cells.map(wholeOf).find((whole) => checksumOf(whole) === member);
  if (bytes === undefined)
    return { summary: '', content: 'This has changed, or has left the page.', next: null };
  return textPageOf(bytes.subarray(Number(memberFrom)), Number(memberFrom), bytes.length);
}

function showCell(cell: Cell): Table['rows'][number][number] {
  if (typeof cell === 'string') return cell;
  const [text, isCut] =
    cell instanceof Uint8Array ? [shownExactly(cell), cell.length > SHOWN_BYTES] : showFields(cell);
  if (!isCut) return text;
  const whole = wholeOf(cell);
  return { text, bytes: whole.length, member: checksumOf(whole) };
}

function showFields(items: readonly ClientReply[]): [text: string, isCut: boolean] {
  const pairs = inRows(items.slice(0, 2 * ENTRY_FIELDS_SHOWN).map(bytesOf), 2);
  const lines = pairs.map((pair) => pair.map(shownExactly).join(': '));
  if (items.length > 2 * pairs.length) return [[...lines, '…'].join('\n'), true];
  return [lines.join('\n'), pairs.flat().some(({ length }) => length > SHOWN_BYTES)];
}

function wholeOf(cell: Cell): Uint8Array {
  if (typeof cell === 'string') return utf8(cell);
  if (cell instanceof Uint8Array) return cell;
  const ends = [utf8(': '), utf8('\n')];
  return Buffer.concat(cell.flatMap((item, at) => [bytesOf(item), ends[at % 2]]));
}

/** @param read The bytes from `start` on, of `size` in all. */
function textPageOf(read: Uint8Array, start: number, size: number): TextPage {
  const bytes = headOf(read, STRING_PAGE_BYTES);
  const { length } = bytes;
  const isWhole = length === size;
  const lines =
    (isWhole ? prettyJson(bytes, 100)?.map(escapeText) : null) ??
    toLatin1(bytes).split('\n').map(fromLatin1).map(escapeBytes);
  return {
    summary: formatBytes(size) + (isWhole ? '' : `, from byte ${start.toLocaleString('en')}`),
    content: lines.join('\n'),
    next: start + length < size ? `${start + length}` : null,
  };
}

async function readGroups({ ask, key }: Place): Promise<Table> {
  const groups = itemsOf(await ask('XINFO', 'GROUPS', key)).slice(0, GROUPS_SHOWN);
  const names = ['consumers', 'pending', 'lag', 'last-delivered-id'];
  return {
    titles: ['Group', 'Consumers', 'Pending', 'Lag', 'Last delivered'],
    // The lag is nil after entries in the middle were deleted.
    rows: groups.map((group) => {
      const fields = fieldsOf(group);
      // The first field is the name.
      return [
        shownExactly(bytesOf(itemsOf(group)[1])),
        ...names.map((name) => fields.get(name) || 'unknown'),
      ];
    }),
  };
}
