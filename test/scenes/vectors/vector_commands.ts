/** Tables of vector commands with uncommon arguments: limits, spellings, filters, projections, and the records of an export. */

import { wordsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import {
  type Exported,
  objectOfLine,
  readReplyOf,
  runExport,
  textsOf,
} from '../../../sim/database/explore/talks/helpers/exchange.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import {
  between,
  SCRATCH,
  satisfying,
  textLike,
  withFields,
} from '../../../sim/database/explore/talks/talk.ts';
import { about } from '../../../sim/database/model/commands/vector_search.ts';
import { bytesOf, type Reply, textOf } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { toError } from '../../../src/base/errors.ts';
import { VECTOR_INDEX_EXCHANGE } from '../../../src/kinds/search/vector_index/exchange.ts';
import { importCommand } from '../../../src/kinds/vector_set/exchange_records.ts';
import { exportSet } from '../../../src/kinds/vector_set/export.ts';
import type { Exporting } from '../../../src/protocol/kind_exchange.ts';
import { formatJson } from '../../../src/tools/exchange/json_format.ts';
import { type Case, refused } from '../rigs/cases.ts';
import { scene } from '../rigs/scene.ts';
import { type VectorClient, withVectorClient } from '../rigs/vector_client.ts';

const SPELLINGS = wordsOf(
  '0 -7 +2 1. .5 -.25 0.1 -19.875 007 1e3 1E-3 -2.5e+2 1e15 -1e15 16777217 16777217.00000001 0.1234567890123456789012 0.00000000000000000000019',
);
const NO_NUMBERS = ['', ...wordsOf('- . 1.2.3 1e --1 0x10 1: /1 nan inf 1,5 2e15 -2e15')];
const ATTRIBUTES =
  '{"n":3,"s":"abc","d":"10","t":true,"z":null,"l":[1,"x"],"o":{"a":1,"p":{"b":2}},"é-_":1,"q":"a\\"\\n","w":[{}]}';
const TRUE_FILTERS = [
  ...[
    '1',
    '.o.a + .o.p.b == .n',
    '.é-_',
    '.t == true',
    '.z == null',
    '!.z',
    'not 0 + 1 == 2',
    '2 ** 3 ** 2 == 512',
  ],
  ...[
    '8 - 2-1 == 5',
    '8 / 2 * 2 == 8',
    '1 or 0 and 0',
    '-1.5e1 < -14',
    '.d > "9"',
    '.d == 10',
    '.s == 0',
    '.s > "ab"',
  ],
  ...[
    '"bc" in .s',
    '"x" in .l',
    '.t in .l',
    '.d in [10]',
    '.n in ["3"]',
    '.z in [1, null]',
    `.q == 'a"\\n'`,
    '"😀" > "\\ue000"',
  ],
];
const FALSE_FILTERS = [
  ...[
    'false',
    '""',
    '.d == "10.0"',
    '.z == 0',
    '.s >= .z',
    '.s <= .l',
    '.n in []',
    '2 in .l',
    '.z in [0]',
    '.s < "abc"',
  ],
  ...['1 or .x', 'not .x', '.o', '.w', '.n.a', '.l.length', '.constructor', '.o.b', '(1 or 0) and 0'],
];
const BROKEN_FILTERS = [
  '(1',
  '1)',
  '1 +',
  '1 1',
  '.',
  '.a..b',
  '.a-.b',
  '"a',
  '1 in [1 2]',
  '1 in [.n]',
  '.n = 3',
];

const TINY = { tiny: ['filter-', 'field-table', 'export-page'] };

export const SCENES = [
  scene('vector sets take uncommon arguments, and refuse wrong ones', withVectorClient(setArguments)),
  scene('vector indexes take uncommon arguments, and refuse wrong ones', withVectorClient(indexArguments)),
  scene('raw and projected vectors are stored as the manual says', withVectorClient(storedForms)),
  scene('a filter selects exactly its elements', withVectorClient(filters)),
  scene('a filter selects exactly its elements with tiny sizes', withVectorClient(filters), TINY),
  scene('a vector set is exported and imported whole', withVectorClient(exchangeSet), TINY),
  scene('a vector index is exported and imported whole', withVectorClient(exchangeIndex), TINY),
  scene('an import refuses wrong records of vectors', withVectorClient(refuseRecords)),
];

