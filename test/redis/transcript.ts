/** `answers.txt`: sections of commands, each with the answer that Redis 8.8 gives after `HELLO 3`. */
import { readFileSync } from 'node:fs';

/** Encodes a line as a command. Spaces separate words, except inside backticks. */
export function command(line: string): string {
  const words = (line.match(/`[^`]*`|\S+/g) ?? []).map((word) => word.replaceAll('`', ''));
  return `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`;
}

/** Formats a reply as one line. Errors are compared by their code, except arity errors, which are compared by their text. */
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
