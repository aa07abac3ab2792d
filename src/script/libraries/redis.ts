/** The `redis` library. `redis.call` and `redis.pcall` are written in Lua (`sandbox/prelude.ts`), around `command`. */
import { createHash } from 'node:crypto';
import { bytesOfText } from '../../codec/byte_text.ts';
import { isWord } from '../../protocol/arguments.ts';
import { formatDouble } from '../../protocol/double_text.ts';
import { REDIS_VERSION } from '../../protocol/redis_version.ts';
import { errorReply, type Reply } from '../../protocol/reply.ts';
import { tagged, valueOfReply } from '../conversion.ts';
import type { Library, Native, RunningScript } from '../running_script.ts';
import { bytesOf, LuaError, numberIn, stringIn, type Value } from '../values.ts';

const CALL_STEPS = 8;
/** A word is charged by its length, up to a cap. Longer words are values, which are only copied. */
const WORD_BYTES_MAX = 256 * 1024;
const WORD_BYTES_PER_STEP = 16;
const HASHED_BYTES_PER_STEP = 256;
const NOT_WORDS = errorReply('Lua redis lib command arguments must be strings or integers');
const INEXACT_CURSOR = errorReply('the cursor is too large for a number of Lua: pass it as a string');

/** The name of a script for EVALSHA. */
export function digestOf(source: Uint8Array): string {
  return createHash('sha1').update(source).digest('hex');
}

/** Turns the arguments into the words of a command, in place. Returns an error if they make none. */
export function wordsOf({ budget }: RunningScript, args: (Value | Uint8Array)[]): Uint8Array[] | Reply {
  budget.spend(CALL_STEPS);
  if (args.length === 0) return NOT_WORDS;
  // A cursor this large has lost digits, and would point to the wrong key.
  const isInexact = args.length > 1 && typeof args[1] === 'number' && args[1] > Number.MAX_SAFE_INTEGER;
  for (let at = 0; at < args.length; at++) {
    const arg = args[at];
    const word = ArrayBuffer.isView(arg) ? arg : wordOf(arg);
    if (word === null) return NOT_WORDS;
    budget.spend(Math.min(word.length, WORD_BYTES_MAX) / WORD_BYTES_PER_STEP);
    args[at] = word;
  }
  const words = args as Uint8Array[];
  return isInexact && isWord(words[0], 'SCAN') ? INEXACT_CURSOR : words;
}

function wordOf(value: Value): Uint8Array | null {
  if (typeof value === 'number') return bytesOfText(formatDouble(value));
  return typeof value === 'string' ? bytesOfText(value) : null;
}

/** Executes a command. Returns its reply, and whether that is an error. The sandbox executes it itself. */
export const command: Native = () => [];

/** For `library_source.ts`. It takes a library's name, a function, and the tables that are not the library's own. The sandbox executes it itself. */
export const watchVariables: Native = () => [];

/** The error of a call that has changed these variables of its library. */
export function changedVariablesError(library: string, names: readonly string[]): LuaError {
  const listed = `${names.length === 1 ? 'variable' : 'variables'} ${names.map((name) => `'${name}'`).join(', ')}`;
  return new LuaError(
    `the function has changed the ${listed} of the library '${library}', so nothing was written. The next call would not see that change: keep the value in a key, or declare it inside the function`,
  );
}

function refuse(message: string): never {
  throw new LuaError(tagged('err', `ERR ${message}`));
}

export const REDIS: Library = {
  // A single word would be mistaken for an error code, so it gets `ERR`.
  error_reply: (_script, [text]) =>
    tagged(
      'err',
      stringIn(text)
        .replace(/^-/, '')
        .replace(/^[^ ]*$/, 'ERR $&'),
    ),
  status_reply: (_script, [text]) => tagged('ok', stringIn(text)),
  sha1hex: ({ budget }, [value]) => {
    const text = stringIn(value);
    budget.spend(CALL_STEPS + text.length / HASHED_BYTES_PER_STEP);
    return digestOf(bytesOf(text));
  },
  setresp: (script, [version]) => {
    const protocol = numberIn(version);
    if (protocol !== 2 && protocol !== 3) return refuse('RESP version must be 2 or 3.');
    script.protocol = protocol;
    script.call([bytesOfText(`${protocol}`)], 'setresp');
    return null;
  },
  acl_check_cmd: (script, args) => {
    const words = wordsOf(script, args.slice());
    const reply = Array.isArray(words) ? script.call(words, 'check') : words;
    if (reply.type === 'boolean') return reply.value;
    throw new LuaError(valueOfReply(reply, script));
  },
  // Effects are always replicated, or the replicas would diverge.
  set_repl: (_script, [flags]) =>
    [0, 1, 2, 3].includes(numberIn(flags)) ? [] : refuse('Invalid replication flags.'),
  replicate_commands: () => true,
  // Clients may not write to the node's log.
  log: () => null,
  // Redis does the same outside its debugger.
  breakpoint: () => false,
  debug: () => [],
  __watch: watchVariables,
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
  REDIS_VERSION,
  REDIS_VERSION_NUM: REDIS_VERSION.split('.').reduce((number, part) => number * 256 + Number(part), 0),
};
