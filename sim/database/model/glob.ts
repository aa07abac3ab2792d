/** The test for one of Redis' patterns. Its brackets must be closed, and contain no escapes. */
export function globOf(pattern: string): (text: string) => boolean {
  const quote = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  const quoteRange = (range: string): string => [range[0], range.at(-1) ?? ''].sort().map(quote).join('-');
  const source = pattern.replaceAll(/\[(\^?)([^\]]*)\]|\\?./gs, (part, not: string, set?: string) => {
    if (set !== undefined) return `[${not}${set.replaceAll(/.-.|./gs, quoteRange)}]`;
    return part === '*' ? '.*' : part === '?' ? '.' : quote(part.slice(-1));
  });
  const expression = new RegExp(`^${source}$`, 's');
  return (text) => expression.test(text);
}
