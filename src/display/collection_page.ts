/** Reads one page of a collection's members, for both consoles. */
import type { ClientReply } from '../client/reply_reader.ts';
import { fromLatin1, toLatin1 } from './escape.ts';
import { type Ask, bytesOf, inRows, itemsOf, numberOf, textOf } from './replies.ts';

export const MEMBERS_MAX = 100;

export interface Place {
  readonly ask: Ask;
  readonly key: Uint8Array;
  /** A `next` of an earlier page, or empty for the first. */
  readonly from: string;
}

/** A rank or an id; a member; or the fields and values of a stream's entry. */
export type Cell = string | Uint8Array | readonly ClientReply[];

interface Collection {
  readonly members: readonly [one: string, several: string];
  readonly sizeVerb: string;
  readonly titles: readonly string[];
  read(place: Place, count: number, size: number): Promise<{ rows: Cell[][]; next: string | null }>;
}

const MEMBERS = ['member', 'members'] as const;
const ELEMENTS = ['element', 'elements'] as const;

const COLLECTIONS: Readonly<Record<string, Collection | undefined>> = {
  hash: {
    members: ['field', 'fields'],
    sizeVerb: 'HLEN',
    titles: ['Field', 'Value'],
    read: scanned('HSCAN', 2),
  },
  set: { members: MEMBERS, sizeVerb: 'SCARD', titles: ['Member'], read: scanned('SSCAN', 1) },
  list: { members: ELEMENTS, sizeVerb: 'LLEN', titles: ['Index', 'Element'], read: ranked('LRANGE') },
  zset: {
    members: MEMBERS,
    sizeVerb: 'ZCARD',
    titles: ['Rank', 'Member', 'Score'],
    read: ranked('ZRANGE', 'WITHSCORES'),
  },
  stream: { members: ['entry', 'entries'], sizeVerb: 'XLEN', titles: ['Id', 'Fields'], read: readEntries },
  vectorset: { members: ELEMENTS, sizeVerb: 'VCARD', titles: ['Element'], read: readElements },
  trietype0: {
    members: ['suggestion', 'suggestions'],
    sizeVerb: 'FT.SUGLEN',
    titles: ['Suggestion', 'Weight', 'Payload'],
    read: readSuggestions,
  },
};

/**
 * Returns null if the type is no collection.
 * @param type The answer of TYPE.
 * @param pageBytes The page has fewer members if those of average size would exceed this.
 */
export async function readCollectionPage(place: Place, type: string, pageBytes: number) {
  const collection = COLLECTIONS[type];
  if (collection === undefined) return null;
  const { members, sizeVerb, titles, read } = collection;
  const size = numberOf(await place.ask(sizeVerb, place.key));
  const bytes = numberOf(await place.ask('MEMORY', 'USAGE', place.key));
  const count = Math.max(1, Math.min(Math.ceil((pageBytes * size) / (1 + bytes)), MEMBERS_MAX));
  return { ...(await read(place, count, size)), titles, size, bytes, noun: members[size === 1 ? 0 : 1] };
}

function scanned(verb: string, width: number): Collection['read'] {
  return async ({ ask, key, from }, count) => {
    const [cursor, items] = itemsOf(await ask(verb, key, from || '0', 'COUNT', `${count}`));
    return {
      rows: inRows(itemsOf(items).map(bytesOf), width),
      next: textOf(cursor) === '0' ? null : textOf(cursor),
    };
  };
}

/** @param options Each adds a column. */
function ranked(verb: string, ...options: string[]): Collection['read'] {
  return async ({ ask, key, from }, count, size) => {
    const start = Number(from);
    const items = itemsOf(await ask(verb, key, `${start}`, `${start + count - 1}`, ...options));
    return {
      rows: inRows(items.map(bytesOf), 1 + options.length).map((row, at) => [`${start + at}`, ...row]),
      next: start + count < size ? `${start + count}` : null,
    };
  };
}

async function readSuggestions({ ask, key, from }: Place, count: number): ReturnType<Collection['read']> {
  const rows = inRows(
    itemsOf(await ask('FT.SUGRANGE', key, fromLatin1(from), `${count + 1}`)).map(bytesOf),
    3,
  );
  return { rows: rows.slice(0, count), next: rows.length > count ? toLatin1(rows[count - 1][0]) : null };
}

async function readEntries({ ask, key, from }: Place, count: number): ReturnType<Collection['read']> {
  const entries = itemsOf(await ask('XRANGE', key, from || '-', '+', 'COUNT', `${count + 1}`)).map(itemsOf);
  const rows = entries.slice(0, count).map(([id, fields]) => [textOf(id), itemsOf(fields)]);
  return { rows, next: entries.length > count ? textOf(entries[count][0]) : null };
}

async function readElements({ ask, key, from }: Place, count: number): ReturnType<Collection['read']> {
  const names = itemsOf(await ask('VRANGE', key, fromLatin1(from || '-'), '+', `${count + 1}`));
  const next = names.length > count ? `[${toLatin1(bytesOf(names[count]))}` : null;
  return { rows: inRows(names.slice(0, count).map(bytesOf), 1), next };
}
