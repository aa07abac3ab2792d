/** The commands of Redis 8's vector sets. `set_points.ts` and `set_scans.ts` execute them. */

import { concatBytes } from '../../codec/bytes.ts';
import { editsField } from '../../kv/operations/request_codec.ts';
import { pointsField } from '../../kv/operations/transaction_fields.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Request } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { runTransaction } from '../../kv/transactions/transaction.ts';
import type { Work } from '../../kv/work.ts';
import { applyEdits } from '../../kv/write_batch_apply.ts';
import type { Description } from '../../protocol/command.ts';
import { define, readsKey, writesKey } from '../../protocol/definition.ts';
import { COUNT_MAX, DIMENSIONS_MAX } from '../../vector/spec.ts';
import { parseDouble } from './components.ts';
import type { Element } from './requests.ts';
import { recallTermsFields, searchFields, settingsFields } from './requests.ts';
import { readSet, writeSet } from './set_points.ts';
import { scanSet } from './set_scans.ts';
import { ANY, parser, type VectorArguments } from './vector_arguments.ts';

const READS = readsKey('vectors', 'vectorset');
const SCANS = { ...READS, categories: ['read', 'vectorset', 'slow'] } as const;
const WRITES = writesKey('vectors', 'vectorset');
const EMPTY = new Uint8Array(0);

const WRITE = { is: 'point-write', run: writeSet } as const;
const READ = { is: 'point-read', run: readSet } as const;
const SCAN = {
  is: 'collection-scan',
  scan: scanSet,
  answersValues: true,
} as const;

const visible = field.patterns;
const elementFields = { ...field.ofKey, name: field.bytes };
const element: field.Codec<Element> = {
  encode: ({ name, vector, attributes }) => [name, vector, attributes],
  decode: (raw) => {
    const [name, vector, attributes] = field.decodeList(raw);
    return {
      name: field.decodeBytes(name),
      vector: field.decodeBytes(vector),
      attributes: field.bytesOrNull.decode(attributes),
    };
  },
};

