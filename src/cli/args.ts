/**
 * Hands the tables of commands and options to `commander`, which parses the command line and writes `--help`. Usage errors
 * exit with code 2. `optionValue` checks the values, because they may also come from a file or a variable.
 */

import { Command, CommanderError, Option } from 'commander';
import { assert } from '../base/assert.ts';
import { toError } from '../base/errors.ts';
import type { OptionSpec } from './options.ts';
import { amountHint, formatAmount, parseAmount } from './units.ts';

interface Positional {
  readonly name: string;
  readonly description: string;
  readonly optional?: true;
}

/** Any number of words that are passed on unparsed, even those that look like options. */
interface Rest {
  readonly name: string;
  readonly description: string;
  /** Whether this word begins the unparsed words, even if an optional positional has not been given yet. */
  readonly startsWith: (word: string) => boolean;
}

export interface CommandSpec {
  readonly name: string;
  readonly summary: string;
  readonly usage: string;
  /** Optional positionals come last. */
  readonly positionals: readonly Positional[];
  /** Trailing words that are not parsed as options. They are appended to the positional arguments. */
  readonly rest?: Rest;
  readonly options: Readonly<Record<string, OptionSpec>>;
}

export type Values = Readonly<Record<string, string | number | boolean>>;

export interface Subcommand extends CommandSpec {
  /** Reports a failure by throwing or by setting `process.exitCode`. */
  readonly run: (values: Values, positionals: readonly string[]) => Promise<void>;
}

export interface Program {
  readonly name: string;
  readonly version: string;
}

export type Parsed =
  | {
      readonly kind: 'run';
      readonly command: string;
      /** Every option of the command, with defaults filled in. */
      readonly values: Values;
      /** Names of the options that were on the command line. */
      readonly given: readonly string[];
      readonly positionals: readonly string[];
    }
  | { readonly kind: 'print'; readonly text: string; readonly exitCode: 0 | 2 };

/** A mistake on the command line. */
export class UsageError extends Error {}

const HELP_WIDTH = 100;

