/** Valid ranges of the store's options. A bad value causes an error that names the option. */
import { EnvelopeError } from '../base/errors.ts';
import { HEAD_BYTES } from './value_reference.ts';

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const ANY = Number.POSITIVE_INFINITY;

/** Both bounds are inclusive. Values must be integers, or Infinity where there is no upper bound. */
export const LIMITS: Readonly<Record<string, readonly [number, number]>> = {
  memtableBytes: [0, 1024 * MIB],
  residentBytes: [0, 1024 * MIB],
  blockBytes: [1, 64 * MIB],
  largeValueBytes: [HEAD_BYTES + 1, ANY],
  restartInterval: [1, ANY],
  filterBitsPerKey: [0, 1000],
  immutableMemtablesMax: [1, ANY],
  mergeAtTables: [1, ANY],
  tableBytes: [1, 1024 * MIB],
  levelBytes: [1, ANY],
  levelGrowth: [1, ANY],
  slowAtRuns: [0, ANY],
  stopAtRuns: [0, ANY],
  slowAtDebtBytes: [0, ANY],
  stopAtDebtBytes: [0, ANY],
  stepBytes: [1, ANY],
  outOfSpaceRetryMs: [0, ANY],
  blockCacheBytes: [0, ANY],
  scrubBytesPerSecond: [0, ANY],
  reclaimAfterMs: [0, DAY_MS],
  deadRunKeys: [1, ANY],
};

const CHOICES: Readonly<Record<string, readonly string[]>> = {
  compaction: ['levelled', 'size-tiered'],
  damagedTables: ['refuse', 'quarantine'],
};

/** @throws EnvelopeError `INVALID` if a number is out of range or a choice is unknown. */
export function checkOptions(options: Readonly<Record<string, unknown>>): void {
  for (const [name, [least, most]] of Object.entries(LIMITS)) {
    const value = options[name];
    if (isWithin(value, least, most)) continue;
    const end = most === ANY ? 'or more' : `to ${most}`;
    throw new EnvelopeError('INVALID', `${name} is a whole number, ${least} ${end}, not ${String(value)}`);
  }
  for (const [name, choices] of Object.entries(CHOICES)) {
    const value = options[name];
    if (typeof value === 'string' && choices.includes(value)) continue;
    throw new EnvelopeError('INVALID', `${name} is one of ${choices.join(', ')}, not ${String(value)}`);
  }
}

function isWithin(value: unknown, least: number, most: number): boolean {
  if (typeof value !== 'number' || !(value >= least && value <= most)) return false;
  return Number.isSafeInteger(value) || value === ANY;
}
