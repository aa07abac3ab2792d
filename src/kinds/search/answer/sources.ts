/** What a search of all shards reads in each, so that it can show one instant (`server/cluster/transactions/instant_scans.ts`). */

import type { ScanSources } from '../../../kv/operations/operation.ts';
import { coveredRanges } from '../../../kv/records/followed_index.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Reading } from '../../../kv/records/reading.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import { Collection } from '../../vector_set/collection.ts';
import { vectorIndexesOf } from '../../vector_set/search.ts';
import { findIndex } from '../define/definition.ts';
import { clausesIn } from '../parse/query.ts';
import { type Parsed, parseRead } from './reads.ts';

export const NO_SOURCES: ScanSources = { ranges: [], isIntact: () => true, release: () => {} };
/** Each range costs a pass through the journal. More are checked as one, with the keys between them. */
const RANGES_MAX = 4;

/** The counts of FT.INFO need no instant, so they take the scans' lock only beside a transaction across shards. */
export function sourcesOfSearch(reading: Reading, read: RequestOf<'search'>): ScanSources {
  const parsed = parsedIfValid(read);
  if (parsed === null || parsed.is === 'list' || parsed.is === 'explain') return NO_SOURCES;
  const name = 'options' in parsed ? parsed.options.selection.index : parsed.index;
  const index = findIndex(reading.keys.state.catalogue, read.bucket, name);
  if (index === undefined) return NO_SOURCES;
  const sources = sourcesOf(reading, coveredRanges(index), readsGraphs(read) ? index.graphs : []);
  return parsed.is === 'info' ? { ...sources, needsNoInstant: true } : sources;
}

/** Whether the search may ask the graph of a vector field. */
export function readsGraphs(read: RequestOf<'search'>): boolean {
  const parsed = parsedIfValid(read);
  if (parsed === null || !('options' in parsed)) return false;
  const { clause, nearest } = parsed.options.selection.query;
  return (
    parsed.is === 'hybrid' || nearest !== null || clausesIn(clause).some(({ is }) => is === 'vector-range')
  );
}

/** A graph that went on would drop the vectors that are deleted after the pinned state. @param graphs 0 stands for none. */
export function sourcesOf(
  reading: Reading,
  ranges: ScanSources['ranges'],
  graphs: readonly number[],
): ScanSources {
  const indexes = vectorIndexesOf(reading);
  const held = graphs
    .flatMap((id) => (id === 0 ? [] : (Collection.find(reading.view, id) ?? [])))
    .map((collection) => ({ collection, generation: indexes?.best(collection) }));
  for (const { collection, generation } of held) generation?.hold(collection.sequence);
  return {
    ranges: ranges.length <= RANGES_MAX ? ranges : [{ gte: ranges[0].gte, lt: ranges[ranges.length - 1].lt }],
    isIntact: () => held.every(({ collection, generation }) => indexes?.best(collection) === generation),
    release() {
      for (const { collection, generation } of held.splice(0)) generation?.release(collection.sequence);
    },
  };
}

/** The search itself answers the error. */
function parsedIfValid(read: RequestOf<'search'>): Parsed | null {
  try {
    return parseRead(read);
  } catch (error) {
    if (error instanceof Refused) return null;
    throw error;
  }
}
