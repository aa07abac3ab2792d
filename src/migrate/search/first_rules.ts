/**
 * Up to revision 20, every search index had `Definition.rules` 1. A tick gives today's rules to each index whose documents depend on
 * them, and makes all its keys its backlog. Searches wait for that as for a first build.
 */

import {
  type Definition,
  ftIndexes,
  type SearchIndex,
  searchIndexes,
} from '../../kinds/search/define/definition.ts';
import { loadDefinition, Schema, saveDefinition } from '../../kinds/search/define/schema.ts';
import { Records } from '../../kinds/search/records.ts';
import { backlogOf } from '../../kv/records/followed_index.ts';
import { type FollowerHost, installFollower } from '../../kv/records/kind.ts';
import { Refused } from '../../kv/records/live_keys.ts';

declare module '../../kv/records/live_keys.ts' {
  interface Catalogue {
    /** The search indexes up to this id need no other rules. A node that has not heard of the upgrade's end may still add one that does. */
    readonly lastRuledIndex?: number;
  }
}

installFollower((store) => ({
  get hasOldForms() {
    const { searches = [], lastRuledIndex = 0 } = store.state.catalogue;
    return searches.some(({ id, vectorPath }) => id > lastRuledIndex && vectorPath === undefined);
  },
  migrate() {
    if (!this.hasOldForms) return;
    const { catalogue } = store.state;
    const { lastRuledIndex = 0 } = catalogue;
    store.updateCatalogue({
      searches: searchIndexes(catalogue).map((index) =>
        index.id > lastRuledIndex ? migrated(store, index) : index,
      ),
      lastRuledIndex: Math.max(...ftIndexes(catalogue).map(({ id }) => id)),
    });
  },
  *settle() {},
}));

function migrated(store: FollowerHost, index: SearchIndex): SearchIndex {
  const records = new Records(store.unwatched, index.id);
  const old = loadDefinition(records);
  if (old?.rules !== 1 || old.isVectorIndex === true || !dependsOnRules(old)) return index;
  try {
    saveDefinition(records, new Schema({ ...old, rules: 2 }).definition);
  } catch (error) {
    // FT.CREATE would refuse this definition today, so it has no other meaning than the old one.
    if (error instanceof Refused) return index;
    throw error;
  }
  return { ...index, backlog: backlogOf(store, index), scanned: 0, readyFields: 0 };
}

function dependsOnRules({
  on,
  filter = '',
  languageField,
  scoreField,
  payloadField,
  fields,
}: Definition): boolean {
  const paths = [filter, scoreField ?? '', payloadField ?? '', ...fields.map(({ path }) => path)];
  return (
    /[<=>!^]/.test(filter) ||
    languageField !== undefined ||
    (on === 'JSON' && paths.some((path) => /\$\w/.test(path)))
  );
}