function blobOf(...components: number[]): string {
  return textOf(new Uint8Array(new Float32Array(components).buffer));
}

function setArguments(client: VectorClient): void {
  const add = (options: string): string => `VADD vs VALUES 2 3 4 b ${options}`;
  const search = (options: string): string => `VSIM vs ELE a ${options}`;
  client.expect(
    [`VADD vs VALUES ${SPELLINGS.length} ${SPELLINGS.join(' ')} a`, 1],
    [
      'VEMB vs a',
      SPELLINGS.map((text) =>
        satisfying(text, (reply) => Math.fround(Number(reply)) === Math.fround(Number(text))),
      ),
    ],
    ['DEL vs', 1],
    ...refused(
      'invalid vector',
      ...NO_NUMBERS.map((text) => `VADD vs VALUES 2 1 ${text} a`),
      'VADD vs VALUES 0 a',
      'VADD vs VALUES 3 1 2',
    ),
    ...refused(
      'invalid vector',
      ...['', 'abcde', blobOf(1, Number.NaN), blobOf(Infinity)].map((blob) => [
        'VADD',
        'vs',
        'FP32',
        blob,
        'a',
      ]),
    ),
    ...refused('invalid', ...['M 3', 'M 257', 'EF 0', 'EF 1000001', 'EF 1.5', 'METRIC l1'].map(add)),
    ...refused(
      'contradictory',
      ...['M 4 M 5', 'EF 1 EF 2', 'Q8 BIN', 'METRIC l2 METRIC ip', 'SETATTR 1 SETATTR 2'].map(add),
    ),
    ...refused(
      'syntax',
      add('SETATTR'),
      add('Q88'),
      'VADD vs VALUES 2 1 2',
      'VEMB vs a RA',
      'VINFO vs EF 1',
      'VLINKS vs a b',
    ),
    ['EXISTS vs', 0],
    ['VADD vs values 2 0 0 a m 256 M 256 ef 1000000 metric L2 noquant NOQUANT SETATTR {} setattr {}', 1],
    [
      'VINFO vs RECALL EF 1',
      withFields({ recall: 1, 'hnsw-m': 256, 'ef-construction': 1_000_000, 'max-level': 0 }),
    ],
    [add('EF 1'), 1],
    ['VLINKS vs a WITHSCORES', [['b', about(5)]]],
    ...['EPSILON 5', 'COUNT 9223372036854775807', 'EF 1000000', 'FILTER-EF 0', 'COUNT 2 COUNT 2'].map(
      (options): Case => [search(options), ['a', 'b']],
    ),
    [search('EPSILON 4.99'), ['a']],
    ...refused(
      'invalid',
      ...['EPSILON 0', 'EPSILON 1e999', 'EPSILON x', 'COUNT 0', 'EF 0', 'FILTER-EF -1', 'FILTER \xff'].map(
        search,
      ),
    ),
    ...refused(
      'contradictory',
      ...['EPSILON', 'COUNT', 'EF', 'FILTER', 'FILTER-EF'].map((name) => search(`${name} 1 ${name} 2`)),
    ),
    ...refused(
      'invalid',
      'VRANGE vs a +',
      'VRANGE vs + +',
      'VRANGE vs - -',
      'VRANDMEMBER vs -100001',
      'VPROJECT vs 65537',
      'VINFO vs RECALL EF 0',
    ),
    ['VADD vs VALUES 2 1 1 a\0', 1],
    ['VRANGE vs (a (b', ['a\0']],
    ['VRANGE vs [ [a 9223372036854775807', ['a']],
    ['VRANGE vs [b [a', []],
    ['DEL vs', 1],
  );
}

