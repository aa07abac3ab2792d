/**
 * Executes SORT. Its patterns read keys that the request does not name. They see the same state as the sorted key does, since a
 * command is atomic within one group. Shards could neither route nor lock those keys, so a split cluster refuses such patterns.
 */

import { fromUtf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList, countResult } from '../collection/answer_list.ts';
import { memberOf } from '../collection/hashed_members.ts';
import { parseDouble } from '../collection/member_arguments.ts';
import { SortTable } from '../collection/sort_table.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Cursor, Tree } from '../collection/tree.ts';
import { memberAfterScore } from '../sorted_set/score.ts';
import { ELEMENT, PatternReader } from './pattern.ts';
import { readsOtherKeys, type Sorting } from './sorting.ts';

/** The elements of a collection. */
interface Source {
  readonly tree: Tree;
  /** Whether the order of the tree means something to a client. */
  readonly isOrdered: boolean;
  elementAt(cursor: Cursor): Uint8Array;
}

/** Takes the next item of the result, and returns the cost of that. */
type Output = (item: Uint8Array | null) => number;

const EMPTY = new Uint8Array(0);
const SMALLEST_NORMAL = 2 ** -1022;

export function* answerSorted(keys: LiveKeys, read: RequestOf<'sort'>): Work<Result> {
  const answer = new AnswerList();
  yield* sort(keys, read, (item) => {
    answer.add(item);
    return recordCost(0, item?.length ?? 0) / 2;
  });
  return answer.result();
}

export function* storeSorted(keys: LiveKeys, write: RequestOf<'sort-store'>): Work<Result> {
  const list = StoredCollection.create(keys, { bucket: write.bucket, key: write.to }, LAYOUTS.list);
  const { members } = list;
  yield* sort(keys, write, (item) => {
    members.insertAt(members.size, item ?? EMPTY);
    list.checkBuiltBytes();
    return members.takeCost() + recordCost(0, item?.length ?? 0);
  });
  if (members.size > 0 || keys.find(write.bucket, write.to) !== null) yield* list.save();
  return countResult(members.size);
}

function* sort(keys: LiveKeys, sorting: Sorting, output: Output): Work<void> {
  if (keys.state.shard !== null && readsOtherKeys(sorting))
    throw new Refused('BY and GET of SORT cannot read other keys in a cluster with shards');
  const source = openSource(keys, sorting);
  const { size } = source.tree;
  const from = Math.min(sorting.offset, size);
  const to = Math.min(from + (sorting.count ?? size), size);
  const reader = new PatternReader(keys, sorting.bucket);
  const next =
    sorting.by.type === 'nothing' && source.isOrdered
      ? inOwnOrder(source, sorting, from)
      : yield* inSortedOrder(source, sorting, from, reader);
  const patterns = sorting.get.length === 0 ? [ELEMENT] : sorting.get;
  for (let rank = from; rank < to; rank++) {
    const element = next();
    for (const pattern of patterns)
      yield output(reader.read(pattern, element)) + reader.takeCost() + source.tree.takeCost();
  }
}

/** A missing key is an empty list. @throws WrongType */
function openSource(keys: LiveKeys, key: OfKey): Source {
  const { list, set, zset } = LAYOUTS;
  const tag = keys.find(key.bucket, key.key)?.tag ?? list.tag;
  const layout = [list, set, zset].find((sortable) => sortable.tag === tag);
  if (layout === undefined) throw new WrongType();
  const { trees } = StoredCollection.open(keys, key, layout);
  if (layout === list) return { tree: trees[0], isOrdered: true, elementAt: (at) => at.value() };
  if (layout === set) return { tree: trees[0], isOrdered: false, elementAt: (at) => memberOf(at.key()) };
  return { tree: trees[1], isOrdered: true, elementAt: (at) => memberAfterScore(at.key()) };
}

/** Returns a function that gives the next element at each call, beginning at the rank `from`. */
function inOwnOrder({ tree, elementAt }: Source, { order }: Sorting, from: number): () => Uint8Array {
  const cursor = order === 'ascending' ? tree.cursor(from) : tree.cursor(tree.size - 1 - from, -1);
  return () => {
    cursor.next();
    return elementAt(cursor);
  };
}

/** Like `inOwnOrder`. A set that is not to be sorted is sorted by its bytes, as Redis does for scripts and STORE. */
function* inSortedOrder(
  { tree, elementAt }: Source,
  { by, compare, order }: Sorting,
  from: number,
  reader: PatternReader,
): Work<() => Uint8Array> {
  const isNumeric = compare === 'numbers' && by.type !== 'nothing';
  const hasTexts = compare === 'bytes' && by.type === 'key';
  const table = new SortTable(hasTexts ? 'separate' : 'element');
  for (const cursor = tree.cursor(); cursor.next();) {
    const element = elementAt(cursor);
    const weight = reader.read(by, element);
    // A missing text comes before an empty one.
    if (hasTexts) table.add(element, weight === null ? 0 : 1, weight);
    else table.add(element, isNumeric && weight !== null ? numberOf(weight) : 0, null);
    yield tree.takeCost() + reader.takeCost() + recordCost(0, element.length);
  }
  const rows = yield* table.sort(order === 'ascending' ? 1 : -1);
  let rank = from;
  return () => table.element(rows[rank++]);
}

/** As in Redis, an empty string is 0, white space may lead, and a number too close to 0 is refused. @throws Refused */
function numberOf(weight: Uint8Array): number {
  if (weight.length === 0) return 0;
  let start = 0;
  while (weight[start] === 0x20 || (weight[start] >= 0x09 && weight[start] <= 0x0d)) start++;
  const number = parseDouble(weight.subarray(start));
  const underflows =
    number !== null && Math.abs(number) < SMALLEST_NORMAL && /^[^e]*[1-9]/i.test(fromUtf8(weight));
  if (number === null || underflows) throw new Refused("One or more scores can't be converted into double");
  return number;
}
