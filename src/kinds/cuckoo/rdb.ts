/**
 * A cuckoo filter of RedisBloom is its tables, buckets, items, deletes, bucket size, iterations and expansion. Each table follows as
 * its number of buckets and its bytes.
 */

import { type FilterRdb, readNumber, readTable } from '../bloom/filter_kind.ts';
import { item } from '../rdb/module_items.ts';
import { CUCKOO_TYPE } from './commands.ts';
import { checkedBounds, decodeHead, encodeHead, TABLE_BYTES_MAX, TABLES_MAX } from './head.ts';

export const CUCKOO_RDB: FilterRdb = {
  versions: [4],
  *read(input, _version, writes) {
    const head = {
      tables: yield* readNumber(input),
      buckets: yield* readNumber(input),
      items: yield* readNumber(input),
      deletes: yield* readNumber(input),
      bucketSize: yield* readNumber(input),
      iterations: yield* readNumber(input),
      expansion: yield* readNumber(input),
    };
    const bounds = checkedBounds(head);
    if (bounds === null)
      return yield* writes.omit(
        `the cuckoo filter is damaged, or has over ${TABLES_MAX} tables or one of over ${TABLE_BYTES_MAX} bytes (max filter bytes)`,
      );
    yield* writes.command('CF.SETHEAD', writes.key, encodeHead(head));
    for (let at = 0; at < head.tables; at++) {
      yield* readNumber(input);
      yield* readTable(CUCKOO_TYPE, input, writes, bounds.slice(at, at + 2));
    }
  },
  *items(encoded, bytesOf) {
    const { tables, buckets, items, deletes, bucketSize, iterations, expansion } = decodeHead(encoded);
    yield* [tables, buckets, items, deletes, bucketSize, iterations, expansion].map(item.integer);
    for (let at = 0, count = buckets; at < tables; at++, count *= expansion) {
      yield item.integer(count);
      yield* bytesOf(at);
    }
  },
};
