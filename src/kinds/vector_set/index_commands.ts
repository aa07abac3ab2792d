/** VINDEX and VSEARCH: vector indexes over the JSON values of a bucket. */
import type { Request } from '../../kv/request.ts';
import type { Description } from '../../protocol/command.ts';
import { family } from '../../protocol/node_commands.ts';
import { COUNT_MAX, DIMENSIONS_MAX } from '../../vector/spec.ts';
import { ANY, parser, type VectorArguments } from './vector_arguments.ts';

const READS = { access: 'read', keys: 'none', categories: ['read', 'search'] } as const;
const WRITES = { access: 'write', keys: 'none', categories: ['write', 'search'] } as const;
const PATH_BYTES_MAX = 1024;
const EMPTY: Uint8Array = new Uint8Array(0);

export const INDEX_COMMANDS = {
  VINDEX: family('write', {
    CREATE: { ...WRITES, args: [1, ANY], parse: parser(create) },
    DROP: {
      ...WRITES,
      args: [1, 1],
      parse: parser((args) => ({ type: 'index-drop', index: args.name('index') })),
    },
    INFO: {
      ...READS,
      args: [1, 1],
      parse: parser((args) => ({ type: 'index-info', index: args.name('index') })),
    },
    LIST: { ...READS, args: [0, 0], parse: parser(() => ({ type: 'index-list' })) },
  }),
  VSEARCH: { ...READS, args: [3, ANY], parse: parser(search), text: { phrases: ['VECTOR', 'FILTER'] } },
} as const satisfies Record<string, Description>;

function create(args: VectorArguments): Request {
  const index = args.name('index');
  let bucket = '';
  let prefix = EMPTY;
  let path = '';
  let dimensions = 0;
  while (args.hasMore) {
    if (args.take('ON')) bucket = args.name('bucket');
    else if (args.take('PREFIX')) prefix = args.key();
    else if (args.take('PATH')) path = args.text('PATH', PATH_BYTES_MAX);
    else if (args.take('DIM')) dimensions = args.integer('DIM', 1, DIMENSIONS_MAX);
    else args.takeSetting();
  }
  if (bucket === '' || path === '' || dimensions === 0)
    args.refuse('VINDEX CREATE needs ON bucket, PATH path and DIM n');
  return { type: 'index-create', index, bucket, prefix, path, dimensions, ...args.settings };
}

function search(args: VectorArguments): Request {
  const index = args.name('index');
  let query = EMPTY;
  let answer: 'values' | 'keys' = 'values';
  while (args.hasMore) {
    if (args.take('K')) args.search.count = args.integer('K', 1, COUNT_MAX);
    else if (args.take('VECTOR')) query = args.anyVector();
    else if (args.take('NOCONTENT')) answer = 'keys';
    else args.takeSearchOption();
  }
  if (query === EMPTY) args.refuse('VSEARCH needs VECTOR');
  return { type: 'index-search', index, ...args.search, query, answer };
}
