/** Draws the options, keys, writes and ranges of a store trial. */
import type { ExpiryRule } from '../../../../src/lsm/expiry.ts';
import type { StoreOptions } from '../../../../src/lsm/store.ts';
import { HEAD_BYTES } from '../../../../src/lsm/value_reference.ts';
import type { SimRandom } from '../../../env/random.ts';
import { runLength } from '../../../env/run_length.ts';
import { bytesOf, type Change, type KeyRange, NEVER, put, textOf } from './ordered_model.ts';

/**
 * - `plain`: few keys in tiny memtables.
 * - `expiry`: some values expire.
 * - `waves`: rounds of lasting values alternate with rounds of short-lived ones, each flushed to a table of its own.
 * - `many keys`: hundreds of keys in one memtable, whose search index only starts at a few dozen.
 * - `versions`: snapshots keep many versions of each key in one block.
 * - `repair`: tables are corrupted and repaired.
 */
export type Profile = 'plain' | 'expiry' | 'waves' | 'many keys' | 'versions' | 'repair';

/** The key under which log entries store the current time. It sorts after the keys that expire. */
export const TIME_KEY = 'time';
/** The time advances by this much with each entry. */
const ENTRY_MS = 10;

/** The value `text@90@padding` expires at time 90. */
export function expiryOf(value: string): number {
  return Number(value.split('@')[1] ?? NEVER);
}

const EXPIRY_RULE: ExpiryRule = {
  timeIn: (get) => Number(textOf(get(bytesOf(TIME_KEY)) ?? bytesOf('0'))),
  expiresAtMs: (_key, value) => Number(textOf(value).split('@')[1] ?? 0),
};

/** Generators of realistic keys. */
const KEY_SHAPES: readonly ((random: SimRandom) => () => string)[] = [
  // Ascending groups, whose common prefix changes over time.
  (random) => {
    let group = random.between(80, 290);
    return () => {
      if (random.below(5) === 0) group += random.below(3);
      return `b${group}/${random.pick(['', 'test/', 'authors/'])}${random.below(40)}`;
    };
  },
  (random) => () => `user:${String(random.below(1_000_000)).padStart(7, '0')}`,
  (random) => {
    let next = random.below(1000);
    return () => `log/${String(next++).padStart(6, '0')}`;
  },
  (random) => () =>
    Array.from({ length: random.below(5) }, () => random.pick(['a', 'b', '\0', '~'])).join(''),
];

export class StoreWorkload {
  readonly profile: Profile;
  readonly options: Partial<StoreOptions>;
  readonly #random: SimRandom;
  readonly #newKey: () => string;
  readonly #writtenKeys: string[] = [];
  /** The last large value of each key, for writes that keep its tail. */
  readonly #largeValues = new Map<string, string>();
  readonly #renewals: SimRandom;
  /** Whether a value is written in decoded form. */
  readonly drawIsDecoded: () => boolean;
  /** Decides how decoded records are used. */
  readonly forms: SimRandom;
  readonly #valueBytesMax: number;
  readonly #writesMax: number;
  readonly #deletePermille: number;
  readonly #ttlMsMax: number;
  #expiringPermille: number;

  constructor(random: SimRandom, profile: Profile) {
    this.#random = random;
    this.#renewals = random.fork('renewals');
    const forms = random.fork('forms');
    const decodedPermille = forms.pick([0, 0, 700, 950]);
    this.drawIsDecoded = () => forms.chance(decodedPermille);
    this.forms = forms;
    this.profile = profile;
    // The smallest budget holds two records, and refuses long ones.
    this.options = { ...drawOptions(random, profile), residentBytes: forms.pick([520, 1500, 5000, 1 << 20]) };
    const keys = random.pick(profile === 'repair' ? [24, 60] : profile === 'versions' ? [12] : [4, 20, 60]);
    // With padding, neighbouring keys share prefixes of very different lengths.
    const padding = '-'.repeat(random.pick(profile === 'versions' ? [9] : [0, 3, 9, 20]));
    const numbered = (): string => {
      const number = random.below(keys);
      return `k${number >> 3}${padding.slice(number & 4)}${number & 6}${padding}${number & 1}`;
    };
    this.#newKey = profile === 'many keys' ? random.pick(KEY_SHAPES)(random) : numbered;
    const isDense = profile === 'many keys' || profile === 'versions';
    this.#valueBytesMax =
      profile === 'plain' ? random.pick([4, 60, 400]) : isDense ? random.pick([8, 8, 80]) : 60;
    this.#writesMax = profile === 'many keys' ? 12 : profile === 'waves' ? 6 : random.pick([2, 6]);
    this.#deletePermille = profile === 'waves' ? 200 : random.pick([200, 200, 500]);
    this.#ttlMsMax = random.pick(profile === 'waves' ? [10, 30] : [25, 100, 200]);
    this.#expiringPermille = profile === 'expiry' ? random.pick([300, 500, 950]) : 0;
  }

