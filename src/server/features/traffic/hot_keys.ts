/**
 * Counts the sampled operations of the last minute by key, in bounded memory.
 *
 * Each period of ten seconds has its own table, so a key that has just become hot does not compete with earlier ones. A full table
 * drops its colder half. Counts are therefore lower bounds, and exact for keys that stay in the hotter half.
 */
import { nameOf } from '../../../kv/records/key_name.ts';
import type { OfKey } from '../../../kv/requests/request.ts';

export type Use = 'reads' | 'writes';
export type Samples = Record<Use, number>;

const PERIOD_MS = 10_000;
const PERIODS = 6;
/** The limits of one period's table. Keys are kept whole, because a user's rights are checked against them. */
const KEYS_MAX = 1024;
const NAME_BYTES_MAX = 512 * 1024;
/** Any key may be sampled once by chance. */
const SAMPLES_MIN = 2;

interface Period {
  readonly number: number;
  table: Map<string, Samples>;
  nameBytes: number;
}

export class HotKeys {
  readonly #startedAtMs: number;
  /** Oldest first. A period without samples is missing. */
  readonly #periods: Period[] = [];

  constructor(nowMs: number) {
    this.#startedAtMs = nowMs;
  }

  add(key: OfKey, use: Use, nowMs: number): void {
    const period = this.#periodAt(nowMs);
    const name = fullName(key);
    let samples = period.table.get(name);
    if (samples === undefined) {
      if (period.table.size >= KEYS_MAX || period.nameBytes >= NAME_BYTES_MAX) dropColderHalf(period);
      samples = { reads: 0, writes: 0 };
      period.table.set(name, samples);
      period.nameBytes += name.length;
    }
    samples[use]++;
  }

  /** The time that the counts cover, and at least a second. */
  spanMs(nowMs: number): number {
    const firstNumber = Math.max(0, this.#numberAt(nowMs) - PERIODS + 1);
    return Math.max(1000, nowMs - this.#startedAtMs - firstNumber * PERIOD_MS);
  }

  /** The key's samples, or 0 if they are too few to mean anything. */
  countOf(key: OfKey, nowMs: number): number {
    const name = fullName(key);
    let count = 0;
    for (const { table } of this.#recent(nowMs)) count += totalOf(table.get(name));
    return count < SAMPLES_MIN ? 0 : count;
  }

  /** Hottest first. */
  *hottest(nowMs: number): Generator<OfKey & Samples> {
    const sums = new Map<string, Samples>();
    for (const { table } of this.#recent(nowMs))
      for (const [name, { reads, writes }] of table) {
        const sum = sums.get(name);
        sums.set(name, { reads: reads + (sum?.reads ?? 0), writes: writes + (sum?.writes ?? 0) });
      }
    for (const [name, samples] of byHeat(sums))
      if (totalOf(samples) >= SAMPLES_MIN) yield { ...keyOfName(name), ...samples };
  }

  #numberAt(nowMs: number): number {
    return Math.floor((nowMs - this.#startedAtMs) / PERIOD_MS);
  }

  #periodAt(nowMs: number): Period {
    const number = this.#numberAt(nowMs);
    if (this.#periods.at(-1)?.number !== number)
      this.#recent(nowMs).push({ number, table: new Map(), nameBytes: 0 });
    return this.#periods[this.#periods.length - 1];
  }

  #recent(nowMs: number): Period[] {
    const periods = this.#periods;
    while (periods.length > 0 && periods[0].number <= this.#numberAt(nowMs) - PERIODS) periods.shift();
    return periods;
  }
}

function dropColderHalf(period: Period): void {
  const kept = new Map<string, Samples>();
  period.nameBytes = 0;
  for (const [name, samples] of byHeat(period.table)) {
    if (kept.size >= KEYS_MAX / 2 || period.nameBytes >= NAME_BYTES_MAX / 2) break;
    kept.set(name, samples);
    period.nameBytes += name.length;
  }
  period.table = kept;
}

function byHeat(table: ReadonlyMap<string, Samples>): [string, Samples][] {
  return [...table].sort((one, other) => totalOf(other[1]) - totalOf(one[1]));
}

function totalOf(samples: Samples | undefined): number {
  return samples === undefined ? 0 : samples.reads + samples.writes;
}

/** A bucket's name has no NUL. */
export function fullName({ bucket, key }: OfKey): string {
  return `${bucket}\0${nameOf(key)}`;
}

function keyOfName(name: string): OfKey {
  const end = name.indexOf('\0');
  const key = new Uint8Array(name.length - end - 1);
  for (let at = 0; at < key.length; at++) key[at] = name.charCodeAt(end + 1 + at);
  return { bucket: name.slice(0, end), key };
}
