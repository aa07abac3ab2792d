/** TS.CREATE, TS.ALTER, TS.ADD, TS.MADD, TS.INCRBY, TS.DECRBY and TS.DEL. */

import { addTo } from '../../base/add_to.ts';
import { type ByteText, byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { slotOf } from '../../codec/slots.ts';
import { LEAVES_SHARD } from '../../kv/operations/footprint.ts';
import { type LiveKeys, Refused, wrongTypeResult } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import { type Division, itemsOf, pick } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import { followNow, reaching, reachingOnDraft } from '../../kv/transactions/reach.ts';
import { DONE, type Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, isInvalid, isWord, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, writesKey } from '../../protocol/definition.ts';
import { countResult, listResult } from '../collection/answer_list.ts';
import { parseDouble } from '../collection/member_arguments.ts';
import { reindexSeries } from './labels/label_index.ts';
import {
  beforeLabels,
  isRefusal,
  labelsIn,
  OPTIONS,
  type Options,
  POLICY,
  parseOptions,
  parsePolicy,
  withOptions,
} from './options.ts';
import { Compactor, checkDeletion, TargetWrites } from './rules/compaction.ts';
import { linkedKeys, seriesAt } from './rules/links.ts';
import { parseSpan, type Span } from './series/range.ts';
import { TIME_MAX } from './series/samples.ts';
import { entryTime, SERIES_LAYOUT, Series, type TimedWrite } from './series/series.ts';
import { DEFAULT_SETTINGS, type Policy } from './series/settings.ts';
import { indexOfWord, parseTime, parseValue, refusal, type Words } from './series/words.ts';
import { knowsPresentIn, TIMED, timedRevision } from './timed_write.ts';

/** `options` are for a missing key. A time of null is that of the log entry. */
type Addition = OfKey &
  TimedWrite & {
    readonly ms: number | null;
    readonly value: number;
    readonly options: Options | null;
  };

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'series-create': OfKey & { readonly options: Options };
    'series-alter': OfKey & TimedWrite & { readonly options: Options };
    'series-add': Addition & { readonly policy: Policy | null };
    'series-increment': Addition & { readonly isDecrement: boolean };
    'series-add-many': TimedWrite & {
      readonly bucket: string;
      readonly keys: readonly Uint8Array[];
      /** A text is the error to answer for that sample. */
      readonly times: readonly (number | null | string)[];
      readonly values: readonly number[];
      /** Other shards have further samples of the command. */
      readonly isDivided: boolean;
    };
    'series-delete': OfKey & TimedWrite & Span;
  }
}

type AddMany = RequestOf<'series-add-many'>;
type Places = ReadonlyMap<ByteText, readonly number[]>;
type OtherEnd = 'here' | 'other-part';

/** What a TS.MADD has done so far. A sample that waits has no result. */
interface Added {
  readonly results: Result[];
  readonly targets: TargetWrites;
}

export const WRITES = writesKey('timeseries', 'timeseries');
export const WRITE = { is: 'point-write' } as const;
export const TIMED_WRITE = { ...WRITE, peerRevision: timedRevision } as const;
const SETTINGS_HELP = '[RETENTION ms] [DUPLICATE_POLICY policy] [IGNORE ms change] [LABELS name value...]';
const ADDITION = {
  ...field.ofKey,
  ms: field.numberOrNull,
  value: field.double,
  options: field.nullable(OPTIONS),
};
const TIME_OR_ERROR: field.Codec<number | null | string> = {
  encode: field.numberOrNull.encode as (time: unknown) => unknown,
  decode: (raw) => (typeof raw === 'string' ? raw : field.numberOrNull.decode(raw)),
};
const INCREMENT = { ...WRITES, args: [2, ANY], parse: parseIncrement } as const;

/** TS.MADD yields after so much work of sorting its samples by key. */
const GROUPING_COST = 200;

const BAD_VALUE = refusal('invalid value');
const NOT_A_SERIES = errorResult('invalid', 'TSDB: the key is not a TSDB key');
const TOO_OLD = errorResult('invalid', 'TSDB: Timestamp is older than retention');
const BLOCKED = errorResult(
  'invalid',
  'TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM',
);

