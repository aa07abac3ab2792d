/** Seeded properties of the parser of paths, and of the tree in which commands see a JSON value. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { Document, WHOLE } from '../../../src/kinds/json/document.ts';
import { parseQuery } from '../../../src/kinds/json/query_parser.ts';
import { Refused } from '../../../src/kv/records/live_keys.ts';
import { finish } from '../../../src/kv/work.ts';

const NAMES = ['a', 'b', '', 'a.b', 'é😀', '"', "'", '\\', '\n', '__proto__', '[0]', '*'];
const PIECES = [
  '$',
  '.',
  '..',
  '[',
  ']',
  '*',
  '?',
  '(',
  ')',
  '@',
  'a',
  '1',
  '-',
  ':',
  ',',
  '"',
  "'",
  '\\',
  '==',
  '=~',
  '&&',
  '!',
  ' ',
];

function drawValue(random: SimRandom, depth: number): unknown {
  if (depth === 0 || random.chance(250)) return random.pick([null, true, -1.5, 7, random.pick(NAMES)]);
  const items = NAMES.filter(() => random.chance(250)).map((name) => [name, drawValue(random, depth - 1)]);
  return random.chance(500) ? items.map(([, item]) => item) : Object.fromEntries(items);
}

/** Each part with its path, parents first. */
function* partsOf(value: unknown, path = '$'): Iterable<[string, unknown]> {
  yield [path, value];
  if (typeof value !== 'object' || value === null) return;
  for (const [step, item] of Object.entries(value))
    yield* partsOf(item, `${path}[${Array.isArray(value) ? step : JSON.stringify(step)}]`);
}

function select(text: string, path: string, levels = 0): string[] {
  const query = parseQuery(path);
  const document = finish(Document.of(utf8(text), [query], levels));
  return finish(document.select(query.segments)).map(({ value }) =>
    fromUtf8(finish(new Document(value).encode())),
  );
}

it('each part of a value is found by its own path, and by the descent', () => {
  const random = new SimRandom('parts');
  for (let round = 0; round < 200; round++) {
    const value = drawValue(random, 3);
    const text = JSON.stringify(value, null, random.pick(['', '\t', ' \r\n']));
    const parts = [...partsOf(value)];
    for (const [path, part] of parts)
      expect(select(text, path, random.pick([0, 1, WHOLE])), path).toEqual([JSON.stringify(part)]);
    expect(select(text, '$..*').sort()).toEqual(
      parts
        .slice(1)
        .map(([, part]) => JSON.stringify(part))
        .sort(),
    );
  }
});

it('any text is a path or is refused', () => {
  const random = new SimRandom('paths');
  let valid = 0;
  for (let round = 0; round < 20_000; round++) {
    const path = `$${Array.from({ length: random.below(8) }, () => random.pick(PIECES)).join('')}`;
    try {
      select('{"a":[1,{"a":"a"}],"1":2}', path);
      valid++;
    } catch (error) {
      if (!(error instanceof Refused)) throw new Error(path, { cause: error });
    }
  }
  expect(valid).toBeGreaterThan(2000);
});
