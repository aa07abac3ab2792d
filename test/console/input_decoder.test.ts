import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { InputDecoder } from '../../src/tools/console/top/input_decoder.ts';

function decode(...pieces: string[]): string[] {
  const events: string[] = [];
  const decoder = new InputDecoder({
    onKey: (key) => events.push(key),
    onPaste: (text) => events.push(`paste ${text}`),
    onClick: (x, y) => events.push(`click ${x} ${y}`),
  });
  for (const piece of pieces) decoder.write(piece);
  decoder.onSilence();
  return events;
}

const INPUTS: readonly (readonly [string, string, string[]])[] = [
  ['characters', 'qé日😀', ['q', 'é', '日', '😀']],
  [
    'control keys',
    '\r\n\t\x7f\b\x03\x15',
    ['ENTER', 'ENTER', 'TAB', 'BACKSPACE', 'BACKSPACE', 'CTRL_C', 'CTRL_U'],
  ],
  ['arrows in both modes', '\x1b[A\x1bOB\x1b[C\x1bOD', ['UP', 'DOWN', 'RIGHT', 'LEFT']],
  ['Home and End of three terminals', '\x1b[H\x1b[1~\x1b[7~\x1bOF', ['HOME', 'HOME', 'HOME', 'END']],
  ['editing keys', '\x1b[3~\x1b[5~\x1b[6~\x1b[Z', ['DELETE', 'PAGE_UP', 'PAGE_DOWN', 'SHIFT_TAB']],
  ['a click without its release', '\x1b[<0;122;1M\x1b[<0;122;1m\x1b[<2;1;1M', ['click 121 0']],
  ['the wheel', '\x1b[<64;5;5M\x1b[<65;5;5M', ['UP', 'DOWN']],
  ['old mouse reports', '\x1b[M q!\x1b[M#q!', ['click 80 0']],
  ['no key from unused sequences', '\x1b[15~\x1b[1;5A\x1bOP\x1b[[A\x1b[3$\x1b[Ix', ['x']],
  ['a paste as text', '\x1b[200~q\r\n\x1b[Ay\r\x1b[201~j', ['paste q\n\x1b[Ay\n', 'j']],
  ['Escape before a sequence', '\x1b\x1b[A\x1b', ['ESCAPE', 'UP', 'ESCAPE']],
  ['Ctrl-C after a broken sequence', '\x1b[12\x03', ['CTRL_C']],
];

it.each(INPUTS)('the terminal decoder reads %s, whole and in pieces', (_name, text, events) => {
  expect(decode(text)).toEqual(events);
  expect(decode(...text)).toEqual(events);
});

it('the terminal decoder ignores Alt with a key, but not a key that follows Escape', () => {
  expect(decode('\x1bq')).toEqual([]);
  expect(decode('\x1b', 'q')).toEqual(['ESCAPE', 'q']);
});

it('the terminal decoder reports Ctrl-C after any input outside a paste', async () => {
  const noise = fc.string({ unit: fc.constantFrom(...'\x1b[[OM<1;~Aé\ufffd ') });
  const property = fc.property(fc.array(noise), (pieces) => {
    expect(decode(...pieces, '\x03').at(-1)).toBe('CTRL_C');
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});
