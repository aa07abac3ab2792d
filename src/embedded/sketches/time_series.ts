/** A time series under one key of a bucket. */
import { checkFields, checkObject } from '../../base/arguments.ts';
import type { Item, Words } from '../../codec/collection_values.ts';
import type { CollectionKey, CollectionWriteOptions } from '../collection_key.ts';
import { entriesOf, isSet, number, text } from '../search_words.ts';
import { addIntegers, checkWriteOptions, command, type Info, itemsOf, readInfo } from './typed_key.ts';

export interface Sample {
  readonly timeMs: number;
  readonly value: number;
}

export interface TimeSeriesOptions extends CollectionWriteOptions {
  /** Samples go away once they are this much older than the latest one. With 0, the default, they stay. */
  readonly retentionMs?: number;
  /** What a second sample with the same time does. The default is `block`, an error. */
  readonly duplicates?: 'block' | 'first' | 'last' | 'min' | 'max' | 'sum';
  readonly labels?: Readonly<Record<string, string>>;
}

export interface AddSampleOptions extends CollectionWriteOptions {
  /** Default: now. */
  readonly timeMs?: number;
}

export interface Aggregation {
  /** An aggregator of `TS.RANGE`, such as `avg`, `sum`, `min`, `max`, `count` or `last`. */
  readonly type: string;
  readonly bucketMs: number;
}

/** Both ends are inclusive. */
export interface SampleRange {
  readonly fromMs?: number;
  readonly toMs?: number;
  readonly limit?: number;
  readonly reverse?: boolean;
  readonly aggregation?: Aggregation;
}

const RANGE_OPTIONS = new Set(['fromMs', 'toMs', 'limit', 'reverse', 'aggregation']);
const AGGREGATION_FIELDS = new Set(['type', 'bucketMs']);

export class TimeSeries<K> {
  readonly #at: CollectionKey<K, unknown>;

  /** Use `Database.timeSeries`. */
  constructor(at: CollectionKey<K, unknown>) {
    this.#at = at;
  }

  /** Fails if the key exists. Without this call, the first addition makes a series with the defaults. */
  create(options: TimeSeriesOptions = {}): Promise<void> {
    return this.#configure('TS.CREATE', 'create', options);
  }

  /** Changes the settings that are given. */
  alter(options: TimeSeriesOptions): Promise<void> {
    return this.#configure('TS.ALTER', 'alter', options);
  }

  /** Returns the sample's time. */
  add(value: number, options: AddSampleOptions = {}): Promise<number> {
    return this.#append('add', options, (time) => command(this.#at, 'TS.ADD').text(time).real(value));
  }

  /** Adds a sample that is so much above the latest one, and returns its time. */
  increment(by: number, options: AddSampleOptions = {}): Promise<number> {
    return this.#append('increment', options, (time) =>
      command(this.#at, 'TS.INCRBY').real(by).text('TIMESTAMP').text(time),
    );
  }

  async latest(): Promise<Sample | undefined> {
    return this.#at.replies.optional(sampleOf)(await this.#at.read(command(this.#at, 'TS.GET')));
  }

  async range(range: SampleRange = {}): Promise<Sample[]> {
    checkObject('a range is', range);
    checkFields('range', range, RANGE_OPTIONS);
    const { fromMs = 0, toMs, limit, reverse, aggregation } = range;
    const words = command(this.#at, isSet('reverse', reverse) ? 'TS.REVRANGE' : 'TS.RANGE').integer(fromMs);
    addIntegers(toMs === undefined ? words.text('+') : words.integer(toMs), { COUNT: limit });
    if (aggregation !== undefined) addAggregation(words, aggregation);
    return itemsOf(await this.#at.read(words)).map(sampleOf);
  }

  /** Both ends are inclusive. Returns the number of deleted samples. */
  async deleteRange(fromMs: number, toMs: number, options?: CollectionWriteOptions): Promise<number> {
    return Number(await this.#at.write(command(this.#at, 'TS.DEL').integer(fromMs).integer(toMs), options));
  }

  /** From now on, another series of the bucket gets a sample for each finished bucket of time. */
  async addRule(destination: K, aggregation: Aggregation, options?: CollectionWriteOptions): Promise<void> {
    const words = command(this.#at, 'TS.CREATERULE').field(destination);
    await this.#at.write(addAggregation(words, aggregation), options);
  }

  async deleteRule(destination: K, options?: CollectionWriteOptions): Promise<void> {
    await this.#at.write(command(this.#at, 'TS.DELETERULE').field(destination), options);
  }

  info(): Promise<Info> {
    return readInfo(this.#at, 'TS.INFO');
  }

  async #configure(verb: string, call: string, options: TimeSeriesOptions): Promise<void> {
    checkWriteOptions(call, options, 'retentionMs', 'duplicates', 'labels');
    const { retentionMs, duplicates, labels, ...rest } = options;
    const words = addIntegers(command(this.#at, verb), { RETENTION: retentionMs });
    if (duplicates !== undefined) words.text('DUPLICATE_POLICY').text(text('duplicates', duplicates));
    if (labels !== undefined) words.text('LABELS');
    for (const [name, value] of entriesOf('labels', labels ?? {}))
      words.text(name).text(text('a label', value));
    await this.#at.write(words, rest);
  }

  async #append(
    call: string,
    options: AddSampleOptions,
    wordsOf: (time: string) => Words<K, unknown>,
  ): Promise<number> {
    checkWriteOptions(call, options, 'timeMs');
    const { timeMs, ...rest } = options;
    return Number(
      await this.#at.write(wordsOf(timeMs === undefined ? '*' : `${number('timeMs', timeMs)}`), rest),
    );
  }
}

function addAggregation<K, V>(words: Words<K, V>, aggregation: Aggregation): Words<K, V> {
  checkObject('an aggregation is', aggregation);
  checkFields('an aggregation', aggregation, AGGREGATION_FIELDS);
  return words.text('AGGREGATION').text(text('type', aggregation.type)).integer(aggregation.bucketMs);
}

function sampleOf(item: Item): Sample {
  const [timeMs, value] = itemsOf(item);
  return { timeMs: Number(timeMs), value: Number(value) };
}
