/** Planted bugs in the upkeep of search indexes. */
import type { Mutant } from '../mutant.ts';

const UPKEEP = 'src/kinds/search/write/upkeep.ts';
const WRITER = 'src/kinds/search/write/index_writer.ts';
const UPDATES = 'src/kinds/search/write/index_updates.ts';
const DRAFT = 'src/kinds/search/match/index_draft.ts';
const RUNS = 'src/kinds/search/postings/runs.ts';
const VIEW = 'src/kinds/search/match/index_view.ts';
const FOLLOWED = 'src/kv/records/followed_index.ts';

export const SEARCH_MUTANTS: readonly Mutant[] = [
  {
    name: 'search-follows-one-key',
    what: 'an entry that writes several documents, such as a RENAME or a script, indexes only the first',
    file: UPDATES,
    find: 'writtenKeys.filter((key) => covers(index, key))',
    replace: 'writtenKeys.filter((key) => covers(index, key)).slice(0, 1)',
  },
  {
    name: 'search-backlog-lacks-last-key',
    what: 'a new index misses the last of the keys that were there before it',
    file: FOLLOWED,
    find: 'lt: keyAfter(last) }',
    replace: 'lt: last }',
  },
  {
    name: 'search-answers-amid-backlog',
    what: 'a search does not wait until the index has read the older keys',
    file: VIEW,
    find: 'this.index.backlog !== null && ordinal >= this.index.readyFields',
    replace: 'false',
  },
  {
    name: 'search-alter-reads-nothing',
    what: 'FT.ALTER leaves the new field out of the documents that are there',
    file: UPKEEP,
    find: "...(action === 'alter' && {",
    replace: "...(action !== 'alter' && {",
  },
  {
    name: 'search-keeps-old-number',
    what: 'a document is still found by a number that it no longer has',
    file: WRITER,
    find: 'if (added < 0) this.#records.delete(name + idText(id));',
    replace: 'if (added < 0) name[0] === Part.Number || this.#records.delete(name + idText(id));',
  },
  {
    name: 'search-keeps-old-vector',
    what: 'a flat field keeps the first vector of a document',
    file: WRITER,
    find: 'old === null || !equalBytes(old, bytesOf(vector))',
    replace: 'old === null',
  },
  {
    name: 'search-graph-keeps-old-vector',
    what: 'a graph keeps the first vector of a document',
    file: UPDATES,
    find: 'old !== null && equalBytes(old.vector, vector)',
    replace: 'old !== null',
  },
  {
    name: 'search-length-only-grows',
    what: 'the words of a replaced document still count for the mean length, so scores drift',
    file: WRITER,
    find: 'counts.length += length - oldLength;',
    replace: 'counts.length += length;',
  },
  {
    name: 'search-stays-skipped',
    what: 'a key counts as skipped after it was corrected or deleted',
    file: WRITER,
    find: 'counts.skipped > 0 && ',
    replace: 'problem !== null && ',
  },
  {
    name: 'search-ignores-field-expiry',
    what: 'a search finds a hash by an expired field until the sweep deletes it',
    file: WRITER,
    find: 'if (found.tag !== TIMED_TAG) return',
    replace: 'if (found.tag >= 0) return',
  },
  {
    name: 'search-finds-expired-keys',
    what: 'a search finds an expired document until the sweep deletes it',
    file: DRAFT,
    find: ' && (yield* this.#updateDue())',
    replace: '',
  },
  {
    name: 'search-ignores-stale-keys',
    what: 'a search finds the old documents of the keys that an entry has left to the ticks',
    file: DRAFT,
    find: '(yield* this.#updateStale()) && ',
    replace: '',
  },
  {
    name: 'search-skips-runs',
    what: 'a search misses the changes of a word that have left the buffer, until they are merged',
    file: RUNS,
    find: 'if (page < directory.pages)',
    replace: 'if (page < 0)',
  },
  {
    name: 'search-finds-keys-of-other-shard',
    what: 'after a split, both shards find a document until the sweep deletes its copy',
    file: VIEW,
    find: ' || (state.shard !== null && state.shard.sweepFrom !== null)',
    replace: '',
  },
  {
    name: 'search-index-survives-flush',
    what: 'FLUSHDB keeps the indexes of its database, with all their documents',
    file: UPKEEP,
    find: 'bucket !== null && index.bucket !== bucket',
    replace: 'bucket !== null',
  },
  {
    name: 'search-drop-leaves-records',
    what: 'a dropped index keeps its records for ever',
    file: UPKEEP,
    find: 'this.#dropped.push(index.id);',
    replace: '',
  },
];
