/**
 * The rules of `JSON.*` requests without `answers`, which releases 1.1 and 1.2 made by default. Values keep their spelling, members keep
 * their order, and errors name the path or the type found.
 */

import { NO_DOCUMENT } from '../../kinds/json/document.ts';
import { typeOfJson } from '../../kinds/json/json_tree.ts';
import { type Fault, RULES, type Rules } from '../../kinds/json/rules.ts';
import { Refused } from '../../kv/records/live_keys.ts';

export const DEFAULT_RULES: Rules = {
  ...RULES,
  *spell(text, floats) {
    return floats === undefined ? text : yield* RULES.spell(text, floats);
  },
  printFloat: (value) => (/[.e]/.test(`${value}`) ? `${value}` : `${value}.0`),
  followOrder: null,
  refusal: (_message, fault) => new Refused(describe(fault)),
};

function describe(fault: Fault): string {
  switch (fault.in) {
    case 'key':
      return NO_DOCUMENT;
    case 'operand':
      return 'the operand is not a number';
    case 'path':
      return `Path '${fault.query.text.slice(0, 256)}' does not exist${fault.orIs === undefined ? '' : ` or ${fault.orIs}`}`;
    case 'type':
      return `WRONGTYPE wrong type of path value - expected ${fault.expected} but found ${typeOfJson(fault.found)}`;
  }
}
