/**
 * A command that creates a filter or a series takes what it leaves out from Redis' settings, and append-only files record neither.
 * So this writes the settings that the user names into such commands, or else reports that it has assumed Redis' defaults.
 */

import { printable } from '../../../protocol/arguments.ts';
import { MODULE_SETTINGS } from '../../../protocol/redis_version.ts';
import { upper } from '../follow/translate.ts';
import { toBuffer } from '../record.ts';

type Command = readonly Buffer[];
type Name = keyof typeof MODULE_SETTINGS;
export type ModuleSettings = Readonly<Partial<Record<Name, string>>>;

/** An option, and the settings that give its arguments. */
type Defaulted = readonly [option: string, ...settings: Name[]];

interface Creating {
  /** Where its options begin. */
  readonly at: number;
  readonly options: readonly Defaulted[];
}

const GROWTH: Defaulted = ['EXPANSION', 'bf-expansion-factor'];
const BLOOM: readonly Defaulted[] = [['CAPACITY', 'bf-initial-size'], ['ERROR', 'bf-error-rate'], GROWTH];
const CUCKOO: readonly Defaulted[] = [
  ['BUCKETSIZE', 'cf-bucket-size'],
  ['MAXITERATIONS', 'cf-max-iterations'],
  ['EXPANSION', 'cf-expansion-factor'],
];
const CUCKOO_ADDITION: Creating = { at: 2, options: [['CAPACITY', 'cf-initial-size'], ...CUCKOO] };
const SERIES: readonly Defaulted[] = [
  ['RETENTION', 'ts-retention-policy'],
  ['ENCODING', 'ts-encoding'],
  ['CHUNK_SIZE', 'ts-chunk-size-bytes'],
  ['DUPLICATE_POLICY', 'ts-duplicate-policy'],
  ['IGNORE', 'ts-ignore-max-time-diff', 'ts-ignore-max-val-diff'],
];

const CREATING: ReadonlyMap<string, Creating> = new Map([
  ['BF.RESERVE', { at: 4, options: [GROWTH] }],
  ['BF.INSERT', { at: 2, options: BLOOM }],
  ['CF.RESERVE', { at: 3, options: CUCKOO }],
  ['CF.INSERT', CUCKOO_ADDITION],
  ['CF.INSERTNX', CUCKOO_ADDITION],
  ['TS.CREATE', { at: 2, options: SERIES }],
  ['TS.ADD', { at: 4, options: SERIES }],
  ['TS.INCRBY', { at: 3, options: SERIES }],
  ['TS.DECRBY', { at: 3, options: SERIES }],
]);
/** These have no options, and each does the same as the other command. */
const WITH_OPTIONS: ReadonlyMap<string, string> = new Map([
  ['BF.ADD', 'BF.INSERT'],
  ['BF.MADD', 'BF.INSERT'],
  ['CF.ADD', 'CF.INSERT'],
  ['CF.ADDNX', 'CF.INSERTNX'],
]);
/** Other words that decide an option. */
const SYNONYMS: Readonly<Record<string, string>> = {
  NONSCALING: 'EXPANSION',
  COMPRESSED: 'ENCODING',
  UNCOMPRESSED: 'ENCODING',
};
const OF_MODULES = /^(BF|CF|TS)\./;
const KEEPS_VALUE = /^(PEXPIREAT|PERSIST)$/;
/** It forgets the keys beyond this. A forgotten key only counts as one that may be new. */
const KNOWN_KEYS_MAX = 200_000;
const KNOWN_KEY_BYTES_MAX = 256;

/** @param text `default`, or such as `bf-error-rate=0.001,ts-encoding=uncompressed`. Returns why it is wrong, if it is. */
export function parseModuleSettings(text: string): ModuleSettings | string {
  const settings: Partial<Record<Name, string>> = {};
  for (const pair of text === 'default' ? [] : text.split(',')) {
    const [, name = pair, value] = /^([^=]+)=(.*)$/.exec(pair) ?? [];
    if (value === undefined || !Object.hasOwn(MODULE_SETTINGS, name))
      return `'${pair}' is not NAME=VALUE with one of ${Object.keys(MODULE_SETTINGS).join(', ')}`;
    if (/^\d/.test(MODULE_SETTINGS[name as Name]) && !(Number.parseFloat(value) >= 0))
      return `${name} is a number, not '${value}'`;
    settings[name as Name] = value;
  }
  return settings;
}

export class ModuleDefaults {
  /** Null unless the user has named them. */
  readonly #settings: ModuleSettings | null;
  /** The keys that surely are filters or series now. */
  readonly #known = new Set<string>();
  /** The settings that some command may have used, and the first such command. */
  readonly #used = new Set<Name>();
  #example = '';
  #hasLostRules = false;
  readonly #reservations = new WeakSet<Command>();

