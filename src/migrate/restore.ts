/** Before peer revision 20, a packed RESTORE refused a stream of Redis 8 with released entries or idempotency ids. */

import { fromUtf8 } from '../codec/bytes.ts';
import { DATA_COMMANDS } from '../kinds/index.ts';
import { ValueType } from '../kinds/rdb/layout.ts';
import { build } from '../kinds/rdb/restore_packed.ts';
import { notWhole, replaceKey, writeOf } from '../kinds/rdb/restored_key.ts';
import { invalid, printable } from '../protocol/arguments.ts';
import { installOldForm } from './old_form.ts';

installOldForm('restore-packed', {
  when: ({ revision, payload: [type] }) =>
    revision === undefined && (type === ValueType.stream4 || type === ValueType.stream5),
  run: (keys, restore) =>
    replaceKey(keys, restore, (drafted) => build(drafted, restore, DATA_COMMANDS, parse)),
});

const parse: typeof writeOf = (words, context) => {
  const verb = fromUtf8(words[0]);
  if (verb === 'XCFGSET' || verb === 'XIDMPRECORD')
    return invalid(notWhole('its idempotency ids or settings (XADD IDMP, XCFGSET) are left out'));
  if (verb !== 'XNACK') return writeOf(words, context);
  const released = `the group '${printable(words[2])}' has released entries (XNACK)`;
  return invalid(notWhole(`${released}: in the copy a consumer with an empty name holds them`));
};
