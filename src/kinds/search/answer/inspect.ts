/** Executes FT.INFO and FT.TAGVALS in one shard, and joins the shards' answers. */

import { bytesOfText } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import type { Work } from '../../../kv/work.ts';
import { Collection } from '../../vector_set/collection.ts';
import { vectorIndexesOf } from '../../vector_set/search.ts';
import type { Definition } from '../define/definition.ts';
import { firstOf } from '../match/best.ts';
import { eachList } from '../match/dictionary.ts';
import type { IndexView } from '../match/index_view.ts';
import { ListMatcher } from '../match/list_matchers.ts';
import { END } from '../match/matchers.ts';
import { List } from '../records.ts';
import { bytesIn, compareValues, listIn, numberIn, sizeOfValue, textIn, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { checkSent } from './lines.ts';
import { estimateSizes, SIZES } from './sizes.ts';
import { findSkipped, SKIPPED_KEYS_MAX } from './skipped.ts';

/** The shards' figures add up. */
const FIGURES = [
  'documents',
  'skipped',
  'lists',
  'postings',
  'lastId',
  'vectorBytes',
  'pendingVectors',
  'scanned',
  'building',
  ...SIZES,
] as const;

/** The failures of indexing that one field is to blame for in a shard, and the last of them. */
export interface Failures {
  /** Null if no field is. */
  readonly field: string | null;
  readonly count: number;
  readonly key: Uint8Array;
  readonly error: string;
}
const TAG_BYTES = 100;

export interface IndexInfo extends Readonly<Record<(typeof FIGURES)[number], number>> {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly definition: Definition;
  /** The first few. */
  readonly skippedKeys: readonly { readonly key: Uint8Array; readonly why: string }[];
  /** The latest comes last. */
  readonly failures: readonly Failures[];
  /** How often indexing has failed. */
  readonly failed: number;
}

export function* describeShard(view: IndexView): Steps<Value> {
  const { index, schema, counts, reading, hidesKeys: hides } = view;
  const { count: skipped, first: skippedKeys, failures } = yield* findSkipped(view);
  const graphs = index.graphs.flatMap((id) => {
    const collection = id === 0 ? null : Collection.find(reading.view, id);
    return (collection && vectorIndexesOf(reading)?.statusOf(collection)) ?? [];
  });
  const own = {
    ...counts,
    // Without the list of all documents.
    lists: Math.max(0, counts.lists + (yield* view.lists.countAdded()) - 1),
    postings: counts.postings - counts.documents,
    scanned: index.scanned,
    vectorBytes: graphs.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0),
    pendingVectors: graphs.reduce((sum, { pending }) => sum + pending, 0),
  };
  const { documents } = yield* view.totals();
  // The other figures would count hidden documents.
  const figures: Partial<IndexInfo> = {
    ...(hides ? { skipped } : { ...own, ...(yield* estimateSizes(view)) }),
    documents,
    building: Number(index.backlog !== null),
  };
  const head = { name: index.name, aliases: index.aliases, definition: schema.definition };
  return [utf8(JSON.stringify(head)), FIGURES.map((name) => figures[name] ?? 0), skippedKeys, failures];
}

export function joinDescriptions(parts: readonly Value[]): Value {
  const lists = parts.map(listIn);
  const sums = FIGURES.map((_name, at) =>
    lists.reduce((sum, [, figures]) => sum + numberIn(listIn(figures)[at] ?? 0), 0),
  );
  const skipped = lists.flatMap(([, , keys]) => listIn(keys)).sort(compareValues);
  const failures = lists.flatMap(([, , , ofShard = []]) => listIn(ofShard)).sort(compareValues);
  return [lists[0][0], sums, skipped.slice(0, SKIPPED_KEYS_MAX), failures];
}

export function infoOf(described: Value): IndexInfo {
  const [head, figures, skipped, ofFields = []] = listIn(described);
  const sums = Object.fromEntries(FIGURES.map((name, at) => [name, numberIn(listIn(figures)[at] ?? 0)]));
  const failures = listIn(ofFields)
    .map(listIn)
    .map(([, key, field, count, error]) => ({
      field: field === null ? null : textIn(field),
      count: numberIn(count),
      key: bytesIn(key),
      error: textIn(error),
    }));
  return {
    ...JSON.parse(textIn(head)),
    ...sums,
    skippedKeys: listIn(skipped)
      .map(listIn)
      .map(([key, why]) => ({ key: bytesIn(key), why: textIn(why) })),
    failures,
    failed: Math.max(
      sums.skipped,
      failures.reduce((sum, { count }) => sum + count, 0),
    ),
  };
}

/** The tags that the shown documents have in a field, in order. */
export function* tagsOfShard(view: IndexView, name: string): Steps<Value> {
  const field = view.schema.field(name) ?? refuse('SEARCH_ATTR_BAD No such field');
  if (field.type !== 'TAG') refuse('SEARCH_ATTR_BAD Not a tag field');
  view.needs(field);
  const start = List.Tag + field.text;
  let bytes = 0;
  const tags: Value[] = [];
  yield* eachList(view, start, { is: 'prefix', text: '' }, function* (list, head) {
    if (view.hides && !(yield* showsAny(view, new ListMatcher(view, list, head)))) return;
    tags.push(bytesOfText(list, start.length));
    bytes += sizeOfValue(null) + list.length;
    checkSent(bytes);
    view.reading.hold(TAG_BYTES + list.length);
  });
  return tags;
}

function* showsAny(view: IndexView, all: ListMatcher): Steps<boolean> {
  let id = all.candidate(1);
  for (; id !== END && !view.shows(id); id = all.candidate(id + 1)) if (view.reading.spend(0)) yield;
  all.close();
  return id !== END;
}

/** Sorted, and each once. */
export function* joinNames(parts: readonly Value[]): Work<Value> {
  const all = parts.flatMap(listIn);
  const sorted = yield* firstOf(all, all.length, compareValues);
  return sorted.filter((name, at) => at === 0 || compareValues(name, sorted[at - 1]) !== 0);
}
