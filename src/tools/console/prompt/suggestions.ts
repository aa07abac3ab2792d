/** Completion and hints, derived from the command table. */
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { splitLine } from '../../../display/split_line.ts';
import { COMMAND_TABLE, HELP, HELP_GROUPS } from '../../../server/features/command_table.ts';

export const ENTRIES = new Map<string, readonly [syntax: string, summary: string]>([
  ...Object.entries(HELP),
  ['HELP', ['[command]', 'Lists the commands, or describes one']],
  ['EXIT', ['', 'Leaves the prompt']],
]);
export const VERBS = [...ENTRIES.keys()].sort();
const TOPICS = [...VERBS, ...Object.keys(HELP_GROUPS).map((group) => group.toUpperCase())];

function wordsOf(line: string): string[] | null {
  const split = splitLine(utf8(line));
  return split.ok ? split.value.map((word) => fromUtf8(word).toUpperCase()) : null;
}

function subcommandsOf(verb: string): string[] {
  return COMMAND_TABLE.find(utf8(verb))?.subcommands?.all.map((found) => found.verb.split(' ')[1]) ?? [];
}

function keywordsOf(syntax: string): string[] {
  return syntax.match(/\b[A-Z][A-Z_-]+\b/g) ?? [];
}

/** The parts of a command's syntax that have not been typed yet. */
function remainingSyntax([verb, ...args]: readonly string[]): string[] {
  const syntax = (ENTRIES.get(verb)?.[0] ?? '').replace('subcommand', subcommandsOf(verb).join('|'));
  const parts: string[] = syntax.match(/\[[^\]]*\]|\S+/g) ?? [];
  for (const word of args) {
    if (parts.length === 0) break;
    const isNamedOption = /^\[[A-Z]/.test(parts[0]);
    const at = isNamedOption ? parts.findIndex((part) => keywordsOf(part).includes(word)) : 0;
    if (at >= 0 && !parts[at].includes('...')) parts.splice(at, 1);
  }
  return parts;
}

function candidatesAfter(words: readonly string[]): string[] {
  if (words.length === 0) return VERBS;
  if (words.join() === 'HELP') return TOPICS;
  const parts = remainingSyntax(words);
  const [next = ''] = parts;
  if (next === 'command...') return VERBS;
  return keywordsOf(next.startsWith('[') ? parts.join(' ') : next);
}

/** A completer for readline. It completes in lower case if the user typed lower case. */
export function complete(line: string): [candidates: string[], begun: string] {
  const start = line.lastIndexOf(' ') + 1;
  const begun = line.slice(start);
  const words = wordsOf(line.slice(0, start));
  const found = (words === null ? [] : candidatesAfter(words)).filter((word) =>
    word.startsWith(begun.toUpperCase()),
  );
  return [found.map((word) => `${/[a-z]/.test(begun) ? word.toLowerCase() : word} `), begun];
}

/** The text to show after the cursor. */
export function hint(line: string): string {
  const words = wordsOf(line) ?? [];
  const rest = words.length === 0 ? '' : remainingSyntax(words).join(' ');
  return rest === '' || line.endsWith(' ') ? rest : ` ${rest}`;
}
