/**
 * Export, import and changes of top-k lists. The head and the buckets go as those of any array (`collection/array_transfer.ts`).
 * Each used place of the heap follows, through two more commands of ours.
 *
 *     {"key":"t","top_k":"item","place":0,"count":12,"item":"apple"}
 */

import { Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Result } from '../../kv/requests/result.ts';
import { checkKeys, integerIn, NOT_AN_INTEGER, wrongCount } from '../../protocol/arguments.ts';
import { ask } from '../../protocol/command.ts';
import { define } from '../../protocol/definition.ts';
import { type KindChanges, lastOf, type ValueVersion, wordOf } from '../../protocol/kind_changes.ts';
import { integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import { countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { type ArrayPart, arrayTransfer } from '../collection/array_transfer.ts';
import { readHead } from '../collection/collection_head.ts';
import { bytesOfReply, collectionExchange } from '../collection/exchange.ts';
import { readWord } from '../collection/key_words.ts';
import { checkMembers } from '../collection/member_arguments.ts';
import { StoredCollection } from '../collection/stored_collection.ts';
import { changesOfKeys, TreeComparison } from '../collection/tree_changes.ts';
import { COUNT_MAX } from '../count_min/grid.ts';
import { POINT_READ, POINT_WRITE, READS, WRITES } from './commands.ts';
import { rankedIn } from './heap.ts';
import { decodeHead, K_MAX, LIST_LAYOUT, LIST_TYPE, TopList } from './top_list.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'top-get-items': OfKey & { readonly place: number };
  }
  interface PointWrites {
    /** Without an item, the place becomes unused. */
    'top-set-item': OfKey & {
      readonly place: number;
      readonly count: number;
      readonly item: Uint8Array | null;
    };
  }
}

const PAGE_ITEMS = 1024;
const PAGE_BYTES = 1024 * 1024;
const array = arrayTransfer(LIST_TYPE);

export const TRANSFER_COMMANDS = [
  ...array.definitions,
  define('top-get-items', {
    commands: {
      'TOPK.GETITEMS': {
        ...READS,
        help: ['key place', 'The next used places of the heap, each with its count and item, for an export'],
        args: [2, 2],
        parse([key, given], context) {
          const place = integerIn(given, 0, K_MAX);
          if (place === null) return NOT_AN_INTEGER;
          return (
            checkKeys([key], context) ?? ask({ type: 'top-get-items', bucket: context.bucket, key, place })
          );
        },
      },
    },
    ...POINT_READ,
    label: 'topk.getitems',
    fields: { ...field.ofKey, place: field.number },
    answersValues: true,
    *run(keys, read) {
      const stored = StoredCollection.find(keys, read, LIST_LAYOUT);
      if (stored === null) return listResult([]);
      const page: Result[] = [];
      let bytes = 0;
      for (const { place, count, item } of new TopList(stored).heap.from(read.place)) {
        page.push(countResult(place), countResult(count), valueResult(item));
        bytes += item.length;
        if (page.length >= 3 * PAGE_ITEMS || bytes >= PAGE_BYTES) break;
      }
      yield stored.members.takeCost();
      return listResult(page);
    },
  }),
  define('top-set-item', {
    commands: {
      'TOPK.SETITEM': {
        ...WRITES,
        help: ['key place [count item]', 'Sets or empties one place of the heap'],
        args: [2, 4],
        parse(args, context, verb) {
          if (args.length === 3) return wrongCount(verb);
          const [key, item] = [args[0], args.at(3) ?? null];
          const place = integerIn(args[1], 0, K_MAX);
          const count = item === null ? 0 : integerIn(args[2], 0, COUNT_MAX);
          if (place === null || count === null) return NOT_AN_INTEGER;
          return (
            checkKeys([key], context) ??
            checkMembers(args, 3) ??
            ask({ type: 'top-set-item', bucket: context.bucket, key, place, count, item })
          );
        },
      },
    },
    ...POINT_WRITE,
    label: 'topk.setitem',
    fields: { ...field.ofKey, place: field.number, count: field.number, item: field.bytesOrNull },
    *run(keys, write) {
      const { place, count, item } = write;
      const list = TopList.open(keys, write);
      if (place >= list.shape.k) throw new Refused('TopK: the place is not below k');
      list.heap.replace(place, item && { item, count });
      yield* list.save();
      return OK;
    },
  }),
];

export const LIST_EXCHANGE = collectionExchange<ArrayPart | 'item'>({
  ...array.format,
  parts: {
    ...array.format.parts,
    item: (key, { word }) => ['TOPK.SETITEM', key, word('place'), word('count'), word('item')],
  },
  *exportMembers(key, record, size) {
    yield* array.format.exportMembers(key, record, size);
    for (let next = 0; ;) {
      const page = itemsOf((yield { ask: [['TOPK.GETITEMS', key, String(next)]] })[0]);
      if (page.length === 0) return;
      const records = [];
      for (let at = 0; at < page.length; at += 3) {
        const [place, count] = [integerOf(page[at]), integerOf(page[at + 1])];
        records.push(record('item', { place, count, item: bytesOfReply(page[at + 2]) }));
        next = place + 1;
      }
      yield { records };
    }
  },
});

/** Besides the changes of the array, each `item` whose place has changed. */
export const LIST_CHANGES: KindChanges = {
  *compare(comparison) {
    const k = kOf((comparison.after ?? comparison.before) as ValueVersion);
    yield* array.changes.compare(comparison);
    const trees = new TreeComparison(comparison);
    const changes = changesOfKeys('item', trees.changedKeys(0), (side, key) => {
      const [place, value] = [readWord(key, 0), trees[side].at(0).get(key)];
      return value && place < k ? { place, ...rankedIn(value) } : null;
    });
    for (const change of changes)
      yield typeof change === 'number' || change.before || change.after ? change : 1;
  },
  canUpdate: (before, after) => kOf(before) === kOf(after),
  commands: (changed) =>
    changed.members.flatMap((change) => {
      if (change.part !== 'item') return array.changes.commands({ ...changed, members: [change] });
      const { place, count, item } = lastOf(change);
      const ranked = change.after === null ? [] : [wordOf(count), wordOf(item)];
      return [['TOPK.SETITEM', changed.key, wordOf(place), ...ranked]];
    }),
};

function kOf({ found }: ValueVersion): number {
  return decodeHead(readHead(found, LIST_LAYOUT.trees).extra).k;
}
