/** The prompt's HELP: all commands by group, the commands of a group, or the syntax of one. */
import { HELP_GROUPS } from '../../../kinds/index.ts';
import { fill } from '../fill.ts';
import { labelled } from './format_reply.ts';
import { ENTRIES, hint, VERBS } from './suggestions.ts';

const GROUPS = new Map(Object.entries(HELP_GROUPS).map(([name, entries]) => [name, Object.keys(entries)]));
const GROUP_CELLS = 14;

/** Lists all commands by group. The list fits an 80x24 terminal. */
export function overview(width: number): string[] {
  return [
    ...[...GROUPS].flatMap(([name, verbs]) =>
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
