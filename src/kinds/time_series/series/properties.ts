/**
 * The stored forms of a series' labels and rules. A string is a varint with its length, and its bytes.
 *
 *     labels  for each: the strings name and value
 *     rules   for each: the string target; varints aggregator, bucket length, alignment, and the start of the open bucket plus 1,
 *             or 0; the `SUMMARY_FIELDS` of that bucket as big-endian doubles. If 32 is added to the aggregator, a checkpoint
 *             follows: varints `fromMs` and `untilMs`, and its `SUMMARY_FIELDS`
 */

import { ByteWriter } from '../../../codec/byte_writer.ts';
import { FieldReader } from './field_reader.ts';
import { writeDouble } from './samples.ts';
import { AGGREGATORS, type Aggregator, SUMMARY_FIELDS, Summary } from './summary.ts';

export type Label = readonly [name: Uint8Array, value: Uint8Array];

/** Sums up a series by buckets, into another one. */
export interface Rule {
  readonly target: Uint8Array;
  readonly aggregator: Aggregator;
  readonly bucketMs: number;
  readonly alignMs: number;
  /** The start of the bucket that is not written yet, at least 0. Null before the rule's first sample. */
  readonly openMs: number | null;
  readonly open: Summary;
  readonly checkpoint?: Checkpoint | undefined;
}

/** The first part of a long bucket, summed up: see `rules/bucket_sums.ts`. */
export interface Checkpoint {
  /** The time of the first sample that it depends on. */
  readonly fromMs: number;
  /** The time of the bucket's first sample that it lacks. */
  readonly untilMs: number;
  readonly summary: Summary;
}

const HAS_CHECKPOINT = 32;

export function encodeLabels(labels: readonly Label[]): Uint8Array {
  const writer = new ByteWriter(64);
  for (const label of labels) for (const text of label) writeSized(writer, text);
  return writer.view();
}

/** The labels are views of the bytes. @throws CorruptionError */
export function decodeLabels(bytes: Uint8Array): Label[] {
  const labels: Label[] = [];
  for (const reader = new FieldReader(bytes); !reader.isAtEnd;) labels.push([reader.sized(), reader.sized()]);
  return labels;
}

export function encodeRules(rules: readonly Rule[]): Uint8Array {
  const writer = new ByteWriter(160 * rules.length);
  for (const { target, aggregator, bucketMs, alignMs, openMs, open, checkpoint } of rules) {
    writeSized(writer, target);
    writer.varint(AGGREGATORS.indexOf(aggregator) + (checkpoint ? HAS_CHECKPOINT : 0));
    writer.varint(bucketMs);
    writer.varint(alignMs);
    writer.varint(openMs === null ? 0 : Math.min(openMs + 1, Number.MAX_SAFE_INTEGER));
    writeSummary(writer, open);
    if (checkpoint === undefined) continue;
    writer.varint(checkpoint.fromMs);
    writer.varint(checkpoint.untilMs);
    writeSummary(writer, checkpoint.summary);
  }
  return writer.view();
}

/** @throws CorruptionError */
export function decodeRules(bytes: Uint8Array): Rule[] {
  const rules: Rule[] = [];
  for (const reader = new FieldReader(bytes); !reader.isAtEnd;) {
    const target = reader.sized();
    const flags = reader.varint();
    const aggregator = AGGREGATORS[flags % HAS_CHECKPOINT];
    const [bucketMs, alignMs, opened] = [reader.varint(), reader.varint(), reader.varint()];
    const open = readSummary(reader);
    const checkpoint =
      flags < HAS_CHECKPOINT
        ? undefined
        : { fromMs: reader.varint(), untilMs: reader.varint(), summary: readSummary(reader) };
    rules.push({
      target,
      aggregator,
      bucketMs,
      alignMs,
      openMs: opened === 0 ? null : opened - 1,
      open,
      checkpoint,
    });
  }
  return rules;
}

function writeSummary(writer: ByteWriter, summary: Summary): void {
  for (const name of SUMMARY_FIELDS) writeDouble(writer, summary[name]);
}

function readSummary(reader: FieldReader): Summary {
  const summary = new Summary();
  for (const name of SUMMARY_FIELDS) summary[name] = reader.double();
  return summary;
}

function writeSized(writer: ByteWriter, bytes: Uint8Array): void {
  writer.varint(bytes.length);
  writer.range(bytes, 0, bytes.length);
}
