import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { parseComponent, parseDouble } from '../../src/kinds/vector_set/components.ts';
import '../../src/kinds/index.ts';
import { decodeRequest, encodeRequest } from '../../src/kv/operations/request_codec.ts';
import { makeCommand } from '../../src/protocol/command_table.ts';
import { split } from '../../src/protocol/text_arguments.ts';
import { CONTEXT } from './readable.ts';

const SEEDED = { seed: 26, numRuns: 3000 };
const VALID = [
  'VADD k REDUCE 1 VALUES 2 1 2 e SETATTR {} PQ METRIC ip M 8 EF 9 CAS',
  'VSIM k FP32 aaaA COUNT 3 EPSILON 0.5 EF 9 FILTER .a FILTER-EF 7 WITHSCORES WITHATTRIBS TRUTH NOTHREAD',
  'VRANGE k [a (b 3',
  'VRANDMEMBER k -3',
  'VEMB k e RAW',
  'VINDEX CREATE i ON b PREFIX p PATH e DIM 2 BIN',
  'VSEARCH i K 3 VECTOR [1,2] NOCONTENT',
  'VSEARCH i VECTOR 1 2',
].map((line) => line.split(' '));
const ODD = ['', '0', '-1', '1e999', 'nan', '[', '[]', '9223372036854775807', '-9223372036854775808'];

function parse([verb, ...args]: readonly string[]) {
  return makeCommand(utf8(verb), args.map(utf8), { ...CONTEXT, used: [] });
}

it('a mangled vector command is either refused or becomes a request that other nodes can decode', async () => {
  for (const words of VALID) expect(parse(words).verb).toBe('ask');
  const word = fc.oneof(fc.constantFrom(...ODD), fc.constantFrom(...VALID.flat()), fc.string());
  await fc.assert(
    fc.property(
      fc.constantFrom(...VALID),
      fc.nat(),
      fc.nat(2),
      fc.array(word, { maxLength: 2 }),
      (valid, at, removed, added) => {
        const command = parse(valid.toSpliced(1 + (at % valid.length), removed, ...added));
        if (command.verb === 'ask')
          expect(decodeRequest(encodeRequest(command.request))).toEqual(command.request);
        else expect(command).toMatchObject({ verb: 'invalid', fatal: false });
      },
    ),
    SEEDED,
  );
});

it('the fast parser rounds vector components as the slow one does', async () => {
  const text = fc.oneof(
    fc.double().map(String),
    fc.stringMatching(/^-?\d{1,9}\.\d{0,26}$/, { size: 'medium' }),
    fc.stringMatching(/^[-+.e019]{0,5}$/),
    // Halfway between two floats.
    fc.nat(2 ** 23).map((step) => String(1 + (step + 0.5) / 2 ** 23)),
  );
  await fc.assert(
    fc.property(text.map(utf8), (word) => Object.is(parseComponent(word), Math.fround(parseDouble(word)))),
    SEEDED,
  );
});

it('reads JSON and quoted text in a line as one argument', async () => {
  const cut = (phrase: string) => split(utf8(`k FILTER ${phrase}  [x y`), 0, ['FILTER']).args.map(fromUtf8);
  await fc.assert(
    fc.property(fc.json(), fc.string(), (json, text) => {
      expect(cut(`{"a": ${json} }`)).toEqual(['k', 'FILTER', `{"a": ${json} }`, '[x', 'y']);
      expect(cut(JSON.stringify(text))[2]).toBe(text);
    }),
    { ...SEEDED, numRuns: 300 },
  );
});

it.each([
  ['VADD k VALUES 1 1 e', 'NOQUANT|BIN, Q8|PQ, M 8|M 9, EF 8|EF 9, METRIC l2|METRIC ip, SETATTR 1|SETATTR 2'],
  [
    'VSIM k ELE e',
    'COUNT 1|COUNT 2, EPSILON 1|EPSILON 2, EF 1|EF 2, FILTER .a|FILTER .b, FILTER-EF 0|FILTER-EF 1',
  ],
  ['VINDEX CREATE i PATH p DIM 1', 'ON a|ON b, PREFIX a|PREFIX b, PATH p|PATH q, DIM 1|DIM 2, BIN|Q8'],
  ['VSEARCH i VECTOR 1', 'K 1|K 2, VECTOR [1]|VECTOR 2, FILTER .a|FILTER .b'],
])('%s takes an option twice only with the same value', (start, pairs) => {
  for (const [one, other] of pairs.split(', ').map((pair) => pair.split('|'))) {
    expect(parse(`${start} ${one} ${one}`.split(' '))).toEqual(parse(`${start} ${one}`.split(' ')));
    expect(parse(`${start} ${one}`.split(' ')).verb).toBe('ask');
    expect(parse(`${start} ${one} ${other}`.split(' ')), other).toMatchObject({
      message: expect.stringContaining('contradictory options'),
    });
  }
});

it.each([
  ['max key bytes', `VREM k ${'e'.repeat(65_537)}`],
  ['from 1 to 65536', 'VADD k VALUES 65537 1 e'],
  ['1 to 65536 components', `VSEARCH i VECTOR [${'1,'.repeat(70_000)}1]`],
  ['fewer than 9 numbers', 'VADD k VALUES 9 1 e'],
  ['-1e15 to 1e15', 'VADD k VALUES 1 1e16 e'],
  ['invalid M', 'VADD k VALUES 1 1 e M 257'],
  ['invalid K', 'VSEARCH i K 100001 VECTOR 1'],
  ['invalid COUNT', 'VRANDMEMBER k -100001'],
  ['invalid index name', `VINDEX DROP ${'i'.repeat(256)}`],
  ['needs PATH', 'VINDEX CREATE i ON b DIM 1'],
  ['needs VECTOR', 'VSEARCH i K 1'],
])('refuses with "%s"', (message, line) => {
  expect(parse(line.split(' '))).toMatchObject({ message: expect.stringContaining(message) });
});
