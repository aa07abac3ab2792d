/**
 * Joins words into lines of at most `width` characters. A longer word gets a line of its own. `wrap-ansi` would add 35 ms to
 * each `envelopedb cli`, and it normalizes the text, which may be a user's value.
 */
export function fill(words: readonly string[], width: number): string[] {
  const lines: string[] = [];
  for (const word of words) {
    const last = lines.length - 1;
    if (last >= 0 && lines[last].length + 1 + word.length <= width) lines[last] += ` ${word}`;
    else lines.push(word);
  }
  return lines;
}
