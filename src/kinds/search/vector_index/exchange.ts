/**
 * Exports and imports the definitions of vector indexes. A record names no bucket, because an import may go into any. In JSON:
 *
 *     {"vector_index":"meaning","prefix":"doc:","path":"embedding","dimensions":2,"quantization":"int8","m":16,"ef":200}
 *
 * An index's name is unique in the whole cluster. An import never replaces an index, since it may belong to another bucket.
 */

import { commonPrefixLength, equalBytes, fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { isWord, printable } from '../../../protocol/arguments.ts';
import type {
  DefinitionExchange,
  Exporting,
  ExportRecord,
  ImportedObject,
  Words,
} from '../../../protocol/kind_exchange.ts';
import { bulkBytesOf, itemsOf } from '../../../protocol/kind_exchange.ts';
import {
  optionsOf,
  SETTING_FIELDS,
  settingFields,
  settingsIn,
  type VectorSettings,
} from '../../vector_set/exchange_records.ts';
import { infoOf, settingsOf, textOf } from '../../vector_set/export.ts';

interface Definition {
  readonly name: string;
  readonly prefix: Uint8Array;
  readonly path: string;
  readonly dimensions: string;
  readonly settings: VectorSettings;
}

const MARKER = 'vector_index';
const FIELDS = [MARKER, 'prefix', 'prefix_base64', 'path', 'dimensions', ...SETTING_FIELDS];
const EMPTY = new Uint8Array(0);
const EXISTS = /^ERR vector index .* exists already$/;
const WITH_ARGUMENT = ['PREFIX', 'PATH', 'DIM', 'METRIC', 'M', 'EF'];

export const VECTOR_INDEX_EXCHANGE: DefinitionExchange = {
  marker: MARKER,
  exportAll,
  importCommand,
  isCommand: ([verb, subcommand]) => isWord(verb, 'VINDEX') && isWord(subcommand ?? EMPTY, 'CREATE'),
  namesBucket,
  isHarmless,
  notInRdb: ([, , name]) =>
    `the vector index '${printable(typeof name === 'string' ? utf8(name) : name)}' is left out: Redis has no such thing`,
};

function* exportAll(bucket: string, prefix: Uint8Array): Exporting {
  const [list] = yield { send: [['VINDEX', 'LIST']] };
  if (list.type === 'error') {
    yield { warning: `vector indexes are not exported, because they cannot be listed: ${list.text}` };
    return;
  }
  for (const name of itemsOf(list).map(textOf)) {
    const index = yield* readIndex(name);
    if (typeof index === 'string')
      yield { warning: `vector index '${name}' is not exported, because it cannot be read: ${index}` };
    else if (index.bucket === bucket && overlap(index.prefix, prefix)) yield { records: [recordOf(index)] };
  }
}

/** Returns the error's text if the index cannot be read. */
function* readIndex(name: string): Exporting<(Definition & { readonly bucket: string }) | string> {
  const [reply] = yield { send: [['VINDEX', 'INFO', name]] };
  const info = reply.type === 'error' ? null : infoOf(reply);
  if (info === null) return textOf(reply);
  // The prefix is the only field that need not be text.
  const prefix = bulkBytesOf(itemsOf(reply)[2 * Object.keys(info).indexOf('prefix') + 1]) ?? EMPTY;
  const { bucket, path, 'vector-dim': dimensions } = info;
  return { name, bucket, prefix, path, dimensions, settings: settingsOf(info) };
}

/** Whether some key has both prefixes. */
function overlap(one: Uint8Array, other: Uint8Array): boolean {
  return commonPrefixLength(one, other) === Math.min(one.length, other.length);
}

function recordOf(index: Definition): ExportRecord {
  const { name, prefix, path, dimensions, settings } = index;
  const fields = { [MARKER]: name, prefix, path, dimensions: Number(dimensions), ...settingFields(settings) };
  return { words: wordsOf(index), fields };
}

function wordsOf({ name, prefix, path, dimensions, settings }: Definition): Words {
  const scope = prefix.length === 0 ? [] : ['PREFIX', prefix];
  return ['VINDEX', 'CREATE', name, ...scope, 'PATH', path, 'DIM', dimensions, ...optionsOf(settings)];
}

function importCommand(object: ImportedObject): Words {
  const { fields } = object;
  for (const name of fields.keys())
    if (!FIELDS.includes(name))
      object.refuse(`the field ${JSON.stringify(name)} would be lost: "${MARKER}" does not take it`);
  const [name, path, dimensions] = [MARKER, 'path', 'dimensions'].map((field) => {
    if (!fields.has(field)) object.refuse(`"${MARKER}" needs "${field}"`);
    return fromUtf8(object.bytes(field));
  });
  const prefix = fields.has('prefix') || fields.has('prefix_base64') ? object.bytes('prefix') : EMPTY;
  return wordsOf({ name, prefix, path, dimensions, settings: settingsIn(object) });
}

function namesBucket(words: readonly Uint8Array[]): boolean {
  for (let at = 3; at < words.length; at++) {
    if (isWord(words[at], 'ON')) return true;
    if (WITH_ARGUMENT.some((option) => isWord(words[at], option))) at++;
  }
  return false;
}

/** A name that is taken does not stop an import. It warns unless the index is the one that the record describes. */
function* isHarmless(refusal: string, words: readonly Uint8Array[], bucket: string): Exporting<boolean> {
  if (!EXISTS.test(refusal)) return false;
  const name = fromUtf8(words[2]);
  const index = yield* readIndex(name);
  if (typeof index !== 'string' && index.bucket === bucket && areSame(wordsOf(index), words)) return true;
  const options = ['ON', bucket, ...words.slice(3).map((word) => fromUtf8(word))];
  const quoted = options.map((word) => (/^[\w:.$-]+$/.test(word) ? word : JSON.stringify(word)));
  const place = typeof index === 'string' ? '' : ` on bucket ${index.bucket}`;
  yield {
    warning: `vector index '${name}' is not imported, because an index${place} has that name; choose another with: VINDEX CREATE name ${quoted.join(' ')}`,
  };
  return true;
}

function areSame(one: Words, other: readonly Uint8Array[]): boolean {
  return (
    one.length === other.length &&
    one.every((word, at) => equalBytes(typeof word === 'string' ? utf8(word) : word, other[at]))
  );
}
