/**
 * Draws requests from the model's table: every command and option, alone or in a transaction or script, on a few keys that
 * all clients share. Each run draws its `Mix`, and which forms dominate.
 */

import type { SimRandom } from '../../env/random.ts';
import { DATABASES, type Family, type Trait } from './command.ts';
import { CommandDraws, Series, type Terms } from './command_draws.ts';
import { searchOf } from './commands/documents.ts';
import { DOCUMENT_WRITES, indexesIn, readsOfIndex, SEARCH } from './commands/search.ts';
import { CATALOGUE, type Draft, nameOf } from './database.ts';
import { execute } from './execute.ts';
import { drawInert } from './inert.ts';
import { drawMix, focusedOn, hasAny, type Mix } from './mix.ts';
import { Refusal } from './reply.ts';
import {
  type Action,
  commandsIn,
  fitsText,
  hasScript,
  hasTrait,
  isWords,
  keysIn,
  type Request,
  type Script,
} from './request.ts';
import { drawRules, Rights } from './rights.ts';
import type { Words } from './syntax.ts';
import { KEY_SLOTS } from './syntax.ts';
import { dumpOf, FAMILIES, parse, type Row, TABLE } from './table.ts';

type Form = 'command' | 'multi' | 'txn' | 'script' | 'watch' | 'inert';

/** What a client can send. A driver has no connection of its own, and repeats its writes by itself. A store runs no scripts. */
export type Way = 'connection' | 'session' | 'driver' | 'store';

export interface GeneratorOptions {
  readonly random: SimRandom;
  /** A draft on the model's latest state. */
  readonly latest: () => Draft;
  /** Commands with these traits are never sent. */
  readonly without: readonly Trait[];
  /** The families that may take part. Default: all. */
  readonly families?: readonly Family[];
  /** If given, exactly the families of these names take part, and get large collections. */
  readonly subjects?: readonly string[] | undefined;
  /** If given, these families take part, with those that have no keys of their own. */
  readonly chosen?: readonly Family[];
  /** One of `chosen`: see `focusedOn`. */
  readonly focus?: Family;
}

