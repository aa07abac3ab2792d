/** VINDEX and VSEARCH: the commands of vector indexes (`define/vector_index.ts`). */

import * as field from '../../../kv/requests/field_codecs.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { commandsOnly, define, family } from '../../../protocol/definition.ts';
import { COUNT_MAX, DIMENSIONS_MAX } from '../../../vector/spec.ts';
import { recallTermsFields, searchFields, settingsFields } from '../../vector_set/requests.ts';
import { ANY, parser, type VectorArguments } from '../../vector_set/vector_arguments.ts';
import { resultOfChange } from '../write/upkeep.ts';
import { createIndex, dropIndex } from './changes.ts';
import { mergeHits, mergeInfo, withoutDistances } from './merge.ts';
import { scanIndex, sourcesOfScan } from './reads.ts';

const READS = { group: 'vectors', access: 'read', keys: 'none', categories: ['read', 'search'] } as const;
const WRITES = { group: 'vectors', access: 'write', keys: 'none', categories: ['write', 'search'] } as const;
const PATH_BYTES_MAX = 1024;
const EMPTY: Uint8Array = new Uint8Array(0);

export const VECTOR_INDEX_TRAITS = {
  label: 'vindex',
  scriptRefusal: 'VSEARCH and VINDEX are not allowed from script',
};
const WRITE = { is: 'large-write', ...VECTOR_INDEX_TRAITS } as const;
const SCAN = {
  is: 'collection-scan',
  ...VECTOR_INDEX_TRAITS,
  scan: scanIndex,
  sources: sourcesOfScan,
} as const;
const restrictions = { visible: field.patterns, buckets: field.patterns };
export const creationFields = {
  index: field.text,
  bucket: field.text,
  prefix: field.bytes,
  path: field.text,
  dimensions: field.number,
  ...settingsFields,
};

export const VECTOR_INDEX_COMMANDS = [
  commandsOnly({
    VINDEX: {
      group: 'vectors',
      help: [
        'CREATE|DROP|INFO|LIST [name] [ON bucket] [PREFIX prefix] [PATH path] [DIM n] [METRIC cosine|l2|ip] [NOQUANT|Q8|BIN|PQ] [M n] [RECALL] [EF n]',
        'Vector indexes over JSON values',
      ],
      ...family('write', {
        CREATE: { ...WRITES, args: [1, ANY], parse: parser(create) },
        DROP: {
          ...WRITES,
          args: [1, 1],
          parse: parser(drop),
        },
        INFO: {
          ...READS,
          args: [1, 4],
          parse: parser((args) => ({ type: 'index-info', index: args.name('index'), ...args.recallTerms() })),
        },
        LIST: { ...READS, args: [0, 0], parse: parser(() => ({ type: 'index-list' })) },
      }),
    },
  }),
  define('vindex-create', {
    ...WRITE,
    fields: creationFields,
    apply: ({ store }, creation) => resultOfChange(createIndex(store, creation)),
  }),
  define('vindex-drop', {
    ...WRITE,
    fields: { index: field.text },
    apply({ store }, { index }) {
      // The drop may come before the tick that migrates its index.
      store.migrate();
      return dropIndex(store, index);
    },
  }),
  define('index-info', {
    ...SCAN,
    answersValues: true,
    countsAllKeys: true,
    merge: mergeInfo,
    fields: { index: field.text, ...restrictions, ...recallTermsFields },
  }),
  define('index-list', { ...SCAN, fields: restrictions, merge: (_read, one) => one }),
  define('index-search', {
    commands: {
      VSEARCH: {
        ...READS,
        help: [
          'index [K n] VECTOR vector... [FILTER expression] [FILTER-EF n] [EF n] [TRUTH] [NOCONTENT]',
          'The nearest keys of a vector index, with scores and values',
        ],
        args: [3, ANY],
        parse: parser(search),
        text: { phrases: ['VECTOR', 'FILTER'] },
      },
    },
    ...SCAN,
    label: 'vsearch',
    merge: mergeHits,
    finish: withoutDistances,
    answersValues: true,
    fields: { index: field.text, ...searchFields, answer: field.oneOf('values', 'keys'), ...restrictions },
  }),
];

function create(args: VectorArguments): Request {
  const index = args.name('index');
  let { bucket } = args;
  let prefix = EMPTY;
  let path = '';
  let dimensions = 0;
  while (args.hasMore) {
    if (args.take('ON')) bucket = args.option('ON', args.name('bucket'));
    else if (args.take('PREFIX')) prefix = args.option('PREFIX', args.key());
    else if (args.take('PATH')) path = args.option('PATH', args.text('PATH', PATH_BYTES_MAX));
    else if (args.take('DIM')) dimensions = args.integerOption('DIM', 1, DIMENSIONS_MAX);
    else args.takeSetting();
  }
  if (path === '' || dimensions === 0) args.refuse('VINDEX CREATE needs PATH path and DIM n');
  return { type: 'vindex-create', index, bucket, prefix, path, dimensions, ...args.settings };
}

function drop(args: VectorArguments): Request {
  return { type: 'vindex-drop', index: args.name('index') };
}

function search(args: VectorArguments): Request {
  const index = args.name('index');
  let query = EMPTY;
  let answer: 'values' | 'keys' = 'values';
  while (args.hasMore) {
    if (args.take('K')) args.search.count = args.integerOption('K', 1, COUNT_MAX);
    else if (args.take('VECTOR')) query = args.option('VECTOR', args.anyVector());
    else if (args.take('NOCONTENT')) answer = 'keys';
    else args.takeSearchOption();
  }
  if (query === EMPTY) args.refuse('VSEARCH needs VECTOR');
  return { type: 'index-search', index, ...args.search, query, answer };
}