export const SERIES_WRITES = [
  define('series-create', {
    commands: {
      'TS.CREATE': {
        ...fast(WRITES),
        help: [`key ${SETTINGS_HELP}`, 'Creates a time series'],
        args: [1, ANY],
        parse: parserOfOptions('series-create'),
      },
    },
    ...WRITE,
    label: 'ts.create',
    fields: { ...field.ofKey, options: OPTIONS },
    *run(keys, write) {
      if (keys.find(write.bucket, write.key) !== null) throw new Refused('TSDB: key already exists');
      yield* create(keys, write).save();
      return OK;
    },
  }),
  define('series-alter', {
    commands: {
      'TS.ALTER': {
        ...WRITES,
        help: [`key ${SETTINGS_HELP}`, 'Changes the settings or the labels of a time series'],
        args: [1, ANY],
        parse: parserOfOptions('series-alter'),
      },
    },
    ...TIMED_WRITE,
    label: 'ts.alter',
    fields: { ...field.ofKey, options: OPTIONS, ...TIMED },
    run: alter,
  }),
  define('series-add', {
    commands: {
      'TS.ADD': {
        ...WRITES,
        help: [
          `key time|* value [ON_DUPLICATE policy] ${SETTINGS_HELP}`,
          'Adds a sample, and answers its time',
        ],
        args: [3, ANY],
        parse: parseAdd,
      },
    },
    ...TIMED_WRITE,
    label: 'ts.add',
    fields: { ...ADDITION, policy: field.nullable(POLICY), ...TIMED },
    mayReach: () => true,
    run: reaching(add),
  }),
  define('series-increment', {
    commands: {
      'TS.INCRBY': {
        ...INCREMENT,
        help: [
          `key amount [TIMESTAMP time] ${SETTINGS_HELP}`,
          'Adds a sample that is so much above the last one',
        ],
      },
      'TS.DECRBY': {
        ...INCREMENT,
        help: [
          `key amount [TIMESTAMP time] ${SETTINGS_HELP}`,
          'Adds a sample that is so much below the last one',
        ],
      },
    },
    ...TIMED_WRITE,
    label: 'ts.incrby',
    fields: { ...ADDITION, isDecrement: field.flag, ...TIMED },
    mayReach: () => true,
    run: reaching(increment),
  }),
  define('series-add-many', {
    commands: {
      'TS.MADD': {
        ...WRITES,
        keys: 'triples',
        help: [
          'key time|* value...',
          'Adds samples to existing series, and answers a time or an error for each',
        ],
        args: [3, ANY],
        parse: parseAddMany,
      },
    },
    ...TIMED_WRITE,
    label: 'ts.madd',
    fields: {
      ...field.ofKeys,
      times: field.list(TIME_OR_ERROR),
      values: field.list(field.double),
      isDivided: field.flag,
      ...TIMED,
    },
    divide: (write, group) => divideAddMany({ ...write, isDivided: true }, group(write.keys)),
    divideInOrder: (write) => divideAddMany(write, [...runsOf(write.keys)]),
    mayReach: () => true,
    run: reaching(addMany),
  }),
  define('series-delete', {
    commands: {
      'TS.DEL': {
        ...WRITES,
        help: ['key from to', 'Deletes the samples between two times, and answers their number'],
        args: [3, 3],
        parse([key, ...times], context) {
          const span = parseSpan(times);
          if (isInvalid(span)) return span;
          return (
            checkKeys([key], context) ??
            ask({
              type: 'series-delete',
              bucket: context.bucket,
              key,
              ...span,
              knowsPresent: knowsPresentIn(context),
            })
          );
        },
      },
    },
    ...TIMED_WRITE,
    label: 'ts.del',
    freesSpace: true,
    fields: { ...field.ofKey, fromMs: field.number, toMs: field.number, ...TIMED },
    mayReach: () => true,
    run: reachingOnDraft(deleteSpan),
  }),
];

function parserOfOptions(type: 'series-create' | 'series-alter') {
  return ([key, ...words]: Words, context: CommandContext, verb: string): ClientCommand => {
    const options = parseOptions(words, verb);
    if (isInvalid(options)) return options;
    const fields = { bucket: context.bucket, key, options };
    return (
      checkKeys([key], context) ??
      ask(
        type === 'series-create'
          ? { type, ...fields }
          : { type, ...fields, knowsPresent: knowsPresentIn(context) },
      )
    );
  };
}