const FORMS: readonly Form[] = ['multi', 'txn', 'script', 'watch'];
const NOT_NESTED: readonly Trait[] = ['alone', 'random', 'only-in-script'];
const NOT_IN_TXN: readonly Trait[] = [...NOT_NESTED, 'not-in-txn', 'scans', 'blocks'];
const NOT_IN_SCRIPT: readonly Trait[] = ['alone', 'random', 'not-in-script'];
const NOT_IN_SESSION: readonly Trait[] = ['alone', 'not-in-session', 'scans', 'blocks'];
const NO_PLAIN_READ: readonly Trait[] = ['blocks', 'scans', 'unsplit', 'only-in-script'];
const FORGET_PERMILLE = 150;
/** Clients need them to connect, or they stand for several commands. */
const UNBANNED = /^(SELECT|LIST|DROP)$/;
const LONG_TTL_MS = '1000000';
const ANY_READ_PERMILLE = 300;
const FIRST_INDEX_PERMILLE = 200;
const ALTER_PERMILLE = 40;
const DOCUMENT_PERMILLE = 400;
const WAKER_ATTEMPTS = 10;
const DELETING_PERMILLE = 150;
const DELETE = parse(['DEL', 'key']).row;
const PUBLISH = parse(['PUBLISH', 'news', 'message']).row;
/** Many of these in a row fill or drain a collection. */
const BULK =
  /^\(?(HSET|HDEL|SADD|SREM|ZADD|ZREM|[LR]PUSH|[LR]POP|XADD|XDEL|VADD|VREM|GEOADD|TS\.ADD|FT\.SUG(ADD|DEL))\b/;
const BULK_COMMANDS_MAX = 80;
/** A read is drawn once more for each so many words of its syntax. */
const WORDS_PER_READ = 4;
/** `focusedReads` gives up to this share of its rows. */
const READS_SHARE = 1 / 3;

export class Generator {
  readonly #mix: Mix;
  readonly #families: readonly Family[];
  /** A replay draws only the requests of drivers anew, so they must not depend on those of other clients. */
  readonly #series: Readonly<Record<'clients' | 'drivers', Series>>;
  readonly #latest: () => Draft;
  /** Each appears as often as its weight says. */
  readonly #forms: Form[];
  readonly #bulkRows: readonly Row[];
  readonly #indexRows: readonly Row[];
  readonly #alterRows: readonly Row[];
  readonly #searchRows: readonly Row[];
  readonly #documentRows: readonly Row[];
  /** The reads of the family in focus. Each appears more often the more options it has. */
  readonly #focusedReads: readonly Row[];
  readonly #notYetNested: readonly Trait[];
  readonly #secondDatabasePermille: number;
  readonly #levelPermille: number;
  readonly #inspectionPermille: number;
  readonly #textPermille: number;
  readonly #readManners: readonly Partial<Request>[];
  readonly #isExpiring: boolean;
  /** The most commands of a MULTI or script. */
  readonly #stepsMax: number;
  /** Those of the last request. */
  #draws: CommandDraws;
  #rules: Words | undefined;

  constructor({
    random,
    latest,
    without,
    families = FAMILIES,
    subjects = [],
    chosen,
    focus,
  }: GeneratorOptions) {
    const drawn = drawMix(families, subjects, without, random, chosen);
    const mix = focus === undefined ? drawn : focusedOn(focus, drawn, random);
    this.#mix = mix;
    this.#families = families;
    this.#series = {
      clients: new Series(mix, random, 0),
      drivers: new Series(mix, random.fork('drivers'), 1),
    };
    this.#latest = latest;
    this.#draws = this.#begin('clients', { database: DATABASES[0] });
    this.#bulkRows = [...new Set(mix.rows)].filter(
      (row) => BULK.test(row.syntax) && row.family !== SEARCH && !hasAny(row, ['rare']),
    );
    const types = random.pick([['HASH'], ['JSON'], ['HASH', 'JSON']]);
    // An index has more documents if all are of its type.
    const isOfType = ({ syntax }: Row): boolean =>
      types.some((type) => syntax.includes('JSON') === (type === 'JSON'));
    this.#indexRows = mix.rows.filter((row) => row.syntax.startsWith('FT.CREATE') && isOfType(row));
    this.#alterRows = mix.rows.filter((row) => row.family === focus && row.syntax.startsWith('FT.ALTER'));
    this.#searchRows = [...new Set(mix.rows)].filter(({ syntax }) =>
      /^FT\.(SEARCH|AGGREGATE|HYBRID)/.test(syntax),
    );
    this.#documentRows = [...new Set(mix.rows)].filter(
      (row) => DOCUMENT_WRITES.includes(row.syntax) && isOfType(row),
    );
    this.#focusedReads = TABLE.filter(
      (row) => row.family === focus && row.access === 'read' && !hasAny(row, [...without, 'blocks']),
    ).flatMap((row) => Array<Row>(Math.ceil(row.grammar.literals.size / WORDS_PER_READ)).fill(row));
    this.#notYetNested = without.includes('newest') ? ['newly-nested'] : [];
    this.#secondDatabasePermille = random.pick([0, 30, 300]);
    this.#levelPermille = random.pick([0, 100, 500]);
    this.#inspectionPermille = random.pick([100, 400, 900]);
    this.#forms = FORMS.flatMap((form) => Array<Form>(random.pick([0, 1, 1, 4])).fill(form));
    this.#forms.push(...Array<Form>(random.pick([3, 12])).fill('command'));
    if (random.chance(700)) this.#forms.push('inert');
    // With shards, a revision makes a read linearizable.
    this.#readManners = [
      {},
      {},
      {},
      { level: 'lease' },
      { level: 1000, hasMinRevision: !without.includes('unsplit') },
    ];
    this.#isExpiring = random.chance(300);
    this.#stepsMax = random.pick([3, 4, 8]);
    this.#textPermille = random.pick([0, 0, 300, 1000]);
  }

  /** The names of the families that have keys in this run. */
  get families(): string[] {
    return [...this.#mix.keys.keys()].map(({ name }) => name);
  }

  get keys(): string[] {
    return [...this.#mix.keys.values()].flat();
  }

  /** The rules of a user whose rights are limited. */
  user(): Words {
    const verbs = new Set(this.#mix.rows.map(({ grammar }) => [...grammar.literals][0]));
    return drawRules(
      this.#series.clients.random,
      [...verbs].filter((verb) => !UNBANNED.test(verb)),
    );
  }

  /**
   * @param isWatching The connection's next MULTI is conditional, so that is what it mostly sends.
   * @param rules Those of the client's user.
   */
  request(way: Way, isWatching = false, rules?: Words): Request {
    const name = way === 'driver' ? 'drivers' : 'clients';
    const { random, episodes } = this.#series[name];
    episodes.onRequest();
    const database = Rights.of(rules).mayUse(DATABASES[1]) ? this.#drawDatabase(random) : DATABASES[0];
    this.#begin(name, { database, rules });
    const isConnected = way === 'connection' || way === 'session';
    const watching = random.chance(FORGET_PERMILLE) ? 'inert' : 'multi';
    const drawn = isWatching ? watching : random.pick(this.#forms);
    const isPossible = drawn === 'inert' ? isConnected && !rules : drawn !== 'script' || way !== 'store';
    const action =
      this.#bulk(way) ??
      this.#firstIndex() ??
      this.#addedField() ??
      this.#missingDocument() ??
      this.#action(isPossible ? drawn : isWatching ? 'multi' : 'command', way);
    const request = { database, action, ...(rules && { rules }), ...this.#mannerOf(action, way, isWatching) };
    return isConnected && random.chance(this.#textPermille) && fitsText(request)
      ? { ...request, isText: true }
      : request;
  }

  /** A driver's command or transaction, from those of these rows whose families take part. */
  requestAmong(all: readonly Row[]): Request {
    const { random } = this.#series.drivers;
    const database = this.#drawDatabase(random);
    const rows = all.filter(({ family }) => family.type === null || this.#mix.keys.has(family));
    this.#begin('drivers', { database, rows });
    return { database, action: this.#action(random.chance(300) ? 'txn' : 'command', 'driver') };
  }

  scriptOfDriver(): Request {
    const database = this.#drawDatabase(this.#series.drivers.random);
    this.#begin('drivers', { database });
    return { database, action: this.#action('script', 'driver') };
  }

  /**
   * In some cases, reads of what the last request is expected to change, and searches. A later write could hide a wrong effect. In some
   * runs these keys also get an expiry, so that later commands meet one.
   */
  inspection(): Request[] {
    const [draws, rules] = [this.#draws, this.#rules];
    const { random, db } = draws;
    if (!random.chance(this.#inspectionPermille)) return [];
    const requests = [...db.draft.changes].slice(0, 2).flatMap(([name, stored]): Request[] => {
      const { database, key } = stored ??
        db.draft.base.get(name) ?? { database: db.number, key: this.keys[0] };
      // Such reads meet the backlog of a new index or field.
      if (stored?.type === 'search')
        return readsOfIndex(stored.content).map((action) => ({ database: db.number, action }));
      if (db.draft.base.get(name)?.type === 'search') return [];
      if (database === CATALOGUE) return [{ database: db.number, action: searchOf(key) }];
      if (stored === undefined || random.chance(ANY_READ_PERMILLE)) return [this.readOf(database, key)];
      const actions = dumpOf(stored).slice(0, 2);
      if (stored.expiresAtMs !== null) actions.push(['PEXPIRETIME', key]);
      else if (this.#isExpiring) actions.push(['PEXPIRE', key, LONG_TTL_MS]);
      return actions.map((action) => ({ database, action }));
    });
    if (db.draft.changes.size > 0)
      for (const action of [...this.#search(draws), ...this.#search(draws)])
        requests.push({ database: db.number, action });
    return requests.flatMap((one) =>
      Rights.of(rules).mayUse(one.database) ? { ...one, ...(rules && { rules }) } : [],
    );
  }

  /**
   * Reads of all sorts by the family in focus, if the last request leaves it something to read. It takes many writes to reach a state,
   * and a read of that state is cheap.
   */
  focusedReads(): Request[] {
    const [{ random, db }, { focus, keys }] = [this.#draws, this.#mix];
    const live = ((focus && keys.get(focus)) ?? []).filter((key) => db.find(key));
    const isEmpty = focus === SEARCH ? live.length < 3 || indexesIn(db).length === 0 : live.length === 0;
    if (isEmpty || db.draft.changes.size === 0) return [];
    const terms = { database: db.number, rows: this.#focusedReads };
    const draws = new CommandDraws(this.#series.clients, db.draft, terms);
    return Array.from({ length: random.between(1, Math.ceil(READS_SHARE * terms.rows.length)) }, () => ({
      database: db.number,
      action: draws.command([]),
    }));
  }

  /** Reads of what a write to these keys may have changed. */
  readsAfter(database: number, keys: readonly string[]): Request[] {
    const reads = keys.map((key) => this.readOf(database, key));
    const searches = this.#search(this.#begin('clients', { database }));
    return [...reads, ...searches.map((action) => ({ database, action }))];
  }

  /** A few commands, and a message that announces them. */
  announcedCommands(rules?: Words): Request[] {
    const database = DATABASES[0];
    const draw = (terms: Partial<Terms>) =>
      this.#begin('clients', { database, rules, ...terms }).command([...NOT_NESTED, 'scans', 'blocks']);
    const actions = [...this.#some(2, 4, () => draw({})), draw({ rows: [PUBLISH] })];
    return actions.map((action) => ({ database, action, ...(rules && { rules }) }));
  }

  /** A read of just this key, by any command for its type, whatever the weights of the run. */
  readOf(database: number, key: string): Request {
    const draws = this.#begin('clients', { database });
    const type = draws.db.draft.find(nameOf(database, key))?.type ?? 'string';
    // Other families must not meet the key of an isolated one, even while it is missing.
    // Its name tells the family, which a mutated scenario may have had although this generator lacks it.
    const isolated = FAMILIES.find(({ isIsolated, name }) => isIsolated && key.includes(name));
    // MGET and EXISTS take keys of every type.
    const fits = ({ family, syntax }: Row): boolean =>
      isolated
        ? family === isolated
        : (family.type === type && !family.isIsolated && this.#families.includes(family)) ||
          /^\(?(MGET|EXISTS|TTL)/.test(syntax);
    const rows = TABLE.filter(
      (row) => row.access === 'read' && fits(row) && (isolated || !hasAny(row, NO_PLAIN_READ)),
    );
    return {
      database,
      action: draws.commandOn(key, rows, []).words,
      ...draws.random.pick(this.#readManners),
    };
  }

  /** A command of the row on some of these keys, whatever the families of the run. */
  commandOf(row: Row, keys: readonly string[]): Words {
    const draws = this.#begin('clients', { database: DATABASES[0] });
    if (hasAny(row, ['two-keys'])) {
      const source = draws.random.pick(keys);
      return draws.commandOn(source, [row], [], keys.find((key) => key !== source) ?? `${source}+`).words;
    }
    const { list } = parse(draws.commandOn(keys[0], [row], []).words).args;
    return list.map(({ slot, word }) => (KEY_SLOTS.has(slot) ? draws.random.pick(keys) : word));
  }

  /** A write after which the blocked request has an answer, or null. */
  wakerOf(blocked: Request): Request | null {
    const { database, action } = blocked;
    const [key, { row }] = [this.#series.clients.random.pick(keysIn(action)), parse(commandsIn(action)[0])];
    const rows = TABLE.filter((one) => one.family === row.family && one.access === 'write');
    for (let left = WAKER_ATTEMPTS; left > 0; left--) {
      const draws = this.#begin('clients', { database });
      const { words } = draws.commandOn(key, rows, ['blocks', 'random', 'unsplit']);
      const answer = execute(blocked, draws.db.draft, 'one');
      if (answer !== null && !(answer instanceof Refusal)) return { database, action: words };
    }
    return null;
  }

  #begin(series: 'clients' | 'drivers', terms: Terms): CommandDraws {
    this.#draws = new CommandDraws(this.#series[series], this.#latest(), terms);
    this.#rules = terms.rules;
    return this.#draws;
  }

  #drawDatabase(random: SimRandom): number {
    return DATABASES[Number(random.chance(this.#secondDatabasePermille))];
  }

  #mannerOf(action: Action, way: Way, isWatching: boolean): Pick<Request, 'level' | 'isOnce'> {
    const { random } = this.#draws;
    if (way === 'driver' || way === 'store' || 'watch' in action || 'inert' in action) return {};
    if (isWords(action) && parse(action).row.access === 'read') {
      const hasLevel = !hasTrait(action, 'blocks') && random.chance(this.#levelPermille);
      return hasLevel ? { level: random.pick(['lease', 1, 20, 1000] as const) } : {};
    }
    const obstacles: readonly Trait[] = isWords(action) ? [...NOT_IN_SESSION, 'publishes'] : NOT_IN_SESSION;
    const mayRepeat = !hasScript(action) && !obstacles.some((trait) => hasTrait(action, trait));
    return way === 'session' && !isWatching && mayRepeat ? { isOnce: true } : {};
  }

  #bulk(way: Way): Action | null {
    const draws = this.#draws;
    if (this.#bulkRows.length === 0 || !draws.random.chance(this.#mix.bulkPermille)) return null;
    const commands = draws.bulk(
      draws.random.pick(this.#bulkRows),
      draws.random.between(1, Math.min(BULK_COMMANDS_MAX, this.#mix.membersMax)),
    );
    if (commands.length === 0) return null;
    return way === 'driver' || way === 'store'
      ? { guards: [], success: commands, failure: [] }
      : { multi: commands };
  }

  /** A read of one of the database's search indexes, if it has any. */
  #search(draws: CommandDraws): Words[] {
    const [{ random }, indexes] = [draws, indexesIn(draws.db)];
    if (indexes.length === 0) return [];
    return this.#searchRows.length > 0 && random.chance(500)
      ? [draws.commandOn('', this.#searchRows, []).words]
      : [random.pick(readsOfIndex(random.pick(indexes)))];
  }

  /** Writes test the upkeep of a search index only while there is one, so a database soon gets two. */
  #firstIndex(): Action | null {
    const draws = this.#draws;
    const isWanted = this.#indexRows.length > 0 && !this.#rules && indexesIn(draws.db).length < 2;
    return isWanted && draws.random.chance(FIRST_INDEX_PERMILLE)
      ? draws.commandOn('', this.#indexRows, []).words
      : null;
  }

  /** Few of the drawn FT.ALTER name an index that lacks their fields, so a run about search tries more. */
  #addedField(): Action | null {
    const draws = this.#draws;
    if (this.#alterRows.length === 0 || this.#rules || !draws.random.chance(ALTER_PERMILLE)) return null;
    const { words, answer } = draws.commandOn('', this.#alterRows, []);
    return answer instanceof Refusal ? null : words;
  }

  /** Searches find something only among documents, so the missing keys of their family soon get one. */
  #missingDocument(): Action | null {
    const [draws, keys] = [this.#draws, this.#mix.keys.get(SEARCH)];
    if (!keys || this.#documentRows.length === 0 || !draws.random.chance(DOCUMENT_PERMILLE)) return null;
    const key = draws.random.pick(keys);
    return draws.db.find(key) ? null : draws.commandOn(key, this.#documentRows, []).words;
  }

  #action(form: Form, way: Way): Action {
    const draws = this.#draws;
    const { random } = draws;
    draws.hasOneSlot = random.chance(form === 'script' ? 500 : 150);
    const isConnected = way === 'connection' || way === 'session';
    if (form === 'command')
      return draws.command(isConnected ? ['only-in-script'] : ['blocks', 'only-in-script']);
    const ofTxn = (): Words => draws.command(NOT_IN_TXN);
    if (form === 'inert') return drawInert(random, ofTxn);
    // A key that is deleted and made anew within one request meets code that remembers keys.
    if (random.chance(DELETING_PERMILLE)) draws.repeated.push(DELETE);
    if (form === 'script') return this.#script();
    if (form === 'txn' || !isConnected) {
      const guards = this.#some(0, 2, () => this.#guard());
      return { guards, success: this.#some(1, 3, ofTxn), failure: this.#some(0, guards.length, ofTxn) };
    }
    if (form === 'watch') return { watch: this.#some(1, 2, () => draws.word('anyKey')) };
    const hasScripts = random.chance(150);
    draws.hasOneSlot ||= hasScripts && random.chance(500);
    const step = () =>
      hasScripts && random.chance(400)
        ? this.#script()
        : draws.command([...NOT_NESTED, ...this.#notYetNested]);
    return { multi: this.#some(1, this.#stepsMax, step) };
  }

  #script(): Script {
    const draws = this.#draws;
    const { random, db: first } = draws;
    const script = this.#some(1, this.#stepsMax, () =>
      draws.command([...NOT_IN_SCRIPT, ...this.#notYetNested]),
    );
    // The same command again in the other database meets code that merges or caches by key alone.
    const other = DATABASES.find((number) => number !== draws.db.number);
    const last = script[script.length - 1];
    if (random.chance(100) && !/^(MOVE|COPY|PUBLISH)$/.test(last[0]))
      script.push(['SELECT', `${other}`], last);
    draws.db = first;
    const onlyReads = script.every((words) => parse(words).row.access === 'read');
    const verb = random.pick(['EVAL', 'EVAL', 'EVALSHA'] as const);
    return {
      script,
      verb: onlyReads && random.chance(500) ? `${verb}_RO` : verb,
      through: random.pick(['call', 'pcall']),
      ending: random.chance(850) ? 'return' : random.pick(['raise', 'error']),
      ...(random.chance(300) && { declares: random.below(2) }),
    };
  }

  #guard(): Words {
    const key = this.#draws.word('anyKey');
    const { random, stored } = this.#draws;
    const what = random.pick([
      'EXISTS',
      'ABSENT',
      'REV',
      'REV',
      stored?.type === 'string' ? 'VALUE' : 'EXISTS',
    ]);
    if (what === 'REV')
      return [what, key, random.pick(['=', '=', '!=', '<', '>']), `${stored?.revision ?? 0}`];
    if (what !== 'VALUE') return [what, key];
    return [what, key, random.pick(['=', '=', '!=']), random.chance(800) ? `${stored?.content}` : 'other'];
  }

  #some<T>(least: number, most: number, draw: () => T): T[] {
    return Array.from({ length: this.#draws.random.between(least, most) }, draw);
  }
}
