/**
 * Reads the RDB value of RedisTimeSeries, from its release 1.8 (version 7) on. `rdb_writer.ts` writes the same items:
 *
 *     key, retention, chunk size, options, last time, last value, samples, policy, 1 and the source or 0
 *     from version 8: the time and the value of IGNORE
 *     a count, and each label's name and value
 *     a count, and each rule: target, bucket length, alignment, aggregator, the open bucket's start or -1,
 *         from version 9 whether it has samples, and its context (`rdb_contexts.ts`)
 *     a count, and each chunk
 *         compressed: size, samples, bits, first value, first time, last time, last step, last value, window (2), bytes (`gorilla.ts`)
 *         uncompressed: first time, samples, size, bytes with a time and a double for each sample, little-endian
 */

import { exportedFields } from '../collection/exchange.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import { double, signed, string, unsigned } from '../rdb/module_items.ts';
import { RdbError, type RdbInput, type Reading } from '../rdb/rdb_input.ts';
import { linkWords, settingsFields, settingsWords } from './fields.ts';
import { decodeGorilla } from './gorilla.ts';
import { wordsOfRules } from './links.ts';
import { CHUNK_BYTES_MAX, CHUNK_BYTES_MIN } from './options.ts';
import { readContext } from './rdb_contexts.ts';
import { encodeChunk } from './series/chunk.ts';
import type { Rule } from './series/properties.ts';
import { doubleOf, noSamples, type Sample, TIME_MAX } from './series/samples.ts';
import { POLICIES, type Settings } from './series/settings.ts';
import { AGGREGATORS } from './series/summary.ts';
import { LOADED_SAMPLES_MAX } from './transfer.ts';

export const Option = { uncompressed: 1, compressed: 2 } as const;
export const RAW_SAMPLE_BYTES = 16;
const IGNORE_VERSION = 8;
const NAN_VERSION = 9;
/** More labels or rules than these fit into no command. */
const LISTED_MAX = 64 * 1024;

export function* readSeries(input: RdbInput, version: number, writes: KeyWrites): KeyReading {
  const { key } = writes;
  const { settings, source } = yield* readSettings(input, version);
  const labels: Buffer[] = [];
  for (let left = 2 * (yield* listLength(input)); left > 0; left--) labels.push(yield* string(input));
  const rules: Rule[] = [];
  for (let left = yield* listLength(input); left > 0; left--) rules.push(yield* readRule(input, version));
  yield* writes.commandOf(settingsWords('TS.CREATE', key, exportedFields(settingsFields(settings, labels))));
  yield* readSamples(input, settings, writes);
  if (source === null && rules.length === 0) return;
  yield* writes.commandOf(
    linkWords(key, exportedFields({ ...(source && { source }), rules: wordsOfRules(rules) })),
  );
}

function* readSettings(
  input: RdbInput,
  version: number,
): Reading<{ settings: Settings; source: Buffer | null }> {
  yield* string(input);
  const [retentionMs, chunkBytes, options] = [
    yield* bounded(input),
    yield* bounded(input),
    yield* bounded(input),
  ];
  yield* unsigned(input);
  yield* double(input);
  yield* unsigned(input);
  // 0 stands for the server's default.
  const policy = POLICIES[(yield* bounded(input)) - 1] ?? 'block';
  const source = (yield* unsigned(input)) === 0n ? null : yield* string(input);
  const settings = {
    retentionMs,
    chunkBytes: Math.min(CHUNK_BYTES_MAX, Math.max(CHUNK_BYTES_MIN, chunkBytes - (chunkBytes % 8))),
    isCompressed: (options & Option.uncompressed) === 0,
    policy,
    ignoredMs: version < IGNORE_VERSION ? 0 : yield* bounded(input),
    ignoredChange: version < IGNORE_VERSION ? 0 : yield* double(input),
  };
  return { settings, source };
}

function* readRule(input: RdbInput, version: number): Reading<Rule> {
  const target = yield* string(input);
  const [bucketMs, alignMs] = [yield* bounded(input), yield* bounded(input)];
  const aggregator = AGGREGATORS[(yield* bounded(input)) - 1];
  if (aggregator === undefined) throw new RdbError('a rule of a time series has an unknown aggregator');
  const startMs = Math.min(TIME_MAX, Number(yield* signed(input)));
  const hasSamples = version < NAN_VERSION ? startMs >= 0 : (yield* unsigned(input)) !== 0n;
  const open = yield* readContext(input, aggregator, { hasSamples });
  return { target, aggregator, bucketMs, alignMs, openMs: startMs < 0 ? null : startMs, open };
}

function* readSamples(input: RdbInput, { isCompressed }: Settings, writes: KeyWrites): KeyReading {
  let batch = noSamples();
  let lastMs = -1;
  for (let left = yield* unsigned(input); left > 0n; left--)
    for (const { ms, value } of yield* (isCompressed ? readCompressed : readUncompressed)(input)) {
      if (ms > TIME_MAX) {
        yield* writes.omit(`a sample's time is above ${TIME_MAX} (max sample time)`);
        break;
      }
      if (ms <= lastMs) throw new RdbError('the samples of a time series are out of order');
      lastMs = ms;
      batch.times.push(ms);
      if (batch.values.push(value) < LOADED_SAMPLES_MAX) continue;
      yield* writes.command('TS.LOAD', writes.key, encodeChunk(batch));
      batch = noSamples();
    }
  if (batch.times.length > 0) yield* writes.command('TS.LOAD', writes.key, encodeChunk(batch));
}

function* readCompressed(input: RdbInput): Reading<Iterable<Sample>> {
  const numbers: bigint[] = [];
  while (numbers.length < 10) numbers.push(yield* unsigned(input));
  const [, count, , bits, ms] = numbers;
  const value = doubleOf(Number(bits >> 32n), Number(BigInt.asUintN(32, bits)));
  return decodeGorilla(yield* string(input), Number(count), { ms: Number(ms), value });
}

function* readUncompressed(input: RdbInput): Reading<Iterable<Sample>> {
  const [, count] = [yield* unsigned(input), yield* bounded(input), yield* unsigned(input)];
  const bytes = yield* string(input);
  if (RAW_SAMPLE_BYTES * count > bytes.length) throw new RdbError('a chunk of a time series is cut short');
  return rawSamples(bytes.subarray(0, RAW_SAMPLE_BYTES * count));
}

function* rawSamples(bytes: Buffer): Generator<Sample, void, void> {
  for (let at = 0; at < bytes.length; at += RAW_SAMPLE_BYTES)
    yield {
      ms: bytes.readUInt32LE(at) + 2 ** 32 * bytes.readUInt32LE(at + 4),
      value: bytes.readDoubleLE(at + 8),
    };
}

/** A length of time above `TIME_MAX` has the same effect as that. */
function* bounded(input: RdbInput): Reading<number> {
  return Math.min(TIME_MAX, Number(yield* unsigned(input)));
}

function* listLength(input: RdbInput): Reading<number> {
  const length = yield* bounded(input);
  if (length > LISTED_MAX) throw new RdbError(`a time series has more than ${LISTED_MAX} labels or rules`);
  return length;
}
