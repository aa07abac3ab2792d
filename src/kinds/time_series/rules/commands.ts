/** TS.CREATERULE and TS.DELETERULE. Each runs in the source's shard, which consults the target and has it changed by a follow-up. */

import { equalBytes } from '../../../codec/bytes.ts';
import { notify } from '../../../kv/changes/key_events.ts';
import { storeKey } from '../../../kv/records/key_space.ts';
import { type LiveKeys, Refused, WrongType } from '../../../kv/records/live_keys.ts';
import { OK } from '../../../kv/requests/answers.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { follow, reaching } from '../../../kv/transactions/reach.ts';
import type { Work } from '../../../kv/work.ts';
import { checkKeys, isInvalid, isWord, wrongCount } from '../../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../../protocol/command.ts';
import { define, writesKey } from '../../../protocol/definition.ts';
import { parseRange } from '../series/range.ts';
import { Series } from '../series/series.ts';
import { AGGREGATORS, type Aggregator, Summary } from '../series/summary.ts';
import { parseTime, refusal, type Words } from '../series/words.ts';
import {
  endsOf,
  hasRuleInto,
  isKey,
  liveLinks,
  type NamesEnds,
  namingEnds,
  saveLinks,
  seriesAt,
} from './links.ts';

declare module '../../../kv/requests/request.ts' {
  interface PointWrites {
    'series-create-rule': Ends & {
      readonly aggregator: Aggregator;
      readonly bucketMs: number;
      readonly alignMs: number;
    };
    'series-delete-rule': Ends;
    /** The target's side of these two. */
    'series-set-source': OfKey & { readonly source: Uint8Array | null };
  }
}

interface Ends extends NamesEnds {
  readonly target: Uint8Array;
}

type RuleWrite = RequestOf<'series-create-rule' | 'series-delete-rule'>;

/** Each sample of a source updates all its rules. */
export const RULES_MAX = 1024;
const COMMAND = { ...writesKey('timeseries', 'timeseries'), keys: 'two' } as const;
const ENDS = { ...field.ofKey, target: field.bytes, isDivided: field.flag };
const TRAITS = {
  is: 'point-write',
  mayReach: () => true,
  ...namingEnds<RuleWrite>(({ target }) => [target]),
} as const;

export const RULE_COMMANDS = [
  define('series-create-rule', {
    commands: {
      'TS.CREATERULE': {
        ...COMMAND,
        help: [
          'source target AGGREGATION aggregator ms [align]',
          'Sums up new samples by buckets, into another series',
        ],
        args: [5, 6],
        parse: parseRule,
      },
    },
    ...TRAITS,
    fields: {
      ...ENDS,
      aggregator: field.oneOf(...AGGREGATORS),
      bucketMs: field.number,
      alignMs: field.number,
    },
    run: reaching(createRule),
  }),
  define('series-delete-rule', {
    commands: {
      'TS.DELETERULE': {
        ...COMMAND,
        help: ['source target', 'Ends a compaction rule, and keeps both series'],
        args: [2, 2],
        parse: ([key, target], context) =>
          checkKeys([key, target], context) ??
          ask({ type: 'series-delete-rule', bucket: context.bucket, key, target, isDivided: false }),
      },
    },
    ...TRAITS,
    fields: ENDS,
    run: reaching(deleteRule),
  }),
  define('series-set-source', {
    is: 'point-write',
    fields: { ...field.ofKey, source: field.bytesOrNull },
    *run(keys, { source, ...target }): Work<Result> {
      const series = seriesAt(keys, target);
      if (series === null) return OK;
      series.source = source;
      // The source has checked that they are all dead.
      if (source !== null) series.rules = [];
      yield* saveLinks(keys, target, series);
      announce(keys, target, source === null ? 'ts.deleterule:dest' : 'ts.createrule:dest');
      return OK;
    },
  }),
];

function parseRule(args: Words, context: CommandContext, verb: string): ClientCommand {
  const [key, target, ...options] = args;
  if (!isWord(options[0], 'AGGREGATION')) return wrongCount(verb);
  const range = parseRange([ZERO, ZERO, ...options.slice(0, 3)], 1, verb);
  if (isInvalid(range)) return range;
  const alignMs = options.length > 3 ? parseTime(options[3]) : 0;
  if (alignMs === null) return refusal("Couldn't parse alignTimestamp");
  const { aggregators, bucketMs } = range;
  if (aggregators.length !== 1) return refusal('CREATERULE requires exactly one aggregation type');
  if (equalBytes(key, target)) return refusal('the source key and destination key should be different');
  const ends = { bucket: context.bucket, key, target, isDivided: false };
  return (
    checkKeys([key, target], context) ??
    ask({ type: 'series-create-rule', ...ends, aggregator: aggregators[0], bucketMs, alignMs })
  );
}

const ZERO = Uint8Array.of('0'.charCodeAt(0));

function* createRule(keys: LiveKeys, write: RequestOf<'series-create-rule'>): Work<Result> {
  const { bucket, key, target, aggregator, bucketMs, alignMs } = write;
  const series = Series.existing(keys, write);
  const { source, rules } = liveLinks(keys, write, series);
  if (source !== null) throw new Refused('TSDB: the source key already has a source rule');
  checkTarget(keys, { bucket, key: target });
  if (rules.length >= RULES_MAX)
    throw new Refused(`TSDB: a series has at most ${RULES_MAX} compaction rules`);
  series.source = null;
  series.rules = [...rules, { target, aggregator, bucketMs, alignMs, openMs: null, open: new Summary() }];
  yield* saveLinks(keys, write, series);
  announce(keys, write, 'ts.createrule:src');
  follow(keys, { type: 'series-set-source', bucket, key: target, source: key });
  return OK;
}

/** @throws Refused, WrongType */
function checkTarget(keys: LiveKeys, { bucket, key }: OfKey): void {
  const [{ holds, source, rules }] = endsOf(keys, bucket, [key]);
  if (holds === 'other') throw new WrongType();
  if (holds === 'nothing') throw new Refused('TSDB: the key does not exist');
  const targets = rules.map(({ target }) => target);
  if (endsOf(keys, bucket, targets).some((end) => isKey(end.source, key)))
    throw new Refused('TSDB: the destination key already has a dst rule');
  if (source !== null && hasRuleInto(endsOf(keys, bucket, [source])[0], key))
    throw new Refused('TSDB: the destination key already has a src rule');
}

function* deleteRule(keys: LiveKeys, write: RequestOf<'series-delete-rule'>): Work<Result> {
  const { bucket, key, target } = write;
  const series = Series.existing(keys, write);
  const rules = series.rules.filter((rule) => !equalBytes(rule.target, target));
  if (rules.length === series.rules.length || !isKey(endsOf(keys, bucket, [target])[0].source, key))
    throw new Refused('TSDB: compaction rule does not exist');
  series.rules = rules;
  yield* saveLinks(keys, write, series);
  announce(keys, write, 'ts.deleterule:src');
  follow(keys, { type: 'series-set-source', bucket, key: target, source: null });
  return OK;
}

function announce(keys: LiveKeys, { bucket, key }: OfKey, event: string): void {
  notify(keys, ['d', event], storeKey(bucket, key));
}
