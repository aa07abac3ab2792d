/**
 * The lookup of commands by verb, for both dialects. `commands.ts` has the entries.
 *
 * `parse` turns arguments into a request. Whether that may travel with its neighbours, join a transaction or answer with long
 * values follows from the request (`kv/request.ts`), so a new command has nothing to say about it.
 */
import { utf8 } from '../codec/bytes.ts';
import { invalid, printable, unwatched, wrongCount } from './arguments.ts';
import type { ClientCommand, CommandContext, Commands, Description, FoundCommand } from './command.ts';

const TO_UPPER = 0xdf;

export class CommandTable implements Commands {
  readonly all: readonly FoundCommand[];
  /** By length of the verb, so that a lookup compares with few. */
  readonly #byLength: FoundCommand[][] = [];

  /**
   * @param descriptions By verb, in capital letters.
   * @param parent The verb that these are subcommands of.
   */
  constructor(descriptions: Readonly<Record<string, Description>>, parent: string | null = null) {
    // All of one shape: they are looked at for each command.
    this.all = Object.entries(descriptions).map(([word, description]) => {
      const { access, keys, args, parse, text, categories = [access], subcommands } = description;
      const verb = parent === null ? word : `${parent} ${word}`;
      const hasSpeed = categories.includes('fast') || categories.includes('slow');
      return {
        verb,
        name: verb.toLowerCase().replace(' ', '|'),
        bytes: utf8(word).map((byte) => byte & TO_UPPER),
        access,
        keys,
        args,
        parse,
        text,
        categories: hasSpeed ? categories : [...categories, 'slow'],
        subcommands: subcommands === undefined ? null : new CommandTable(subcommands, word),
      };
    });
    for (const command of this.all) {
      while (this.#byLength.length <= command.bytes.length) this.#byLength.push([]);
      this.#byLength[command.bytes.length].push(command);
    }
  }

  find(verb: Uint8Array): FoundCommand | null {
    for (const found of this.#byLength[verb.length] ?? []) {
      const { bytes } = found;
      let at = 0;
      while (at < verb.length && (verb[at] & TO_UPPER) === bytes[at]) at++;
      if (at === verb.length) return found;
    }
    return null;
  }
}

/** @param args Views of the arguments, the verb not among them. */
export function makeCommand(
  verb: Uint8Array,
  args: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const found = context.commands.find(verb);
  return found === null ? invalid(`unknown command '${printable(verb)}'`) : understand(found, args, context);
}

export function understand(
  found: FoundCommand,
  args: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const { verb, args: bounds, parse, subcommands } = found;
  const subcommand = subcommands === null || args.length === 0 ? null : subcommands.find(args[0]);
  if (subcommand !== null) return understand(subcommand, args.slice(1), context);
  context.used.push(found);
  const isCounted = args.length >= bounds[0] && args.length <= bounds[1];
  const made = isCounted ? parse(args, context, verb) : wrongCount(verb);
  return verb === 'WATCH' && made.verb === 'invalid' ? unwatched(made.message) : made;
}
