/** `EVAL script numkeys [key...] [argument...]`, and its forms by digest, by the name of a function, and for reading only. */

import { checkKeys, type Invalid, integerIn, invalid, NOT_AN_INTEGER } from './arguments.ts';
import type { ClientCommand, CommandContext } from './command.ts';
import { ANY, commandsOnly } from './definition.ts';

const SCRIPT_BYTES_MAX = 256 * 1024;

const EVAL = {
  group: 'scripts',
  access: 'write',
  keys: 'carried',
  categories: ['scripting'],
  args: [2, ANY],
  parse: parseScript,
} as const;

export const SCRIPT_COMMANDS = commandsOnly({
  EVAL: { ...EVAL, help: ['script numkeys [key...] [argument...]', 'Runs a Lua script, all or nothing'] },
  EVALSHA: {
    ...EVAL,
    help: ['digest numkeys [key...] [argument...]', 'Runs a script that this node has seen'],
  },
  EVAL_RO: {
    ...EVAL,
    access: 'read',
    help: ['script numkeys [key...] [argument...]', 'Runs a script that may not write'],
  },
  EVALSHA_RO: {
    ...EVAL,
    access: 'read',
    help: ['digest numkeys [key...] [argument...]', 'Runs a known script that may not write'],
  },
  FCALL: {
    ...EVAL,
    help: ['function numkeys [key...] [argument...]', 'Calls a function of a library, all or nothing'],
  },
  FCALL_RO: {
    ...EVAL,
    access: 'read',
    help: ['function numkeys [key...] [argument...]', 'Calls a function that may not write'],
  },
});

function parseScript(words: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const source = words[0];
  const keyCount = integerIn(words[1], Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  if (keyCount === null) return NOT_AN_INTEGER;
  if (keyCount < 0) return invalid("Number of keys can't be negative");
  if (keyCount > words.length - 2) return invalid("Number of keys can't be greater than number of args");
  const keys = words.slice(2, 2 + keyCount);
  const args = words.slice(2 + keyCount);
  const mode = verb.endsWith('_RO') ? 'read' : 'write';
  const request = {
    type: 'script',
    bucket: context.bucket,
    keys,
    source,
    args,
    mode,
    knowsForms: true,
    takesMessages: true,
    // The client's node fills it in. V8 copies an object much faster if that adds no field.
    user: undefined,
  } as const;
  return (
    checkScript(source) ??
    checkKeys(keys, context) ?? {
      verb: verb.startsWith('FCALL') ? 'fcall' : verb.includes('SHA') ? 'evalsha' : 'eval',
      request,
    }
  );
}

export function checkScript({ length }: Uint8Array): Invalid | null {
  return length <= SCRIPT_BYTES_MAX
    ? null
    : invalid(`script is ${length} bytes, the limit is ${SCRIPT_BYTES_MAX} (max script bytes)`);
}
