/** What the simulator's commands share of their command lines. Commander parses them and writes their `--help`. */
import { availableParallelism } from 'node:os';
import { Command, Option, type ParseOptionsResult } from 'commander';
import { SIM } from '../root.ts';
import { count, UsageError } from './arguments.ts';

const CHECK_EXIT_CODES = '0 when every check held, 1 when one did not, 2 for wrong usage';

/** Commander takes the next word as an option's value even if it is an option, as in `--seed $UNSET --twice`. */
class StrictCommand extends Command {
  override parseOptions(words: string[]): ParseOptionsResult {
    for (const { long, required } of this.options) {
      if (required && words.some((word, at) => word === long && words[at + 1]?.startsWith('--')))
        throw new UsageError(`${long} needs a value`);
    }
    return super.parseOptions(words);
  }
}

/** Its `parse` throws UsageError. After `--help` it ends the process. */
export function commandLine(name: string, description: string, exitCodes = CHECK_EXIT_CODES): Command {
  return new StrictCommand(`${SIM} ${name}`)
    .description(description)
    .addHelpText('after', `\nExit code: ${exitCodes}.`)
    .configureOutput({ outputError: () => {} })
    .exitOverride(({ exitCode, message }) => {
      if (exitCode !== 0) throw new UsageError(message.replace(/^error: /, '').replaceAll('\n', ' '));
    });
}

interface Range {
  readonly fallback?: number;
  readonly min?: number;
  readonly max?: number;
}

/** An option that takes a whole number. */
export function countOption(flags: string, description: string, { fallback, min, max }: Range = {}): Option {
  const option = new Option(flags, description).default(fallback);
  return option.argParser((text) => count(text, option.name(), 0, min, max));
}

export function jobsOption(description = 'threads'): Option {
  return countOption('--jobs <n>', description, { min: 1 }).default(availableParallelism(), 'cores');
}

/** The first of `choices` is the default. */
export function choiceOption(flags: string, description: string, choices: readonly string[]): Option {
  return new Option(flags, description).choices(choices).default(choices[0]);
}

/** For an option that may be repeated. */
export function collect(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, text];
}

/** The names of the options that `--help` lists under the heading. */
export function namesUnder(line: Command, heading: string): string[] {
  return line.options.filter((option) => option.helpGroupHeading === heading).map((option) => option.name());
}

/** Rejects options that would be ignored. @throws UsageError naming the first that was given */
export function refuse(line: Command, names: readonly string[], why: string): void {
  const given = line.options.find(
    (option) => names.includes(option.name()) && line.getOptionValueSource(option.attributeName()) === 'cli',
  );
  if (given !== undefined) throw new UsageError(`${given.long} ${why}`);
}
