/** What a user may do, written from docs/security.md. */
import type { SimRandom } from '../../env/random.ts';
import { globOf } from './glob.ts';
import { type Arguments, KEY_SLOTS, type Words } from './syntax.ts';

const PATTERNS = ['*', '{t}*', '*[0-2]', '*[^1]', '*s*', '?t?*[03]', 's*', 'st*', '{t}s*', '[h-z]*', 'j*'];
/** They write, and answer no content. */
const BLIND =
  /^(P?SETEX|MSET|H(M?SET|SETNX|SETEX|DEL|P?EXPIRE(AT)?|PERSIST)|GEOADD|[LR]PUSHX?|L(SET|INSERT|REM|TRIM)|S(ADD|REM)|Z(ADD|REM.*)|X(ADD|TRIM|DEL(EX)?|SETID|N?ACK|ACKDEL|GROUP|CFGSET|IDMPRECORD)|PFADD|TDIGEST\.(ADD|RESET))$/;
/** They change their source. */
const MOVING = /^(RENAME(NX)?|B?LMOVE|B?RPOPLPUSH|SMOVE)$/;
const REVEALING_OPTIONS = ['NX', 'XX', 'IFEQ', 'IFNE', 'IFDEQ', 'IFDNE', 'IFREV', 'GET'];
/** The writes with these verbs need the right to write all keys. */
const SWEEPING = /^(FLUSHDB|FLUSHALL|DROP|VINDEX|FT\.(CREATE|ALTER|DROPINDEX|ALIAS.*|SYNUPDATE))$/;

type Test = (name: string) => boolean;

/** Draws the rules of a user who may use database 1, and all commands but some of these verbs. */
export function drawRules(random: SimRandom, verbs: readonly string[]): string[] {
  const some = (most: number, ...prefixes: string[]): string[] =>
    Array.from(
      { length: random.between(0, most) },
      () => `${random.pick(prefixes)}~${random.pick(PATTERNS)}`,
    );
  return [
    `~${random.pick(PATTERNS)}`,
    ...some(1, '%RW'),
    ...some(2, '%R', '%W'),
    ...(random.chance(300) ? [random.pick(['bucket:db1', 'bucket:d?1'])] : []),
    ...verbs.filter(() => random.chance(50)).map((verb) => `-${verb}`),
  ];
}

/** The commands that create the user with these rules, and log in. Users with the same rules have the same name. */
export function loginOf(rules: Words): Words[] {
  const name = Buffer.from(rules.join()).toString('hex');
  return [
    ['ACL', 'SETUSER', name, 'reset', 'on', 'nopass', 'allchannels', '+@all', ...rules],
    ['AUTH', name, 'any'],
  ];
}

export class Rights {
  static readonly ALL = new Rights(['~*']);
  static readonly #known = new WeakMap<Words, Rights>();
  readonly mayRead: Test;
  readonly #mayWrite: Test;
  readonly #mayUse: Test;
  readonly #rules: Words;

  /** @param rules Those of `drawRules`, or undefined for the default user. */
  static of(rules: Words | undefined): Rights {
    if (rules === undefined) return Rights.ALL;
    const rights = Rights.#known.get(rules) ?? new Rights(rules);
    Rights.#known.set(rules, rights);
    return rights;
  }

  private constructor(rules: Words) {
    const patterns = (prefix: RegExp): string[] =>
      rules.filter((rule) => prefix.test(rule)).map((rule) => rule.replace(prefix, ''));
    const buckets = patterns(/^bucket:/);
    this.mayRead = anyOf(patterns(/^(%RW?)?~/));
    this.#mayWrite = anyOf(patterns(/^(%R?W)?~/));
    this.#mayUse = anyOf(buckets.length > 0 ? buckets : ['*']);
    this.#rules = rules;
  }

  mayUse(database: number): boolean {
    return this.#mayUse(database === 0 ? 'default' : `db${database}`);
  }

  mayRun(verb: string): boolean {
    return !this.#rules.includes(`-${verb}`);
  }

  allows(args: Arguments, access: 'read' | 'write'): boolean {
    if (this === Rights.ALL) return true;
    const verb = args.list[0].word;
    const named = args.optional('database') ?? args.optional('bucket')?.slice('db'.length);
    if (!this.mayRun(verb) || (named !== undefined && !this.mayUse(Number(named)))) return false;
    const readsByPattern = [...args.all('by'), ...args.all('get')].some((pattern) => pattern.includes('*'));
    if (
      (readsByPattern || (verb === 'VINDEX' && args.has('INFO'))) &&
      !this.#rules.some((rule) => /^(%RW?)?~\*$/.test(rule))
    )
      return false;
    if (SWEEPING.test(verb) && access === 'write')
      return (
        this.#rules.some((rule) => /^(%R?W)?~\*$/.test(rule)) &&
        (!/^(FLUSHALL|VINDEX)$/.test(verb) || this.#mayUse('*'))
      );
    return args.list
      .filter(({ slot }) => KEY_SLOTS.has(slot))
      .every(({ name, word }, at) => {
        const needs = access === 'read' ? 'R' : needsOfWrite(args, name, at);
        return (needs === 'W' || this.mayRead(word)) && (needs === 'R' || this.#mayWrite(word));
      });
  }
}

/** @param at The key's place among the keys. */
function needsOfWrite(args: Arguments, name: string, at: number): 'R' | 'W' | 'RW' {
  const verb = args.list[0].word;
  if (/^TS\..*RULE$/.test(verb)) return 'RW';
  // A merge depends on what its destination holds.
  if (name === 'destination') return verb.endsWith('.MERGE') ? 'RW' : 'W';
  if (args.has('destination')) return MOVING.test(verb) ? 'RW' : 'R';
  if (/^(SETX?|MSETEX)$/.test(verb)) return REVEALING_OPTIONS.some((word) => args.has(word)) ? 'RW' : 'W';
  if (verb === 'SORT' || (verb === 'PFMERGE' && at > 0)) return 'R';
  if (verb === 'BITFIELD' && !args.has('SET') && !args.has('INCRBY')) return 'R';
  return (BLIND.test(verb) && !args.has('INCR')) || args.has('JUSTID') ? 'W' : 'RW';
}

function anyOf(patterns: readonly string[]): Test {
  const tests = patterns.map(globOf);
  return (name) => tests.some((test) => test(name));
}
