/** Compares the hand-written encoders and decoders with the library, on random messages drawn from the schema. */

import {
  create,
  type DescField,
  type DescMessage,
  fromBinary,
  ScalarType,
  toBinary,
} from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { readRequest, readResponse } from '../../src/wire/decoders.ts';
import { RequestSchema, ResponseSchema } from '../../src/wire/envelopedb_pb.ts';
import { idIfTooManyFields } from '../../src/wire/field_count.ts';
import { decodeRequest, decodeResponse, encodeRequest, encodeResponse } from '../../src/wire/messages.ts';
import { runs } from '../long.ts';

const SETTINGS = { seed: 35, numRuns: runs(700) };
/** The cases of a choice that are drawn more often. */
const FAVOURITES = ['operation', 'get', 'put', 'result'];
const SCALARS = new Map<number | undefined, fc.Arbitrary<unknown>>([
  [ScalarType.BOOL, fc.boolean()],
  [ScalarType.BYTES, fc.uint8Array({ maxLength: 200, size: 'max' })],
  [ScalarType.STRING, fc.string({ unit: 'grapheme', maxLength: 8 })],
  [ScalarType.UINT32, fc.oneof(fc.nat(200), fc.integer({ min: 0, max: 2 ** 32 - 1 }))],
  [
    ScalarType.UINT64,
    fc.oneof(
      { weight: 4, arbitrary: fc.bigInt(0n, 2n ** 49n) },
      fc.bigInt(0n, 2n ** 54n),
      fc.bigInt(0n, 2n ** 64n - 1n),
    ),
  ],
  [ScalarType.SINT64, fc.oneof(fc.bigInt(-200n, 200n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n))],
  [ScalarType.DOUBLE, fc.double({ noNaN: true })],
  [ScalarType.FLOAT, fc.float({ noNaN: true })],
]);

function fieldOf(field: DescField, depth: number): fc.Arbitrary<unknown> {
  const one =
    field.message === undefined
      ? (SCALARS.get(field.scalar) ?? fc.nat(3))
      : messageOf(field.message, depth + 1);
  return field.fieldKind === 'list' ? fc.array(one, { maxLength: 3 }) : one;
}

// biome-ignore lint/suspicious/noExplicitAny: the shape follows the schema
function messageOf(schema: DescMessage, depth = 0): fc.Arbitrary<any> {
  if (depth > 5) return fc.constant({});
  const members = schema.members.map((member) => [
    member.localName,
    member.kind === 'field'
      ? fieldOf(member, depth)
      : fc.oneof(
          ...member.fields.map((field) => ({
            weight: FAVOURITES.includes(field.localName) ? 8 : 1,
            arbitrary: fieldOf(field, depth).map((value) => ({ case: field.localName, value })),
          })),
        ),
  ]);
  return fc.record(Object.fromEntries(members), { requiredKeys: [], noNullPrototype: true });
}

const outcomeOf = (decode: () => unknown): unknown => {
  try {
    return decode();
  } catch {
    return 'malformed';
  }
};

it.each([
  ['request', RequestSchema, encodeRequest, decodeRequest],
  ['response', ResponseSchema, encodeResponse, decodeResponse],
] as const)(
  'a %s is encoded and decoded as by the library, also when damaged',
  async (_name, schema, encode, decode) => {
    await fc.assert(
      fc.property(messageOf(schema), fc.nat(), fc.nat(255), (init, place, byte) => {
        const expected = toBinary<DescMessage>(schema, create<DescMessage>(schema, init));
        const frame = Buffer.from(encode(init));
        expect(frame.readUInt32BE()).toBe(expected.length);
        expect(frame.subarray(4).equals(expected)).toBe(true);
        const at = place % (expected.length || 1);
        const damaged = expected.map((old, index) => (index === at ? byte : old));
        for (const bytes of [expected, expected.subarray(0, at), damaged])
          expect(outcomeOf(() => decode(bytes))).toEqual(
            outcomeOf(() => fromBinary<DescMessage>(schema, bytes, { readUnknownFields: false })),
          );
      }),
      SETTINGS,
    );
  },
);

it('decodes a usual get, put and result by hand, and every damaged form of them as the library does', () => {
  const bytes = Uint8Array.of(8, 1, 0xef);
  const operation = (kind: object) => ({ case: 'operation', value: { bucket: 'é1', key: bytes, kind } });
  const once = { session: 2n ** 40n, lane: 300, number: 7n };
  const put = { case: 'put', value: { value: bytes, ttlMs: 1000n } };
  const result = { case: 'result', value: { ok: true, value: bytes, revision: 99n } };
  for (const [schema, read, init] of [
    [RequestSchema, readRequest, { id: 300, body: operation({ case: 'get', value: {} }) }],
    [RequestSchema, readRequest, { id: 2 ** 32 - 1, timeoutMs: 30_000, once, body: operation(put) }],
    [ResponseSchema, readResponse, { id: 5, body: result }],
  ] as const) {
    const whole = toBinary<DescMessage>(schema, create<DescMessage>(schema, init));
    expect(read(whole)).not.toBeNull();
    for (let at = 0; at < whole.length; at++)
      for (let byte = 0; byte < 256; byte++) {
        const damaged = whole.with(at, byte);
        const found = read(damaged);
        if (found !== null) expect(found).toEqual(fromBinary<DescMessage>(schema, damaged));
      }
  }
});

it('encodes a response that outgrows the kept buffer', () => {
  const entries = [1, 2, 3].map((fill) => ({
    key: Uint8Array.of(fill),
    value: new Uint8Array(200_000).fill(fill),
  }));
  const init = { id: 7, body: { case: 'page', value: { entries } } } as const;
  const expected = toBinary(ResponseSchema, create(ResponseSchema, init));
  expect(Buffer.from(encodeResponse(init).subarray(4)).equals(expected)).toBe(true);
});

it('counts the fields of nested messages and the elements of vectors', () => {
  const idOf = (body: object) => idIfTooManyFields(encodeRequest({ id: 9, body } as never).subarray(4));
  const operation = { key: Uint8Array.of(1), kind: { case: 'get', value: {} } };
  expect(idOf({ case: 'transaction', value: { success: Array(50_000).fill(operation) } })).toBe(9);
  expect(idOf({ case: 'transaction', value: { success: Array(45_000).fill(operation) } })).toBeNull();
  expect(idOf({ case: 'vectorSearch', value: { vector: Array(150_000).fill(1) } })).toBe(9);
  const success = Array(50_000).fill(operation);
  const disguised = encodeRequest({ body: { case: 'transaction', value: { success } } })
    .subarray(4)
    .with(0, 0x30);
  expect(() => idIfTooManyFields(disguised)).toThrow('field transaction has the wrong type');
});
