/**
 * Checks a command against its `usage`, which is written from docs/commands.md, not from the server's parsers. The server
 * must refuse a command that does not match.
 *
 * - `[A|B n]`: at most one of these options.
 * - `(A|B n)`: one of these options, which may be repeated.
 * - `{A n}`: any of these options, any number of times.
 *
 * Adjacent options may come in any order. A word in capitals is literal; any other word names a kind of argument.
 */
import { type ExplorerVerb, MODELLED } from './connection_commands.ts';
import type { Dialect } from './draws.ts';

const whole =
  (least: number, most = Number.MAX_SAFE_INTEGER) =>
  (word: string): boolean =>
    /^-?\d+$/.test(word) && Number(word) >= least && Number(word) <= most;

const KINDS: Readonly<Record<string, (word: string) => boolean>> = {
  any: () => true,
  time: whole(1),
  offset: whole(Number.MIN_SAFE_INTEGER),
  positive: whole(1),
  revision: whole(0),
  page: whole(1, 10_000),
  wait: whole(0, 60_000),
  idle: whole(1000),
  database: whole(0, 15),
  integer: (word) => /^(0|-?[1-9]\d*)$/.test(word) && BigInt.asIntN(64, BigInt(word)) === BigInt(word),
  cursor: (word) => /^\d+$/.test(word),
  since: (word) => word === '$' || KINDS.revision(word),
  decimal: (word) => word !== '' && Number.isFinite(Number(word)),
};

/** Matches a placeholder (`draws.ts`), which is always accepted as a valid argument. */
const PLACEHOLDER = /^<.+>$/;

/** Whether the command is well formed. */
export function isWellFormed([verb, ...args]: readonly string[], as: Dialect): boolean {
  if (!Object.hasOwn(MODELLED, verb)) return false;
  const written = MODELLED[verb as ExplorerVerb].usage;
  const usages = typeof written === 'string' || Array.isArray(written) ? written : written[as];
  return [usages].flat().some((usage) => fits(usage.match(/\[.*?\]|\{.*?\}|\(.*?\)|\S+/g) ?? [], args, as));
}

/** Whether the arguments match the parts of a usage. */
function fits(parts: readonly string[], args: readonly string[], as: Dialect): boolean {
  const [part] = parts;
  if (part === undefined) return args.length === 0;
  if (/^[[{(]/.test(part)) {
    const count = parts.findIndex((next) => !/^[[{(]/.test(next));
    const options = parts.slice(0, count < 0 ? parts.length : count);
    return fits(parts.slice(options.length), skipOptions(options, args), as);
  }
  switch (part) {
    case 'many':
      return args.length > 0;
    case 'pairs':
      return args.length > 0 && args.length % 2 === 0;
    case 'command':
      return args.length > 0 && isWellFormed(args, as);
    case 'words':
      // READ splits the command that it wraps into words, even in the text protocol.
      return args.length > 0 && isWellFormed(args, 'resp');
    case 'value':
      // In the text protocol a value is the rest of the line.
      return as === 'text' ? args.length > 0 : args.length === 1;
  }
  const [word, ...rest] = args;
  return word !== undefined && isOfKind(part, word) && fits(parts.slice(1), rest, as);
}

function skipOptions(options: readonly string[], args: readonly string[]): readonly string[] {
  for (const option of options) {
    for (const alternative of option.slice(1, -1).split('|')) {
      const [name, kind] = alternative.split(' ');
      if (args[0] !== name) continue;
      const length = kind === undefined ? 1 : 2;
      if (kind !== undefined && (args[1] === undefined || !isOfKind(kind, args[1]))) return args;
      const left = option.startsWith('{') ? options : options.filter((other) => other !== option);
      return skipOptions(
        option.startsWith('(') && !name.startsWith('IF') ? [...left, `{${alternative}}`] : left,
        args.slice(length),
      );
    }
  }
  return args;
}

function isOfKind(kind: string, word: string): boolean {
  return /^[A-Z]+$/.test(kind) ? word === kind : PLACEHOLDER.test(word) || KINDS[kind](word);
}
