/**
 * Which families, keys and commands a run uses, and how often (swarm testing). So a pair of commands that is rare overall is common
 * in some runs.
 */

import type { SimRandom } from '../../env/random.ts';
import type { Family, Trait } from './command.ts';
import { STRINGS } from './commands/strings.ts';
import { drawEdgeWord, oddKeysOf } from './edges.ts';
import { type Row, TABLE } from './table.ts';

/** Keys with this tag share a slot, so that a script may use them together. */
export const TAG = '{t}';
/** Strings have the most commands over several keys, and so test transactions across shards best. */
const STRINGS_PERMILLE = 700;
const EDGES_PERMILLE = 400;
const LARGE_PERMILLE = 250;
const EPISODE_REQUESTS = [0, 60, 150, 150];
const AIMED_EPISODE_REQUESTS = 25;
const SUBJECT_PERMILLE = 900;
/** The share of episodes with a second family, which has no keys of its own, and the share of commands that it gets. */
const GUEST_PERMILLE = 700;
const GUEST_COMMAND_PERMILLE = 300;
const FOCUS_PERMILLE = 850;
/** With a focus, this share of the episodes prefers the commands that have seldom had an effect. */
const CATCHING_UP_PERMILLE = 500;

export interface Mix {
  readonly keys: ReadonlyMap<Family, readonly string[]>;
  /** Each appears as often as its weight says. */
  readonly rows: readonly Row[];
  /** 0 if the run has no episodes. */
  readonly episodeRequests: number;
  /** About how many members a collection has at most. */
  readonly membersMax: number;
  /** How often a part of one command repeats at most. */
  readonly repeatsMax: number;
  /** What may be added to the length of a value. */
  readonly paddings: readonly number[];
  /** The share of requests that fill or drain a collection. */
  readonly bulkPermille: number;
  /** They stand for some of the members and values. */
  readonly edgeWords: readonly string[];
  /** The family that gets most episodes, or null. */
  readonly focus: Family | null;
  /** The share of the commands that are drawn anew if they meet no value, or destroy one. Values then live long enough to get odd. */
  readonly sparingPermille: number;
}

export function drawMix(
  families: readonly Family[],
  subjects: readonly string[],
  without: readonly Trait[],
  random: SimRandom,
  chosen?: readonly Family[],
): Mix {
  const isAimed = subjects.length > 0;
  const used = isAimed
    ? families.filter(({ name }) => subjects.includes(name))
    : chosen === undefined
      ? drawFamilies(families, random)
      : withKeyless(families, chosen);
  const isLarge = isAimed || random.chance(LARGE_PERMILLE);
  const membersMax = isLarge ? 150 : random.pick([3, 12, 12]);
  const hasEdges = chosen !== undefined && random.chance(EDGES_PERMILLE);
  return {
    edgeWords: Array.from({ length: hasEdges ? 6 : 0 }, () => drawEdgeWord(random)),
    membersMax,
    repeatsMax: isLarge ? 40 : random.pick([2, 4, membersMax]),
    paddings: random.pick([[0], [0], [0, 0, 40], [0, 0, 0, 250, 700]]),
    bulkPermille: isLarge ? random.pick([10, isAimed ? 80 : 30]) : 0,
    keys: new Map(
      used.flatMap((family) =>
        family.type === null
          ? []
          : [
              [
                family,
                [
                  ...keysOfFamily(family, random.pick([2, 3, 3, 6]) * (family.keysFactor ?? 1)),
                  ...oddKeysOf(family.name).filter(() => hasEdges && random.chance(200)),
                ],
              ],
            ],
      ),
    ),
    rows: weighted(
      TABLE.filter((row) => used.includes(row.family) && !hasAny(row, without)),
      random,
    ),
    episodeRequests: isAimed ? AIMED_EPISODE_REQUESTS : random.pick(EPISODE_REQUESTS),
    focus: null,
    sparingPermille: 0,
  };
}

/** For a short run, which must get deep into one family within some hundred commands. */
export function focusedOn(focus: Family, mix: Mix, random: SimRandom): Mix {
  return {
    ...mix,
    focus,
    sparingPermille: random.pick([0, 700, 900, 900]),
    episodeRequests: random.pick([10, AIMED_EPISODE_REQUESTS, 60]),
    bulkPermille: mix.bulkPermille || random.pick([0, 20]),
  };
}

/**
 * For a while most commands are of one family, on one or two of its keys. Only then do they build on each other, as an entry that is
 * added, delivered and claimed.
 */
