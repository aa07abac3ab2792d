/**
 * Reads settings from a file and from the environment. Flags override variables, and variables override the file. All three
 * share one name: `--log-level`, `ENVELOPEDB_LOG_LEVEL`, and `log-level` (or `level` in the table `[log]`).
 */
import { readFileSync } from 'node:fs';
import { closest, distance } from 'fastest-levenshtein';
import { parse, stringify, TomlDate, TomlError } from 'smol-toml';
import { toError } from '../base/errors.ts';
import { decodeText } from '../codec/text_encoding.ts';
import { type CommandSpec, optionValue, UsageError, type Values } from './args.ts';
import { givenPath } from './given.ts';
import { formatAmount } from './units.ts';

const PREFIX = 'ENVELOPEDB_';
/** A file that says `clear` would wipe the node at every start. */
const FLAGS_ONLY = ['clear', 'config'];
const TYPO_EDITS_MAX = 2;

type Environment = Readonly<Record<string, string | undefined>>;

export interface Configured {
  readonly values: Values;
  /** The source of each value. Defaults have no entry. */
  readonly sources: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/** @param given The options that the command line names. @throws UsageError */
export function configure(
  spec: CommandSpec,
  { values: flags, given }: { readonly values: Values; readonly given: readonly string[] },
  environment: Environment,
): Configured {
  const names = namesOf(spec);
  const values = { ...flags };
  const sources = new Map(given.map((name) => [name, `--${name}`]));
  const set = (name: string, text: string, source: string, label: string): void => {
    const option = spec.options[name];
    const value = option.type === 'flag' ? flagValue(label, text) : optionValue(label, option, text);
    if (given.includes(name)) return;
    values[name] = value;
    sources.set(name, source);
  };
  const file = givenPath(String(flags.config || (environment[`${PREFIX}CONFIG`] ?? '')));
  for (const [name, text] of file === '' ? [] : readSettings(file, spec)) {
    if (FLAGS_ONLY.includes(name)) throw new UsageError(`${file}: ${name} can only be given as --${name}`);
    expectSetting(spec, name, file);
    set(name, text, file, `${file}: ${name}`);
  }
  const warnings: string[] = [];
  const variables = names.map((name) => PREFIX + name.toUpperCase().replaceAll('-', '_'));
  for (const [variable, text = ''] of Object.entries(environment)) {
    // Kubernetes sets ENVELOPEDB_PORT=tcp://... in every pod when a service has that name.
    if (!variable.startsWith(PREFIX) || text.trim() === '' || text.startsWith('tcp://')) continue;
    const meant = closest(variable.toUpperCase(), variables);
    if (meant === variable) set(names[variables.indexOf(meant)], text, variable, variable);
    else if (distance(meant, variable.toUpperCase()) <= TYPO_EDITS_MAX)
      warnings.push(`${variable} is ignored; did you mean ${meant}?`);
  }
  return { values, sources, warnings };
}

function namesOf({ options }: CommandSpec): string[] {
  return Object.keys(options).filter((name) => !FLAGS_ONLY.includes(name));
}

/** @param origin Where the name stands, such as a file. @throws UsageError */
export function expectSetting(spec: CommandSpec, name: string, origin: string): void {
  if (!Object.hasOwn(spec.options, name))
    throw new UsageError(
      `${origin}: ${spec.name} has no setting '${name}'; did you mean '${nearest(name, namesOf(spec))}'?`,
    );
}

function flagValue(label: string, text: string): boolean {
  const word = text.trim().toLowerCase();
  if (!['true', 'false', '1', '0'].includes(word))
    throw new UsageError(`${label} takes true or false, not '${text}'`);
  return word === 'true' || word === '1';
}

/** Suggests a name for an unknown setting. Shared words count too, so `max-connections` suggests `connections-max`. */
function nearest(name: string, names: readonly string[]): string {
  const typo = closest(name, names);
  if (distance(name, typo) <= TYPO_EDITS_MAX) return typo;
  const words = name.split('-');
  const shared = (other: string): number =>
    other
      .split('-')
      .filter((word) => words.includes(word))
      .join('').length;
  const most = Math.max(...names.map(shared));
  return closest(
    name,
    names.filter((other) => shared(other) === most),
  );
}

/**
 * The text of each setting in a parsed file, by its flag's name.
 * @param text The file's own, for its dates.
 */
export function settingsIn(parsed: object, spec: CommandSpec, text = ''): Map<string, string> {
  const switches = namesOf(spec).filter((name) => spec.options[name].type === 'flag');
  const settings = new Map<string, string>();
  const take = (table: object, prefix: string): void => {
    for (const [key, value] of Object.entries(table)) {
      const name =
        prefix +
        key
          .replace(/([a-z])([A-Z])/g, '$1-$2')
          .toLowerCase()
          .replaceAll('_', '-');
      const items: unknown[] = Array.isArray(value) ? value : [value];
      if (settings.has(name)) throw new Error(`${name} is set twice`);
      if (items.every((item) => typeof item === 'string' || typeof item === 'number'))
        settings.set(name, items.join(','));
      else if (value instanceof TomlDate) settings.set(name, dateText(name, value, text));
      else if (Object.prototype.toString.call(value) === '[object Object]') take(value, `${name}-`);
      else if (switches.includes(name)) settings.set(name, String(value));
      else if (FLAGS_ONLY.includes(name)) settings.set(name, '');
      else throw new Error(`${name} must be text, a number, or a list of them`);
    }
  };
  take(parsed, '');
  return settings;
}

function readSettings(file: string, spec: CommandSpec): Map<string, string> {
  try {
    const text = decodeText(readFileSync(file));
    if (text === null) throw new Error('it is not text in UTF-8 or UTF-16');
    return settingsIn(parse(text), spec, text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw new UsageError(`${file}: ${toError(error).message}`);
    // The message goes on to quote the file, which may be another program's and hold passwords.
    throw new UsageError(
      `${file}, line ${error.line}, column ${error.column}: ${error.message.split('\n')[0]}`,
    );
  }
}

/** Keeps the date's offset, or its lack of one. The parser turns February 30 into March 2, which the file does not hold. */
function dateText(name: string, date: TomlDate, fileText: string): string {
  const text = date.toISOString();
  if (!date.isTime() && !new RegExp(`^[^#\\n]*=[ \\t]*${text.slice(0, 10)}`, 'm').test(fileText))
    throw new Error(`${name} is not a day of the calendar`);
  return text;
}

/** Formats the settings as a configuration file. Defaults are commented out. */
export function describeConfiguration({ options }: CommandSpec, { values, sources }: Configured): string {
  let text = '';
  for (const [name, option] of Object.entries(options)) {
    if (FLAGS_ONLY.includes(name)) continue;
    const value = values[name];
    const amount = option.type === 'integer' ? formatAmount(Number(value), option.valueName) : value;
    const line = stringify({ [name]: amount === String(value) ? value : amount }).trim();
    const source = sources.get(name)?.replace(/\p{Cc}/gu, '?');
    text += `${(source === undefined ? `# ${line}` : line).padEnd(44)} # ${source ?? 'default'}\n`;
  }
  return text;
}