function indexArguments(client: VectorClient): void {
  const create = (options: string): string => `VINDEX CREATE vi PREFIX vd ${options}`;
  const search = (options: string): string => `VSEARCH vi NOCONTENT VECTOR ${options}`;
  const hit = [['vd', about(5)]];
  const forms = [
    ['3', '4'],
    ['3e0', '+4', 'K', '100000'],
    ['[ 3 , 4.0 ] '],
    ['FP32', blobOf(3, 4)],
    wordsOf('VALUES 2 3 4 VECTOR [3,4]'),
  ];
  const documents = {
    '$.a.b': '{"b":1,"a":{"b":[0,0]}}',
    '$[1]': '[[1],[ 0, 0e0 ]]',
    $: '\xef\xbb\xbf[0,0]',
    '$.$': '{"$":[0,0]}',
  };
  client.expect(
    ...refused(
      'invalid',
      ...['PATH v DIM 65537', 'PATH a[ DIM 2', `PATH ${'_'.repeat(1025)} DIM 2`].map(create),
    ),
    ...refused('contradictory', ...['PREFIX x', 'PATH a PATH b', 'DIM 1 DIM 2', 'ON a ON b'].map(create)),
    ...refused('cosine', create('PATH v DIM 2 BIN METRIC ip')),
    [create(`PATH ${'_'.repeat(1024)} DIM 65536`), 'OK'],
    ...Object.entries(documents).flatMap(([path, json]): Case[] => [
      ['VINDEX DROP vi', 'OK'],
      [['SET', 'vd', json], 'OK'],
      [create(`PATH ${path} DIM 2 METRIC l2`), 'OK'],
      ['VSEARCH vi VECTOR 3 4', [['vd', about(5), json]]],
    ]),
    ...forms.map((words): Case => [[...wordsOf('VSEARCH vi NOCONTENT VECTOR'), ...words], hit]),
    ...refused('invalid', ...['[3,44', '[]', '[3,,4]', '[3,2e15]', '3 4 K 100001'].map(search)),
    ...refused('but index has 2', search('3'), search('3 4 5')),
    ...refused('contradictory', search('3 4 VECTOR 4 3')),
    ['SETBIT vd 53 1', 0],
    [search('1 4'), hit],
    ['SETRANGE vd 8 4', 11],
    [search('1 0'), hit],
    ['APPEND vd x', 12],
    [search('1 0'), []],
    ['VINDEX DROP vi', 'OK'],
    ['DEL vd', 1],
  );
}

/** VEMB RAW, and REDUCE: its projection is linear, and the same for elements, queries and copies. */
function storedForms(client: VectorClient): void {
  const raw = {
    Q8: ['int8', '\x5f\x81\0', about(5), about(0.8)],
    NOQUANT: ['f32', blobOf(0.6, -0.8, 0), about(5)],
  };
  client.expect(
    ...Object.entries(raw).flatMap(([option, answer]): Case[] => [
      [`VADD vs VALUES 3 3 -4 0 a ${option}`, 1],
      ['VEMB vs a RAW', answer],
      ['DEL vs', 1],
    ]),
    [`VADD vs VALUES 65 1 -1 0 0 0 0 0 1 ${'0 '.repeat(56)}1 a BIN`, 1],
    ['VEMB vs a RAW', ['bin', '\x81\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0', about(2)]],
    ['DEL vs', 1],
  );
  for (const dimensions of [3, 5]) {
    client.expect([`VADD vs REDUCE ${dimensions} VALUES 5 1 2 4 8 16 a METRIC l2`, 1]);
    const reduced = [client.ask('VEMB vs a')].flat().map(Number);
    const queries = [
      'ELE a',
      'VALUES 5 1 2 4 8 16',
      ...(dimensions < 5 ? [`VALUES 3 ${reduced.join(' ')}`] : []),
    ];
    client.expect(
      ['COPY vs {vs}2', 1],
      ['VADD {vs}2 VALUES 5 2 4 8 16 32 b', 1],
      ['VEMB {vs}2 b', reduced.map((x) => about(2 * x))],
      ...queries.map(
        (query): Case => [
          `VSIM {vs}2 ${query} WITHSCORES`,
          ['a', about(0), 'b', about(Math.hypot(...reduced))],
        ],
      ),
      ['VADD vs VALUES 5 0 0 0 0 1 unit', 1],
      ['VSIM vs VALUES 5 0 0 0 0 0 COUNT 1 WITHSCORES', ['unit', between(0.5, 1.5)]],
      ['DEL vs {vs}2', 2],
    );
  }
}

