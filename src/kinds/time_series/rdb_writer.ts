/** Writes the RDB value of RedisTimeSeries from the records of an export. `rdb_reader.ts` lists its items. */

import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { type ByteQueue, Members } from '../rdb/byte_queue.ts';
import type { ModuleWriter } from '../rdb/module_format.ts';
import { item, Tag } from '../rdb/module_items.ts';
import { valueOfField } from './fields.ts';
import { GorillaWriter } from './gorilla.ts';
import { parseRules } from './links.ts';
import { contextItems } from './rdb_contexts.ts';
import { Option, RAW_SAMPLE_BYTES } from './rdb_reader.ts';
import type { Rule } from './series/properties.ts';
import { bitsOf, type Sample } from './series/samples.ts';
import { DEFAULT_SETTINGS, POLICIES, type Policy } from './series/settings.ts';
import { AGGREGATORS } from './series/summary.ts';
import type { Words } from './series/words.ts';

type Fields = ExportRecord['fields'];

/** Each chunk has its own size. The series' setting applies to those that Redis adds. */
const CHUNK_BYTES = DEFAULT_SETTINGS.chunkBytes;

export class SeriesWriter implements ModuleWriter {
  readonly #key: Uint8Array;
  readonly #chunks: Members;
  #isCompressed = true;
  /** The chunk that is being filled, in one of the two forms. */
  #compressed: GorillaWriter | null = null;
  #raw: Sample[] = [];
  #last: Sample = { ms: 0, value: 0 };
  #count = 0;
  #settings: Fields | null = null;
  #links: Fields = {};

  constructor(newQueue: () => ByteQueue, key: Uint8Array) {
    this.#key = key;
    this.#chunks = new Members(newQueue);
  }

  add(part: string, fields: Fields): void {
    if (part === 'create') this.#isCompressed = fields.encoding === 'compressed';
    else if (part === 'settings') this.#settings = fields;
    else if (part === 'links') this.#links = fields;
    else {
      const words = fields.samples as Words;
      for (let at = 0; at < words.length; at += 2)
        this.#addSample({ ms: valueOfField(words[at]), value: valueOfField(words[at + 1]) });
    }
  }

  #addSample(sample: Sample): void {
    if (this.#compressed?.isFull || RAW_SAMPLE_BYTES * this.#raw.length === CHUNK_BYTES) this.#endChunk();
    if (!this.#isCompressed) this.#raw.push(sample);
    else if (this.#compressed === null) this.#compressed = new GorillaWriter(sample, CHUNK_BYTES);
    else this.#compressed.add(sample);
    this.#last = sample;
    this.#count++;
  }

  #endChunk(): void {
    this.#chunks.add(this.#isCompressed ? compressedItems(this.#compressed) : rawItems(this.#raw));
    this.#compressed = null;
    this.#raw = [];
  }

  finish(): Iterable<Buffer> | null {
    const settings = this.#settings;
    if (settings === null) return null;
    // An empty series has an empty chunk.
    this.#endChunk();
    const { source, rules: ruleWords = [] } = this.#links;
    const labels = settings.labels as Words;
    const rules = parseRules(ruleWords as Words) ?? [];
    const options = this.#isCompressed ? Option.compressed : Option.uncompressed;
    return this.#chunks.chunks([
      item.string(this.#key),
      ...[Number(settings.retention_ms), Number(settings.chunk_size), options, this.#last.ms].map(
        item.integer,
      ),
      item.double(this.#last.value),
      item.integer(this.#count),
      item.integer(POLICIES.indexOf(settings.duplicate_policy as Policy) + 1),
      ...(source instanceof Uint8Array ? [item.integer(1), item.string(source)] : [item.integer(0)]),
      item.integer(Number(settings.ignore_ms)),
      item.double(valueOfField(settings.ignore_change)),
      item.integer(labels.length / 2),
      ...labels.map(item.string),
      item.integer(rules.length),
      // Redis loads them in reverse.
      ...rules.toReversed().flatMap(ruleItems),
      Buffer.of(Tag.unsigned),
    ]);
  }
}

function ruleItems(rule: Rule): Buffer[] {
  const { target, bucketMs, alignMs, aggregator, openMs, open } = rule;
  const numbers = [
    bucketMs,
    alignMs,
    AGGREGATORS.indexOf(aggregator) + 1,
    openMs ?? -1,
    Number(open.has(aggregator)),
  ];
  return [item.string(target), ...numbers.map(item.integer), ...contextItems(rule)];
}

function compressedItems(given: GorillaWriter | null): Buffer[] {
  const { bytes, count, bits, first, last, stepMs, leading, trailing } =
    given ?? new GorillaWriter({ ms: 0, value: 0 }, 8);
  const [firstBits, lastBits] = [first, last].map(({ value }) => bitsOf(value).getBigUint64(0));
  const numbers = [
    bytes.length,
    given === null ? 0 : count,
    bits,
    firstBits,
    first.ms,
    last.ms,
    stepMs,
    lastBits,
    leading,
    trailing,
  ];
  return [...numbers.map(item.integer), item.string(bytes)];
}

function rawItems(samples: readonly Sample[]): Buffer[] {
  const bytes = Buffer.alloc(RAW_SAMPLE_BYTES * Math.max(1, samples.length));
  for (const [at, { ms, value }] of samples.entries()) {
    bytes.writeBigUInt64LE(BigInt(ms), RAW_SAMPLE_BYTES * at);
    bytes.writeDoubleLE(value, RAW_SAMPLE_BYTES * at + 8);
  }
  return [...[samples[0]?.ms ?? 0, samples.length, bytes.length].map(item.integer), item.string(bytes)];
}
