/** The old forms of the `JSON.*` requests. They run today's commands by other rules. */

import { readsDocument, withStepCounter, writesDocument } from '../../kinds/json/accounting.ts';
import { numberResult } from '../../kinds/json/command_parts.ts';
import { edit, isArithmetic } from '../../kinds/json/edits.ts';
import { inspect } from '../../kinds/json/inspections.ts';
import { putMany, putOne } from '../../kinds/json/puts.ts';
import { get, getMany } from '../../kinds/json/reads.ts';
import { RULES, type Rules } from '../../kinds/json/rules.ts';
import { installOldForm } from '../old_form.ts';
import { DEFAULT_RULES } from './default_rules.ts';
import { FIRST_RULES, firstPut } from './first_rules.ts';

/** With `answers: 'redis'`, arithmetic is exact only for integers of 64 bits with a sign. */
const ROUNDING_RULES: Rules = { ...RULES, isExact: (number) => numberResult(number).type === 'integer' };

function when({ answers }: { readonly answers?: string }): boolean {
  return answers === undefined;
}

installOldForm('json-select', { when, ...readsDocument(get, DEFAULT_RULES) });
installOldForm('json-select-many', {
  when,
  run: (keys, read) => withStepCounter(keys, read, getMany, DEFAULT_RULES),
});
installOldForm('json-inspect', { when, ...readsDocument(inspect, DEFAULT_RULES) });
installOldForm('json-put', { when, ...writesDocument(putOne, DEFAULT_RULES) });
installOldForm('json-put-many', {
  when,
  run: (keys, write) => withStepCounter(keys, write, putMany, DEFAULT_RULES),
});
installOldForm('json-remove', { when, ...writesDocument(edit, DEFAULT_RULES) });
installOldForm('json-change', {
  when: (write) => when(write) || (write.answers === 'redis' && isArithmetic(write)),
  ...writesDocument((keys, write, counter) =>
    edit(keys, write, counter, when(write) ? DEFAULT_RULES : ROUNDING_RULES),
  ),
});

// Release 1.0 logged reads too, as parts of transactions.
installOldForm('json-select', { tag: 'json-select', ...readsDocument(get, FIRST_RULES) });
installOldForm('json-select-many', {
  tag: 'json-select-many',
  run: (keys, read) => withStepCounter(keys, read, getMany, FIRST_RULES),
});
installOldForm('json-inspect', { tag: 'json-inspect', ...readsDocument(inspect, FIRST_RULES) });
installOldForm('json-put', {
  tag: 'json-put',
  ...writesDocument((keys, write, counter) => putOne(keys, write, counter, FIRST_RULES, firstPut)),
});
installOldForm('json-put-many', {
  tag: 'json-put-many',
  run: (keys, write) => withStepCounter(keys, write, (...run) => putMany(...run, firstPut), FIRST_RULES),
});
installOldForm('json-remove', { tag: 'json-remove', ...writesDocument(edit, FIRST_RULES) });
installOldForm('json-change', { tag: 'json-change', ...writesDocument(edit, FIRST_RULES) });
