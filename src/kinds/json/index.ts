/** Commands on parts of JSON values. A value is stored as a string, so this kind has no records of its own. */

import type { Kind } from '../../protocol/definition.ts';
import { JSON_EDITS } from './edits.ts';
import { JSON_INSPECTIONS } from './inspections.ts';
import { PART_COMMANDS } from './part_commands.ts';
import { JSON_PUTS } from './puts.ts';
import { JSON_READS } from './reads.ts';

export const JSON_DOCUMENT: Kind = { definitions: PART_COMMANDS };

/** RedisJSON's commands, on the same values. */
export const JSON_PATHS: Kind = {
  definitions: [...JSON_READS, JSON_INSPECTIONS, ...JSON_PUTS, ...JSON_EDITS],
};
