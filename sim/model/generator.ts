/**
 * Draws requests from the model's table: every command and option, alone or in a transaction or script, on a few keys that
 * all clients share. Each run draws its `Mix`, which forms dominate, and how large values and collections get.
 *
 * It looks at the model's latest state, to name members and revisions that exist, and to send fewer commands that just fail.
 */
import { assert } from '../../src/base/assert.ts';
import type { SimRandom } from '../env/random.ts';
import { COMMON_SLOTS, DATABASES, type Draws, type Family, type Trait } from './command.ts';
import { Database, type Draft, nameOf, type Stored } from './database.ts';
import { execute, isAllowed } from './execute.ts';
import { drawInert } from './inert.ts';
import { drawMix, Episodes, hasAny, type Mix, TAG } from './mix.ts';
import { type Expected, Refusal, shapeOf, UNPARSABLE } from './reply.ts';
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
import { KEY_SLOTS, type WordSource, type Words } from './syntax.ts';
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
}

interface Source {
  readonly random: SimRandom;
  /** The last unique number. */
  count: number;
  readonly episodes: Episodes;
  /** How often each row has had each shape of answer. */
  readonly shapes: Map<Row, Map<string, number>>;
}

interface Candidate {
  readonly words: Words;
  /** The record of its last key, before it ran. */
  readonly before: Stored | undefined;
  readonly answer: Expected;
  readonly changes: Draft['changes'];
}

const CANDIDATES_MAX = 3;
const FORMS: readonly Form[] = ['multi', 'txn', 'script', 'watch'];
const NOT_NESTED: readonly Trait[] = ['alone', 'random', 'only-in-script'];
const NOT_IN_TXN: readonly Trait[] = [...NOT_NESTED, 'not-in-txn', 'scans', 'blocks'];
const NOT_IN_SCRIPT: readonly Trait[] = ['alone', 'random', 'not-in-script'];
const NOT_IN_SESSION: readonly Trait[] = ['alone', 'not-in-session', 'scans', 'blocks'];
const NO_PLAIN_READ: readonly Trait[] = ['blocks', 'scans', 'unsplit', 'only-in-script'];
const FOREIGN_KEY_PERMILLE = 40;
const REDRAW_PERMILLE = 750;
const REDRAW_IDLE_PERMILLE = 600;
const FORGET_PERMILLE = 150;
/** Clients need them to connect, or they stand for several commands. */
const UNBANNED = /^(SELECT|LIST|DROP)$/;
const WAKER_ATTEMPTS = 10;
const DELETING_PERMILLE = 150;
const DELETE = parse(['DEL', 'key']).row;

export class Generator implements Draws, WordSource {
  readonly membersMax: number;
  /** A replay draws only the requests of drivers anew, so they must not depend on those of other clients. */
  readonly #sources: Readonly<Record<'clients' | 'drivers', Source>>;
  #source: Source;
  readonly #latest: () => Draft;
  readonly #mix: Mix;
  /** Each appears as often as its weight says. */
  readonly #forms: Form[];
  readonly #repeatsMax: number;
  readonly #paddings: readonly number[];
  readonly #secondDatabasePermille: number;
  readonly #levelPermille: number;
  readonly #inspectionPermille: number;
  readonly #textPermille: number;
  /** The most commands of a MULTI or script. */
  readonly #stepsMax: number;
  #repeatPermille = 0;
  /** What the current request is drawn for. */
  #db: Database;
  #family = FAMILIES[0];
  #key = '';
  #rules: Words | undefined;
  #hasOneSlot = false;
  #drawn: Row[] = [];
  /** If set, commands name no other key. */
  #onlyKey: string | null = null;

