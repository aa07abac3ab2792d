/** Exports a vector set page by page, and warns about what an export cannot carry: projections and indexes. */
import { EnvelopeError } from '../../base/errors.ts';
import { concatBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { printable } from '../../protocol/arguments.ts';
import type { Exporting, ReadReply } from '../../protocol/kind_exchange.ts';
import { bulkBytesOf, integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import type { VectorRecord, VectorSettings } from './exchange_records.ts';
import { optionsOf, recordOf } from './exchange_records.ts';

type Info = Readonly<Record<string, string>>;

const PAGE_ELEMENTS = 128;
const PAGE_COMPONENTS = 128 * 1024;
/** A cluster that answers this way is too old to have indexes. */
const TOO_OLD = /unknown command|earlier version/;

/** @throws EnvelopeError when another set takes the key meanwhile: the two must not be mixed. */
export function* exportSet(key: Uint8Array): Exporting {
  const [described, expiry] = yield {
    ask: [
      ['VINFO', key],
      ['PEXPIRETIME', key],
    ],
  };
  const info = infoOf(described);
  if (info === null) return;
  const { 'vector-dim': dimensions, 'projection-input-dim': inputDimensions } = info;
  if (inputDimensions !== '0')
    yield {
      warning: `REDUCE of vector set '${printable(key)}' is not exported: once imported, the set takes vectors of ${dimensions} dimensions, not ${inputDimensions}`,
    };
  const count = String(Math.min(PAGE_ELEMENTS, Math.ceil(PAGE_COMPONENTS / Number(dimensions))));
  yield { records: [recordOf({ part: 'begin', key })] };
  for (let from = utf8('-'); ; ) {
    const [page, latest] = yield {
      ask: [
        ['VRANGE', key, from, '+', count],
        ['VINFO', key],
      ],
    };
    if ((infoOf(latest) ?? info)['vset-uid'] !== info['vset-uid'])
      throw new EnvelopeError(
        'CONFLICT',
        `vector set '${printable(key)}' was replaced during the export: try again`,
      );
    const names = itemsOf(page).flatMap((name) => bulkBytesOf(name) ?? []);
    if (names.length === 0) break;
    yield { records: (yield* readElements(key, names, settingsOf(info))).map(recordOf) };
    from = concatBytes([utf8('('), names[names.length - 1]]);
  }
  if (integerOf(expiry) >= 0)
    yield { records: [recordOf({ part: 'expire', key, expiresAtMs: integerOf(expiry) })] };
}

function* readElements(
  key: Uint8Array,
  names: readonly Uint8Array[],
  settings: VectorSettings,
): Exporting<VectorRecord[]> {
  // The vector is read last: an element that is removed in between is left out, not stripped of its attributes.
  const replies = yield {
    ask: names.flatMap((name) => ['VGETATTR', 'VEMB'].map((verb) => [verb, key, name])),
  };
  return names.flatMap((name, at) => {
    const components = replies[2 * at + 1];
    if (components.type === 'bulk') return [];
    const vector = itemsOf(components).map((component) => Number(textOf(component)));
    return { part: 'element', key, name, vector, attributes: bulkBytesOf(replies[2 * at]), settings };
  });
}

/** Warns that vector indexes are not exported. An index is tied to its bucket, but an import may go into any bucket. */
export function* warnOfIndexes(bucket: string): Exporting {
  const [list] = yield { send: [['VINDEX', 'LIST']] };
  if (list.type === 'error') {
    if (!TOO_OLD.test(list.text))
      yield { warning: `vector indexes are not exported, and cannot be listed: ${list.text}` };
    return;
  }
  for (const name of itemsOf(list).map(textOf)) {
    const [reply] = yield { send: [['VINDEX', 'INFO', name]] };
    const info = reply.type === 'error' ? null : infoOf(reply);
    if (info === null)
      yield { warning: `vector index '${name}' is not exported, and cannot be read: ${textOf(reply)}` };
    if (info?.bucket !== bucket) continue;
    const words = [
      name,
      'ON',
      bucket,
      ...(info.prefix === '' ? [] : ['PREFIX', info.prefix]),
      'PATH',
      info.path,
      'DIM',
      info['vector-dim'],
      ...optionsOf(settingsOf(info)),
    ];
    const quoted = words.map((word) => (/^[\w:.$-]+$/.test(word) ? word : JSON.stringify(word)));
    yield {
      warning: `vector index '${name}' is not exported; create it again with: VINDEX CREATE ${quoted.join(' ')}`,
    };
  }
}

/** Omits the cosine metric, because it is Redis' only metric and Redis has no METRIC option. */
function settingsOf(info: Info): VectorSettings {
  const metric = info.metric === 'cosine' ? null : info.metric;
  return { quantization: info['quant-type'], metric, m: info['hnsw-m'], ef: info['ef-construction'] };
}

/** Parses a VINFO reply. Returns null if the key has been deleted. */
function infoOf(reply: ReadReply): Info | null {
  const texts = itemsOf(reply).map(textOf);
  if (texts.length === 0) return null;
  return Object.fromEntries(texts.flatMap((name, at) => (at % 2 === 0 ? [[name, texts[at + 1]]] : [])));
}

function textOf(reply: ReadReply): string {
  if ('text' in reply) return reply.text;
  if (reply.type === 'integer') return String(reply.value);
  return fromUtf8(bulkBytesOf(reply) ?? new Uint8Array(0));
}
