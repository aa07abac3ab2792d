/**
 * Exports and imports the definitions of search indexes, and their aliases. The import builds an index from the keys. In JSON:
 *
 *     {"search_index":"books","arguments":["ON","HASH","PREFIX","1","book:","SCHEMA","title","TEXT"]}
 *     {"search_index":"books","alias":"library"}
 *
 * An import never replaces an index or moves an alias.
 */

import { byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes, fromUtf8 } from '../../codec/bytes.ts';
import { isWord, printable } from '../../protocol/arguments.ts';
import {
  bulkBytesOf,
  type Words as Command,
  type DefinitionExchange,
  type Exporting,
  type ExportRecord,
  type ImportedObject,
  itemsOf,
  type ReadReply,
} from '../../protocol/kind_exchange.ts';
import { toBuffer } from '../rdb/key_writes.ts';
import { textOf } from '../vector_set/export.ts';
import { type Definition, INDEX_EXISTS } from './define/definition.ts';
import { parseDefinition, wordsOfDefinition } from './define/definition_parser.ts';
import { Words } from './words.ts';

interface Index {
  readonly name: string;
  readonly aliases: readonly string[];
  /** Those of FT.CREATE, after the name. */
  readonly words: readonly Uint8Array[];
}

const MARKER = 'search_index';
const ALIAS_EXISTS = 'Alias already exists';

export const SEARCH_EXCHANGE: DefinitionExchange = {
  marker: MARKER,
  exportAll,
  importCommand,
  isCommand: ([verb]) => isWord(verb, 'FT.CREATE') || isWord(verb, 'FT.ALIASADD'),
  namesBucket: () => false,
  isHarmless,
  notInRdb: ([verb, name]) =>
    `the search ${verb === 'FT.CREATE' ? 'index' : 'alias'} '${printable(toBuffer(name))}' is left out: --format redis exports it`,
};

function* exportAll(_bucket: string, prefix: Uint8Array): Exporting {
  const [list] = yield { send: [['FT._LIST']] };
  if (list.type === 'error') {
    yield { warning: `search indexes are not exported, because they cannot be listed: ${list.text}` };
    return;
  }
  for (const name of itemsOf(list).map(textOf)) {
    const index = yield* readIndex(name);
    if (typeof index === 'string')
      yield { warning: `search index '${name}' is not exported, because it cannot be read: ${index}` };
    else if (coversAny(parseDefinition(new Words(index.words)), prefix)) yield { records: recordsOf(index) };
  }
}

/** Returns the error's text if the index cannot be read. @param name That of an index, or an alias. */
function* readIndex(name: string): Exporting<Index | string> {
  const [reply] = yield { send: [['FT.INFO', name]] };
  if (reply.type === 'error') return reply.text;
  const items = itemsOf(reply);
  const field = (wanted: string): ReadReply =>
    items[items.findIndex((item, at) => at % 2 === 0 && textOf(item) === wanted) + 1];
  return {
    name: textOf(field('index_name')),
    aliases: itemsOf(field('aliases')).map(textOf),
    words: itemsOf(field('create_arguments')).flatMap((word) => bulkBytesOf(word) ?? []),
  };
}

/** Whether the index covers some key with the prefix. */
function coversAny({ prefixes }: Definition, prefix: Uint8Array): boolean {
  const text = byteTextOf(prefix);
  return prefixes.some((own) => own.startsWith(text) || text.startsWith(own));
}

function recordsOf({ name, aliases, words }: Index): ExportRecord[] {
  return [
    { words: ['FT.CREATE', name, ...words], fields: { [MARKER]: name, arguments: words } },
    ...aliases.map((alias) => ({ words: ['FT.ALIASADD', alias, name], fields: { [MARKER]: name, alias } })),
  ];
}

function importCommand(object: ImportedObject): Command {
  const isAlias = object.fields.has('alias');
  const known = isAlias ? [MARKER, 'alias'] : [MARKER, 'arguments', 'arguments_base64'];
  for (const name of object.fields.keys())
    if (!known.includes(name))
      object.refuse(
        `the field ${JSON.stringify(name)} would be lost: "${MARKER}" takes "arguments" or "alias"`,
      );
  const name = object.bytes(MARKER);
  return isAlias
    ? ['FT.ALIASADD', object.bytes('alias'), name]
    : ['FT.CREATE', name, ...object.list('arguments')];
}

/** A name that is taken does not stop an import. It warns unless the name means what the record says. */
function* isHarmless(refusal: string, [, given, ...rest]: readonly Uint8Array[]): Exporting<boolean> {
  const isAlias = refusal.endsWith(ALIAS_EXISTS);
  if (!isAlias && !refusal.endsWith(INDEX_EXISTS)) return false;
  const name = fromUtf8(given);
  const index = yield* readIndex(name);
  const isSame =
    typeof index !== 'string' &&
    (isAlias
      ? index.name === fromUtf8(rest[0])
      : index.name === name && areSame(index.words, wordsOfDefinition(parseDefinition(new Words(rest)))));
  if (!isSame)
    yield {
      warning: `search ${isAlias ? 'alias' : 'index'} '${name}' is not imported, because the bucket has another index of that name: see FT.INFO`,
    };
  return true;
}

function areSame(one: readonly Uint8Array[], other: readonly Uint8Array[]): boolean {
  return one.length === other.length && one.every((word, at) => equalBytes(word, other[at]));
}