/** Null for `*`. */
function parseSampleTime(word: Uint8Array): number | null | Invalid {
  const ms = parseTime(word);
  if (ms !== null || isWord(word, '*')) return ms;
  const text = word.length <= 20 ? byteTextOf(word) : '';
  if (/^-\d+$/.test(text)) return refusal('invalid timestamp, must be a nonnegative integer');
  return refusal(
    /^\d+$/.test(text)
      ? `invalid timestamp, the limit is ${TIME_MAX} (max sample time)`
      : 'invalid timestamp',
  );
}

function parseAdd(args: Words, context: CommandContext, verb: string): ClientCommand {
  const key = args[0];
  const value = parseValue(args[2]);
  if (value === null) return BAD_VALUE;
  const ms = parseSampleTime(args[1]);
  if (isRefusal(ms)) return ms;
  const words = args.slice(3);
  const options = words.length === 0 ? null : parseOptions(words, verb);
  if (isRefusal(options)) return options;
  const policy = options && parsePolicy(beforeLabels(words), 'ON_DUPLICATE');
  if (isRefusal(policy)) return policy;
  return (
    checkKeys([key], context) ??
    ask({
      type: 'series-add',
      bucket: context.bucket,
      key,
      ms,
      value,
      options,
      policy,
      knowsPresent: knowsPresentIn(context),
    })
  );
}

function parseIncrement(
  [key, amount, ...words]: Words,
  context: CommandContext,
  verb: string,
): ClientCommand {
  const value = parseDouble(amount);
  if (value === null) return refusal('invalid increase/decrease value');
  const at = indexOfWord(beforeLabels(words), 'TIMESTAMP');
  if (at >= 0 && at + 1 === words.length) return wrongCount(verb);
  const ms = at < 0 ? null : parseSampleTime(words[at + 1]);
  if (isRefusal(ms)) return ms;
  const options = words.length === (at < 0 ? 0 : 2) ? null : parseOptions(words, verb);
  if (isRefusal(options)) return options;
  const isDecrement = verb === 'TS.DECRBY';
  return (
    checkKeys([key], context) ??
    ask({
      type: 'series-increment',
      bucket: context.bucket,
      key,
      ms,
      value,
      options,
      isDecrement,
      knowsPresent: knowsPresentIn(context),
    })
  );
}

function parseAddMany(args: Words, context: CommandContext, verb: string): ClientCommand {
  if (args.length % 3 !== 0) return wrongCount(verb);
  const keys: Uint8Array[] = [];
  const times: (number | null | string)[] = [];
  const values: number[] = [];
  for (let at = 0; at < args.length; at += 3) {
    const value = parseValue(args[at + 2]);
    const ms = value === null ? BAD_VALUE : parseSampleTime(args[at + 1]);
    keys.push(args[at]);
    times.push(isRefusal(ms) ? ms.message : ms);
    values.push(value ?? 0);
  }
  return (
    checkKeys(keys, context) ??
    ask({
      type: 'series-add-many',
      bucket: context.bucket,
      keys,
      times,
      values,
      isDivided: false,
      knowsPresent: knowsPresentIn(context),
    })
  );
}

function divideAddMany(write: AddMany, groups: readonly (readonly number[])[]): Division {
  return {
    parts: groups.map((at) => ({
      ...write,
      keys: pick(write.keys, at),
      times: pick(write.times, at),
      values: pick(write.values, at),
    })),
    join(results) {
      const items = new Array<Result>(write.keys.length);
      for (const [part, positions] of groups.entries())
        for (const [at, item] of itemsOf(results[part]).entries()) items[positions[at]] = item;
      return listResult(items);
    },
  };
}

function create(keys: LiveKeys, write: OfKey & { readonly options: Options | null }): Series {
  const { options } = write;
  const series = Series.create(
    keys,
    write,
    options === null ? DEFAULT_SETTINGS : withOptions(DEFAULT_SETTINGS, options),
  );
  if (options?.labels) series.labels = labelsIn(options.labels);
  return series;
}

