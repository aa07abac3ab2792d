/** The parts that the events of a key must have built, from the model's record. A new type adds one entry to `PARTS`. */

import { packed } from '../../../model/commands/filter_dumps.ts';
import { typeOf } from '../../../model/commands/keys.ts';
import type { Series } from '../../../model/commands/series_content.ts';
import { sketchWith } from '../../../model/commands/sketch_bytes.ts';
import { idText, type Stream } from '../../../model/commands/stream_content.ts';
import type { Digest } from '../../../model/commands/t_digest.ts';
import type { TopK } from '../../../model/commands/top_k.ts';
import { about, type VectorSet } from '../../../model/commands/vector_search.ts';
import { FORMATS } from '../../../model/commands/vectors.ts';
import { type Contents, type Stored, TimedFields, type Type } from '../../../model/database.ts';
import {
  bytesOf,
  describe,
  type Expected,
  groupsOf,
  Matcher,
  matches,
  type Reply,
  roughly,
  textOf,
} from '../../../model/reply.ts';
import { type RebuiltKey, type Row, rowName, STREAM_TIMES, withoutLastZeros } from './rebuilt_keys.ts';

type Part = readonly [part: string, fields: Readonly<Record<string, Expected>>];
type ToWallMs = (ms: number) => number;

interface Parts {
  readonly value?: Expected;
  readonly elements?: readonly string[];
  readonly rows?: readonly Part[];
}

const ANY_BYTES = new Matcher(
  () => 'any bytes',
  (reply) => typeof reply === 'string',
);

const PARTS: { readonly [Some in Type]: (content: Contents[Some], toWallMs: ToWallMs) => Parts } = {
  string: (value) => ({ value }),
  sketch: (registers) => ({ value: sketchWith(registers) }),
  list: (elements) => ({ elements }),
  set: (members) => ({ rows: [...members].map((member) => ['member', { member }]) }),
  zset: (scores) => ({
    rows: [...scores].map(([member, score]) => ['member', { member, score: numberField(score) }]),
  }),
  hash: (fields, toWallMs) => ({
    rows: [...fields].map(([field, value]) => {
      const atMs = fields instanceof TimedFields ? fields.expiries.get(field) : undefined;
      return ['field', { field, value, ...(atMs !== undefined && { expires_at_ms: toWallMs(atMs) }) }];
    }),
  }),
  trietype0: (suggestions) => ({
    rows: [...suggestions].map(([text, { weight, payload }]) => [
      'suggestion',
      { text, weight: numberField(weight), ...(payload !== null && { payload }) },
    ]),
  }),
  stream: (stream, toWallMs) => ({ rows: partsOfStream(stream, toWallMs) }),
  vectorset: (set) => ({ rows: partsOfVectorSet(set) }),
  'MBbloom--': ({ layers }) => partsOfArray(Buffer.concat(layers.map(({ bits }) => bits))),
  MBbloomCF: ({ layers }) => partsOfArray(Buffer.concat(layers)),
  'CMSk-TYPE': ({ width, depth, count, cells }) =>
    partsOfArray(wordsAt([...cells]), packed([4, width], [4, depth], [8, count])),
  'TopK-TYPE': partsOfTopK,
  'TDIS-TYPE': (digest) => ({
    value: nodesOf(digest),
    rows: [['state', { compression: digest.compression }]],
  }),
  'TSDB-TYPE': (series) => ({ rows: partsOfSeries(series) }),
  // Definitions of indexes are no keys.
  index: () => ({}),
  search: () => ({}),
};

/** The model keeps expired ones, and does not know the derived ones. Only later events check them. */
const UNMODELLED = 'idempotency_id';

/**
 * Says how the two differ, or returns null.
 * @param clocks After a correction, the times of a stream's consumers are not compared.
 */
export function differenceOf(
  rebuilt: RebuiltKey,
  stored: Stored,
  toWallMs: ToWallMs,
  clocks: 'steady' | 'corrected',
): string | null {
  const partsOf = PARTS[stored.type] as (content: Stored['content'], toWallMs: ToWallMs) => Parts;
  const { value = '', elements = [], rows = [] } = partsOf(stored.content, toWallMs);
  const expected = new Map(rows.map(([part, fields]) => [rowName(part, fields as Row), fields]));
  const isCompared = ([name]: [string, unknown]): boolean =>
    clocks === 'steady' || !STREAM_TIMES.includes(name);
  const listed = <Field>(fields: Readonly<Record<string, Field>> | undefined): [string, Field][] | null =>
    fields === undefined ? null : Object.entries(fields).filter(isCompared).sort(byName);
  const names = new Set(
    [...expected.keys(), ...rebuilt.rows.keys()].filter((name) => !name.startsWith(UNMODELLED)),
  );
  const pairs: (readonly [what: string, found: Reply, right: Expected])[] = [
    ['the type', rebuilt.type, typeOf(stored)],
    ['the expiry', rebuilt.expiresAtMs, stored.expiresAtMs && toWallMs(stored.expiresAtMs)],
    ['the value', rebuilt.value, value],
    ['the elements', rebuilt.elements, elements],
    ...[...names].map((name) => [name, listed(rebuilt.rows.get(name)), listed(expected.get(name))] as const),
  ];
  const wrong = pairs.find(([, found, right]) => !matches(right, found));
  return wrong === undefined ? null : `${wrong[0]} as ${describe(wrong[1])}, not ${describe(wrong[2])}`;
}

