/** The commands that read a t-digest. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext, type Help } from '../../protocol/command.ts';
import { ANY, type Documented, define, fast, oneKey, readsKey } from '../../protocol/definition.ts';
import { countResult, doubleResult, listResult } from '../collection/answer_list.ts';
import { parseDouble, parseIndex } from '../collection/member_arguments.ts';
import { namedResult } from '../count_min/named_result.ts';
import type { Distribution } from './distribution.ts';
import { capacityOf, NODE_BYTES, type Summary, weightOf } from './nodes.ts';
import { NODES_PER_COST } from './sort_nodes.ts';
import { distributionOf, existingDigest, summaryIn } from './stored_digest.ts';

const ESTIMATES = {
  quantile: (digest, fraction) => doubleResult(digest.quantile(fraction)),
  cdf: (digest, value) => doubleResult(digest.fractionBelow(value)),
  rank: (digest, value) => countResult(rankOf(digest, value)),
  revrank: (digest, value) => countResult(reverseRankOf(digest, value)),
  byrank: (digest, rank) => doubleResult(rank === 0 && digest.total > 0 ? digest.min : valueAt(digest, rank)),
  byrevrank: (digest, rank) =>
    doubleResult(rank === 0 && digest.total > 0 ? digest.max : valueAt(digest, digest.total - 1 - rank)),
} satisfies Record<string, (digest: Distribution, argument: number) => Result>;
type Estimate = keyof typeof ESTIMATES;

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'digest-estimate': OfKey & { readonly estimate: Estimate; readonly numbers: readonly number[] };
    'digest-trimmed-mean': OfKey & { readonly low: number; readonly high: number };
    'digest-summary': OfKey & { readonly part: 'min' | 'max' | 'info' };
  }
}

export const READS = readsKey('sketches', 'tdigest');
export const POINT_READ = { is: 'point-read' } as const;
/** What Redis counts for a digest besides its nodes. */
const SUMMARY_BYTES = 80;
const STEP_ESTIMATES = 256;

export const DIGEST_READS = [
  define('digest-estimate', {
    commands: {
      'TDIGEST.QUANTILE': estimating('quantile', parseFraction, [
        'key fraction ...',
        'Estimates the value that each fraction of the observations lies below',
      ]),
      'TDIGEST.CDF': estimating(
        'cdf',
        (word) => parseDouble(word) ?? invalid('T-Digest: error parsing cdf'),
        ['key value ...', 'Estimates the fraction of the observations below each value'],
      ),
      'TDIGEST.RANK': estimating('rank', parseValue, [
        'key value ...',
        'Estimates the number of observations below each value',
      ]),
      'TDIGEST.REVRANK': estimating('revrank', parseValue, [
        'key value ...',
        'Estimates the number of observations above each value',
      ]),
      'TDIGEST.BYRANK': estimating('byrank', parseRank, [
        'key rank ...',
        'Estimates the observation of each rank, from the smallest',
      ]),
      'TDIGEST.BYREVRANK': estimating('byrevrank', parseRank, [
        'key rank ...',
        'Estimates the observation of each rank, from the largest',
      ]),
    },
    ...POINT_READ,
    label: 'tdigest',
    fields: {
      ...field.ofKey,
      estimate: field.oneOf(...(Object.keys(ESTIMATES) as Estimate[])),
      numbers: field.list(field.double),
    },
    run: estimateEach,
  }),
  define('digest-trimmed-mean', {
    commands: {
      'TDIGEST.TRIMMED_MEAN': {
        ...READS,
        help: ['key low high', 'Estimates the mean of the observations between two quantiles'],
        args: [3, 3],
        parse: parseTrimmedMean,
      },
    },
    ...POINT_READ,
    label: 'tdigest.trimmed_mean',
    fields: { ...field.ofKey, low: field.double, high: field.double },
    *run(keys, read) {
      const digest = yield* distributionOf(keys, existingDigest(keys, read));
      yield digest.count / NODES_PER_COST;
      return doubleResult(digest.trimmedMean(read.low, read.high));
    },
  }),
  define('digest-summary', {
    commands: {
      'TDIGEST.MIN': summarizing('min', 'The smallest observation of a t-digest'),
      'TDIGEST.MAX': summarizing('max', 'The largest observation of a t-digest'),
      'TDIGEST.INFO': summarizing(
        'info',
        'The compression of a t-digest, and its numbers of nodes and observations',
      ),
    },
    ...POINT_READ,
    label: 'tdigest',
    fields: { ...field.ofKey, part: field.oneOf('min', 'max', 'info') },
    run(keys, read) {
      const summary = summaryIn(existingDigest(keys, read).extra);
      if (read.part === 'info') return infoOf(summary);
      return doubleResult(weightOf(summary) === 0 ? Number.NaN : summary[read.part]);
    },
  }),
];