function filters(client: VectorClient): void {
  const search = (filter: string): Words => textsOf(['VSIM', 'vs', 'ELE', '0', 'FILTER', filter]);
  client.expect(
    ...[ATTRIBUTES, '', '{"n":3,"t":true', 'text'].map(
      (json, at): Case => [textsOf(wordsOf(`VADD vs VALUES 1 1 ${at} SETATTR ${json}`)), 1],
    ),
    ...TRUE_FILTERS.map((filter): Case => [search(filter), ['0']]),
    ...FALSE_FILTERS.map((filter): Case => [search(filter), []]),
    ...refused('syntax error in FILTER', ...BROKEN_FILTERS.map(search)),
    ['DEL vs', 1],
  );
}

/** @param meddle Runs before each pipeline of the export, with its first verb. */
function run<T>(
  { server }: VectorClient,
  exporting: Exporting<T>,
  meddle?: (verb: string) => void,
): Exported<T> {
  return runExport(exporting, (commands) => {
    if (commands.length > 0) meddle?.(commands[0][0]);
    // The model has one null, and that of VINFO is an array.
    return server.askAll(commands).map((reply, at) => (commands[at][0] === 'VINFO' ? (reply ?? []) : reply));
  });
}

function commandOf(json: string): Words {
  const object = objectOfLine(Buffer.from(json));
  return textsOf(
    'vector_index' in JSON.parse(json) ? VECTOR_INDEX_EXCHANGE.importCommand(object) : importCommand(object),
  );
}

function errorOf(task: () => void): Reply {
  try {
    task();
    return null;
  } catch (error) {
    return toError(error).message;
  }
}

function exchangeSet(client: VectorClient): void {
  const { t, server } = client;
  const [key, names] = [Buffer.from('vs'), ['', 'a', 'a\0', 'b', '\xff']];
  const reads = [
    'VRANGE vs - +',
    'PEXPIRETIME vs',
    ...names.flatMap((name) => [`VEMB vs ${name}`, `VGETATTR vs ${name}`]),
  ].map(wordsOf);
  for (const [option, type, metric] of [
    ['NOQUANT', 'f32', 'ip'],
    ['BIN', 'bin', 'cosine'],
    ['PQ', 'pq', 'l2'],
  ]) {
    client.expect(
      ...names.map(
        (name, at): Case => [
          `VADD vs REDUCE 2 VALUES 3 0.1 ${at} -3 ${name} SETATTR ${name} ${option} METRIC ${metric} M 5 EF 7`,
          1,
        ],
      ),
      ['PEXPIRE vs 1000000', 1],
    );
    const { records } = run(client, exportSet(key), (verb) => verb === 'VGETATTR' && client.ask('VREM vs '));
    const before = JSON.stringify(server.askAll(reads));
    server.askAll([
      wordsOf('SET vs other'),
      ...records.map((record) => commandOf(`${formatJson({ ...record, key, isFirst: false })}`)),
    ]);
    t.compare(JSON.stringify(server.askAll(reads)), before);
    client.expect(
      [
        'VINFO vs',
        withFields({
          'quant-type': type,
          metric,
          'hnsw-m': 5,
          'ef-construction': 7,
          'projection-input-dim': 3,
        }),
      ],
      ['DEL vs', 1],
    );
  }
  const add = commandOf('{"key_base64":"dnM=","vector_set":"element","name":"a","vector":[1]}');
  client.expect(
    [add, 1],
    ['VINFO vs', withFields({ 'quant-type': 'int8', metric: 'cosine', 'attributes-count': 0 })],
  );
  const replace = (verb: string): unknown => verb === 'VGETATTR' && server.askAll([['DEL', 'vs'], add]);
  t.compare(
    errorOf(() => run(client, exportSet(key), replace)),
    textLike(/was replaced/),
  );
  const counts = times(
    2,
    () => run(client, exportSet(key), (verb) => verb === 'VRANGE' && client.ask('DEL vs')).records.length,
  );
  t.compare(counts, [1, 0]);
}