function partsOfStream(stream: Stream, toWallMs: ToWallMs): Part[] {
  const { entries, groups, lastId, entriesAdded, maxDeletedId, idempotency } = stream;
  const parts: Part[] = [
    ...[...entries].map(([id, fields]): Part => ['entry', { id: idText(id), fields }]),
    [
      'counters',
      { last_id: idText(lastId), entries_added: entriesAdded, max_deleted_id: idText(maxDeletedId) },
    ],
  ];
  if (idempotency) parts.push(['retention', { seconds: idempotency.seconds, ids_max: idempotency.idsMax }]);
  for (const [group, { consumers, pending, lastId: last, entriesRead }] of groups) {
    parts.push([
      'group',
      { group, last_id: idText(last), ...(entriesRead !== null && { entries_read: entriesRead }) },
    ]);
    for (const [consumer, { seenAtMs, activeAtMs }] of consumers) {
      const active = activeAtMs >= 0 && { active_at_ms: toWallMs(activeAtMs) };
      parts.push(['consumer', { group, consumer, seen_at_ms: toWallMs(seenAtMs), ...active }]);
    }
    for (const [id, { consumer, deliveredAtMs, deliveries }] of pending) {
      const owner = consumer !== null && { consumer, delivered_at_ms: toWallMs(deliveredAtMs) };
      parts.push(['pending', { group, id: idText(id), deliveries, ...owner }]);
    }
  }
  return parts;
}

function partsOfVectorSet({ elements, inputDimensions, settings }: VectorSet): Part[] {
  const { metric, quantization, links, effort } = settings;
  const shared = { quantization: FORMATS[quantization], metric, m: Number(links), ef: Number(effort) };
  const parts = [...elements].map(
    ([name, { vector, attributes }]): Part => [
      'element',
      { name, vector: vector.map(about), ...(attributes !== '' && { attributes }), ...shared },
    ],
  );
  return inputDimensions === 0 ? parts : [...parts, ['projection', { input_dimensions: inputDimensions }]];
}

/** @param head Default: any. The events of other tests rebuild the key from it. */
function partsOfArray(bytes: Uint8Array, head: Expected = ANY_BYTES): Required<Omit<Parts, 'elements'>> {
  return { value: withoutLastZeros(textOf(bytes)), rows: [['head', { head }]] };
}

/** An array of little-endian words of 32 bits. */
function wordsAt(words: readonly (readonly [at: number, word: number])[]): Uint8Array {
  const bytes = Buffer.alloc(4 * Math.max(0, ...words.map(([at]) => at + 1)));
  for (const [at, word] of words) bytes.writeUInt32LE(word, 4 * at);
  return bytes;
}

function partsOfTopK({ cells, heap }: TopK): Parts {
  const words = [...cells].flatMap(([at, { fingerprint, count }]) => [
    [2 * at, fingerprint] as const,
    [2 * at + 1, count] as const,
  ]);
  const { value, rows } = partsOfArray(wordsAt(words));
  const items = heap.flatMap(({ item, count }, place): Part[] =>
    item === null ? [] : [['item', { place, item, count }]],
  );
  return { value, rows: [...rows, ...items] };
}

/** However a digest joins its observations, its nodes keep their number and their sum. */
function nodesOf({ values }: Digest): Matcher {
  const sum = values.reduce((total, value) => total + value, 0);
  return new Matcher(
    () => `nodes of ${values.length} observations with the sum ${sum}`,
    (reply) => {
      const nodes = groupsOf([...new Float64Array(Uint8Array.from(bytesOf(`${reply}`)).buffer)], 2);
      const [count, total] = nodes.reduce(
        ([all, part], [mean, weight]) => [all + weight, part + mean * weight],
        [0, 0],
      );
      return count === values.length && roughly(sum).test(`${total}`);
    },
  );
}

function partsOfSeries(series: Series): Part[] {
  const { source, samples } = series;
  const settings = {
    retention_ms: series.retentionMs,
    encoding: series.encoding,
    chunk_size: series.chunkBytes,
    duplicate_policy: series.policy,
    ignore_ms: series.ignoredMs,
    ignore_change: series.ignoredChange,
    labels: series.labels.flat(),
  };
  const rules = series.rules.flatMap((rule) => [
    rule.target,
    rule.aggregator,
    `${rule.bucketMs}`,
    `${rule.alignMs}`,
  ]);
  const parts: Part[] = [
    ['settings', settings],
    ...samples.map(([time, value]): Part => ['sample', { time, value: numberField(value) }]),
  ];
  if (series.retentionMs > 0 && series.horizonMs < (samples.at(-1)?.[0] ?? 0) - series.retentionMs)
    parts.push(['horizon', { from: series.horizonMs }]);
  return source === null && rules.length === 0
    ? parts
    : [...parts, ['links', { ...(source !== null && { source }), rules }]];
}

function numberField(number: number): Expected {
  if (Number.isNaN(number)) return 'nan';
  return Number.isFinite(number) ? number : number > 0 ? 'inf' : '-inf';
}

function byName([one]: [string, unknown], [other]: [string, unknown]): number {
  return one < other ? -1 : 1;
}
