/** `answers.txt`: sections of commands, each with the answer that Redis 8.8 gives after `HELLO 3`. */
import { readFileSync } from 'node:fs';

/** Words are separated by blanks; one in backticks may hold them. */
export function command(line: string): string {
  const words = (line.match(/`[^`]*`|\S+/g) ?? []).map((word) => word.replaceAll('`', ''));
  return `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`;
}

/** An answer in one line. Errors are compared by their code, but those about arity by their words. */
export function oneLine(answer: string): string {
  const line = answer.replaceAll('\r\n', ' ').replaceAll('\0', '\\0').trim();
  return line[0] === '-' && !line.includes('wrong number') ? line.split(' ')[0] : line;
}

export function sections(): [name: string, lines: string[]][] {
  const text = readFileSync(new URL('answers.txt', import.meta.url), 'utf8');
  return text
    .split(/^## /m)
    .slice(1)
    .map((section) => {
      const [name, ...lines] = section.trim().split('\n');
      return [name, lines];
    });
}
