import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { slotOf, slotOfRange } from '../../src/codec/slots.ts';

it('the slot of a range ignores the braces outside it', () => {
  const bytes = utf8('{a}b{c}{}{d}e}');
  for (let start = 0; start <= bytes.length; start++)
    for (let end = start; end <= bytes.length; end++)
      expect(slotOfRange(bytes, start, end), `${start} to ${end}`).toBe(slotOf(bytes.slice(start, end)));
});
