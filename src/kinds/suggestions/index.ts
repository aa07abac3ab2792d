/** Dictionaries of suggestions, which complete what a user has begun to type. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { SUGGESTIONS_CHANGES } from './changes.ts';
import { SUGGESTION_COMMANDS } from './commands.ts';
import { Dictionary } from './dictionary.ts';
import { SUGGESTIONS_TYPE } from './entry.ts';
import { SUGGESTIONS_EXCHANGE } from './exchange.ts';
import { SUGGESTIONS_RDB } from './rdb.ts';

export const SUGGESTIONS: Kind = {
  value: {
    ...collectionKind(SUGGESTIONS_TYPE, ['raw', 'raw']),
    isSound: (keys, key) => Dictionary.open(keys, key).isSound(),
  },
  definitions: SUGGESTION_COMMANDS,
  exchange: SUGGESTIONS_EXCHANGE,
  rdb: SUGGESTIONS_RDB,
  changes: SUGGESTIONS_CHANGES,
};
