/**
 * Draws the commands of one request. Each is executed on the request's draft, so that the next is drawn for its result: it names
 * members and revisions that exist, and seldom just fails.
 */
import { assert } from '../../../src/base/assert.ts';
import type { SimRandom } from '../../env/random.ts';
import { COMMON_SLOTS, type Draws, type Family, type Trait } from './command.ts';
import { bytesOf } from './commands/sort.ts';
import { Database, type Draft, type Stored } from './database.ts';
import { execute, isAllowed } from './execute.ts';
import { Episodes, hasAny, type Mix, TAG } from './mix.ts';
import { type Expected, OPAQUE, Refusal, shapeOf, UNPARSABLE } from './reply.ts';
import { keysIn } from './request.ts';
import { Rights } from './rights.ts';
import { KEY_SLOTS, type WordSource, type Words } from './syntax.ts';
import { FAMILIES, parse, type Row } from './table.ts';

/** Far more than any draw needs. It turns a hang into an error with its cause. */
const DRAWS_MAX = 10_000;

interface SlotUse {
  readonly takesAnyBytes: boolean;
  lastWord: string;
}

/** What a series of requests shares. */
export class Series {
  readonly mix: Mix;
  readonly random: SimRandom;
  readonly episodes: Episodes;
  /** How often each row has had each shape of answer. */
  readonly shapes = new Map<Row, Map<string, number>>();
  readonly slots = new Map<Family, Map<string, SlotUse>>();
  /** The families that have keys, and those of them that are not isolated. */
  readonly families: readonly Family[];
  readonly openFamilies: readonly Family[];
  /** The last unique number. One series has the even ones, and the other the odd ones. */
  count: number;

  constructor(mix: Mix, random: SimRandom, count: 0 | 1) {
    this.mix = mix;
    this.random = random;
    this.episodes = new Episodes(mix, random);
    this.count = count;
    this.families = [...mix.keys.keys()];
    this.openFamilies = this.families.filter(({ isIsolated }) => !isIsolated);
  }
}

export interface Terms {
  readonly database: number;
  /** Those of the client's user. */
  readonly rules?: Words | undefined;
  /** The rows to draw from. Default: those of the episode. */
  readonly rows?: readonly Row[] | undefined;
}

interface Candidate {
  readonly words: Words;
  /** The record of its last key, before it ran. */
  readonly before: Stored | undefined;
  readonly answer: Expected;
  readonly changes: Draft['changes'];
  /** It fails, neither meets nor makes a value, or destroys one. False unless the mix spares values. */
  readonly isWasted: boolean;
}

/** A family's name and a slot. */
const TAKES_ANY_BYTES =
  /^(.* anyMember|.* item|string text|.*hash content|list element|stream (field|value)|vector member)$/;
const EDGE_PERMILLE = 200;
const ECHO_PERMILLE = 120;
const CANDIDATES_MAX = 3;
/**
 * Each GET of a SORT multiplies its items, and STORE feeds them back. The model lacks most limits of size and memory, so no command
 * is drawn whose result comes near them.
 */
const MULTIPLIED_BYTES_MAX = 128 * 1024;
const FOREIGN_KEY_PERMILLE = 40;
const SHORT_LIFE_MS = 3000;
const REDRAW_PERMILLE = 750;
const REDRAW_IDLE_PERMILLE = 600;

export class CommandDraws implements Draws, WordSource {
  readonly random: SimRandom;
  readonly membersMax: number;
  /** The writes so far. The commands of one request often repeat, on the same few keys. */
  readonly repeated: Row[] = [];
  db: Database;
  /** Commands name only keys that share a slot. */
  hasOneSlot = false;
  readonly #series: Series;
  readonly #terms: Terms;
  readonly #repeatPermille: number;
  #family = FAMILIES[0];
  #key = '';
  #onlyKey: string | null = null;
  #destination: string | null = null;

  constructor(series: Series, draft: Draft, terms: Terms) {
    this.#series = series;
    this.#terms = terms;
    this.random = series.random;
    this.membersMax = series.mix.membersMax;
    this.db = new Database(draft, terms.database);
    this.#repeatPermille = series.random.pick([100, 250, 600]);
  }

