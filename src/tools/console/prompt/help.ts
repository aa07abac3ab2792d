/** The prompt's HELP: all commands by group, the commands of a group, or the syntax of one. */

import { fill } from '../../../display/fill.ts';
import { labelled } from '../../../display/format_reply.ts';
import { HELP_GROUPS } from '../../../server/features/command_table.ts';
import { ENTRIES, hint, VERBS } from './suggestions.ts';

const GROUPS = new Map(Object.entries(HELP_GROUPS).map(([name, entries]) => [name, Object.keys(entries)]));
const GROUP_CELLS = 14;

/** The overview names these groups without their commands, so that it fits an 80x24 terminal. */
export const FOLDED_GROUPS = [
  'hashes',
  'lists',
  'sets',
  'sortedsets',
  'streams',
  'bits',
  'hyperloglog',
  'channels',
  'json',
  'geo',
  'search',
  'sketches',
  'timeseries',
];

/** Lists the commands by group. */
export function overview(width: number): string[] {
  const listed = [...GROUPS].filter(([name]) => !FOLDED_GROUPS.includes(name));
  return [
    ...[...listed, ['more groups', FOLDED_GROUPS] as const].flatMap(([name, verbs]) =>
      labelled(name.padEnd(GROUP_CELLS), fill(verbs, width - GROUP_CELLS)),
    ),
    'HELP SET explains a command, HELP vectors a group. EXIT leaves.',
  ];
}

/**
 * Returns null for an unknown topic.
 * @param topic A command, a group (also as `@group`, like in redis-cli), or empty for all commands.
 */
export function help(topic: string): string[] | null {
  const entry = ENTRIES.get(topic);
  if (entry !== undefined) return [topic + hint(topic), `  ${entry[1]}`];
  const verbs = topic === '' ? VERBS : GROUPS.get(topic.replace(/^@/, '').toLowerCase());
  return verbs?.map((verb) => `${verb.padEnd(12)} ${ENTRIES.get(verb)?.[1]}`) ?? null;
}
