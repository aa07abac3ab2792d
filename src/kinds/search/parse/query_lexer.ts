/** Cuts a query into tokens. As in Redis, punctuation without a meaning separates words like a space. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { decodedText } from '../define/text.ts';
import { refuse } from '../words.ts';

export interface Token {
  /** `sign` is punctuation, such as `(` or `=>`. A number is a word. */
  readonly is: 'word' | 'quoted' | 'wildcard' | 'field' | 'parameter' | 'sign' | 'end';
  /** With its escapes, and without quotes, stars, `@` or `$`. */
  readonly text: ByteText;
  readonly hasStarBefore: boolean;
  readonly hasStarAfter: boolean;
  readonly offset: number;
}

export const QUERY_BYTES_MAX = 1024 * 1024;
const TOKENS_MAX = 65_536;

const WORD = /(?:[\w\x80-\xff]+|\\[^\w\x80-\xff]|\\_)+/y;
const NUMBER = /[+-]?(?:(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|inf(?![\w\x80-\xff]))/iy;
const QUOTED = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy;
/** Characters that begin no token. */
const SEPARATORS = /[^\w\x80-\xff\\"'$@*+.=(){}[\]|:;~%-]+/y;
const SIGN = /=>|[(){}[\]|:;~*%-]/y;
const COMPARISON = /\s*([=!<>]=|[<>])(?=\s*[+-]?\s*[\d.$i])/iy;

/** The last token is `end`. @throws Refused */
export function tokensOf(query: ByteText, dialect: number): Token[] {
  if (query.length > QUERY_BYTES_MAX)
    refuse(`a query has at most ${QUERY_BYTES_MAX} bytes (max query bytes)`);
  const tokens: Token[] = [];
  const match = (pattern: RegExp, at: number): string => {
    pattern.lastIndex = at;
    return pattern.test(query) ? query.slice(at, pattern.lastIndex) : '';
  };
  const add = (is: Token['is'], text: ByteText, offset: number, stars = ''): void => {
    const token = { is, text, offset, hasStarBefore: stars[0] === '*', hasStarAfter: stars[1] === '*' };
    if (tokens.push(token) > TOKENS_MAX)
      refuse(`a query has at most ${TOKENS_MAX} tokens (max query tokens)`);
  };
  /** A quote without a partner has none later either, so each kind is searched for only once. */
  const unpaired = new Set<string>();
  const quotedAt = (at: number): string => {
    const mayOpen = query[at] === '"' || (query[at] === "'" && dialect > 1);
    const quoted = mayOpen && !unpaired.has(query[at]) ? match(QUOTED, at) : '';
    if (mayOpen && quoted === '') unpaired.add(query[at]);
    return quoted;
  };
  /** A word, a parameter or a quoted text, and its length in the query. */
  const operandAt = (at: number): [Token['is'], ByteText, number] | null => {
    const quoted = quotedAt(at);
    if (quoted !== '') return ['quoted', quoted.slice(1, -1), quoted.length];
    const name = query[at] === '$' ? match(WORD, at + 1) : '';
    if (name !== '') return ['parameter', name, 1 + name.length];
    const [word, number] = [match(WORD, at), match(NUMBER, at)];
    const longer = number.length > word.length ? number : word;
    return longer === '' ? null : ['word', longer, longer.length];
  };
  for (let at = 0; at < query.length;) {
    at += match(SEPARATORS, at).length;
    if (at === query.length) break;
    const wildcard = query[at] === 'w' && dialect > 1 ? quotedAt(at + 1) : '';
    const field = query[at] === '@' ? match(WORD, at + 1) : '';
    const start = query[at] === '*' ? at + 1 : at;
    const operand = wildcard === '' && field === '' ? operandAt(start) : null;
    if (wildcard !== '') {
      add('wildcard', wildcard.slice(1, -1), at);
      at += 1 + wildcard.length;
    } else if (field !== '') {
      add('field', field, at);
      at += 1 + field.length;
      const comparison = dialect > 1 ? match(COMPARISON, at) : '';
      if (comparison !== '') add('sign', comparison.trim(), at);
      at += comparison.length;
    } else if (operand !== null) {
      const [is, text, length] = operand;
      const hasStarAfter = query[start + length] === '*';
      add(is, text, at, `${start > at ? '*' : ' '}${hasStarAfter ? '*' : ' '}`);
      at = start + length + Number(hasStarAfter);
    } else {
      if (query[at] === '"' || query[at] === '@') syntaxError({ offset: at, text: query.slice(at) });
      const sign = match(SIGN, at);
      if (sign !== '') add('sign', sign, at);
      at += Math.max(1, sign.length);
    }
  }
  add('end', '', query.length);
  return tokens;
}

export function syntaxError({ offset, text }: Pick<Token, 'offset' | 'text'>, why = ''): never {
  return refuse(`SEARCH_SYNTAX Syntax error${why && `: ${why}`} at offset ${offset} near ${excerpt(text)}`);
}

/** For an error message. */
export function excerpt(text: ByteText, bytesMax = 64): string {
  return decodedText(text.slice(0, bytesMax));
}

/** A backslash escapes punctuation and spaces. Before anything else it is itself, as in `C:\temp`. */
export function withoutEscapes(text: ByteText): ByteText {
  return text.replace(/\\([\t-\r -/:-@[-`{-~])/g, '$1');
}