  constructor({ random, latest, without, families = FAMILIES }: GeneratorOptions) {
    this.#mix = drawMix(families, without, random);
    const source = (own: SimRandom, count: number): Source => ({
      random: own,
      count,
      shapes: new Map(),
      episodes: new Episodes(this.#mix, own),
    });
    this.#sources = { clients: source(random, 0), drivers: source(random.fork('drivers'), 1) };
    this.#source = this.#sources.clients;
    this.#latest = latest;
    this.#db = new Database(latest(), DATABASES[0]);
    this.membersMax = random.pick([3, 12, 12, 150]);
    this.#repeatsMax = this.membersMax > 100 ? 40 : random.pick([2, 4, this.membersMax]);
    this.#paddings = random.pick([[0], [0], [0, 0, 40], [0, 0, 0, 250, 700]]);
    this.#secondDatabasePermille = random.pick([0, 30, 300]);
    this.#levelPermille = random.pick([0, 100, 500]);
    this.#inspectionPermille = random.pick([100, 400, 900]);
    this.#forms = FORMS.flatMap((form) => Array<Form>(random.pick([0, 1, 1, 4])).fill(form));
    this.#forms.push(...Array<Form>(random.pick([3, 12])).fill('command'));
    if (random.chance(700)) this.#forms.push('inert');
    this.#stepsMax = random.pick([3, 4, 8]);
    this.#textPermille = random.pick([0, 0, 300, 1000]);
  }

  get random(): SimRandom {
    return this.#source.random;
  }

  /** The names of the families that have keys in this run. */
  get families(): string[] {
    return [...this.#mix.keys.keys()].map(({ name }) => name);
  }

  get keys(): string[] {
    return [...this.#mix.keys.values()].flat();
  }

  get stored(): Stored | undefined {
    return this.#db.find(this.#key);
  }

  get nowMs(): number {
    return this.#db.nowMs(this.#key);
  }

  unique(): number {
    this.#source.count += 2;
    return this.#source.count;
  }

  repeats(): number {
    return this.random.between(1, this.random.pick([1, 3, this.#repeatsMax]));
  }

  word(slot: string): string {
    if (KEY_SLOTS.has(slot)) return this.#drawKey(slot);
    const draw = this.#family.slots[slot] ?? COMMON_SLOTS[slot];
    if (draw !== undefined) return draw(this);
    assert(slot === 'value', 'a slot can be drawn', { slot, family: this.#family.name });
    return `v${this.unique()}${'_'.repeat(this.random.pick(this.#paddings))}`;
  }

  /** The rules of a user whose rights are limited. */
  user(): Words {
    const verbs = this.#mix.rows.map(({ grammar }) => [...grammar.literals][0]);
    return drawRules(
      this.random,
      [...new Set(verbs)].filter((verb) => !UNBANNED.test(verb)),
    );
  }

  /**
   * @param isWatching The connection's next MULTI is conditional, so that is what it mostly sends.
   * @param rules Those of the client's user.
   */
  request(way: Way, isWatching = false, rules?: Words): Request {
    this.#source = this.#sources[way === 'driver' ? 'drivers' : 'clients'];
    this.#source.episodes.onRequest();
    const { random } = this;
    const mayUseSecond = Rights.of(rules).mayUse(DATABASES[1]);
    const database = DATABASES[Number(mayUseSecond && random.chance(this.#secondDatabasePermille))];
    this.#db = new Database(this.#latest(), database);
    this.#drawn = [];
    this.#repeatPermille = random.pick([100, 250, 600]);
    this.#rules = rules;
    const isConnected = way === 'connection' || way === 'session';
    const drawn = isWatching
      ? random.chance(FORGET_PERMILLE)
        ? 'inert'
        : 'multi'
      : random.pick(this.#forms);
    const isPossible = drawn === 'inert' ? isConnected && !rules : drawn !== 'script' || way !== 'store';
    const action = this.#action(isPossible ? drawn : isWatching ? 'multi' : 'command', way);
    const request = { database, action, ...(rules && { rules }), ...this.#mannerOf(action, way, isWatching) };
    return isConnected && random.chance(this.#textPermille) && fitsText(request)
      ? { ...request, isText: true }
      : request;
  }

  #mannerOf(action: Action, way: Way, isWatching: boolean): Pick<Request, 'level' | 'isOnce'> {
    const { random } = this;
    if (way === 'driver' || way === 'store' || 'watch' in action || 'inert' in action) return {};
    if (isWords(action) && parse(action).row.access === 'read') {
      const hasLevel = !hasTrait(action, 'blocks') && random.chance(this.#levelPermille);
      return hasLevel ? { level: random.pick(['lease', 20, 1000] as const) } : {};
    }
    const obstacles: readonly Trait[] = isWords(action) ? [...NOT_IN_SESSION, 'publishes'] : NOT_IN_SESSION;
    const mayRepeat = !hasScript(action) && !obstacles.some((trait) => hasTrait(action, trait));
    return way === 'session' && !isWatching && mayRepeat ? { isOnce: true } : {};
  }

  /** In some cases, reads of all that the last request is expected to change. A later write could hide a wrong effect. */
  inspection(): Request[] {
    if (!this.random.chance(this.#inspectionPermille)) return [];
    const rules = this.#rules;
    const changed = [...this.#db.draft.changes.values()]
      .flatMap((stored) => (stored && Rights.of(rules).mayUse(stored.database) ? stored : []))
      .slice(0, 2);
    return changed.flatMap((stored) =>
      dumpOf(stored)
        .slice(0, 2)
        .map((action) => ({ database: stored.database, action, ...(rules && { rules }) })),
    );
  }

  /** A read of just this key, by any command for its type, whatever the weights of the run. */
  readOf(database: number, key: string): Request {
    this.#source = this.#sources.clients;
    const type = this.#latest().find(nameOf(database, key))?.type ?? 'string';
    const rows = TABLE.filter((row) => row.access === 'read' && !hasAny(row, NO_PLAIN_READ));
    // MGET and EXISTS take keys of every type.
    const own = rows.filter(
      ({ family, syntax }) => family.type === type || /^\(?(MGET|EXISTS|TTL)/.test(syntax),
    );
    // Other families must not meet the key of an isolated one, even while it is missing.
    const isolated = [...this.#mix.keys].find(
      ([family, keys]) => family.isIsolated && keys.includes(key),
    )?.[0];
    const action = this.#commandOn(
      database,
      key,
      isolated ? rows.filter(({ family }) => family === isolated) : own,
      [],
    );
    return { database, action, ...(this.random.chance(300) && { level: 'lease' }) };
  }

  /** A write after which the blocked request has an answer, or null. */
  wakerOf(blocked: Request): Request | null {
    this.#source = this.#sources.clients;
    const { database, action } = blocked;
    const [key, { row }] = [this.random.pick(keysIn(action)), parse(commandsIn(action)[0])];
    const rows = TABLE.filter((one) => one.family === row.family && one.access === 'write');
    for (let left = WAKER_ATTEMPTS; left > 0; left--) {
      const words = this.#commandOn(database, key, rows, ['blocks', 'random', 'unsplit']);
      const answer = execute(blocked, this.#db.draft, 'one');
      if (answer !== null && !(answer instanceof Refusal)) return { database, action: words };
    }
    return null;
  }

  #commandOn(database: number, key: string, rows: Row[], without: readonly Trait[]): Words {
    this.#db = new Database(this.#latest(), database);
    this.#onlyKey = key;
    this.#rules = undefined;
    this.#drawn = [];
    const words = this.#command(without, rows);
    this.#onlyKey = null;
    return words;
  }

  #action(form: Form, way: Way): Action {
    const { random } = this;
    this.#hasOneSlot = random.chance(form === 'script' ? 750 : 150);
    const isConnected = way === 'connection' || way === 'session';
    if (form === 'command')
      return this.#command(isConnected ? ['only-in-script'] : ['blocks', 'only-in-script']);
    if (form === 'inert') return drawInert(random, () => this.#command(NOT_IN_TXN));
    // A key that is deleted and made anew within one request meets code that remembers keys.
    if (random.chance(DELETING_PERMILLE)) this.#drawn.push(DELETE);
    if (form === 'script') return this.#script();
    if (form === 'txn' || !isConnected) {
      const guards = this.#some(0, 2, () => this.#guard());
      const success = this.#some(1, 3, () => this.#command(NOT_IN_TXN));
      return { guards, success, failure: this.#some(0, guards.length, () => this.#command(NOT_IN_TXN)) };
    }
    if (form === 'watch') return { watch: this.#some(1, 2, () => this.#drawKey('anyKey')) };
    const hasScripts = random.chance(150);
    this.#hasOneSlot ||= hasScripts && random.chance(750);
    const step = () => (hasScripts && random.chance(400) ? this.#script() : this.#command(NOT_NESTED));
    return { multi: this.#some(1, this.#stepsMax, step) };
  }

  #script(): Script {
    const { random } = this;
    const first = this.#db;
    const script = this.#some(1, this.#stepsMax, () => this.#command(NOT_IN_SCRIPT));
    // The same command again in the other database meets code that merges or caches by key alone.
    const other = DATABASES.find((number) => number !== this.#db.number);
    const last = script[script.length - 1];
    if (random.chance(100) && !/^(MOVE|COPY|PUBLISH)$/.test(last[0]))
      script.push(['SELECT', `${other}`], last);
    this.#db = first;
    const onlyReads = script.every((words) => parse(words).row.access === 'read');
    const verb = random.pick(['EVAL', 'EVAL', 'EVALSHA'] as const);
    return {
      script,
      verb: onlyReads && random.chance(500) ? `${verb}_RO` : verb,
      through: random.pick(['call', 'pcall']),
      ending: random.chance(850) ? 'return' : random.pick(['raise', 'error']),
    };
  }

  #guard(): Words {
    const { random } = this;
    const key = this.#drawKey('anyKey');
    const { stored } = this;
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

  /** Executes the command on the request's draft, so that the next command of a transaction is drawn for its result. */
  #command(without: readonly Trait[], rows?: readonly Row[]): Words {
    for (;;) {
      // The commands of one request often repeat, on the same few keys.
      const isRepeat = this.#drawn.length > 0 && this.random.chance(this.#repeatPermille);
      const among = isRepeat ? this.#drawn : rows;
      const row = among === undefined ? this.#source.episodes.row() : this.random.pick(among);
      if (hasAny(row, without)) continue;
      const { before, answer, ...drawn } = this.#unusual(row);
      let { words } = drawn;
      // The words may fit an earlier row of the same verb.
      if (answer === UNPARSABLE || hasAny(parse(words).row, without)) continue;
      if (!isAllowed(words, Rights.of(this.#rules))) {
        if (this.random.chance(REDRAW_PERMILLE)) continue;
        return words;
      }
      this.#db.draft.changes = drawn.changes;
      if (words[0] === 'SELECT') this.#db = new Database(this.#db.draft, Number(words[1]));
      if (this.#onlyKey !== null) return words;
      // Most random writes would change nothing, such as the removal of a member that is not there.
      const isIdle =
        row.access === 'write' && row.family.type !== null && this.#db.find(this.#key) === before;
      if (!(answer instanceof Refusal)) {
        if (isIdle && this.random.chance(REDRAW_IDLE_PERMILLE)) continue;
        if (row.access === 'write') this.#drawn.push(row);
        return words;
      }
      if (answer.phrase === 'WRONGTYPE' && this.random.chance(200)) words = ['DEL', ...keysIn(words)];
      else if (this.random.chance(REDRAW_PERMILLE)) continue;
      return words;
    }
  }

  /**
   * Draws the row a few times, until its answer has a shape that it has seldom had. So a rare case, such as a page that is not the
   * last, comes up whenever the state allows it. The draft stays as it was.
   */
  #unusual(row: Row): Candidate {
    const { draft, number: database } = this.#db;
    const counts = this.#source.shapes.get(row) ?? new Map<string, number>();
    this.#source.shapes.set(row, counts);
    this.#family = row.family;
    for (let left = CANDIDATES_MAX; ; left--) {
      this.#key = '';
      const words = row.grammar.draw(this);
      const [before, earlier] = [this.stored, draft.changes];
      draft.changes = new Map(earlier);
      const answer = execute({ database, action: words }, draft, 'one');
      const { changes } = draft;
      draft.changes = earlier;
      const shape = shapeOf(answer);
      const count = counts.get(shape) ?? 0;
      const isUsual = answer instanceof Refusal || count > Math.min(...counts.values()) || counts.size === 1;
      if (isUsual && left > 1 && this.#onlyKey === null) continue;
      counts.set(shape, count + 1);
      return { words, before, answer, changes };
    }
  }

  #drawKey(slot: string): string {
    const { random } = this;
    if (this.#onlyKey !== null) {
      this.#key = this.#onlyKey;
      return this.#key;
    }
    const families = [...this.#mix.keys.keys()];
    const open = slot === 'anyKey' ? families : families.filter(({ isIsolated }) => !isIsolated);
    // A command without keys of its own stays with the family of its first key.
    const own = slot !== 'anyKey' && this.#mix.keys.has(this.#family) ? this.#family : undefined;
    const usual = own ?? open.find((family) => this.#mix.keys.get(family)?.includes(this.#key));
    const isForeign = usual === undefined || (!usual.isIsolated && random.chance(FOREIGN_KEY_PERMILLE));
    const keys = this.#mix.keys.get(isForeign ? random.pick(open) : usual) ?? [];
    const candidates = this.#hasOneSlot ? keys.filter((key) => key.startsWith(TAG)) : keys;
    this.#key = random.pick(this.#source.episodes.keysAmong(candidates));
    return this.#key;
  }

  #some<T>(least: number, most: number, draw: () => T): T[] {
    return Array.from({ length: this.random.between(least, most) }, draw);
  }
}
