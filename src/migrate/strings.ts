/** Writes that never cut a plain string into chunks: those of bits before peer revision 16, and of bytes before 20. */

import { rewrittenBytes } from '../kinds/string/chunks.ts';
import { append, setRange } from '../kinds/string/substrings.ts';
import { changeIntegers, lengthNeeded } from '../kinds/string_views/bit_fields.ts';
import { bytesFor } from '../kinds/string_views/bit_offsets.ts';
import { setBit } from '../kinds/string_views/bits.ts';
import { installOldForm } from './old_form.ts';

const ANY_LENGTH = Number.POSITIVE_INFINITY;

installOldForm('append', { tag: 'append', run: (keys, write) => append(keys, write, ANY_LENGTH) });
installOldForm('set-range', {
  tag: 'set-range',
  wholeValueBytes: (keys, write) => rewrittenBytes(keys, write, write.offset),
  run: (keys, write) => setRange(keys, write, ANY_LENGTH),
});
installOldForm('bit-set', {
  tag: 'bit-set',
  wholeValueBytes: (keys, write) => rewrittenBytes(keys, write, bytesFor(write.offset + 1)),
  run: (keys, write) => setBit(keys, write, ANY_LENGTH),
});
installOldForm('bit-fields-change', {
  tag: 'bit-fields-change',
  wholeValueBytes: (keys, write) => rewrittenBytes(keys, write, lengthNeeded(write.accesses)),
  run: (keys, write) => changeIntegers(keys, write, ANY_LENGTH),
});
