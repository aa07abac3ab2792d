/** The commands that involve several time series: queries by labels, and compaction rules. */

import { REACH_OPERATIONS } from '../../../kv/transactions/reach.ts';
import type { Kind } from '../../../protocol/definition.ts';
import { RULE_COMMANDS } from '../rules/commands.ts';
import { COMPACTION } from '../rules/compaction.ts';
import { LINKS } from '../rules/links.ts';
import { QUERY_COMMANDS } from './commands.ts';
import { followLabels } from './label_index.ts';

/** Only rules make a command reach other keys. */
const REACH = REACH_OPERATIONS.map((operation) => ({ operation, commands: [] }));

export const SERIES_LABELS: Kind = {
  definitions: [QUERY_COMMANDS, ...RULE_COMMANDS, COMPACTION, ...LINKS, ...REACH],
  follow: followLabels,
};