/** @param argv The arguments after the program's name. */
export function parse(argv: readonly string[], specs: readonly CommandSpec[], program: Program): Parsed {
  let text = '';
  const write = (more: string): void => {
    text += more;
  };
  const root = new Command(program.name)
    .usage('COMMAND [options]')
    .description('A replicated key-value store.')
    .version(program.version, '--version', 'Print the version')
    .helpOption('-h, --help', 'Print this')
    .helpCommand('help [COMMAND]', 'List the options of a command')
    .enablePositionalOptions()
    .exitOverride()
    .showHelpAfterError(`See: ${program.name} --help`)
    .configureHelp({ helpWidth: HELP_WIDTH, subcommandTerm: (command) => command.name() })
    .configureOutput({
      writeOut: write,
      writeErr: write,
      outputError: (message) => write(withoutPasswords(message).replace(/^error/, program.name)),
    });
  let parsed: Parsed | undefined;
  for (const spec of specs) {
    // The list of commands shows no options, and a node's take milliseconds to declare.
    declare(root, argv.includes(spec.name) ? spec : { ...spec, options: {} }, argv, (line) => {
      parsed = line;
    });
  }
  try {
    root.parse(argv, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return { kind: 'print', text, exitCode: error.exitCode === 0 ? 0 : 2 };
  }
  assert(parsed !== undefined, 'a command line that is accepted names a command');
  return parsed;
}

/** A message may quote a misplaced URL, or an unknown option with its value. */
function withoutPasswords(message: string): string {
  return message
    .replace(/(unknown option '(?:-[^-](?!')|[^=']*=)).*'/s, "$1***'")
    .replace(/:\/\/.*@/s, '://***@');
}

function declare(
  root: Command,
  spec: CommandSpec,
  argv: readonly string[],
  onParsed: (parsed: Parsed) => void,
): void {
  const { positionals, rest } = spec;
  const command = root
    .command(spec.name)
    .summary(spec.summary)
    .description(`${spec.summary}.`)
    .showHelpAfterError(`See: ${root.name()} ${spec.name} --help`)
    .configureHelp({ helpWidth: HELP_WIDTH, commandUsage: () => spec.usage });
  for (const { name, description, optional } of positionals)
    command.argument(optional ? `[${name}]` : `<${name}>`, description);
  if (rest !== undefined) command.argument(`[${rest.name}...]`, rest.description).passThroughOptions();

  // Values are checked at the end, so that a request for help wins over a wrong one.
  const given: [name: string, text: string | undefined][] = [];
  for (const [name, option] of Object.entries(spec.options)) {
    command.addOption(optionOf(name, option)).on(`option:${name}`, (text?: string | null) => {
      // `-h` names a host as in redis-cli, but without one it asks for help.
      if (text === null && option.type === 'string' && option.short === 'h' && argv.includes('-h'))
        command.help();
      given.push([name, text ?? undefined]);
    });
  }

  const before: string[] = [];
  command.action(() => {
    const [first, ...others] = command.args;
    // The parser stops at the first argument. Unless that begins the rest, more options may follow.
    if (
      rest !== undefined &&
      first !== undefined &&
      before.length < positionals.length &&
      !rest.startsWith(first)
    ) {
      before.push(first);
      command.parse(others, { from: 'user' });
      return;
    }
    try {
      const values: Record<string, Values[string]> = {};
      for (const [name, text] of given) {
        const option = spec.options[name];
        const value = optionValue(`--${name}`, option, text);
        values[name] = 'repeats' in option && name in values ? `${values[name]}\0${value}` : value;
      }
      onParsed({
        kind: 'run',
        command: spec.name,
        values: { ...defaultsOf(spec.options), ...values },
        given: Object.keys(values),
        positionals: [...before, ...command.args],
      });
    } catch (error) {
      command.error(`error: ${toError(error).message}`);
    }
  });
}

function optionOf(name: string, spec: OptionSpec): Option {
  if (spec.type === 'flag') return new Option(`--${name}`, spec.description);
  const { short, alias, choices } = spec.type === 'string' ? spec : {};
  const flags = [short && `-${short}`, alias && `--${alias}`, `--${name}`].filter(Boolean).join(', ');
  const description = choices === undefined ? spec.description : `${spec.description}: ${choices.join(', ')}`;
  const option = new Option(`${flags} <${spec.valueName}>`, description);
  // A required value would take the next word even if it is an option, as in `--data $UNSET --clear`.
  option.required = false;
  option.optional = true;
  const usual = spec.type === 'integer' ? formatAmount(spec.default, spec.valueName) : spec.default;
  return usual === '' ? option : option.default(spec.default, usual);
}

/** The values of an option that repeats. They are joined by NUL, which no argument can hold. */
export function listOf(value: Values[string]): string[] {
  return value === '' ? [] : String(value).split('\0');
}

export function defaultsOf(options: CommandSpec['options']): Values {
  return Object.fromEntries(
    Object.entries(options).map(([name, option]) => [name, option.type === 'flag' ? false : option.default]),
  );
}

/**
 * @param name The option's name in error messages.
 * @param text Undefined if the option had no value.
 */
export function optionValue(
  name: string,
  option: OptionSpec,
  text: string | undefined,
): string | number | boolean {
  if (option.type === 'flag') return true;
  const given = text?.trim();
  if (text === undefined || given === undefined || given === '') {
    throw new UsageError(
      `${name} needs a value${name.startsWith('-') ? `: ${name} ${option.valueName}` : ''}`,
    );
  }
  if (option.type === 'integer') {
    const value = parseAmount(given, option.valueName);
    if (value === null || value < option.min || value > option.max) {
      const range = `from ${option.min} to ${option.max}`;
      throw new UsageError(
        `${name} takes a whole number ${range}, not '${given}'${amountHint(option.valueName)}`,
      );
    }
    return value;
  }
  if (option.choices !== undefined && !option.choices.includes(given.toLowerCase())) {
    throw new UsageError(`${name} takes one of ${option.choices.join(', ')}, not '${given}'`);
  }
  // Spaces may be part of a path, so the caller decides whether to trim.
  return option.choices === undefined ? text : given.toLowerCase();
}
