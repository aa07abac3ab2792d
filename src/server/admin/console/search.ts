/** Describes search indexes for the console, and tries queries. It reads the replies of `FT.*`, so the user's rights apply. */
import type { ClientReply } from '../../../client/reply_reader.ts';
import { strictUtf8, utf8 } from '../../../codec/bytes.ts';
import { formatBytes } from '../../../display/figures.ts';
import { type Ask, bytesOf, itemsOf, numberOf, textOf } from '../../../display/replies.ts';
import type { LocalClient } from './local_client.ts';
import { keyName, shown, shownExactly } from './names.ts';
import type { HitPage, IndexList, IndexPage, IndexSummary } from './views.ts';

const INDEXES_PER_PAGE = 20;
const HITS_PER_PAGE = 10;
const HIT_FIELDS_SHOWN = 20;
/** A longer value that is no text, such as a vector, is shown by its size. */
const BINARY_BYTES_SHOWN = 32;
/** In FT.INFO a field has names and values, and then these words alone. */
const FLAG = /^(CASESENSITIVE|SORTABLE|UNF|NOSTEM|NOINDEX|WITHSUFFIXTRIE|INDEXEMPTY|INDEXMISSING)$/;

type Named = ReadonlyMap<string, ClientReply>;

/** `sort` is a field after `+` or `-`, and `vector` is a list of numbers. All but `index` may be empty. */
export type Trial = Readonly<Record<'index' | 'query' | 'sort' | 'vector' | 'from', string>>;

/** @param buckets Those that may have an index. @param from A `next` of an earlier page, or empty for the first. */
export async function listIndexes(
  { ask, enter }: LocalClient,
  buckets: readonly string[],
  from: string,
): Promise<IndexList> {
  const indexes: IndexSummary[] = [];
  let skipped = Number(from);
  for (const bucket of buckets) {
    await enter(bucket);
    for (const name of itemsOf(await ask('FT._LIST'))) {
      if (skipped-- > 0) continue;
      if (indexes.length === INDEXES_PER_PAGE) return { indexes, next: `${Number(from) + INDEXES_PER_PAGE}` };
      indexes.push(summaryOf(bucket, namedIn(itemsOf(await ask('FT.INFO', bytesOf(name))))));
    }
  }
  return { indexes, next: null };
}

export async function describeIndex({ ask, bucket }: LocalClient, index: string): Promise<IndexPage> {
  const info = namedIn(itemsOf(await ask('FT.INFO', index)));
  const definition = namedIn(itemsOf(info.get('index_definition')));
  return {
    ...summaryOf(bucket(), info),
    on: textOf(definition.get('key_type')),
    prefixes: itemsOf(definition.get('prefixes')).map(show),
    filter: show(definition.get('filter')),
    aliases: itemsOf(info.get('aliases')).map(showName),
    fields: itemsOf(info.get('attributes')).map(fieldOf),
    skippedKeys: itemsOf(info.get('skipped_keys'))
      .map(itemsOf)
      .map(([key, why]) => ({ key: keyName(bytesOf(key)), why: show(why) })),
  };
}

function summaryOf(bucket: string, info: Named): IndexSummary {
  return {
    bucket,
    id: textOf(info.get('index_name')),
    name: showName(info.get('index_name')),
    documents: numberOf(info.get('num_docs')),
    skipped: numberOf(info.get('skipped_documents')),
    isBuilding: numberOf(info.get('indexing')) > 0,
    scannedKeys: numberOf(info.get('scanned_keys')),
    pendingVectors: numberOf(info.get('pending_vectors')),
  };
}

function fieldOf(reply: ClientReply): IndexPage['fields'][number] {
  const items = itemsOf(reply);
  const isFlag = (item: ClientReply): boolean => item.type === 'simple' && FLAG.test(item.text);
  const named = namedIn(items.filter((item) => !isFlag(item)));
  // The first three are the path, the name and the type.
  const settings = [...named]
    .slice(3)
    .flatMap(([name, value]) => (show(value) === '' ? [] : `${name} ${show(value)}`));
  return {
    id: textOf(named.get('attribute')),
    name: showName(named.get('attribute')),
    path: showName(named.get('identifier')),
    type: textOf(named.get('type')),
    options: [...settings, ...items.filter(isFlag).map(textOf)].join(' · ').toLowerCase(),
  };
}

/** A mistake in the query is an answer, so that the page does not repeat it. @throws Error if the user lacks a right. */
export async function tryQuery(send: Ask, { index, query, sort, vector, from }: Trial): Promise<HitPage> {
  const start = Number(from);
  const blob = vector.trim() === '' ? undefined : floatsOf(vector);
  if (blob === null) return { error: 'The vector must be a list of numbers, such as [0.1, 0.5].' };
  const reply = await send(
    ...['FT.SEARCH', index, query.trim() || '*', 'WITHSCORES', 'DIALECT', '2'],
    ...['LIMIT', `${start}`, `${HITS_PER_PAGE}`],
    ...(sort === '' ? [] : ['SORTBY', `@${sort.slice(1)}`, sort[0] === '-' ? 'DESC' : 'ASC']),
    ...(blob === undefined ? [] : ['PARAMS', '2', 'vector', blob]),
  );
  if (reply.type === 'error' && reply.text.startsWith('NOPERM')) throw new Error(reply.text);
  if (reply.type === 'error') return { error: shown(utf8(reply.text)) };
  const [total, ...items] = itemsOf(reply);
  const hits = Array.from({ length: items.length / 3 }, (_none, at) => {
    const [key, score, fields] = items.slice(3 * at, 3 * at + 3);
    return { key: keyName(bytesOf(key)), score: Number(textOf(score)), lines: linesOf(itemsOf(fields)) };
  });
  const end = start + HITS_PER_PAGE;
  return { total: numberOf(total), hits, next: end < numberOf(total) ? `${end}` : null };
}

/** Null unless the text is a list of numbers. */
function floatsOf(text: string): Uint8Array | null {
  const floats = Float32Array.from(text.match(/[^\s,[\]]+/g) ?? [], Number);
  return floats.every(Number.isFinite) ? new Uint8Array(floats.buffer) : null;
}

function linesOf(fields: readonly ClientReply[]): string[] {
  const lines = pairsIn(fields.slice(0, 2 * HIT_FIELDS_SHOWN)).map(([name, reply]) => {
    const bytes = bytesOf(reply);
    const isBinary = bytes.length > BINARY_BYTES_SHOWN && strictUtf8(bytes) === null;
    const value = isBinary ? `(${formatBytes(bytes.length)}, binary)` : shown(bytes);
    return textOf(name) === '$' ? value : `${showName(name)}: ${value}`;
  });
  return fields.length > 2 * lines.length ? [...lines, '…'] : lines;
}

function pairsIn(items: readonly ClientReply[]): [ClientReply, ClientReply][] {
  return Array.from({ length: items.length / 2 }, (_none, at) => [items[2 * at], items[2 * at + 1]]);
}

function namedIn(items: readonly ClientReply[]): Named {
  return new Map(pairsIn(items).map(([name, value]) => [textOf(name), value]));
}

function showName(reply: ClientReply | undefined): string {
  return shownExactly(reply?.type === 'simple' ? utf8(reply.text) : bytesOf(reply));
}

function show(reply: ClientReply | undefined): string {
  if (reply?.type === 'integer') return `${reply.value}`;
  return reply?.type === 'simple' ? reply.text : shown(bytesOf(reply));
}