  get stored(): Stored | undefined {
    return this.db.find(this.#key);
  }

  get nowMs(): number {
    return this.db.toWallMs(this.#key);
  }

  unique(): number {
    this.#series.count += 2;
    return this.#series.count;
  }

  repeats(): number {
    return this.random.between(1, this.random.pick([1, 3, this.#series.mix.repeatsMax]));
  }

  word(slot: string): string {
    if (KEY_SLOTS.has(slot)) return this.#drawKey(slot);
    const { edgeWords } = this.#series.mix;
    if (edgeWords.length === 0) return this.#usualWord(slot);
    const use = this.#useOf(slot);
    if (use.takesAnyBytes && this.random.chance(EDGE_PERMILLE)) return this.random.pick(edgeWords);
    // Equal bounds, a value that is there already, or a member that one command names twice.
    use.lastWord = (this.random.chance(ECHO_PERMILLE) && use.lastWord) || this.#usualWord(slot);
    return use.lastWord;
  }

  #useOf(slot: string): SlotUse {
    const family = this.#family;
    return this.#series.slots
      .getOrInsertComputed(family, () => new Map())
      .getOrInsertComputed(slot, () => ({
        takesAnyBytes: TAKES_ANY_BYTES.test(`${family.name} ${slot}`),
        lastWord: '',
      }));
  }

  #usualWord(slot: string): string {
    const draw = this.#family.slots[slot] ?? COMMON_SLOTS[slot];
    if (draw !== undefined) return draw(this);
    assert(slot === 'value', 'a slot can be drawn', { slot, family: this.#family.name });
    return `v${this.unique()}${'_'.repeat(this.random.pick(this.#series.mix.paddings))}`;
  }

  command(without: readonly Trait[]): Words {
    const { random } = this;
    for (let left = DRAWS_MAX; ; left--) {
      if (left === 0) throw new Error(`no command without ${without.join(', ')} can be drawn`);
      const isRepeat = this.repeated.length > 0 && random.chance(this.#repeatPermille);
      const among = isRepeat ? this.repeated : this.#terms.rows;
      const row = among === undefined ? this.#series.episodes.row() : random.pick(among);
      if (hasAny(row, without)) continue;
      const { words, before, answer, changes, isWasted } = this.#unusual(row);
      if (isWasted && random.chance(this.#series.mix.sparingPermille)) continue;
      // The words may fit an earlier row of the same verb.
      if (answer === UNPARSABLE || hasAny(parse(words).row, without)) continue;
      const { isOvergrown } = row.family;
      if (isOvergrown && [...changes.values()].some((stored) => stored && isOvergrown(stored))) continue;
      if (!isAllowed(words, Rights.of(this.#terms.rules))) {
        if (random.chance(REDRAW_PERMILLE)) continue;
        return words;
      }
      this.db.draft.changes = changes;
      if (words[0] === 'SELECT') this.db = new Database(this.db.draft, Number(words[1]));
      if (answer instanceof Refusal) {
        if (answer.phrase === 'WRONGTYPE' && random.chance(200)) return ['DEL', ...keysIn(words)];
        if (random.chance(REDRAW_PERMILLE)) continue;
        return words;
      }
      // Most random writes would change nothing, such as the removal of a member that is not there.
      const isIdle = row.access === 'write' && row.family.type !== null && this.stored === before;
      if (isIdle && random.chance(REDRAW_IDLE_PERMILLE)) continue;
      if (row.access === 'write') this.repeated.push(row);
      if (!isIdle && !isWasted) this.#series.episodes.onEffect(row);
      return words;
    }
  }

  /** A command of one of these rows that names no other key than these, whatever its answer. */
  commandOn(key: string, rows: readonly Row[], without: readonly Trait[], destination = key): Candidate {
    [this.#onlyKey, this.#destination] = [key, destination];
    for (let left = DRAWS_MAX; ; left--) {
      if (left === 0) throw new Error(`no command like ${rows[0].syntax} can be drawn for ${key}`);
      const candidate = this.#candidate(this.random.pick(rows));
      if (candidate.answer === UNPARSABLE || hasAny(parse(candidate.words).row, without)) continue;
      this.db.draft.changes = candidate.changes;
      [this.#onlyKey, this.#destination] = [null, null];
      return candidate;
    }
  }

  /** Up to so many commands of the row on one key, none of which fails. */
  bulk(row: Row, count: number): Words[] {
    this.#family = row.family;
    const key = this.#drawKey('key');
    const all = Array.from({ length: count }, () => this.commandOn(key, [row], []));
    return all.flatMap(({ words, answer }) => (answer instanceof Refusal ? [] : [words]));
  }

  /**
   * Draws the row a few times, until its answer has a shape that it has seldom had. So a rare case, such as a page that is not the
   * last, comes up whenever the state allows it.
   */
  #unusual(row: Row): Candidate {
    const counts = this.#series.shapes.getOrInsertComputed(row, () => new Map());
    for (let left = CANDIDATES_MAX; ; left--) {
      const candidate = this.#candidate(row);
      const shape = shapeOf(candidate.answer);
      const count = counts.get(shape) ?? 0;
      const isUsual =
        shape !== OPAQUE && (counts.size === 1 || (count > 0 && count > Math.min(...counts.values())));
      if ((isUsual || candidate.isWasted || candidate.answer instanceof Refusal) && left > 1) continue;
      counts.set(shape, count + 1);
      return candidate;
    }
  }

  /** The draft stays as it was. */
  #candidate(row: Row): Candidate {
    const { draft, number: database } = this.db;
    this.#family = row.family;
    this.#key = '';
    const words = row.grammar.draw(this);
    const [before, earlier] = [this.stored, draft.changes];
    if (parse(words).row.access === 'write') draft.changes = new Map(earlier);
    const answer = execute({ database, action: words }, draft, 'one');
    const [{ changes }, items] = [draft, words.includes('STORE') ? this.stored?.content : answer];
    const isMultiplied =
      words.includes('GET') && Array.isArray(items) && bytesOf(items) > MULTIPLIED_BYTES_MAX;
    draft.changes = earlier;
    const isWasted =
      this.#series.mix.sparingPermille > 0 && (answer instanceof Refusal || this.#wastes(words, changes));
    return { words, before, answer: isMultiplied ? UNPARSABLE : answer, changes, isWasted };
  }

  #wastes(words: Words, changes: Draft['changes']): boolean {
    const [{ row, keys }, { db }] = [parse(words), this];
    const meetsNothing = keys.length > 0 && keys.every((key) => db.find(key) === undefined);
    if (row.access === 'read') return meetsNothing;
    let isIdle = true;
    for (const [name, after] of changes) {
      if (db.draft.changes.has(name) && db.draft.changes.get(name) === after) continue;
      isIdle = false;
      const before = db.draft.written(name);
      // A command without keys of its own may leave another type, which then refuses the family's commands.
      if (after?.type !== before?.type && (before !== undefined || row.family.type === null)) return true;
      const endMs = after?.expiresAtMs ?? Number.POSITIVE_INFINITY;
      if (endMs !== before?.expiresAtMs && endMs < this.nowMs + SHORT_LIFE_MS) return true;
    }
    return isIdle && meetsNothing;
  }

  #drawKey(slot: string): string {
    this.#key = (slot === 'destination' ? this.#destination : this.#onlyKey) ?? this.#anyKey(slot);
    return this.#key;
  }

  #anyKey(slot: string): string {
    const { random, mix, episodes, families, openFamilies } = this.#series;
    const open = slot === 'anyKey' ? families : openFamilies;
    // A command without keys of its own stays with the family of its first key.
    const own = slot !== 'anyKey' && mix.keys.has(this.#family) ? this.#family : undefined;
    const usual = own ?? open.find((family) => mix.keys.get(family)?.includes(this.#key));
    const isForeign = usual === undefined || (!usual.isIsolated && random.chance(FOREIGN_KEY_PERMILLE));
    const keys = mix.keys.get(isForeign ? random.pick(open) : usual) ?? [];
    return random.pick(
      episodes.keysAmong(this.hasOneSlot ? keys.filter((key) => key.startsWith(TAG)) : keys),
    );
  }
}
