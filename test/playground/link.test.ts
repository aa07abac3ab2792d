import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatLink, type Link, LinkError, openingOf, parseLink } from '../../sim/playground/link.ts';

const LINK: Link = {
  ...openingOf('free', '7'),
  atUs: 5_250_000,
  actions: [
    { atUs: 4_100_000, kind: 'kill', node: 2 },
    { atUs: 4_300_001, kind: 'cut', node: 1, peer: 3 },
    { atUs: 4_400_000, kind: 'add' },
    { atUs: 4_500_000, kind: 'type', node: 1, text: 'SET x 1' },
  ],
};
const FRAGMENT = 'v1/free/seed=7/t=5.25/4.1,kill,2/4.300001,cut,1,3/4.4,add/4.5,type,1,SET%20x%201';

describe('a link of the playground', () => {
  it('holds the story, the seed, the time and the actions', () => {
    expect(formatLink(LINK)).toBe(FRAGMENT);
  });

  it.each([
    FRAGMENT,
    `#${FRAGMENT}`,
    `(see http://127.0.0.1:8038/#${FRAGMENT}).`,
    `http://127.0.0.1:8038/#${FRAGMENT}/\r\n`,
  ])('is read from %j', (text) => {
    expect(parseLink(text)).toEqual(LINK);
  });

  it('keeps any text and time, and needs no quotes in a shell', async () => {
    const texts = fc.string({
      unit: fc.constantFrom(...'a1 /,=#%+&;$`"\'\\!*().~_?:<>\n\0é😀\ufeff'),
      minLength: 1,
    });
    await fc.assert(
      fc.property(texts, fc.integer({ min: 0, max: 120_000_000 }), (text, atUs) => {
        const link: Link = { ...LINK, seed: text, atUs, actions: [{ atUs, kind: 'type', node: 5, text }] };
        expect(formatLink(link)).toMatch(/^[\w/=,.%-]+$/);
        expect(parseLink(formatLink(link))).toEqual(link);
      }),
    );
  });

  it('replaces half of a surrogate pair, as sending the command does', () => {
    expect(parseLink(formatLink({ ...LINK, seed: 'a\ud800' })).seed).toBe('a\ufffd');
  });

  it.each([
    ['http://127.0.0.1:8038/', 'not a link of the playground'],
    ['v2/free', "version 'v2'"],
    ['v1/constructor', "no scenario 'constructor'"],
    ['v1/free/t=121', 'from 0 to 120 seconds'],
    ['v1/free/t=-1', 'from 0 to 120 seconds'],
    ['v1/free/seed=', 'a seed has 1 to 64 characters'],
    ['v1/free/bug=other', "no bug 'other'"],
    ['v1/free/4,kil', 'was the link cut short?'],
    ['v1/free/4,cut,1,1', 'is not an action'],
    ['v1/free/4,kill,6', 'from 1 to 5'],
    ['v1/free/4,type,1,GET%2', 'broken % escape'],
    [`v1/free/4,type,1,${'a'.repeat(501)}`, 'a command has 1 to 500 characters'],
    [`v1/free${'/4,add'.repeat(201)}`, 'at most 200 actions'],
    [`v1/free/${'a'.repeat(1e6)}`, 'more than 32000 characters'],
  ])('is refused with its cause (%#)', (text, why) => {
    expect(() => parseLink(text)).toThrow(LinkError);
    expect(() => parseLink(text)).toThrow(why);
  });
});
