/** The functions that `sandbox/prelude.ts` builds on. Scripts do not see this table. */
import { fractions } from '../../base/fractions.ts';
import type { Library } from '../running_script.ts';
import { LuaError, numberIn, stringIn } from '../values.ts';
import { CJSON_INSTANCES } from './cjson.ts';
import { format } from './format.ts';
import { command } from './redis.ts';

const FORMAT_ITEM_STEPS = 4;
const TEXT_BYTES_PER_STEP = 4;

export const HOST: Library = {
  ...CJSON_INSTANCES,
  command,
  format: ({ budget }, args) => {
    for (const value of args)
      budget.spend(FORMAT_ITEM_STEPS + (typeof value === 'string' ? value.length / TEXT_BYTES_PER_STEP : 0));
    return format(stringIn(args[0]), args.slice(1));
  },
  random: (script, bounds) => {
    if (bounds.length === 0) return script.random();
    const [low, high] = (bounds.length === 1 ? [1, ...bounds] : bounds).map(numberIn).map(Math.trunc);
    if (low > high) throw new LuaError("bad argument to 'random' (interval is empty)");
    return low + Math.floor(script.random() * (high - low + 1));
  },
  randomseed: (script, [seed]) => {
    script.random = fractions(numberIn(seed));
    return null;
  },
  /** `tonumber` with a base. Lua's own stops at 32 bits. */
  parse: ({ budget }, [value, base]) => {
    const radix = numberIn(base);
    const text = stringIn(value)
      .trim()
      .replace(radix === 16 ? /^0x/i : /^/, '');
    budget.spend(text.length);
    const isNumber = text !== '' && [...text].every((digit) => Number.parseInt(digit, radix) >= 0);
    return isNumber ? Number.parseInt(text, radix) : null;
  },
  /** `os.clock` counts steps as microseconds, since a script may not read a real clock. */
  clock: ({ budget }) => budget.steps / 1e6,
};
