/**
 * A Bloom filter of RedisBloom is its items, its number of tables, its options and, from version 4, its expansion. Each table follows as
 * its capacity, error rate, hashes, bits per item, bits, the logarithm of those or 0, its bytes and its items.
 */

import { ARRAY_BYTES_MAX } from '../collection/chunk_array.ts';
import { double, item } from '../rdb/module_items.ts';
import { RdbError } from '../rdb/rdb_input.ts';
import { BLOOM_TYPE } from './commands.ts';
import { type FilterRdb, readNumber, readTable } from './filter_kind.ts';
import {
  type BloomHead,
  decodeHead,
  encodeHead,
  isKnown,
  isValidTable,
  itemsIn,
  lengthOf,
  TABLES_MAX,
} from './head.ts';

const FIRST_EXPANSION = 2;
const DAMAGED = `a Bloom filter is damaged, or has over ${ARRAY_BYTES_MAX} bytes (max filter bytes)`;

export const BLOOM_RDB: FilterRdb = {
  versions: [2, 3, 4],
  *read(input, version, writes) {
    yield* readNumber(input);
    const [count, options] = [yield* readNumber(input), yield* readNumber(input)];
    const expansion = version < 4 ? FIRST_EXPANSION : yield* readNumber(input);
    if (!isKnown(options))
      return yield* writes.omit('the Bloom filter has the 32-bit hashes of RedisBloom 1');
    if (count < 1 || count > TABLES_MAX) throw new RdbError(DAMAGED);
    const head: BloomHead = { options, expansion, tables: [] };
    const setHead = () => writes.command('BF.SETHEAD', writes.key, encodeHead(head));
    while (head.tables.length < count) {
      const table = {
        start: lengthOf(head),
        capacity: yield* readNumber(input),
        errorRate: yield* double(input),
        hashes: yield* readNumber(input),
        bitsPerItem: yield* double(input),
        bytes: (yield* readNumber(input)) / 8,
        bitsLog: yield* readNumber(input),
        items: 0,
      };
      if (!isValidTable(table) || !Number.isInteger(table.bytes)) throw new RdbError(DAMAGED);
      head.tables.push(table);
      yield* setHead();
      yield* readTable(BLOOM_TYPE, input, writes, [table.start, lengthOf(head)]);
      table.items = yield* readNumber(input);
    }
    yield* setHead();
  },
  *items(encoded, bytesOf) {
    const head = decodeHead(encoded);
    yield* [itemsIn(head), head.tables.length, head.options, head.expansion].map(item.integer);
    for (const [at, table] of head.tables.entries()) {
      yield* [item.integer(table.capacity), item.double(table.errorRate), item.integer(table.hashes)];
      yield* [item.double(table.bitsPerItem), item.integer(8 * table.bytes), item.integer(table.bitsLog)];
      yield* bytesOf(at);
      yield item.integer(table.items);
    }
  },
};
