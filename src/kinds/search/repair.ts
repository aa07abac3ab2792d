/**
 * Search indexes in a repair. Any record of an index may be lost or outdated, and so may any document. So a repair keeps only the
 * definitions, erases the rest with all other records that no key owns (`vector_set/repair.ts`), and starts each index anew.
 */

import { fromUtf8 } from '../../codec/bytes.ts';
import { keysIn, loadCatalogue, memberRange, saveCatalogue } from '../../kv/records/collections.ts';
import { backlogOf } from '../../kv/records/followed_index.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { type Definition, type SearchIndex, searchIndexes } from './define/definition.ts';
import { wordsOfDefinition } from './define/definition_parser.ts';
import { loadDefinition } from './define/schema.ts';
import {
  pairsOf,
  restoreSynonyms,
  type SynonymUpdate,
  survivingSynonyms,
  updatesOf,
} from './define/synonyms.ts';
import { Records } from './records.ts';
import { newIndex } from './write/upkeep.ts';

/** What a user has said about an index. */
export interface DefinedIndex extends Pick<SearchIndex, 'bucket' | 'name' | 'aliases'> {
  readonly definition: Definition;
  readonly synonyms: readonly SynonymUpdate[];
}

type Change = RequestOf<'search-define' | 'vindex-drop'>;

export function definedIndexes(store: KeyValueStore): DefinedIndex[] {
  return searchIndexes(loadCatalogue(store)).flatMap(({ id, bucket, name, aliases }) => {
    const records = new Records(store, id);
    const definition = loadDefinition(records);
    return definition === null
      ? []
      : [{ bucket, name, aliases, definition, synonyms: survivingSynonyms(records) }];
  });
}

/** Notes for the repair's report. The catalogue has an index's name and its collection has its definition, and either may be lost. */
export function damageOfIndexes(store: KeyValueStore): string[] {
  const notes: string[] = [];
  const definitions = storedDefinitions(store);
  for (const index of searchIndexes(loadCatalogue(store))) {
    const fields = definitions.get(index.id)?.fields.length;
    definitions.delete(index.id);
    if (fields === undefined) notes.push(`${titleOf(index)} has lost its definition: create it again`);
    else if (fields < index.graphs.length)
      notes.push(`${titleOf(index)} has lost fields that FT.ALTER added: add them again`);
  }
  for (const definition of definitions.values()) {
    if (definition.isVectorIndex === true) {
      const path = quoted(definition.fields[0].path);
      notes.push(`a vector index with PATH ${path} has lost its name and bucket: create it again`);
      continue;
    }
    const words = wordsOfDefinition(definition).map((word) => quoted(fromUtf8(word)));
    notes.push(`a search index has lost its name and bucket; it was: FT.CREATE name ${words.join(' ')}`);
  }
  return notes;
}

/** By collection. No other kind has a member with the name of a definition. */
function storedDefinitions(store: KeyValueStore): Map<number, Definition> {
  const definitions = new Map<number, Definition>();
  const { lt } = memberRange(Number.MAX_SAFE_INTEGER);
  for (let id = 0; ;) {
    const [key] = keysIn(store, { gte: memberRange(id).lt, lt }, 1);
    if (key === undefined) return definitions;
    id = key.subarray(3, 3 + key[2]).reduce((number, byte) => 256 * number + byte, 0);
    const definition = loadDefinition(new Records(store, id));
    if (definition !== null) definitions.set(id, definition);
  }
}

/** Replaces the catalogue's indexes by empty ones, whose backlogs have all their keys. The caller has erased the old records. */
export function restartIndexes(store: KeyValueStore, defined: readonly DefinedIndex[]): void {
  const catalogue = loadCatalogue(store);
  if (catalogue.searches === undefined) return;
  const searches = defined.map(({ bucket, name, aliases, definition, synonyms }) => {
    const index = newIndex(store, bucket, name, definition);
    restoreSynonyms(new Records(store, index.id), synonyms);
    return { ...index, aliases, backlog: backlogOf(store, index) };
  });
  saveCatalogue(store, { ...catalogue, searches, ...(catalogue.staleKeys && { staleKeys: null }) });
}

/**
 * The indexes that all shards shall have. A search fails unless they do, and a repaired shard may lag or have lost some. Where shards
 * disagree about a name, the definition with the most fields gets it, and the synonyms of all.
 */
export function commonIndexes(ofShards: readonly (readonly DefinedIndex[])[]): DefinedIndex[] {
  const taken = new Set<string>();
  const claims = (bucket: string | null, name: string): boolean =>
    taken.size < taken.add(JSON.stringify([bucket, name])).size;
  const synonymsOf = ({ bucket, name }: DefinedIndex): SynonymUpdate[] => {
    const same = ofShards.flat().filter((index) => index.bucket === bucket && index.name === name);
    return updatesOf(same.flatMap(({ synonyms }) => pairsOf(synonyms)));
  };
  return ofShards
    .flat()
    .sort((one, other) => other.definition.fields.length - one.definition.fields.length)
    .filter(({ bucket, name, definition }) => claims(definition.isVectorIndex ? null : bucket, name))
    .map((index) => ({ ...index, aliases: index.aliases.filter((alias) => claims(index.bucket, alias)) }))
    .map((index) => (index.definition.isVectorIndex ? index : { ...index, synonyms: synonymsOf(index) }));
}

/** The writes that turn a shard's own indexes into the common ones. */
export function changesOfIndexes(own: readonly DefinedIndex[], common: readonly DefinedIndex[]): Change[] {
  const without = (indexes: readonly DefinedIndex[], others: readonly DefinedIndex[]): DefinedIndex[] => {
    const texts = new Set(others.map((index) => JSON.stringify(index)));
    return indexes.filter((index) => !texts.has(JSON.stringify(index)));
  };
  return [
    ...without(own, common).map(
      (index): Change =>
        index.definition.isVectorIndex
          ? { type: 'vindex-drop', index: index.name }
          : changeOf(index, 'drop', ''),
    ),
    ...without(common, own).flatMap((index) => {
      const options = index.definition.options.filter((option) => option !== 'SKIPINITIALSCAN');
      return [
        changeOf(index, 'create', JSON.stringify({ ...index.definition, options })),
        ...index.aliases.map((alias) => changeOf(index, 'add-alias', alias)),
        ...index.synonyms.map((update) => changeOf(index, 'add-synonyms', JSON.stringify(update))),
      ];
    }),
  ];
}

function changeOf(
  { bucket, name }: DefinedIndex,
  action: RequestOf<'search-define'>['action'],
  text: string,
): Change {
  return { type: 'search-define', bucket, index: name, action, text };
}

export function titleOf({ bucket, name }: Pick<SearchIndex, 'bucket' | 'name'>): string {
  return `the search index ${JSON.stringify(`${bucket}/${name}`)}`;
}

function quoted(word: string): string {
  return /^[\w:.$-]+$/.test(word) ? word : JSON.stringify(word);
}
