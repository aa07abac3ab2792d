/** Reads a vector set page by page, and warns about what an export cannot carry: projections and indexes. */
import { EnvelopeError } from '../../base/errors.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import { printable } from '../../protocol/arguments.ts';
import type { BucketLink } from './bucket_link.ts';
import { bulkOf, integerOf, itemsOf } from './replies.ts';
import { optionsOf, type VectorRecord, type VectorSettings } from './vector_record.ts';

export type Link = Pick<BucketLink, 'ask' | 'send'>;
export type Warn = (message: string) => void;
type Info = Readonly<Record<string, string>>;

const PAGE_ELEMENTS = 128;
const PAGE_COMPONENTS = 128 * 1024;
/** Such a cluster has no indexes. */
const TOO_OLD = /unknown command|earlier version/;

/** @throws EnvelopeError when another set takes the key meanwhile: the two must not be mixed. */
export async function* readSet(link: Link, key: Buffer, warn: Warn): AsyncGenerator<VectorRecord[]> {
  const [described, expiry] = await link.ask([
    ['VINFO', key],
    ['PEXPIRETIME', key],
  ]);
  const info = infoOf(described);
  if (info === null) return;
  const { 'vector-dim': dimensions, 'projection-input-dim': inputDimensions } = info;
  if (inputDimensions !== '0')
    warn(
      `REDUCE of vector set '${printable(key)}' is not exported: once imported, the set takes vectors of ${dimensions} dimensions, not ${inputDimensions}`,
    );
  const count = String(Math.min(PAGE_ELEMENTS, Math.ceil(PAGE_COMPONENTS / Number(dimensions))));
  yield [{ part: 'begin', key }];
  for (let from = Buffer.from('-'); ; ) {
    const [page, latest] = await link.ask([
      ['VRANGE', key, from, '+', count],
      ['VINFO', key],
    ]);
    if ((infoOf(latest) ?? info)['vset-uid'] !== info['vset-uid'])
      throw new EnvelopeError(
        'CONFLICT',
        `vector set '${printable(key)}' was replaced during the export: try again`,
      );
    const names = itemsOf(page).flatMap((name) => bulkOf(name) ?? []);
    if (names.length === 0) break;
    yield await readElements(link, key, names, settingsOf(info));
    from = Buffer.concat([Buffer.from('('), names[names.length - 1]]);
  }
  if (integerOf(expiry) >= 0) yield [{ part: 'expire', key, expiresAtMs: integerOf(expiry) }];
}

async function readElements(
  link: Link,
  key: Buffer,
  names: readonly Buffer[],
  settings: VectorSettings,
): Promise<VectorRecord[]> {
  // The vector is read last: an element that is removed in between is left out, not stripped of its attributes.
  const replies = await link.ask(
    names.flatMap((name) => ['VGETATTR', 'VEMB'].map((verb) => [verb, key, name])),
  );
  return names.flatMap((name, at) => {
    const components = replies[2 * at + 1];
    if (components.type === 'bulk') return [];
    const vector = itemsOf(components).map((component) => Number(textOf(component)));
    return { part: 'element', key, name, vector, attributes: bulkOf(replies[2 * at]), settings };
  });
}

/** An index has a cluster-wide name and names its bucket, while an export can be imported into any bucket. */
export async function warnOfIndexes(link: Link, bucket: string, warn: Warn): Promise<void> {
  const [list] = await link.send([['VINDEX', 'LIST']]);
  if (list.type === 'error') {
    if (!TOO_OLD.test(list.text)) warn(`vector indexes are not exported, and cannot be listed: ${list.text}`);
    return;
  }
  for (const name of itemsOf(list).map(textOf)) {
    const [reply] = await link.send([['VINDEX', 'INFO', name]]);
    const info = reply.type === 'error' ? null : infoOf(reply);
    if (info === null) warn(`vector index '${name}' is not exported, and cannot be read: ${textOf(reply)}`);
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
    warn(`vector index '${name}' is not exported; create it again with: VINDEX CREATE ${quoted.join(' ')}`);
  }
}

/** Redis knows only the cosine, and no option for it. */
function settingsOf(info: Info): VectorSettings {
  const metric = info.metric === 'cosine' ? null : info.metric;
  return { quantization: info['quant-type'], metric, m: info['hnsw-m'], ef: info['ef-construction'] };
}

/** Null: the key is gone. */
function infoOf(reply: ClientReply): Info | null {
  const texts = itemsOf(reply).map(textOf);
  if (texts.length === 0) return null;
  return Object.fromEntries(texts.flatMap((name, at) => (at % 2 === 0 ? [[name, texts[at + 1]]] : [])));
}

function textOf(reply: ClientReply): string {
  if ('text' in reply) return reply.text;
  return String(reply.type === 'integer' ? reply.value : bulkOf(reply));
}