  beginRound(): void {
    if (this.profile === 'waves') this.#expiringPermille = this.#random.pick([0, 950]);
  }

  /** A key to read, usually one that was written. */
  drawKey(): string {
    const random = this.#random;
    return this.#writtenKeys.length > 0 && random.chance(700)
      ? random.pick(this.#writtenKeys)
      : this.#newKey();
  }

  drawRange(): KeyRange {
    const random = this.#random;
    return {
      ...(random.chance(400) ? { [random.pick(['gte', 'gt'])]: this.drawKey() } : {}),
      ...(random.chance(400) ? { [random.pick(['lt', 'lte'])]: this.drawKey() } : {}),
      reverse: random.chance(500),
    };
  }

  /** The writes of the log entry `index`. */
  drawEntry(index: number): Change[] {
    const length = this.#random.between(0, this.#writesMax);
    const changes = Array.from({ length }, (_none, at) =>
      this.#drawChange(`${index}.${at}`, index * ENTRY_MS),
    );
    if (this.options.expiry !== null && this.#random.chance(800))
      changes.push(put(TIME_KEY, `${index * ENTRY_MS}`));
    return changes;
  }

  #drawChange(name: string, nowMs: number): Change {
    const random = this.#random;
    const key = random.chance(100) ? this.drawKey() : this.#newKey();
    this.#writtenKeys.push(key);
    if (random.chance(this.profile === 'many keys' ? 3 : 50))
      return { type: 'delete-range', range: { gte: key, lt: this.drawKey() } };
    // This range covers whole tables.
    if (this.profile === 'plain' && random.chance(20))
      return { type: 'delete-range', range: { gte: 'k', lt: 'l' } };
    if (random.chance(this.#deletePermille)) return { type: 'delete', key };
    const expiresAtMs = random.chance(this.#expiringPermille) ? nowMs + random.below(this.#ttlMsMax) : NEVER;
    const start = expiresAtMs === NEVER ? name : `${name}@${expiresAtMs}@`;
    const value = start.padEnd(random.below(this.#valueBytesMax), random.pick(['.', '.', ':-']));
    const large = this.#largeValues.get(key);
    // As with a new expiry, only the head changes.
    if (large !== undefined && this.#renewals.chance(400))
      return put(key, start.padEnd(HEAD_BYTES, '_') + large.slice(HEAD_BYTES), expiresAtMs);
    if (value.length > HEAD_BYTES) this.#largeValues.set(key, value);
    return put(key, value, expiresAtMs);
  }
}

function drawOptions(random: SimRandom, profile: Profile): Partial<StoreOptions> {
  const options: Partial<StoreOptions> = {
    compressions: [runLength],
    compression: random.chance(350) ? runLength.name : null,
    expiry: profile === 'expiry' || profile === 'waves' ? EXPIRY_RULE : null,
    memtableBytes: 1 << random.between(8, 11),
    blockBytes: 1 << random.between(5, 10),
    largeValueBytes: random.pick([33, 33, 50, 8192]),
    restartInterval: random.pick([1, 2, 3, 16]),
    filterBitsPerKey: random.pick([0, 1, 10]),
    immutableMemtablesMax: random.pick([1, 2, 4]),
    compaction: random.pick(['levelled', 'levelled', 'size-tiered']),
    mergeAtTables: random.between(1, 5),
    tableBytes: 1 << random.between(5, 12),
    levelBytes: 1 << random.between(7, 12),
    levelGrowth: random.between(2, 5),
    stopAtRuns: random.pick([4, 24, 24]),
    stepBytes: 1 << random.between(6, 12),
    // Looking for reclaimable space is expensive, above all among many keys, so only some trials do it often.
    reclaimAfterMs: profile !== 'many keys' && random.chance(350) ? random.pick([1, 5]) : 5000,
    deadRunKeys: random.pick([1, 1, 3, 16]),
    blockCacheBytes: random.pick([0, 0, 1000]),
    scrubBytesPerSecond: random.pick([0, 0, 0, 20_000]),
    damagedTables: random.pick(['refuse', 'quarantine']),
  };
  // With these options compaction is rare, so several sorted runs overlap.
  const layered = { mergeAtTables: random.between(3, 6), levelBytes: 1 << 12, stopAtRuns: 24 };
  switch (profile) {
    case 'waves':
      return { ...options, ...layered, memtableBytes: 1 << 12 };
    case 'many keys':
      return {
        ...options,
        memtableBytes: 1 << random.between(14, 16),
        tableBytes: 1 << 12,
        levelBytes: 1 << 14,
      };
    case 'versions':
      return {
        ...options,
        memtableBytes: 1 << 13,
        blockBytes: 1 << 10,
        tableBytes: 1 << 12,
        restartInterval: random.between(2, 3),
      };
    case 'repair':
      return { ...options, ...layered, tableBytes: 1 << random.between(8, 10), damagedTables: 'quarantine' };
    default:
      return options;
  }
}