  constructor(settings: ModuleSettings | null) {
    this.#settings = settings;
  }

  /** The commands that do here what this one has done in Redis. @param verb In upper case. */
  complete(database: number, verb: string, given: Command): Command[] {
    const full = WITH_OPTIONS.get(verb);
    const creating = CREATING.get(full ?? verb);
    if (creating === undefined || given.length < 2) return [given];
    const [, key, ...rest] = given;
    const isAddition = !/RESERVE|CREATE/.test(verb);
    if (isAddition && this.#known.has(nameOf(database, key))) return [given];
    const words = full === undefined ? given : [toBuffer(full), key, toBuffer('ITEMS'), ...rest];
    const named = optionsIn(words.slice(creating.at));
    if (named.includes('NOCREATE')) return [given];
    const missing = creating.options.filter(([option]) => !named.includes(option));
    for (const [, ...names] of missing) for (const name of names) this.#used.add(name);
    if (isAddition && verb.startsWith('TS.')) {
      this.#used.add('ts-compaction-policy');
      this.#hasLostRules ||= this.#isChanged('ts-compaction-policy');
    }
    if (this.#used.size > 0) this.#example ||= `${verb} ${printable(key)}`;
    const changed = missing.filter(([, ...names]) => names.some((name) => this.#isChanged(name)));
    if (changed.length === 0) return [given];
    if (creating !== CUCKOO_ADDITION) return [words.toSpliced(creating.at, 0, ...this.#wordsOf(changed))];
    // An addition to a cuckoo filter takes no option but the capacity.
    const at = named.indexOf('CAPACITY');
    const capacity = at < 0 ? this.#valueOf('cf-initial-size') : words[creating.at + at + 1];
    const reservation = ['CF.RESERVE', key, capacity, ...this.#wordsOf(CUCKOO)].map(toBuffer);
    this.#reservations.add(reservation);
    return [reservation, given];
  }

  /** Call it for each write that is replayed. Redis has recorded only those that succeeded. */
  onWrite(database: number, [word]: Command, keys: readonly Buffer[]): void {
    const verb = upper(word);
    if (OF_MODULES.test(verb)) {
      if (this.#known.size >= KNOWN_KEYS_MAX) this.forget();
      for (const key of keys) if (key.length <= KNOWN_KEY_BYTES_MAX) this.#known.add(nameOf(database, key));
    } else if (this.#known.size > 0 && !KEEPS_VALUE.test(verb))
      for (const key of keys) this.#known.delete(nameOf(database, key));
  }

  /** Call it when any key may have gone. */
  forget(): void {
    this.#known.clear();
  }

  /** Whether the refusal only says that a filter which might have been new was not. */
  isHarmless(words: Command, refusal: string): boolean {
    return this.#reservations.has(words) && refusal.includes('item exists');
  }

  /** What the replay has assumed or left out. */
  warnings(): string[] {
    if (this.#hasLostRules)
      return [
        'not imported: the rules and series that ts-compaction-policy has added to new series. Import an RDB file instead',
      ];
    if (this.#settings !== null || this.#used.size === 0) return [];
    return [
      `the files do not record Redis' settings, and commands such as '${this.#example}' got the defaults of ${[...this.#used].join(', ')}. ` +
        'If CONFIG GET shows others, import again with --module-settings NAME=VALUE,... To confirm the defaults, give --module-settings default',
    ];
  }

  #isChanged(name: Name): boolean {
    return this.#valueOf(name) !== MODULE_SETTINGS[name];
  }

  #valueOf(name: Name): string {
    return this.#settings?.[name] ?? MODULE_SETTINGS[name];
  }

  #wordsOf(options: readonly Defaulted[]): Buffer[] {
    const words = options.flatMap((one) => {
      const [option, ...names] = one;
      const values = names.map((name) => this.#valueOf(name));
      return one === GROWTH && Number(values[0]) === 0 ? ['NONSCALING'] : [option, ...values];
    });
    return words.map(toBuffer);
  }
}

/** The words before the items or labels, in upper case. */
function optionsIn(words: Command): string[] {
  const options: string[] = [];
  for (const word of words) {
    const option = upper(word);
    if (option === 'ITEMS' || option === 'LABELS') break;
    options.push(Object.hasOwn(SYNONYMS, option) ? SYNONYMS[option] : option);
  }
  return options;
}

function nameOf(database: number, key: Buffer): string {
  return `${database} ${key.toString('latin1')}`;
}
