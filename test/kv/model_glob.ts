/** Matches Redis glob patterns by translating them to regular expressions. Simple, but with no bound on time. */

const PART = /\\(.)|\[(\^?)((?:\\.|[^\]]-.|[^\]])*)\]?|(.)/gs;

function literal(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

function members(set: string): string {
  return set.replace(/\\(.)|(.)-(.)|(.)/gs, (_all, escaped, from, to, single) =>
    from === undefined ? literal(escaped ?? single) : [from, to].sort().map(literal).join('-'),
  );
}

export function matchesGlob(pattern: string, key: string): boolean {
  const source = pattern.replace(PART, (_all, escaped, not, set, sign) => {
    if (set !== undefined) return `[${not}${members(set)}]`;
    return sign === '*' ? '.*' : sign === '?' ? '.' : literal(escaped ?? sign);
  });
  return new RegExp(`^${source}$`, 's').test(key);
}