export class Episodes {
  readonly #mix: Mix;
  readonly #random: SimRandom;
  /** Those of each of its families. */
  #rows: readonly (readonly Row[])[] = [];
  /** Those of its first family, each once. */
  #distinct: readonly Row[] = [];
  #keys: readonly string[] = [];
  #left = 0;
  #isCatchingUp = false;
  /** How often each row has met a value, and changed it if it is a write. */
  readonly #effects = new Map<Row, number>();

  constructor(mix: Mix, random: SimRandom) {
    this.#mix = mix;
    this.#random = random;
  }

  onRequest(): void {
    const [{ rows, keys, episodeRequests, focus }, random] = [this.#mix, this.#random];
    if (episodeRequests === 0 || this.#left-- > 0) return;
    const all = [...new Set(rows)];
    const keyed = all.filter((row) => keys.has(row.family));
    // During an upgrade, a family may have no command left.
    if (keyed.length === 0) return;
    const family = focus !== null && random.chance(FOCUS_PERMILLE) ? focus : random.pick(keyed).family;
    this.#isCatchingUp = focus !== null && random.chance(CATCHING_UP_PERMILLE);
    const own = keys.get(family) ?? [];
    // Such as the commands that rename keys, scan them or publish.
    const keyless = [...new Set(all.map((row) => row.family))].filter((other) => !keys.has(other));
    const subjects = [family, ...(random.chance(GUEST_PERMILLE) ? [random.pick(keyless)] : [])];
    this.#left = episodeRequests;
    this.#distinct = all.filter((row) => row.family === family);
    this.#rows = subjects.map((subject) =>
      weighted(
        all.filter((row) => row.family === subject),
        random,
      ),
    );
    this.#keys = random.chance(700) ? [random.pick(own), random.pick(own)] : own;
  }

  row(): Row {
    const random = this.#random;
    const [own, guests = own] = this.#rows;
    if (own === undefined || !random.chance(SUBJECT_PERMILLE)) return random.pick(this.#mix.rows);
    const rows = guests.length > 0 && random.chance(GUEST_COMMAND_PERMILLE) ? guests : own;
    const row = random.pick(rows);
    if (!this.#isCatchingUp || random.chance(CATCHING_UP_PERMILLE)) return row;
    const effectsOf = (one: Row): number => this.#effects.get(one) ?? 0;
    const some = [random.pick(this.#distinct), random.pick(this.#distinct), random.pick(this.#distinct)];
    return some.reduce((least, one) => (effectsOf(one) < effectsOf(least) ? one : least));
  }

  onEffect(row: Row): void {
    this.#effects.set(row, (this.#effects.get(row) ?? 0) + 1);
  }

  /** Mostly those of the candidates that the episode is about. */
  keysAmong(candidates: readonly string[]): readonly string[] {
    const own = candidates.filter((key) => this.#keys.includes(key));
    return own.length > 0 && this.#random.chance(SUBJECT_PERMILLE) ? own : candidates;
  }
}

function weighted(rows: readonly Row[], random: SimRandom): Row[] {
  return rows.flatMap((row) => Array<Row>(weightOf(row, random)).fill(row));
}

/** The families without keys of their own always take part, and so does one that they may use. */
function drawFamilies(families: readonly Family[], random: SimRandom): Family[] {
  const permille = random.pick([0, 200, 500, 1000, 1000]);
  const certain = random.pick(families.filter(({ type, isIsolated }) => type !== null && !isIsolated));
  return families.filter(
    (family) =>
      family.type === null ||
      family === certain ||
      random.chance(family === STRINGS ? STRINGS_PERMILLE : permille),
  );
}

/** The families without keys need one that is not isolated. */
function withKeyless(families: readonly Family[], chosen: readonly Family[]): Family[] {
  const own = chosen.every(({ isIsolated }) => isIsolated) ? [...chosen, STRINGS] : chosen;
  return families.filter((family) => family.type === null || own.includes(family));
}

export function keysOfFamily({ name }: Family, length: number): string[] {
  return Array.from({ length }, (_none, at) => `${at % 3 === 0 || at === 4 ? TAG : ''}${name}${at}`);
}

function weightOf(row: Row, random: SimRandom): number {
  if (row.traits.includes('publishes')) return random.pick([1, 10, 30]);
  if (row.traits.includes('rare')) return random.pick([0, 0, 0, 1, 1, 8]);
  const weight = random.pick([1, 3, 3, 3, 3, 3, 10, 40]);
  if (row.access === 'write') return 2 * weight;
  return row.family.type === null ? Math.ceil(weight / 3) : weight;
}

export function hasAny({ traits }: Row, some: readonly Trait[]): boolean {
  return traits.some((trait) => some.includes(trait));
}
