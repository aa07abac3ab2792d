/**
 * T-digests. The model keeps every observation. A digest answers exactly while it is too small to join any two of them, and beyond
 * that its ranks may be off by the weight of a few centroids.
 */
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, integerIn, type Matcher, numeral, Refusal, roughly } from '../reply.ts';
import type { Arguments } from '../syntax.ts';

export interface Digest {
  readonly compression: number;
  /** The lowest compression of the digests that its observations have been in. */
  readonly coarsest: number;
  /** In rising order. */
  readonly values: readonly number[];
}

declare module '../database.ts' {
  interface Contents {
    'TDIS-TYPE': Digest;
  }
}

const TYPE = 'TDIS-TYPE';
const DEFAULT_COMPRESSION = 100;
const OBSERVATIONS_MAX = 2000;
/** An answer lies between two centroids, which may overlap their neighbours. */
const BLURRED_CENTROIDS = 3;
const DUMPED_SHARES = ['0', '0.01', '0.125', '0.25', '0.5', '0.75', '0.875', '0.99', '1'];

export const T_DIGEST: Family = {
  name: 't-digest',
  type: TYPE,
  slots: {
    compression: ({ random }) => `${random.pick([10, 50, 1000, 1000])}`,
    observation: drawObservation,
    share: ({ random }) => `${random.between(0, 16) / 16}`,
    low: ({ random }) => `${random.between(0, 4) / 8}`,
    high: ({ random }) => `${random.between(5, 8) / 8}`,
    rank: ({ random, stored }) =>
      `${random.between(0, stored?.type === TYPE ? stored.content.values.length : 1)}`,
  },
  dump: ({ key }) => [
    ['TDIGEST.QUANTILE', key, ...DUMPED_SHARES],
    ['TDIGEST.TRIMMED_MEAN', key, '0', '1'],
    ['TDIGEST.INFO', key],
  ],
  isOvergrown: ({ type, content }) => type === TYPE && content.values.length > OBSERVATIONS_MAX,
  commands: [
    write('TDIGEST.CREATE key [COMPRESSION compression]', create, 'newest'),
    write('TDIGEST.ADD key observation...', add, 'newest'),
    write('TDIGEST.RESET key', reset, 'newest', 'rare'),
    write(
      'TDIGEST.MERGE destination (1 source|2 source source) [COMPRESSION compression] [OVERRIDE]',
      merge,
      'newest',
    ),
    read('TDIGEST.MIN key', (args, db) => numeral(existing(args, db).values.at(0) ?? Number.NaN), 'newest'),
    read('TDIGEST.MAX key', (args, db) => numeral(existing(args, db).values.at(-1) ?? Number.NaN), 'newest'),
    read('TDIGEST.QUANTILE key number:share...', forEachNumber(quantile), 'newest'),
    read('TDIGEST.CDF key number:observation...', forEachNumber(shareBelow), 'newest'),
    read('(TDIGEST.RANK|TDIGEST.REVRANK) key number:observation...', forEachNumber(rankOf), 'newest'),
    read('(TDIGEST.BYRANK|TDIGEST.BYREVRANK) key number:rank...', forEachNumber(byRank), 'newest'),
    read('TDIGEST.TRIMMED_MEAN key low high', trimmedMean, 'newest'),
    read('TDIGEST.INFO key', info, 'newest'),
  ],
};

function drawObservation({ random, stored }: Draws): string {
  const values = stored?.type === TYPE ? stored.content.values : [];
  return `${values.length > 0 && random.chance(200) ? random.pick(values) : random.between(-400, 4000) / 4}`;
}

function existing(args: Arguments, db: Database, key = args.one('key')): Digest {
  return db.existing(key, TYPE, 'key does not exist');
}

function put(
  db: Database,
  key: string,
  compression: number,
  parts: readonly Omit<Digest, 'compression'>[],
): Expected {
  const values = parts.flatMap((part) => part.values).sort((one, other) => one - other);
  const coarsest = Math.min(compression, ...parts.map((part) => part.coarsest));
  db.put(key, { type: TYPE, content: { compression, coarsest, values } });
  return 'OK';
}

function create(args: Arguments, db: Database): Expected {
  if (db.get(args.one('key'), TYPE)) throw new Refusal('key already exists');
  return put(db, args.one('key'), args.number('compression', DEFAULT_COMPRESSION), []);
}

function add(args: Arguments, db: Database): Expected {
  const digest = existing(args, db);
  const added = { ...digest, values: args.all('observation').map(Number) };
  return put(db, args.one('key'), digest.compression, [digest, added]);
}