/** As in Redis, the encoding stays. */
function* alter(keys: LiveKeys, write: RequestOf<'series-alter'>): Work<Result> {
  const { options } = write;
  const series = Series.existing(keys, write);
  yield* series.prepare(write);
  yield* series.alter(withOptions(series.settings, { ...options, isCompressed: null }));
  if (options.labels !== null) {
    series.labels = labelsIn(options.labels);
    yield* reindexSeries(keys.cells, write, series);
  }
  yield* series.save();
  return OK;
}

/** Null if the key is missing. Redis has its own error here for another type. @throws Refused */
function findForAdding(keys: LiveKeys, key: OfKey): Series | null {
  const found = keys.find(key.bucket, key.key);
  if (found !== null && found.tag !== SERIES_LAYOUT.tag) throw new Refused(NOT_A_SERIES);
  return found && Series.of(keys, key, found);
}

/** Adds samples to one series, and saves it if one was taken. */
class Adder {
  /** Null if the series has no rules. */
  readonly compactor: Compactor | null;
  readonly #series: Series;
  #isChanged = false;

  /** @param series Prepared for the write. */
  constructor(write: OfKey & TimedWrite, series: Series) {
    this.compactor = series.hasRules ? new Compactor(write, series) : null;
    this.#series = series;
  }

  /** Returns the answer for the sample. */
  *add(ms: number, value: number, policy?: Policy): Work<Result> {
    const series = this.#series;
    const { compactor } = this;
    const lastMs = compactor === null ? -1 : (series.last?.ms ?? -1);
    if (compactor !== null && ms > lastMs) yield* compactor.beforeAppend();
    const outcome = series.add(ms, value, policy);
    if (outcome === 'too-old') return TOO_OLD;
    if (outcome === 'blocked') return BLOCKED;
    if (outcome === 'ignored') return countResult(series.last?.ms ?? 0);
    this.#isChanged = true;
    if (compactor !== null)
      yield* outcome === 'appended' ? compactor.onAppended({ ms, value }, lastMs) : compactor.onUpserted(ms);
    if (series.chunks.tree.isCostDue) yield series.takeCost();
    return countResult(ms);
  }

  save(): Work<void> {
    return this.#isChanged ? (this.compactor ?? this.#series).save() : DONE;
  }
}

function* add(keys: LiveKeys, write: RequestOf<'series-add'>): Work<Result> {
  const series = findForAdding(keys, write) ?? create(keys, write);
  yield* series.prepare(write);
  const adder = new Adder(write, series);
  const result = yield* adder.add(write.ms ?? entryTime(keys), write.value, write.policy ?? undefined);
  yield* adder.save();
  adder.compactor?.writes.follow(keys);
  return result;
}

function* increment(keys: LiveKeys, write: RequestOf<'series-increment'>): Work<Result> {
  const series = Series.find(keys, write) ?? create(keys, write);
  const ms = write.ms ?? entryTime(keys);
  const last = series.last ?? { ms: 0, value: 0 };
  if (ms < last.ms)
    throw new Refused('TSDB: timestamp must be equal to or higher than the maximum existing timestamp');
  if (Number.isNaN(last.value)) throw new Refused('TSDB: cannot increment/decrement NaN value');
  yield* series.prepare(write);
  const adder = new Adder(write, series);
  const result = yield* adder.add(
    ms,
    write.isDecrement ? last.value - write.value : last.value + write.value,
    'last',
  );
  yield* adder.save();
  adder.compactor?.writes.follow(keys);
  return result;
}

/**
 * Opens and saves each series once. But a target's own samples and the buckets from its source must keep their order. So if the command
 * names both, it adds their samples last, run by run, and writes each run's buckets at once.
 */
function* addMany(keys: LiveKeys, write: AddMany): Work<Result> {
  const named = yield* placesByKey(write.keys);
  if (keys.apart !== null && (yield* mayNameBothEnds(keys, write, named))) return LEAVES_SHARD;
  const added: Added = { results: new Array<Result>(write.keys.length), targets: new TargetWrites() };
  const waiting = new Set<OtherEnd>();
  const mustWait = (key: Uint8Array, series: Series): boolean => {
    const otherEnd = otherEndOf(write, named, key, series);
    if (otherEnd !== null) waiting.add(otherEnd);
    return otherEnd !== null;
  };
  for (const places of named.values()) yield* addToOne(keys, write, places, added, mustWait);
  if (waiting.has('other-part')) return LEAVES_SHARD;
  for (const places of waiting.size === 0 ? [] : runsOf(write.keys)) {
    yield recordCost(write.keys[places[0]].length, 0) * (places.length / 8);
    if (added.results[places[0]] !== undefined) continue;
    yield* addToOne(keys, write, places, added, () => false);
    added.targets.follow(keys);
    const followed = yield* followNow(keys);
    if (followed.type === 'error') return followed;
  }
  added.targets.follow(keys);
  return listResult(added.results);
}