export const SET_COMMANDS = [
  define('vector-add', {
    commands: {
      VADD: {
        ...WRITES,
        help: [
          'key [REDUCE n] FP32|VALUES vector... element [SETATTR json] [NOQUANT|Q8|BIN|PQ] [METRIC cosine|l2|ip] [M n] [EF n] [CAS]',
          'Adds or replaces an element of a vector set',
        ],
        args: [4, ANY],
        parse: parser(add),
        text: { phrases: ['SETATTR'] },
      },
    },
    ...WRITE,
    fields: {
      ...field.ofKey,
      elements: field.list(element),
      ...settingsFields,
      reduce: field.optional(field.number),
    },
  }),
  define('vector-remove', {
    commands: {
      VREM: {
        ...WRITES,
        help: ['key element', 'Removes an element of a vector set'],
        args: [2, 2],
        parse: parser((args) => ({ type: 'vector-remove', ...args.set(), name: args.key() })),
      },
    },
    ...WRITE,
    fields: elementFields,
  }),
  define('vector-set-attributes', {
    commands: {
      VSETATTR: {
        ...WRITES,
        help: ['key element json', 'Replaces the attributes of an element'],
        args: [3, 3],
        parse: parser(setAttributes),
        text: { phrases: [2] },
      },
    },
    ...WRITE,
    fields: { ...elementFields, attributes: field.bytes },
  }),
  define('vector-project', {
    commands: {
      VPROJECT: {
        ...WRITES,
        help: ['key dimensions', 'Makes a vector set reduce vectors of that many dimensions'],
        args: [2, 2],
        parse: parser((args) => ({
          type: 'vector-project',
          ...args.set(),
          inputDimensions: args.integer('dimensions', 1, DIMENSIONS_MAX),
        })),
      },
    },
    ...WRITE,
    fields: { ...field.ofKey, inputDimensions: field.number },
  }),
  define('vector-search', {
    commands: {
      VSIM: {
        ...SCANS,
        help: [
          'key ELE|FP32|VALUES query... [WITHSCORES] [WITHATTRIBS] [COUNT n] [NORERANK] [EPSILON d] [EF n] [FILTER expression] [FILTER-EF n] [TRUTH] [NOTHREAD]',
          'The nearest elements of a vector set',
        ],
        args: [3, ANY],
        parse: parser(search),
        text: { phrases: ['FILTER'] },
      },
    },
    ...SCAN,
    cannotPause: true,
    fields: {
      ...field.ofKey,
      ...searchFields,
      by: field.oneOf('vector', 'element'),
      epsilon: field.nullable(field.double),
      answer: field.oneOf('names', 'scores', 'attributes', 'both'),
      visible,
    },
  }),
  define('vector-set', {
    commands: {
      VCARD: {
        ...READS,
        help: ['key', 'Counts the elements of a vector set'],
        args: [1, 1],
        parse: setAspectParser('size'),
      },
      VDIM: {
        ...READS,
        help: ['key', 'The dimensions of a vector set'],
        args: [1, 1],
        parse: setAspectParser('dimensions'),
      },
    },
    ...READ,
    fields: { ...field.ofKey, aspect: field.oneOf('size', 'dimensions') },
  }),
  define('vector-element', {
    commands: {
      VEMB: {
        ...READS,
        help: ['key element [RAW]', 'The vector of an element'],
        args: [2, 3],
        parse: elementAspectParser('vector'),
      },
      VGETATTR: {
        ...READS,
        help: ['key element', 'The attributes of an element'],
        args: [2, 2],
        parse: elementAspectParser('attributes'),
      },
      VISMEMBER: {
        ...READS,
        help: ['key element', 'Whether a vector set has an element'],
        args: [2, 2],
        parse: elementAspectParser('exists'),
      },
    },
    ...READ,
    answersValues: true,
    fields: { ...elementFields, aspect: field.oneOf('exists', 'attributes', 'vector', 'raw') },
  }),
  define('vector-info', {
    commands: {
      VINFO: {
        ...READS,
        help: ['key [RECALL [EF n]]', 'Settings and state of a vector set'],
        args: [1, 4],
        parse: parser((args) => ({ type: 'vector-info', ...args.set(), ...args.recallTerms() })),
      },
    },
    ...SCAN,
    answersValues: false,
    fields: { ...field.ofKey, visible, ...recallTermsFields },
  }),
  define('vector-links', {
    commands: {
      VLINKS: {
        ...SCANS,
        help: ['key element [WITHSCORES]', 'The neighbours of an element on each level of the graph'],
        args: [2, 3],
        parse: parser(links),
      },
    },
    ...SCAN,
    cannotPause: true,
    fields: { ...elementFields, answer: field.oneOf('names', 'scores'), visible },
  }),
  define('vector-random', {
    commands: {
      VRANDMEMBER: {
        ...SCANS,
        help: ['key [count]', 'Random elements of a vector set'],
        args: [1, 2],
        parse: parser(random),
      },
    },
    ...SCAN,
    fields: { ...field.ofKey, count: field.numberOrNull, seed: field.number, visible },
  }),
  define('vector-range', {
    commands: {
      VRANGE: {
        ...SCANS,
        help: ['key start end [count]', 'Elements of a vector set, ordered by name'],
        args: [3, 4],
        parse: parser(range),
      },
    },
    ...SCAN,
    fields: { ...field.ofKey, from: field.bytes, to: field.bytesOrNull, limit: field.number, visible },
  }),
  define('vector-batch', {
    is: 'other-write',
    fields: { writes: pointsField, edits: editsField },
    *apply({ keys }, { writes, edits }): Work<Result> {
      const result = yield* runTransaction(keys, {
        type: 'transaction',
        guards: [],
        success: writes,
        failure: [],
      });
      if (result.type !== 'error') applyEdits(keys, edits);
      return result;
    },
  }),
];

function setAspectParser(aspect: 'size' | 'dimensions'): Description['parse'] {
  return parser((args) => ({ type: 'vector-set', ...args.set(), aspect }));
}

function elementAspectParser(aspect: 'vector' | 'attributes' | 'exists'): Description['parse'] {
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
    if (args.take('SETATTR')) attributes = args.option('SETATTR', args.value());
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
    else if (args.take('COUNT')) args.search.count = args.integerOption('COUNT', 1, ANY);
    else if (args.take('EPSILON')) {
      epsilon = parseDouble(args.word());
      if (!(epsilon > 0 && epsilon < ANY)) args.refuse('invalid EPSILON: it must be a number above 0');
      args.option('EPSILON', epsilon);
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

/** Parses VRANDMEMBER. The seed is a placeholder, which the node that receives the command replaces. */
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
