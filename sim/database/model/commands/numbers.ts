/** Counters: strings that hold a decimal number. */
import { type Family, write } from '../command.ts';
import type { Database } from '../database.ts';
import { Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { parseInteger, putString } from './scalars.ts';
import { GET, setTo } from './strings.ts';

const PLACES = 17;
const EDGES = [2n ** 31n, 2n ** 53n, 2n ** 63n - 2n, 2n ** 63n - 1n].flatMap((edge) => [edge, -edge - 1n]);
const DECIMALS = ['0.5', '-0.5', '0.1', '-.25', '+3.', '1.50e2', '-2E-3', '1e-17', '1e308', '-1e308'];
const NEAR_INTEGERS = ['', ' 1', '1 ', '01', '+1', '-0', '1.0', '9223372036854775808', 'nan'];

export const NUMBERS: Family = {
  name: 'number',
  type: 'string',
  slots: {
    integer: ({ random }) => `${random.chance(150) ? random.pick(EDGES) : random.between(-20, 20)}`,
    decimal: (draws) => (draws.random.chance(500) ? draws.random.pick(DECIMALS) : draws.word('integer')),
    start: (draws) => (draws.random.chance(150) ? draws.random.pick(NEAR_INTEGERS) : draws.word('integer')),
  },
  commands: [
    setTo('start'),
    GET,
    write('INCR key', (args, db) => add(args, db, 1n)),
    write('DECR key', (args, db) => add(args, db, -1n)),
    write('INCRBY key integer', (args, db) => add(args, db, BigInt(args.one('integer')))),
    write('DECRBY key integer', (args, db) => add(args, db, -BigInt(args.one('integer')))),
    write('INCRBYFLOAT key decimal', (args, db) => {
      const key = args.one('key');
      const sum = addDecimals(db.get(key, 'string') ?? '0', args.one('decimal'), 'not a valid float');
      putString(db, key, sum);
      return sum;
    }),
  ],
};

function add(args: Arguments, db: Database, amount: bigint): bigint {
  const before = parseInteger(db.get(args.one('key'), 'string') ?? '0');
  if (before === null) throw new Refusal('not an integer or out of range');
  const sum = before + amount;
  if (BigInt.asIntN(64, sum) !== sum) throw new Refusal('would overflow');
  putString(db, args.one('key'), `${sum}`);
  return sum;
}

/** @param ifNoNumber The phrase of the error for a stored value that is none. */
export function addDecimals(stored: string, amount: string, ifNoNumber: string): string {
  if (!/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d{1,3})?$/i.test(stored) || !Number.isFinite(Number(stored)))
    throw new Refusal(ifNoNumber);
  const sum = formatUnits(parseUnits(stored) + parseUnits(amount));
  if (!Number.isFinite(Number(sum))) throw new Refusal('would produce NaN or Infinity');
  return sum;
}

/** In units of the last place. No drawn amount has more places, so rounding the stored number rounds the sum. */
function parseUnits(text: string): bigint {
  const [mantissa, exponent = '0'] = text.split(/e/i);
  const [whole, fraction = ''] = mantissa.replace(/^[+-]/, '').split('.');
  const kept = Math.max(0, whole.length + Number(exponent) + PLACES + 1);
  const units = (BigInt((whole + fraction).padEnd(kept, '0').slice(0, kept)) + 5n) / 10n;
  return text.startsWith('-') ? -units : units;
}

function formatUnits(units: bigint): string {
  if (units < 0n) return `-${formatUnits(-units)}`;
  const one = 10n ** BigInt(PLACES);
  const fraction = `${one + (units % one)}`.slice(1).replace(/0+$/, '');
  return fraction === '' ? `${units / one}` : `${units / one}.${fraction}`;
}
