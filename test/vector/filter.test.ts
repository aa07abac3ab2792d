import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compileFilter } from '../../src/vector/filter.ts';
import { FILTER_LENGTH_MAX, FILTER_OPERATORS_MAX } from '../../src/vector/filter_parser.ts';

const SEEDED = { seed: 26, numRuns: 500 };
const ATTRIBUTES = {
  n: 5,
  s: 'hello',
  e: '',
  z: null,
  t: true,
  f: false,
  a: [1, 2, 'x'],
  ab: [true, null],
  aa: [[1]],
  ao: [{}],
  o: {},
  esc: 'a"b',
  nl: 'a\nb',
  u: 'é',
  r: 'é',
  'a-b': 1,
};

// The answers of Redis 8.8.0 for ATTRIBUTES. Semicolons separate the expressions.
const MATCHED = `
  null == null ; .z == null ; .n != null ; .s == 0 ; .t == 1 ; .z < 1 ; 1 or .aa ; 1 in .ab ;
  null in .ab ; .a ; [] ; .a == 0 ; .a == .a ; 0 in .aa ; [1] in [0] ; 2**3**2 == 512 ;
  -2**2 == 4 ; !0**0 ; 2 ** !0 == 2 ; 5-1 == 4 ; (5)-1 == 4 ; (5) - 1 == 4 ; .n -1 == 4 ;
  1 - -1 == 2 ; 5. ; 1e3 == 1000 ; 1e999 ; 1 in [1,] ; -1 in [-1] ; "5" == 5 ; " 5" == 5 ;
  "5x" == 0 ; "0x10" == 16 ; "inf" > 9 ; "0" ; 0/0 ; 1/0 > 9 ; -5 % 3 == -2 ;
  1 ** (0/0) == 1 ; "ell" in .s ; "" in .s ; "" in "" ; "5" in [5] ; 0 in ["x"] ; .esc == 'a"b' ;
  .u ; .r == "é" ; .a-b ; 1and1 ; 1 andnot 0 ; 1&&!0 ; not.f ; 0 == 1 < 2 ; 1 or 0 and 0 ;
  2 == 2 in [1] ; (2 or 0) == 1 ; "1" in .a`;
const NOT_MATCHED = String.raw`
  null ; .z == 0 ; .z != null ; .s == null ; .e == null ; .f == null ; .q == null ; 1 or .q ;
  not .q ; 1 or .o ; 1 or .ao ; .a == 3 ; .a > 0 ; not 1 == 2 ; .n-1 ; .5 ; "5" == "5.0" ;
  "5 " == 5 ; "nan" == 0 ; "" ; 5 in "5" ; "5" in 5 ; "\a" == "a" ; 3 > 2 > 1 ;
  null in [0] ; .z in ["x"] ; 0 in .ab`;
const REFUSED = `
  -.n ; -(1) ; - 1 ; -.5 ; 0x10 ; +1 ; 1 in [1 2] ; 1 in [[1]] ; 5 in [.n] ; 1 AND 1 ; () ;
  1 = 1 ; .a$`;

function answer(text: string, attributes: unknown = ATTRIBUTES): boolean | 'error' {
  try {
    return compileFilter(text)(attributes);
  } catch (error) {
    const message = expect.stringMatching(/^syntax error in FILTER expression at character \d+: .+$/);
    expect(error).toMatchObject({ code: 'INVALID', message });
    return 'error';
  }
}

