/**
 * Renders docs/reference.md from the command table: a section for each group of `HELP`, and a row for each command.
 * That row names the subcommands, and those with their own help get a row too.
 */

import type { FoundCommand } from '../src/protocol/command.ts';
import { COMMAND_TABLE, HELP_GROUPS } from '../src/server/features/command_table.ts';

export const REFERENCE_FILE = new URL('../docs/reference.md', import.meta.url);

const INTRODUCTION = `# Command reference

This page has the syntax of every command. [Commands](commands.md) and [data types](types/README.md) describe answers, limits and differences from Redis.

Words in capitals are keywords. \`[a]\` is optional, \`a|b\` is a choice, and \`...\` repeats the argument or group before it.

\`npm run reference\` generates this page from the commands' definitions, so make changes there.`;

/** Any other group's heading is its name with a capital. */
const HEADINGS: Readonly<Record<string, string>> = {
  json: 'JSON',
  sortedsets: 'Sorted sets',
  hyperloglog: 'HyperLogLog',
};

/** Sorts groups and commands by name, so the page does not depend on the order in which they are defined. */
export function referencePage(): string {
  const sections = Object.keys(HELP_GROUPS).sort().map(sectionOf);
  return `${[INTRODUCTION, ...sections].join('\n\n')}\n`;
}

function sectionOf(group: string): string {
  const heading = HEADINGS[group] ?? group[0].toUpperCase() + group.slice(1);
  const commands = sorted(COMMAND_TABLE.all.filter(({ verb }) => verb in HELP_GROUPS[group]));
  return [`## ${heading}`, '', '| syntax | summary |', '|---|---|', ...commands.flatMap(rowsOf)].join('\n');
}

function rowsOf(command: FoundCommand): string[] {
  const [usage, summary] = command.help;
  const subcommands = sorted(command.subcommands?.all ?? []);
  const syntax = `${command.verb} ${usage}`.trim();
  const names = subcommands.map(({ verb }) => `\`${verb.slice(command.verb.length + 1)}\``).join(', ');
  const cells = [`\`${syntax}\``, names === '' ? summary : `${summary}. Subcommands: ${names}`];
  const row = `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [row, ...subcommands.filter(hasHelp).flatMap(rowsOf)];
}

function hasHelp({ help: [, summary] }: FoundCommand): boolean {
  return summary !== '';
}

function sorted(commands: readonly FoundCommand[]): FoundCommand[] {
  return commands.toSorted((a, b) => (a.verb < b.verb ? -1 : 1));
}
