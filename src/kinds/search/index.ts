/**
 * Search: secondary indexes over hashes and JSON values, with Redis' `FT.*` commands. docs/architecture.md has a map of this folder.
 *
 * An index has no key of its own. Its records lie in the store beside its documents, and are written by the same log entries.
 */

import type { Kind } from '../../protocol/definition.ts';
import { SEARCH_COMMANDS } from './commands.ts';
import { SEARCH_EXCHANGE } from './exchange.ts';
import { VECTOR_INDEX_COMMANDS } from './vector_index/commands.ts';
import { VECTOR_INDEX_EXCHANGE } from './vector_index/exchange.ts';
import { SearchUpkeep } from './write/upkeep.ts';

export const SEARCH: Kind = {
  definitions: SEARCH_COMMANDS,
  follow: (host) => new SearchUpkeep(host),
  definitionExchange: SEARCH_EXCHANGE,
};

/** VINDEX and VSEARCH, a front of the same indexes. */
export const VECTOR_INDEX: Kind = {
  definitions: VECTOR_INDEX_COMMANDS,
  definitionExchange: VECTOR_INDEX_EXCHANGE,
};