describe('a filter', () => {
  it.each([
    [true, MATCHED],
    [false, NOT_MATCHED],
    ['error', REFUSED],
  ])('returns %s where Redis does', (expected, table) => {
    expect(table.split(';').filter((text) => answer(text) !== expected)).toEqual([]);
  });

  it.each([
    ['true', 'error', true],
    ['false', 'error', false],
    ['.t == true', 'error', true],
    ['null in [null]', 'error', true],
    ['1 in [true]', 'error', true],
    ['not not 1', 'error', true],
    ['!!1', 'error', true],
    ['1e-3', 'error', true],
    ['1e+3', 'error', true],
    ['.esc == "a\\"b"', false, true],
    ['.nl == "a\\nb"', false, true],
    ['1 2 +', true, 'error'],
    ['+ 1 2', true, 'error'],
    ['.', false, 'error'],
    ['"b" > "a"', false, true],
    ['"b" >= "c"', true, false],
    ['.z >= "a"', true, false],
    ['.a <= "a"', true, false],
    ['.é', 'error', false],
  ])('differs on purpose for %s: Redis answers %s, we answer %s', (text, _redis, ours) => {
    expect(answer(text)).toBe(ours);
  });

  it.each([
    ['2020-01-31', '2025-01-01'],
    ['', 'a'],
    ['Z', 'a'],
    ['9', '10'],
    ['-2', '-1e0'],
    ['10', '9a'],
    ['Inf', 'Nan'],
    ['\uff5e', '😀'],
  ])('orders the string %j before %j', (low, high) => {
    const answers = (a: string, b: string) =>
      ['<', '<=', '>', '>='].map((operator) => answer(`.a ${operator} ${JSON.stringify(b)}`, { a }));
    expect(answers(low, high)).toEqual([true, true, false, false]);
    expect(answers(high, low)).toEqual([false, false, true, true]);
    expect(answers(high, high)).toEqual([false, true, false, true]);
  });

  it('orders text as its UTF-8 bytes', async () => {
    const text = fc.string({ unit: fc.constantFrom(...'zé\ud7ff\ue000\uffff😀😁𐀀'), maxLength: 3 });
    const isBefore = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b)) < 0;
    await fc.assert(
      fc.property(text, text, (a, b) => answer('.a < .b', { a, b }) === isBefore(a, b)),
      SEEDED,
    );
  });

  it.each(['größe', 'gro\u0308ße', 'цена', '価格', 'मूल्य', 'نام\u200cها', '𠮷', 'm²'])(
    'selects the field %s',
    (name) => {
      expect(answer(`.${name}.${name}>1`, { [name]: { [name]: 2 } })).toBe(true);
    },
  );

  it('never matches an element without attributes', () => {
    expect([undefined, null, 5, {}].map(compileFilter('1'))).toEqual([false, true, true, true]);
  });

  it('follows nested selectors through own properties of objects only', () => {
    expect(answer('.a.b.c == 2', { a: { b: { c: 2 } } })).toBe(true);
    expect(answer('.__proto__.a', JSON.parse('{"__proto__":{"a":1}}'))).toBe(true);
    for (const path of ['.a.length', '.a.0', '.s.length', '.z.a', '.o.a', '.__proto__.__proto__'])
      expect(answer(`1 or ${path}`), path).toBe(false);
  });

  it.each([
    ['', '1: expected a value or a .field, found the end'],
    ['.a = 1\n', '4: expected an operator, found "= 1\\n"'],
    ['1 + (2', "5: '(' is not closed"],
    ['1)', "2: ')' has no matching '('"],
    ['.a == "b\\"', '7: the string is not closed'],
    ['1 in [1', "8: expected ',' or ']', found the end"],
    ['!.a..b', '2: a name of'],
    ['.a-.b', "1: '-' is part of the name"],
  ])('names the place and the cause of the error in %j', (text, message) => {
    expect(() => compileFilter(text)).toThrow(`at character ${message}`);
  });

  it('takes a tuple of 10,000 ids and a chain of 2,000 alternatives', () => {
    const ids = Array.from({ length: 10_000 }, (_, n) => String(n).padStart(64, 'x'));
    const chain = ids.slice(0, 2000).map((id) => `(.id == "${id}")`);
    const elements = [ids[1999], ids[9999], 'other'].map((id) => ({ id }));
    expect(elements.map(compileFilter(`.id in ${JSON.stringify(ids)}`))).toEqual([true, true, false]);
    expect(elements.map(compileFilter(chain.join(' or ')))).toEqual([true, false, false]);
  });

  it('works up to its limits and refuses more', () => {
    for (const [before, after] of [
      ['(', ')'],
      ['!', ''],
      ['1**', ''],
    ]) {
      const nested = (depth: number): string => `${before.repeat(depth)}1${after.repeat(depth)}`;
      expect(answer(nested(FILTER_OPERATORS_MAX))).toBe(true);
      expect(() => compileFilter(nested(FILTER_OPERATORS_MAX + 1))).toThrow('more than 16384 operators');
    }
    expect(answer('1'.padEnd(FILTER_LENGTH_MAX))).toBe(true);
    expect(answer('.'.padEnd(FILTER_LENGTH_MAX, '価'))).toBe(false);
    expect(() => compileFilter('1'.padEnd(FILTER_LENGTH_MAX + 1))).toThrow('longer than 1048576');
  });

  it('reads attributes that nest deeper than the call stack', () => {
    expect(answer('.a', { a: JSON.parse('['.repeat(50_000) + ']'.repeat(50_000)) })).toBe(true);
  });

  it('finds a value in a tuple or an array exactly if it equals an item', async () => {
    const scalar = fc.constantFrom<unknown>(0, 1, 5, '5', '5.0', '', 'x', 'nan', null, true, false);
    const property = fc.property(
      scalar,
      fc.array(scalar),
      fc.constantFrom('.x', '.x + 0', '[]'),
      (x, items, left) => {
        const expected = items.some((item) => answer(`${left} == .item`, { x, item }));
        expect(answer(`${left} in ${JSON.stringify(items)}`, { x })).toBe(expected);
        expect(answer(`${left} in .items`, { x, items })).toBe(expected);
      },
    );
    await fc.assert(property, SEEDED);
  });

  it('reads every scalar as JSON.stringify writes it', async () => {
    const scalar = fc.oneof(
      fc.string({ unit: 'binary-ascii' }),
      fc.double({ noNaN: true, noDefaultInfinity: true }),
    );
    await fc.assert(
      fc.property(scalar, (x) => answer(`.x == ${JSON.stringify(x)}`, { x }) === true),
      SEEDED,
    );
  });

  it('answers or reports a syntax error for any tokens and attributes', async () => {
    const tokens = fc.array(fc.constantFrom(...'.a .a .b 1 - ** in or ! ( ) [ ] , " \\ null'.split(' ')), {
      maxLength: 5,
    });
    await fc.assert(
      fc.property(tokens, fc.jsonValue(), (words, a) => {
        answer(words.join(''), { a });
      }),
      SEEDED,
    );
  });
});
