/** HyperLogLog. The model has Redis' hash, registers and estimate, so its answers are exact, but not Redis' bytes. */
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import type { Arguments } from '../syntax.ts';
import { TRANSFERS } from './keys.ts';
import { murmur64, withMurmur64 } from './murmur.ts';

/** The rank of each register that is not zero. */
export type Registers = ReadonlyMap<number, number>;

declare module '../database.ts' {
  interface Contents {
    sketch: Registers;
  }
}

export const REGISTERS = 2 ** 14;
const RANK_BITS = 50;
const SEED = 0xadc83b19n;

export const SKETCHES: Family = {
  name: 'sketch',
  type: 'sketch',
  isIsolated: true,
  slots: {
    element: (draws) => draws.word(draws.random.pick(['member', 'value', 'aimed'])),
    aimed: drawAimed,
  },
  dump: ({ key }) => [
    ['PFCOUNT', key],
    ['MGET', key],
  ],
  commands: [
    write('PFADD key element...', add),
    write('PFADD key', add),
    read('PFCOUNT key...', (args, db) => estimate(unionOf(db, args.all('key')))),
    write('PFMERGE key...', (args, db) => {
      raise(db, args.one('key'), unionOf(db, args.all('key')));
      return 'OK';
    }),
    ...TRANSFERS,
  ],
};

/** An element for a register at an edge of the sparse encoding's runs. A rank above 32 makes the sketch dense. */
function drawAimed({ random }: Draws): string {
  const index = random.pick([0, 60, REGISTERS - 8]) + random.below(8);
  const rank = random.chance(30) ? random.pick([32, 33, RANK_BITS]) : random.pick([1, 1, 1, 2, 3]);
  return withMurmur64(BigInt(index) + (BigInt(REGISTERS) << BigInt(rank - 1)), SEED);
}

function add(args: Arguments, db: Database): number {
  return Number(raise(db, args.one('key'), highest(args.all('element').map(registerOf))));
}

/** Returns whether it has created or changed the key. */
function raise(db: Database, key: string, ranks: Registers): boolean {
  const before = db.get(key, 'sketch');
  if (before && [...ranks].every(([index, rank]) => rank <= (before.get(index) ?? 0))) return false;
  db.put(key, { type: 'sketch', content: highest([...(before ?? []), ...ranks]) });
  return true;
}

function unionOf(db: Database, keys: readonly string[]): Registers {
  return highest([...new Set(keys)].flatMap((key) => [...(db.get(key, 'sketch') ?? [])]));
}

function highest(ranks: readonly (readonly [index: number, rank: number])[]): Registers {
  return new Map(ranks.toSorted(([, one], [, other]) => one - other));
}

function registerOf(element: string): [index: number, rank: number] {
  const hash = murmur64(element, SEED);
  const rest = ((hash / BigInt(REGISTERS)) | (1n << BigInt(RANK_BITS))).toString(2);
  return [Number(hash % BigInt(REGISTERS)), rest.length - rest.lastIndexOf('1')];
}

/** Ertl 2017, "New cardinality estimation algorithms for HyperLogLog sketches", without the term for full registers. */
export function estimate(registers: Registers): number {
  if (registers.size === 0) return 0;
  const empty = 1 - registers.size / REGISTERS;
  let sum = REGISTERS * empty;
  for (let step = 1; step < 32; step++) sum += REGISTERS * empty ** (2 ** step) * 2 ** (step - 1);
  for (const rank of registers.values()) sum += 2 ** -rank;
  return Math.round(REGISTERS ** 2 / (2 * Math.LN2) / sum);
}