/** Null unless the command may have samples for another end of the series' rules. A part knows only its own keys. */
function otherEndOf(write: AddMany, named: Places, key: Uint8Array, series: Series): OtherEnd | null {
  if (!series.isLinked) return null;
  const { source } = series;
  if (write.isDivided && source !== null && slotOf(source) !== slotOf(key)) return 'other-part';
  return named.size > 1 && linkedKeys(series).some((other) => named.has(byteTextOf(other))) ? 'here' : null;
}

/** A command that runs apart has no draft, so it must know this before it writes. */
function* mayNameBothEnds(keys: LiveKeys, write: AddMany, named: Places): Work<boolean> {
  for (const [at] of named.values()) {
    const key = write.keys[at];
    const series = seriesAt(keys, { bucket: write.bucket, key });
    if (series !== null && otherEndOf(write, named, key, series) !== null) return true;
    yield 2 * recordCost(key.length, 0);
  }
  return false;
}

/** The places of each run of equal keys. */
function* runsOf(names: readonly Uint8Array[]): Generator<number[], void, void> {
  for (let at = 0; at < names.length;) {
    const places = [at++];
    while (at < names.length && equalBytes(names[at], names[at - 1])) places.push(at++);
    yield places;
  }
}

/** The places of each key in the list, so that its series is opened and saved once. */
function* placesByKey(names: readonly Uint8Array[]): Work<Places> {
  const places = new Map<ByteText, number[]>();
  for (let at = 0, name = '', cost = 0; at < names.length; at++) {
    if (at === 0 || !equalBytes(names[at], names[at - 1])) name = byteTextOf(names[at]);
    addTo(places, name, at);
    cost += recordCost(names[at].length, 0) / 8;
    if (cost < GROUPING_COST) continue;
    yield cost;
    cost = 0;
  }
  return places;
}

/** Adds and answers the samples at those places, which have one key, unless they must wait. A failure adds nothing to `targets`. */
function* addToOne(
  keys: LiveKeys,
  write: AddMany,
  places: readonly number[],
  { results, targets }: Added,
  mustWait: (key: Uint8Array, series: Series) => boolean,
): Work<void> {
  const key = { bucket: write.bucket, key: write.keys[places[0]], knowsPresent: write.knowsPresent };
  yield 2 * recordCost(key.key.length, 0) + places.length / 4;
  try {
    const series = findForAdding(keys, key);
    if (series === null) throw new Refused(NOT_A_SERIES);
    if (mustWait(key.key, series)) return;
    yield* series.prepare(write);
    const adder = new Adder(key, series);
    const { compactor } = adder;
    if (compactor !== null) targets.reserve(places.length, compactor.ruleCount);
    for (const at of places) {
      const time = write.times[at];
      if (typeof time !== 'string') results[at] = yield* adder.add(time ?? entryTime(keys), write.values[at]);
    }
    yield* adder.save();
    if (compactor !== null) targets.addAll(compactor.writes);
  } catch (error) {
    // The earlier series are saved, so the command as a whole must not fail.
    const failure = wrongTypeResult(error);
    for (const at of places) results[at] = failure;
  }
  for (const at of places) {
    const time = write.times[at];
    if (typeof time === 'string') results[at] = errorResult('invalid', time);
  }
}

function* deleteSpan(keys: LiveKeys, write: RequestOf<'series-delete'>): Work<Result> {
  const series = Series.existing(keys, write);
  const { fromMs, toMs } = write;
  yield* series.prepare(write);
  checkDeletion(series, fromMs);
  const count = yield* series.delete(fromMs, toMs);
  const compactor = series.hasRules ? new Compactor(write, series) : null;
  if (compactor !== null) yield* compactor.onDeleted(write);
  yield* (compactor ?? series).save();
  compactor?.writes.follow(keys);
  return countResult(count);
}
