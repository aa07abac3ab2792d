/**
 * Exports and imports the definitions of search indexes, their aliases and their synonyms. The import builds an index from the keys. In JSON:
 *
 *     {"search_index":"books","arguments":["ON","HASH","PREFIX","1","book:","SCHEMA","title","TEXT"]}
 *     {"search_index":"books","alias":"library"}
 *     {"search_index":"books","synonym_group":"cars","synonyms":["auto","car"]}
 *
 * An import never replaces an index or moves an alias.
 */

import { bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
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
import { bytesOfReply } from '../collection/exchange.ts';
import { textOf } from '../vector_set/export.ts';
import { type Definition, INDEX_EXISTS } from './define/definition.ts';
import { parseDefinition, wordsOfDefinition } from './define/definition_parser.ts';
import { type SynonymPair, updatesOf } from './define/synonyms.ts';
import { Words } from './words.ts';

interface Index {
  readonly name: string;
  readonly aliases: readonly string[];
  /** Those of FT.CREATE, after the name. */
  readonly words: readonly Uint8Array[];
}

const MARKER = 'search_index';
const ALIAS_EXISTS = 'Alias already exists';
/** By the verb of each sort of record, what precedes its first argument in a warning. */
const LEFT_OUT: Readonly<Record<string, string>> = {
  'FT.CREATE': 'the search index',
  'FT.ALIASADD': 'the search alias',
  'FT.SYNUPDATE': 'a group of synonyms of the search index',
};

export const SEARCH_EXCHANGE: DefinitionExchange = {
  marker: MARKER,
  exportAll,
  importCommand,
  isCommand: ([verb]) => Object.keys(LEFT_OUT).some((known) => isWord(verb, known)),
  namesBucket: () => false,
  isHarmless,
  notInRdb: ([verb, name]) =>
    `${LEFT_OUT[String(verb)]} '${printable(typeof name === 'string' ? utf8(name) : name)}' is left out: --format redis exports it`,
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
    else if (coversAny(parseDefinition(new Words(index.words)), prefix)) {
      yield { records: recordsOf(index) };
      yield* exportSynonyms(name);
    }
  }
}

/** Redis gives the same answer. */
export function* exportSynonyms(name: string): Exporting {
  const [reply] = yield { send: [['FT.SYNDUMP', name]] };
  if (reply.type === 'error') {
    yield {
      warning: `the synonyms of search index '${name}' are left out, because they cannot be read: ${reply.text}`,
    };
    return;
  }
  const pairs = itemsOf(reply).flatMap((word, at, items) =>
    at % 2 === 1
      ? []
      : itemsOf(items[at + 1]).map(
          (group): SynonymPair => [byteTextOf(bytesOfReply(word)), byteTextOf(bytesOfReply(group))],
        ),
  );
  for (const update of updatesOf(pairs)) {
    const [group, ...synonyms] = update.map((text) => new Uint8Array(bytesOfText(text)));
    const fields = { [MARKER]: name, synonym_group: group, synonyms };
    yield { records: [{ words: synonymsCommand(name, group, synonyms), fields }] };
  }
}

function synonymsCommand(name: Command[number], group: Uint8Array, synonyms: readonly Uint8Array[]): Command {
  // A first synonym that is spelled like the option would be taken for it.
  const option = synonyms.length > 0 && isWord(synonyms[0], 'SKIPINITIALSCAN') ? ['SKIPINITIALSCAN'] : [];
  return ['FT.SYNUPDATE', name, group, ...option, ...synonyms];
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
  const names = [...object.fields.keys()];
  const isAlias = names.includes('alias');
  const isSynonyms = names.some((name) => name.startsWith('synonyms'));
  const known = isAlias ? ['alias'] : isSynonyms ? ['synonym_group', 'synonyms'] : ['arguments'];
  for (const name of names)
    if (name !== MARKER && !known.includes(name.replace(/_base64$/, '')))
      object.refuse(
        `the field ${JSON.stringify(name)} would be lost: "${MARKER}" takes "arguments", "alias", or "synonym_group" and "synonyms"`,
      );
  const name = object.bytes(MARKER);
  if (isSynonyms && !isAlias)
    return synonymsCommand(name, object.bytes('synonym_group'), object.list('synonyms'));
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