function exchangeIndex(client: VectorClient): void {
  const [{ t }, bucket] = [client, `db${SCRATCH}`];
  const create = 'VINDEX CREATE vi PREFIX v\xff PATH on DIM 2 PQ METRIC ip M 5 EF 7';
  const exported = (from: string, prefix: string): Words[] =>
    run(client, VECTOR_INDEX_EXCHANGE.exportAll(from, bytesOf(prefix))).records.map((record) =>
      commandOf(`${formatJson(record)}`),
    );
  const imported = (command: string, into: string): Reply => {
    const reply = readReplyOf(client.ask(command));
    const { value, warnings } = run(
      client,
      VECTOR_INDEX_EXCHANGE.isHarmless(
        'text' in reply ? reply.text : '',
        wordsOf(command).map(bytesOf),
        into,
      ),
    );
    return value ? warnings : 'stops';
  };
  client.expect([create, 'OK']);
  for (const prefix of ['', 'v', 'v\xffx']) t.compare(exported(bucket, prefix), [wordsOf(create)]);
  t.compare([exported(bucket, 'vx'), exported('elsewhere', '')], [[], []]);
  t.compare(
    [
      imported(create, bucket),
      imported(create, 'elsewhere'),
      imported(`${create}0`, bucket),
      imported(`${create}x`, bucket),
    ],
    [[], [textLike(/on bucket db.*name ON elsewhere PREFIX "/)], [textLike(/EF 70$/)], 'stops'],
  );
  const commands = [
    create,
    `${create} on b`,
    'vindex create on PREFIX on',
    'VINDEX CREATE i ON b',
    'VINDEX DROP i',
    'VINDEX',
    'GET CREATE',
  ].map((text) => wordsOf(text).map(bytesOf));
  t.compare(commands.map(VECTOR_INDEX_EXCHANGE.namesBucket).map(Number), [0, 1, 0, 1, 0, 0, 0]);
  t.compare(commands.map(VECTOR_INDEX_EXCHANGE.isCommand).map(Number), [1, 1, 1, 1, 0, 0, 0]);
  t.compare(
    commandOf('{"vector_index":"i","path":"p","dimensions":2}'),
    wordsOf('VINDEX CREATE i PATH p DIM 2'),
  );
  client.expect(['VINDEX DROP vi', 'OK']);
}

function refuseRecords({ t }: VectorClient): void {
  const element = { key: 'k', vector_set: 'element', name: 'a', vector: [1] };
  const cases: [object, RegExp][] = [
    [{ ...element, vector_set: 'other' }, /"vector_set" must be/],
    [{ ...element, vector_set: 'begin' }, /would be lost/],
    [{ ...element, expires_at_ms: 1 }, /would be lost/],
    [{ ...element, key: [] }, /"key" must be/],
    [{ ...element, vector: [1, '2'] }, /array of numbers/],
    [{ ...element, vector: undefined }, /array of numbers/],
    [{ ...element, quantization: 'Q8' }, /"quantization" must be/],
    [{ key: 1, vector_set: 'reduce' }, /needs "input_dimensions"/],
    [{ key: -1, vector_set: 'expire' }, /needs "expires_at_ms"/],
    [{ vector_index: 'i', path: 'p' }, /needs "dimensions"/],
    [{ vector_index: 'i', path: 'p', dimensions: 1, bucket: 'b' }, /would be lost/],
  ];
  for (const [record, why] of cases)
    t.compare(
      errorOf(() => commandOf(JSON.stringify(record))),
      textLike(why),
    );
}
