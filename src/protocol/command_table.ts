/**
 * Looks commands up by verb, for both dialects. `server/features/command_table.ts` fills the table.
 *
 * `parse` turns arguments into a request. The request's operation (`kv/operations/operation.ts`) then decides whether it may be pipelined with
 * its neighbours or join a transaction.
 */
import { assert } from '../base/assert.ts';
import { utf8 } from '../codec/bytes.ts';
import { invalid, unwatched, wrongCount } from './arguments.ts';
import type { ClientCommand, CommandContext, Commands, Description, FoundCommand } from './command.ts';
import { unknownWord } from './quoted_word.ts';

const TO_UPPER = 0xdf;
const NONE: readonly FoundCommand[] = [];
/** A power of two. */
const GROUPS = 512;

export class CommandTable implements Commands {
  readonly all: FoundCommand[] = [];
  /** The commands, grouped by `groupOf`, so that a lookup needs few comparisons. */
  readonly #groups = Array<readonly FoundCommand[]>(GROUPS).fill(NONE);

  /**
   * @param descriptions By verb, in capital letters.
   * @param parent The verb that these are subcommands of.
   */
  constructor(descriptions: Readonly<Record<string, Description>>, parent: string | null = null) {
    for (const [word, description] of Object.entries(descriptions)) this.add(word, description, parent);
  }

  add(word: string, description: Description, parent: string | null = null): void {
    const {
      access,
      keys,
      args,
      parse,
      text,
      help = ['', ''],
      categories = [access],
      subcommands,
    } = description;
    const verb = parent === null ? word : `${parent} ${word}`;
    const bytes = utf8(word).map((byte) => byte & TO_UPPER);
    assert(this.find(bytes) === null, 'each verb has one definition', { verb });
    const hasSpeed = categories.includes('fast') || categories.includes('slow');
    // Give all rows the same object shape, which keeps V8's property lookups fast for every command.
    const command: FoundCommand = {
      verb,
      name: verb.toLowerCase().replace(' ', '|'),
      bytes,
      access,
      keys,
      args,
      parse,
      text,
      help,
      categories: hasSpeed ? categories : [...categories, 'slow'],
      subcommands: subcommands === undefined ? null : new CommandTable(subcommands, word),
    };
    this.all.push(command);
    const group = groupOf(bytes, 0, bytes.length);
    this.#groups[group] = [...this.#groups[group], command];
  }

  find(verb: Uint8Array, start = 0, end = verb.length): FoundCommand | null {
    const length = end - start;
    const group = this.#groups[groupOf(verb, start, end)];
    for (let n = 0; n < group.length; n++) {
      const { bytes } = group[n];
      if (bytes.length !== length) continue;
      let at = 0;
      while (at < length && (verb[start + at] & TO_UPPER) === bytes[at]) at++;
      if (at === length) return group[n];
    }
    return null;
  }
}

/** The same for all spellings of a verb. */
function groupOf(verb: Uint8Array, start: number, end: number): number {
  if (start === end) return 0;
  const middle = verb[(start + end) >> 1] & TO_UPPER;
  return (
    (end - start + 31 * (verb[start] & TO_UPPER) + 7 * middle + 131 * (verb[end - 1] & TO_UPPER)) &
    (GROUPS - 1)
  );
}

/** @param args Views of the arguments, the verb not among them. */
export function makeCommand(
  verb: Uint8Array,
  args: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const found = context.commands.find(verb);
  return found === null ? invalid(unknownWord('command', verb)) : understand(found, args, context);
}

export function understand(
  found: FoundCommand,
  args: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const { verb, args: bounds, parse, subcommands } = found;
  const subcommand = subcommands === null || args.length === 0 ? null : subcommands.find(args[0]);
  if (subcommand !== null) return understand(subcommand, args.slice(1), context);
  if (context.tap?.isOn === true) context.tap.onWords(context.used, found, args);
  context.used.push(found);
  const isCounted = args.length >= bounds[0] && args.length <= bounds[1];
  const made = isCounted ? parse(args, context, verb) : wrongCount(verb);
  return verb === 'WATCH' && made.verb === 'invalid' ? unwatched(made.message) : made;
}
