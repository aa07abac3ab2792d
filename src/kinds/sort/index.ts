/** SORT and SORT_RO, over lists, sets and sorted sets. */

import * as field from '../../kv/requests/field_codecs.ts';
import { ANY, define, type Kind } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { answerSorted, storeSorted } from './sort.ts';
import { parseSort, readsOtherKeys, sortingFields } from './sorting.ts';

const USAGE = 'key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA]';
const CATEGORIES = ['set', 'sortedset', 'list', 'dangerous'];
const COMMAND = { group: 'keyspace', keys: 'first', args: [1, ANY], parse: parseSort } as const;
const TRAITS = { readsUnnamedKeys: readsOtherKeys };

export const SORT: Kind = {
  definitions: [
    define('sort-store', {
      commands: {
        SORT: {
          ...COMMAND,
          help: [`${USAGE} [STORE to]`, 'Sorts a list, set or sorted set'],
          access: 'write',
          categories: ['write', ...CATEGORIES],
        },
      },
      is: 'point-write',
      fields: { ...sortingFields, to: field.bytes },
      ...TRAITS,
      keys: ({ bucket, key, to }) => [
        { bucket, key: to },
        { bucket, key },
      ],
      onlyWritesFirstKey: true,
      divide: divideByCopying,
      run: storeSorted,
    }),
    define('sort', {
      commands: {
        SORT_RO: {
          ...COMMAND,
          help: [USAGE, 'Sorts, and cannot store the result'],
          access: 'read',
          categories: ['read', ...CATEGORIES],
        },
      },
      is: 'point-read',
      fields: sortingFields,
      ...TRAITS,
      answersValues: true,
      run: answerSorted,
    }),
  ],
};
