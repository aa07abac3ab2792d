/** The commands of Redis 8's vector sets. `command_help.ts` has their syntax. */
import { concatBytes } from '../../codec/bytes.ts';
import type { Request } from '../../kv/request.ts';
import type { Description } from '../../protocol/command.ts';
import { COUNT_MAX, DIMENSIONS_MAX } from '../../vector/spec.ts';
import { parseDouble } from './components.ts';
import { ANY, parser, type VectorArguments } from './vector_arguments.ts';

const READS = { access: 'read', keys: 'first', categories: ['read', 'vectorset'] } as const;
const SCANS = { ...READS, categories: ['read', 'vectorset', 'slow'] } as const;
const WRITES = { access: 'write', keys: 'first', categories: ['write', 'vectorset'] } as const;
const EMPTY = new Uint8Array(0);

export const SET_COMMANDS = {
  VADD: { ...WRITES, args: [4, ANY], parse: parser(add), text: { phrases: ['SETATTR'] } },
  VREM: {
    ...WRITES,
    args: [2, 2],
    parse: parser((args) => ({ type: 'vector-remove', ...args.set(), name: args.key() })),
  },
  VSETATTR: { ...WRITES, args: [3, 3], parse: parser(setAttributes), text: { phrases: [2] } },
  VSIM: { ...SCANS, args: [3, ANY], parse: parser(search), text: { phrases: ['FILTER'] } },
  VCARD: { ...READS, args: [1, 1], parse: ofSet('size') },
  VDIM: { ...READS, args: [1, 1], parse: ofSet('dimensions') },
  VEMB: { ...READS, args: [2, 3], parse: ofElement('vector') },
  VGETATTR: { ...READS, args: [2, 2], parse: ofElement('attributes') },
  VISMEMBER: { ...READS, args: [2, 2], parse: ofElement('exists') },
  VINFO: { ...READS, args: [1, 1], parse: parser((args) => ({ type: 'vector-info', ...args.set() })) },
  VLINKS: { ...SCANS, args: [2, 3], parse: parser(links) },
  VRANDMEMBER: { ...SCANS, args: [1, 2], parse: parser(random) },
  VRANGE: { ...SCANS, args: [3, 4], parse: parser(range) },
} as const satisfies Record<string, Description>;

function ofSet(aspect: 'size' | 'dimensions'): Description['parse'] {
  return parser((args) => ({ type: 'vector-set', ...args.set(), aspect }));
}

function ofElement(aspect: 'vector' | 'attributes' | 'exists'): Description['parse'] {
  return parser((args) => ({
    type: 'vector-element',
    ...args.set(),
    name: args.key(),
    aspect: args.take('RAW') ? 'raw' : aspect,
  }));
}

function add(args: VectorArguments): Request {
  const set = args.set();
  const reduction = args.take('REDUCE') ? { reduce: args.integer('REDUCE', 1, DIMENSIONS_MAX) } : null;
  const vector = args.vector();
  const name = args.key();
  let attributes: Uint8Array | null = null;
  while (args.hasMore) {
    if (args.take('SETATTR')) attributes = args.value();
    else if (!args.take('CAS')) args.takeSetting();
  }
  return {
    type: 'vector-add',
    ...set,
    elements: [{ name, vector, attributes }],
    ...args.settings,
    ...reduction,
  };
}

function setAttributes(args: VectorArguments): Request {
  return { type: 'vector-set-attributes', ...args.set(), name: args.key(), attributes: args.value() };
}

function search(args: VectorArguments): Request {
  const set = args.set();
  const by = args.take('ELE') ? 'element' : 'vector';
  const query = by === 'element' ? args.key() : args.vector();
  let epsilon: number | null = null;
  let withScores = false;
  let mayEstimate = false;
  let withAttributes = false;
  while (args.hasMore) {
    if (args.take('WITHSCORES')) withScores = true;
    else if (args.take('WITHATTRIBS')) withAttributes = true;
    else if (args.take('NORERANK')) mayEstimate = true;
    // The limit on results is checked where the size of the set is known.
    else if (args.take('COUNT')) args.search.count = args.integer('COUNT', 1, ANY);
    else if (args.take('EPSILON')) {
      epsilon = parseDouble(args.word());
      if (!(epsilon > 0 && epsilon < ANY)) args.refuse('invalid EPSILON: it must be a number above 0');
    } else if (!args.take('NOTHREAD')) args.takeSearchOption();
  }
  if (mayEstimate && !withAttributes && args.search.method === 'index') args.search.method = 'estimate';
  const [plain, scored] = withAttributes ? (['attributes', 'both'] as const) : (['names', 'scores'] as const);
  return {
    type: 'vector-search',
    ...set,
    ...args.search,
    by,
    query,
    epsilon,
    answer: withScores ? scored : plain,
  };
}

function links(args: VectorArguments): Request {
  return {
    type: 'vector-links',
    ...args.set(),
    name: args.key(),
    answer: args.take('WITHSCORES') ? 'scores' : 'names',
  };
}

/** The seed is drawn where the request is sent. */
function random(args: VectorArguments): Request {
  return {
    type: 'vector-random',
    ...args.set(),
    count: args.hasMore ? args.integer('COUNT', -COUNT_MAX, ANY) : null,
    seed: 0,
  };
}

function range(args: VectorArguments): Request {
  const set = args.set();
  const from = bound(args, 'start') ?? EMPTY;
  const to = bound(args, 'end');
  const count = args.hasMore ? args.integer('COUNT', -ANY, ANY) : -1;
  return { type: 'vector-range', ...set, from, to, limit: count < 0 ? Number.MAX_SAFE_INTEGER : count };
}

/** `[name` includes the name and `(name` does not. Returns an inclusive start or an exclusive end; null: no bound. */
function bound(args: VectorArguments, side: 'start' | 'end'): Uint8Array | null {
  const open = side === 'start' ? '-' : '+';
  if (args.take(open)) return null;
  const word = args.word();
  const mark = String.fromCharCode(word[0]);
  if (mark !== '[' && mark !== '(') args.refuse(`invalid ${side} range format: use [name, (name or ${open}`);
  const name = args.key(word.subarray(1));
  return (mark === '[') === (side === 'start') ? name : concatBytes([name, new Uint8Array(1)]);
}
