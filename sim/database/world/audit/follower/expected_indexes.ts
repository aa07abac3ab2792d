/** An index as a text to compare, from the commands of its event and from the model. */

import type { DefinitionEvent } from '../../../../../src/changes/stream/event.ts';
import { definitionOf, type SearchIndex, settingsOf } from '../../../model/commands/search_schema.ts';
import type { Records } from '../../../model/database.ts';
import { textOf } from '../../../model/reply.ts';

export function indexOfEvent({ bucket, name, commands }: DefinitionEvent): string {
  const [create, ...rest] = commands.map((words) => words.map((word) => textOf(word)));
  if (create[0] !== 'FT.CREATE') return `${bucket} ${name}`;
  const aliases = rest.flatMap(([verb, alias]) => (verb.startsWith('FT.ALIAS') ? alias : []));
  const synonyms: Record<string, string[]> = {};
  for (const [verb, , group, ...words] of rest)
    if (verb === 'FT.SYNUPDATE') synonyms[group] = [...(synonyms[group] ?? []), ...words];
  return `${bucket} ${textOfSearch({ name, definition: definitionOf(create.slice(2)), aliases, synonyms })}`;
}

/** @param buckets None stands for all. */
export function indexesOfModel(records: Records, buckets: readonly string[]): string[] {
  return [...records.values()].flatMap(({ key, type, content }) => {
    if (type !== 'search' && type !== 'index') return [];
    const bucket = `db${content.database}`;
    if (buckets.length > 0 && !buckets.includes(bucket)) return [];
    return `${bucket} ${type === 'search' ? textOfSearch(content) : key}`;
  });
}

function textOfSearch({ name, definition, aliases, synonyms }: Omit<SearchIndex, 'database'>): string {
  const pairs = Object.entries(synonyms).flatMap(([group, words]) => words.map((word) => `${group} ${word}`));
  return `${name} ${settingsOf(definition)} ${aliases.toSorted()} ${[...new Set(pairs)].sort()}`;
}
