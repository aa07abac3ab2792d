/**
 * Replicas and stored indexes depend on the rules for words. If an upgrade of a library changes a digest, keep the old version for
 * `Definition.rules` 1, and give the new one another number.
 */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { byteTextOf } from '../../../src/codec/byte_text.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { isLanguage, LATER_LANGUAGES, STEMMERS } from '../../../src/kinds/search/define/stemmers.ts';
import { decodedText, soundOf, uncachedStemOf } from '../../../src/kinds/search/define/text.ts';
import { folded } from '../../../src/kinds/search/folding.ts';

const WORDS =
  `running generously skies agreed nationalities Kinder aufeinanderfolgenden chevaux continuellement hablamos rápidamente
  abbandonarlo bibliotecas lichamelijk klokkene undersøgelserne flickorna taloissamme házakban kitaplarımızdan copiilor mempermainkan
  bhfuinneog knygomis бегающими кућама άνθρωποι المكتبات գրքերում किताबहरू புத்தகங்கள்`.split(/\s+/);

const digestOf = (texts: readonly string[]) => createHash('sha1').update(texts.join(' ')).digest('hex');

it('letter case is folded as it was pinned', () => {
  const points = Array.from({ length: 0x20000 }, (_none, point) => point).filter(
    (point) => point >> 11 !== 0x1b,
  );
  expect(
    digestOf([folded(byteTextOf(utf8(points.map((point) => String.fromCodePoint(point)).join(''))))]),
  ).toMatchInlineSnapshot(`"eec2bd16dca6bc6462130e4baf943905262eef87"`);
});

it('stems are as they were pinned', () => {
  const words = WORDS.map((word) => folded(byteTextOf(utf8(word))));
  const languages = Object.keys(STEMMERS)
    .filter(isLanguage)
    .filter((name) => !LATER_LANGUAGES.includes(name));
  const inHindi = (word: string) => decodedText(uncachedStemOf(byteTextOf(utf8(word)), 'hindi'));
  expect(['लड़कियाँ', 'लड़कों', 'किताबें', 'खाएगा'].map(inHindi)).toMatchInlineSnapshot(`
    [
      "लड़क",
      "लड़क",
      "किताब",
      "ख",
    ]
  `);
  expect(words.slice(0, 5).map((word) => uncachedStemOf(word, 'english'))).toEqual([
    'run',
    'generous',
    'sky',
    'agre',
    'nation',
  ]);
  expect(
    digestOf(languages.flatMap((language) => words.map((word) => uncachedStemOf(word, language)))),
  ).toMatchInlineSnapshot(`"3bd825e405c3e0f220a8356e17c277d0ceb9bfc3"`);
});

it.each([['yiddish', 'שרײַבן שרײַבט געזאָגט קינדער', 'שרייב שרייב זאג קינד']] as const)(
  'the stems of %s are as they were pinned',
  (language, words, stems) => {
    const stemOf = (word: string) => decodedText(uncachedStemOf(byteTextOf(utf8(word)), language));
    expect(words.split(' ').map(stemOf).join(' ')).toBe(stems);
  },
);

it('sounds are as they were pinned', () =>
  expect(digestOf(WORDS.map((word) => soundOf(folded(byteTextOf(utf8(word))))))).toMatchInlineSnapshot(
    `"6680cddeab1dc77eed07ea82184086f1183b3127"`,
  ));