function reset(args: Arguments, db: Database): Expected {
  return put(db, args.one('key'), existing(args, db).compression, []);
}

function merge(args: Arguments, db: Database): Expected {
  const before = db.get(args.one('destination'), TYPE);
  const sources = args.all('source').map((key) => existing(args, db, key));
  const kept = before && !args.has('OVERRIDE') ? [before] : [];
  const usual = kept[0]?.compression ?? Math.max(...sources.map(({ compression }) => compression));
  // The result is a new value, without the expiry.
  db.delete(args.one('destination'));
  return put(db, args.one('destination'), args.number('compression', usual), [...kept, ...sources]);
}

/** By how many ranks an answer may be off. The heaviest centroid is the one in the middle (Dunning and Ertl 2019, scale k2). */
function slackOf({ values: { length }, coarsest }: Digest): number {
  const heaviest = (Math.PI * length * Math.log(length)) / (2 * coarsest);
  return heaviest >= 2 ? Math.ceil(BLURRED_CENTROIDS * heaviest) : 0;
}

function forEachNumber(answer: (digest: Digest, number: number, isReversed: boolean) => Expected) {
  return (args: Arguments, db: Database): Expected => {
    const [digest, isReversed] = [existing(args, db), args.list[0].word.includes('REV')];
    return args.all('number').map((number) => answer(digest, Number(number), isReversed));
  };
}

function valueAt({ values }: Digest, rank: number): number {
  return values[Math.max(0, Math.min(values.length - 1, rank))] ?? Number.NaN;
}

function near(digest: Digest, rank: number): Matcher {
  const slack = slackOf(digest);
  return roughly(valueAt(digest, rank - slack), valueAt(digest, rank + slack));
}

function quantile(digest: Digest, share: number): Expected {
  return near(digest, Math.floor(share * digest.values.length));
}

function byRank(digest: Digest, rank: number, isReversed: boolean): Expected {
  const { length } = digest.values;
  if (length > 0 && rank >= length) return isReversed ? '-inf' : 'inf';
  const at = isReversed ? length - 1 - rank : rank;
  if (rank === 0) return numeral(valueAt(digest, at));
  // Redis goes through the share, which may round down.
  return near(digest, Math.floor((at / length) * length));
}

/** The least and the most observations that may count as lower. While the digest is exact, half of the equal ones do. */
function lowerCountsOf(digest: Digest, value: number): [number, number] {
  const [{ values }, slack] = [digest, slackOf(digest)];
  const [lower, notHigher] = [
    values.filter((one) => one < value).length,
    values.filter((one) => one <= value).length,
  ];
  if (slack === 0 || notHigher === 0 || lower === values.length)
    return [(lower + notHigher) / 2, (lower + notHigher) / 2];
  return [Math.max(0, lower - slack), Math.min(values.length, notHigher + slack)];
}

function shareBelow(digest: Digest, value: number): Expected {
  const [least, most] = lowerCountsOf(digest, value);
  return roughly(least / digest.values.length, most / digest.values.length);
}

/** Half a rank may be rounded either way. */
function rankOf(digest: Digest, value: number, isReversed: boolean): Expected {
  const { values } = digest;
  if (values.length === 0) return -2;
  if (isReversed ? value > values[values.length - 1] : value < values[0]) return -1;
  const [least, most] = lowerCountsOf(digest, value);
  const [from, to] = isReversed ? [values.length - most, values.length - least] : [least, most];
  return integerIn(Math.floor(from), Math.ceil(to));
}

function trimmedMean(args: Arguments, db: Database): Expected {
  const digest = existing(args, db);
  const { length } = digest.values;
  const [from, to] = [Math.floor(length * args.number('low')), Math.ceil(length * args.number('high'))];
  const meanAt = (shift: number): number =>
    Array.from({ length: to - from }, (_none, at) => valueAt(digest, from + at + shift)).reduce(
      (sum, one) => sum + one,
      0,
    ) /
    (to - from);
  // Centroids keep the sum of all observations.
  const slack = to - from === length ? 0 : slackOf(digest);
  return roughly(meanAt(-slack), meanAt(slack));
}

/** The server decides when it joins new observations with its centroids. */
function info(args: Arguments, db: Database): Expected {
  const { compression, values } = existing(args, db);
  const some = integerIn(0, values.length);
  return Object.entries<Expected>({
    Compression: compression,
    Capacity: 6 * compression + 10,
    'Merged nodes': some,
    'Unmerged nodes': some,
    'Merged weight': some,
    'Unmerged weight': some,
    Observations: values.length,
    'Total compressions': integerIn(0),
    'Memory usage': integerIn(1),
  }).flat();
}
