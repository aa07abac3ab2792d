/** Short ways to write commands and pipelines. */

import type { Words } from '../../../model/syntax.ts';

/** In a text, spaces separate the words. */
export type Command = string | Words;
/** In a text, `;` or a new line separates the commands, and `''` is the empty word. */
export type Pipeline = string | readonly Words[];

export function wordsOf(command: Command): Words {
  return typeof command === 'string' ? command.split(' ') : command;
}

export function commandsOf(pipeline: Pipeline): readonly Words[] {
  if (typeof pipeline !== 'string') return pipeline;
  return pipeline
    .trim()
    .split(/ *[;\n] */)
    .map((line) => wordsOf(line).map((word) => (word === "''" ? '' : word)));
}
