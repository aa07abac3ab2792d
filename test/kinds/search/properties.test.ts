/** Seeded properties of the parsers of queries and expressions. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { parseExpression } from '../../../src/kinds/search/expressions/expression.ts';
import { parseQuery } from '../../../src/kinds/search/parse/query_parser.ts';
import { Refused } from '../../../src/kv/records/live_keys.ts';

function soupOf(pieces: string) {
  return fc.array(fc.constantFrom(' ', ...pieces.split(' ')), { maxLength: 14 }).map((all) => all.join(''));
}

function parsesOrRefuses(parse: () => unknown): void {
  try {
    parse();
  } catch (error) {
    expect(error).toBeInstanceOf(Refused);
  }
}

it('any text is a query or is refused', async () => {
  const pieces = `a b* * @f @f: : ( ) { } [ ] | - ~ % " ' w' \\ => $p $q 1 -inf 1e9 km KNN AS VECTOR_RANGE ismissing == ; $weight \xe9`;
  const parameters = new Map([['p', utf8('1')]]);
  const property = fc.property(soupOf(pieces), fc.constantFrom(1, 2), (text, dialect) =>
    parsesOrRefuses(() => parseQuery(text, dialect, parameters)),
  );
  await fc.assert(property, { seed: 92, numRuns: 5000 });
});

it('any text is an expression or is refused', async () => {
  const pieces = `@a @b 1 0 2.5 inf "x" ' ( ) , + - * / % ^ ! == <= && || substr( format( split( timefmt( log( exists( geodistance(`;
  const row = new Map([['a', utf8('1,2')]]);
  const property = fc.property(soupOf(pieces), (text) =>
    parsesOrRefuses(() => parseExpression(text, 'asked').evaluate(row)),
  );
  await fc.assert(property, { seed: 92, numRuns: 5000 });
});