function estimating(
  estimate: Estimate,
  parseOne: (word: Uint8Array) => number | Invalid,
  help: Help,
): Documented {
  return {
    ...fast(READS),
    help,
    args: [2, ANY],
    parse(args, context) {
      const numbers: number[] = [];
      for (let at = 1; at < args.length; at++) {
        const number = parseOne(args[at]);
        if (typeof number !== 'number') return number;
        numbers.push(number);
      }
      const key = args[0];
      return (
        checkKeys([key], context) ??
        ask({ type: 'digest-estimate', bucket: context.bucket, key, estimate, numbers })
      );
    },
  };
}

function summarizing(part: RequestOf<'digest-summary'>['part'], summary: string): Documented {
  return {
    ...fast(READS),
    help: ['key', summary],
    args: [1, 1],
    parse: oneKey((key, bucket) => ({ type: 'digest-summary', bucket, key, part })),
  };
}

function parseFraction(word: Uint8Array): number | Invalid {
  const fraction = parseDouble(word);
  if (fraction === null) return invalid('T-Digest: error parsing quantile');
  return fraction < 0 || fraction > 1 ? invalid('T-Digest: quantile should be in [0,1]') : fraction;
}

function parseValue(word: Uint8Array): number | Invalid {
  return parseDouble(word) ?? invalid('T-Digest: error parsing value');
}

function parseRank(word: Uint8Array): number | Invalid {
  const rank = parseIndex(word);
  if (rank === null) return invalid('T-Digest: error parsing rank');
  return rank < 0 ? invalid('T-Digest: rank needs to be non negative') : rank;
}

function parseTrimmedMean([key, ...cuts]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [low, high] = cuts.map(parseDouble);
  if (low === null) return invalid('T-Digest: error parsing low_cut_percentile');
  if (high === null) return invalid('T-Digest: error parsing high_cut_percentile');
  if (low < 0 || low > 1 || high < 0 || high > 1)
    return invalid('T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]');
  if (low >= high) return invalid('T-Digest: low_cut_percentile should be lower than high_cut_percentile');
  return (
    checkKeys([key], context) ?? ask({ type: 'digest-trimmed-mean', bucket: context.bucket, key, low, high })
  );
}

function* estimateEach(keys: LiveKeys, read: RequestOf<'digest-estimate'>): Work<Result> {
  const digest = yield* distributionOf(keys, existingDigest(keys, read));
  const estimate = ESTIMATES[read.estimate];
  const items: Result[] = [];
  for (const number of read.numbers)
    if (items.push(estimate(digest, number)) % STEP_ESTIMATES === 0) yield STEP_ESTIMATES / 2;
  return listResult(items);
}

/** -2 for an empty digest, and -1 below all observations. A half is rounded down. */
function rankOf(digest: Distribution, value: number): number {
  if (digest.total === 0) return -2;
  if (value < digest.min) return -1;
  const rank = digest.fractionBelow(value) * digest.total;
  return Math.floor(rank) + (rank % 1 > 0.5 ? 1 : 0);
}

function reverseRankOf(digest: Distribution, value: number): number {
  if (digest.total === 0) return -2;
  return value > digest.max ? -1 : digest.total - Math.round(digest.fractionBelow(value) * digest.total);
}

/** A rank beyond the observations has an infinite value. */
function valueAt(digest: Distribution, rank: number): number {
  if (digest.total === 0) return Number.NaN;
  if (rank < 0 || rank >= digest.total) return rank < 0 ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  return digest.quantile(rank / digest.total);
}

function infoOf(summary: Summary): Result {
  const capacity = capacityOf(summary.compression);
  return namedResult({
    Compression: summary.compression,
    Capacity: capacity,
    'Merged nodes': summary.centroids,
    'Unmerged nodes': summary.buffered,
    'Merged weight': summary.centroidWeight,
    'Unmerged weight': summary.bufferedWeight,
    Observations: weightOf(summary),
    'Total compressions': summary.compressions,
    'Memory usage': SUMMARY_BYTES + NODE_BYTES * capacity,
  });
}
