/**
 * Quotes a word that was not understood. A line with the wrong separators arrives as one long word, which may hold a
 * password. So an error shows a word only up to the first place where another one could begin.
 */
import { fromUtf8, utf8 } from '../codec/bytes.ts';
import { printable } from './arguments.ts';
import { MISSING_COMMANDS } from './missing_commands.ts';

const EXAMINED_BYTES = 256;
/** The no-break space of Latin-1 and Windows' code pages. Alone it is not valid UTF-8. */
const LATIN_NO_BREAK = 0xa0;
/** A tab, a no-break space or another blank that is not the space. */
const OTHER_BLANK = /[^\S ]|[\u200b\u2060]/u;
/** Blanks, malformed bytes, the separators of spreadsheets, and the marks of a password in an access rule. */
const WORD_END = /[\s\u200b\u2060\ufffd,;<>]/u;
export const BLANKS_ADVICE = 'words are separated by spaces, not by tabs or other blanks';

function startOf(word: Uint8Array): string {
  return fromUtf8(word.subarray(0, EXAMINED_BYTES));
}

export function quotedWord(word: Uint8Array): string {
  const text = startOf(word);
  const end = text.search(WORD_END);
  return end < 0 ? `'${printable(word)}'` : `'${printable(utf8(text.slice(0, end)))}...'`;
}

/** Whether a blank other than the space follows the start of the word. */
export function hasOtherBlank(word: Uint8Array): boolean {
  const text = startOf(word);
  const malformedAt = text.indexOf('\ufffd');
  return text.search(OTHER_BLANK) > 0 || (malformedAt > 0 && word[malformedAt] === LATIN_NO_BREAK);
}

/** The message for an unknown command, or for an unknown subcommand of `verb`. */
export function unknownWord(what: 'command' | 'subcommand', word: Uint8Array, verb = ''): string {
  const name = `${verb} ${printable(word).toUpperCase()}`.trimStart();
  const advice = hasOtherBlank(word) ? BLANKS_ADVICE : MISSING_COMMANDS.get(name);
  return `unknown ${what} ${quotedWord(word)}${advice === undefined ? '' : `: ${advice}`}`;
}
