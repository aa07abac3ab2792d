import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { parseDouble, parseIndex } from '../../src/kinds/collection/member_arguments.ts';
import { parseInteger } from '../../src/kv/integer.ts';
import { integerIn } from '../../src/protocol/arguments.ts';
import { writeReply } from '../../src/protocol/reply_writer.ts';

const { MIN_SAFE_INTEGER, MAX_SAFE_INTEGER } = Number;
const EDGES = [0n, 10n, 100n, 256n, 2n ** 31n, 10n ** 14n, 10n ** 15n, 2n ** 53n, 2n ** 63n].flatMap(
  (edge) => [edge - 1n, edge, edge + 1n],
);
const TEXTS = [
  ...['', '-', '1-', '1/', '1:', ' 1', '1\n', 'é'],
  ...[...EDGES, ...(await fc.sample(fc.bigInt(0n, 10n ** 17n), { seed: 1 }))].flatMap((digits) =>
    ['', '-', '0', '-0', '--'].map((start) => start + digits),
  ),
];

it('parses integers of any length as their grammar says', () => {
  for (const text of TEXTS) {
    const [bytes, value] = [utf8(text), Number(text)];
    const isDecimal = /^-?\d+$/.test(text);
    const isStrict = /^(0|-?[1-9]\d*)$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
    const isSafe = isDecimal && text.length <= 17 && Number.isSafeInteger(value);
    expect(parseInteger(bytes), text).toBe(isStrict ? BigInt(text) : null);
    expect(parseIndex(bytes), text).toBe(
      isStrict ? Math.max(MIN_SAFE_INTEGER, Math.min(value, MAX_SAFE_INTEGER)) : null,
    );
    expect(parseDouble(bytes), text).toBe(isDecimal ? value : null);
    expect(integerIn(bytes, MIN_SAFE_INTEGER, MAX_SAFE_INTEGER), text).toBe(isSafe ? value : null);
  }
});

it('writes integers of any length', () => {
  for (const value of EDGES.flatMap((edge) => [edge, Number(edge), -Number(edge)]))
    expect(fromUtf8(writeReply({ type: 'integer', value }))).toBe(`:${value}\r\n`);
});
