/** Exports a vector set page by page. */

import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { printable } from '../../protocol/arguments.ts';
import type { Exporting, ReadReply } from '../../protocol/kind_exchange.ts';
import { bulkBytesOf, integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import { fewerLinks, LINKS_MAX } from '../../vector/spec.ts';
import type { VectorRecord, VectorSettings } from './exchange_records.ts';
import { recordOf } from './exchange_records.ts';

type Info = Readonly<Record<string, string>>;

const PAGE_ELEMENTS = size('export-page-vectors', 128, 2);
const PAGE_COMPONENTS = 128 * 1024;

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
  const count = String(Math.min(PAGE_ELEMENTS.value, Math.ceil(PAGE_COMPONENTS / Number(dimensions))));
  const links = Number(info['hnsw-m']);
  const settings = { ...settingsOf(info), ...(links > LINKS_MAX && { m: String(LINKS_MAX) }) };
  if (links > LINKS_MAX) yield { warning: `the vector set '${printable(key)}': ${fewerLinks(links)}` };
  yield { records: [recordOf({ part: 'begin', key })] };
  for (let from = utf8('-'); ;) {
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
    yield { records: (yield* readElements(key, names, settings)).map(recordOf) };
    from = concatBytes([utf8('('), names[names.length - 1]]);
  }
  if (inputDimensions !== '0') yield { records: [recordOf({ part: 'reduce', key, inputDimensions })] };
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

/** Omits the cosine metric, because it is Redis' only metric and Redis has no METRIC option. */
export function settingsOf(info: Info): VectorSettings {
  const metric = info.metric === 'cosine' ? null : info.metric;
  return { quantization: info['quant-type'], metric, m: info['hnsw-m'], ef: info['ef-construction'] };
}

/** Parses a reply of VINFO or VINDEX INFO. Returns null if the key has been deleted. */
export function infoOf(reply: ReadReply): Info | null {
  const texts = itemsOf(reply).map(textOf);
  if (texts.length === 0) return null;
  return Object.fromEntries(texts.flatMap((name, at) => (at % 2 === 0 ? [[name, texts[at + 1]]] : [])));
}

export function textOf(reply: ReadReply): string {
  if ('text' in reply) return reply.text;
  if (reply.type === 'integer') return String(reply.value);
  return reply.type === 'bulk' && reply.value !== null ? fromUtf8(reply.value) : '';
}
