/** Version 4 of RedisJSON's values. No Redis here has the module, so the bytes are built as its source writes them. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { jsonOfCbor } from '../../src/kinds/rdb/json_cbor.ts';
import { ValueType } from '../../src/kinds/rdb/layout.ts';
import { RdbError } from '../../src/kinds/rdb/rdb_input.ts';
import { IS_LONG } from '../long.ts';
import { ShardRig } from '../shards/rig.ts';
import { bytesOf, moduleId, payloadOf, string } from './payloads.ts';

const RUNS = { seed: 4, numRuns: IS_LONG ? 50_000 : 200 };
const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(' ', ''), 'hex');
const textOf = (bytes: Buffer): string => [...jsonOfCbor(bytes)].join('');

function cborOf(value: unknown): Buffer {
  const head = (major: number, length: number): Buffer =>
    bytesOf((major << 5) | 25, length >> 8, length & 0xff);
  if (typeof value === 'string') return bytesOf(head(3, Buffer.byteLength(value)), value);
  if (typeof value === 'number') return bytesOf(0xfb, Buffer.from(Float64Array.of(value).buffer).reverse());
  if (typeof value !== 'object' || value === null)
    return bytesOf(value === null ? 0xf6 : value ? 0xf5 : 0xf4);
  if (Array.isArray(value)) return bytesOf(head(4, value.length), ...value.map(cborOf));
  return bytesOf(head(5, Object.keys(value).length), ...Object.entries(value).flat().map(cborOf));
}

it.each([
  ['84 17 3863 1bffffffffffffffff 3b7fffffffffffffff', '[23,-100,18446744073709551615,-9223372036854775808]'],
  ['84 f93c00 f934cd fa47c35000 f98000', '[1.0,0.300048828125,100000.0,-0.0]'],
  ['a1 63efbbbf 62220a', '{"\ufeff":"\\"\\n"}'],
  ['83 d840 42ff01 d848 42ff01 d848 40', '[[255,1],[-1,1],[]]'],
  ['84 d845 42feff d84d 42feff d846 44feffffff d84e 44feffffff', '[[65534],[-2],[4294967294],[-2]]'],
  ['82 d847 48feffffffffffffff d84f 48feffffffffffffff', '[[18446744073709551614],[-2]]'],
  ['84 d854 42cd34 da00010000 429a3e d855 449a99993e d856 48333333333333d33f', '[[0.3],[0.3],[0.3],[0.3]]'],
])('reads %s', (digits, json) => expect(textOf(hex(digits))).toBe(json));

it.each([
  ['ends too early', '9bffffffffffffffff 01'],
  ['bytes after its end', '01 01'],
  ['name that is no string', 'a1 01 01'],
  ['not UTF-8', '61ff'],
  ['unknown tag 1', 'c1 01'],
  ['unknown item 159', '9f ff'],
  ['damaged array', 'd845 4101'],
  ['nested more than 512', '81'.repeat(600)],
])('names the fault: %s', (why, digits) => expect(() => textOf(hex(digits))).toThrow(why));

it('reads any value, and makes JSON or an error of it after any damage', () =>
  fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'binary' }), fc.nat(), fc.nat(255), (value, at, byte) => {
      const bytes = cborOf(value);
      expect(JSON.parse(textOf(bytes))).toEqual(value);
      bytes[at % bytes.length] = byte;
      try {
        JSON.parse(textOf(bytes));
      } catch (error) {
        expect(error).toBeInstanceOf(RdbError);
      }
    }),
    RUNS,
  ));

it('RESTORE makes a document of it', () => {
  const client = new ShardRig(1).client();
  const payload = payloadOf(ValueType.module, moduleId('ReJSON-RL', 4), 5, string(cborOf({ a: [1.5] })), 0);
  expect(
    client.pipeline(
      'SADD k 1',
      ['RESTORE', 'k', '90000', payload, 'REPLACE'],
      'JSON.GET k',
      'TYPE k',
      'TTL k',
    ),
  ).toEqual([1, 'OK', '{"a":[1.5]}', 'ReJSON-RL', 90]);
});

it('RESTORE takes a document with more values than it may read without a pause', () => {
  const cbor = bytesOf(hex('d840 5a00032000'), Buffer.alloc(0x32000));
  const payload = payloadOf(ValueType.module, moduleId('ReJSON-RL', 4), 5, string(cbor), 0);
  expect(new ShardRig(1).client().pipeline(['RESTORE', 'k', '0', payload], 'STRLEN k')).toEqual([
    'OK',
    2 * 0x32000 + 1,
  ]);
});
