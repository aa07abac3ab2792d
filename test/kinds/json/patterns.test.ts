/** A pattern's matches, and its size as `re2js` counts it, decide what a log entry writes. So a new version must not change them. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { crc32 } from '../../../src/codec/crc32.ts';
import { compilePattern } from '../../../src/kinds/json/pattern.ts';

const TOKENS =
  String.raw`a b ab abc K ſ . \d \w \b ^ $ ( ) (?: (?i) (?i) (?s) (?U) | | * + ? *? {2} {1,3} {0} {,2} [a-c] [^a] [k-s] [à-ӿ]
  [[:alpha:]] [\d-x] \pL \p{Greek} \Qa\E \z \x{212a} 😀 (?P<n> (?<m> \C \1`.split(/\s+/);
const TEXTS = ['', 'a', 'ab', 'abc', 'kK', 'ſs', '1 a\n', '😀', 'λ', 'Ÿ', 'bbb', '\ud83d', '\ufeffa'];

it('patterns are accepted, sized and matched as in release 2.0.0', () => {
  const random = new SimRandom('patterns');
  const outcomes = Array.from({ length: 2000 }, () => {
    const pattern = compilePattern(
      Array.from({ length: 1 + random.below(6) }, () => random.pick(TOKENS)).join(''),
    );
    return pattern && [pattern.programSize(), TEXTS.map((text) => pattern.test(text))];
  });
  expect(outcomes.filter(Boolean).length).toBeGreaterThan(800);
  expect(crc32(utf8(JSON.stringify(outcomes)))).toBe(1727576739);
});
