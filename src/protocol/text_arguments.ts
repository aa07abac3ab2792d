/**
 * Finds the arguments in a line of text. Words are quoted as in Redis (`text_words.ts`), but the value of a command such as SET is the
 * rest of the line, as written. So some writes have two meanings: `SET k v NX` has an option or the value `v NX`, and `RPUSH k "a"` has a
 * quoted word or a JSON string. A guess would store what nobody meant, so they are refused.
 *
 * A line with a quoted key or with tabs between its words has only Redis' meaning. A rest of the line that is JSON has only ours.
 */
import { byteTextOf } from '../codec/byte_text.ts';
import { compareBytes } from '../codec/bytes.ts';
import { endOfString, QUOTE, SPACE } from '../codec/json_tokens.ts';
import { type Invalid, invalid, isWord, printable, WORDS_MAX } from './arguments.ts';
import type { CommandContext, FoundCommand, TextForm } from './command.ts';
import { understand } from './command_table.ts';
import { isPlainText, startsWithBracket, startsWithQuote, TextWords, type WordForm } from './text_words.ts';

type Places = readonly (string | number)[];
type ValueForm = Extract<TextForm, { valueAfter: unknown }>;

/** The most words after READ up to the nested command's name: `STALE MAXAGE ms MINREV revision REV name`. */
const READ_WORDS_MAX = 7;
const NO_PLACES: Places = [];
const SET_FLAGS = ['NX', 'XX', 'GET', 'KEEPTTL', 'REV'];
const SET_OPTIONS_WITH_NUMBER = ['EX', 'PX', 'EXAT', 'PXAT', 'IFREV'];
const SET_OPTIONS_WITH_ARGUMENT = [...SET_OPTIONS_WITH_NUMBER, 'IFEQ', 'IFNE', 'IFDEQ', 'IFDNE'];

const OPTIONS_OR_VALUE = invalid(
  'the words after the value may be options or a part of it: quote the key for options, as in SET "key" value NX, ' +
    'or write SETX key [options] VALUE value',
);
const QUOTES_OR_VALUE = invalid(
  'the quotes or blanks around a value may or may not belong to it: leave them out, ' +
    'or quote the key too, which makes the whole line follow the quoting of Redis',
);

/** @param start The offset after the verb and one space. */
export function textArguments(
  found: FoundCommand,
  line: Uint8Array,
  start: number,
  context: CommandContext,
): Uint8Array[] | Invalid {
  const { text } = found;
  if (text !== undefined && 'valueAfter' in text) return withValue(found, text, line, start, context);
  const places = found.verb === 'READ' ? placesInRead(line, start, context) : (text?.phrases ?? NO_PLACES);
  if (places.length === 0 && isPlainText(line, start, line.length)) return cut(line, start, WORDS_MAX);
  const { args, words } = split(line, start, places);
  if (!words.hasQuotes || words.needsQuotes || words.hasTabs || places.length > 0) return args;
  if (hasQuotedKey(line, start)) return args;
  const written = cut(line, start, WORDS_MAX);
  if (!isWrite(found, written, context)) return args;
  return found.verb === 'TXN' && quotesOnlyJson(written, args, context) ? written : QUOTES_OR_VALUE;
}

/** Whether the only quoted words of a valid TXN are JSON strings that it compares with, or that end a command such as SET. */
function quotesOnlyJson(
  written: readonly Uint8Array[],
  unquoted: readonly Uint8Array[],
  { commands }: CommandContext,
): boolean {
  const values = new Set<number>();
  let at = 0;
  for (; !isWord(written[at], 'THEN'); at += takesOperand(written[at + 1]) ? 5 : 3)
    if (isWord(written[at + 1], 'VALUE')) values.add(at + 4);
  for (at++; at < written.length; at++) {
    if (isWord(written[at], 'ELSE')) continue;
    const text = commands.find(written[at + 1])?.text;
    at += Number(printable(written[at]));
    if (text !== undefined && 'valueAfter' in text) values.add(at);
  }
  return (
    written.length === unquoted.length &&
    written.every((word, n) => (values.has(n) && isJsonString(word)) || compareBytes(word, unquoted[n]) === 0)
  );
}

function takesOperand(comparison: Uint8Array): boolean {
  return isWord(comparison, 'VALUE') || isWord(comparison, 'REV');
}

/** The words of a line by Redis' rules. Where those fail, a JSON object or array is one word. */
export function split(
  line: Uint8Array,
  start: number,
  places = NO_PLACES,
  form: WordForm = 'word',
): { args: Uint8Array[]; words: TextWords } {
  const words = new TextWords(line, start);
  const args: Uint8Array[] = [];
  while (args.length <= WORDS_MAX) {
    const word = words.next(formOfNext(args, places) ?? form);
    if (word === null) break;
    args.push(word);
  }
  return words.isMalformed && form === 'word' ? split(line, start, places, 'json') : { args, words };
}

function formOfNext(args: readonly Uint8Array[], places: Places): WordForm | null {
  for (const place of places) {
    if (place === args.length) return 'phrase';
    if (typeof place === 'string' && args.length > 1 && isWord(args[args.length - 1], place)) return 'filter';
  }
  return null;
}

/** Where the command nested in READ takes phrases. */
function placesInRead(line: Uint8Array, start: number, { commands }: CommandContext): Places {
  for (const [at, word] of cut(line, start, READ_WORDS_MAX).entries()) {
    const found = commands.find(word);
    if (found === null) continue;
    const places = found.text !== undefined && 'phrases' in found.text ? found.text.phrases : NO_PLACES;
    return places.map((place) => (typeof place === 'number' ? place + at + 1 : place));
  }
  return NO_PLACES;
}

function withValue(
  found: FoundCommand,
  { valueAfter, inRedis }: ValueForm,
  line: Uint8Array,
  start: number,
  context: CommandContext,
): Uint8Array[] | Invalid {
  const args = valueAfter === 'VALUE' ? cutAfterValueWord(line, start) : cut(line, start, valueAfter);
  if (args.length < found.args[0]) return split(line, start).args;
  const value = args[args.length - 1];
  const valueStart = line.length - value.length;
  const hasPlainHead = isPlainText(line, start, valueStart);
  if (
    !hasPlainHead &&
    (hasQuotedKey(line, start) || split(line.subarray(0, valueStart), start).words.hasTabs)
  )
    return split(line, start).args;
  if (inRedis === 'missing') return args;
  if (hasPlainHead && (isOneWord(value) || isJsonString(value))) return args;
  const words = new TextWords(line, start);
  const theirs = args.flatMap(() => words.next() ?? []);
  const next = words.next();
  if (next !== null) {
    const hasOptions = inRedis === 'with-options' && (areOptions(next, words) || isJsonWithOptions(value));
    return hasOptions ? OPTIONS_OR_VALUE : args;
  }
  if (words.isMalformed || theirs.length < args.length) return args;
  if (theirs.every((word, at) => compareBytes(word, args[at]) === 0)) return args;
  return isWrite(found, args, context) ? QUOTES_OR_VALUE : theirs;
}

function hasQuotedKey(line: Uint8Array, start: number): boolean {
  let at = start;
  while (line[at] === SPACE) at++;
  const words = new TextWords(line, at);
  return startsWithQuote(line.subarray(at)) && words.next() !== null && words.hasQuotes;
}

function isOneWord(value: Uint8Array): boolean {
  return !value.includes(SPACE) && isPlainText(value, 0, value.length);
}

function isJsonString(value: Uint8Array): boolean {
  return value[0] === QUOTE && endOfString(byteTextOf(value), 0) === value.length;
}

function isJsonWithOptions(value: Uint8Array): boolean {
  if (!startsWithBracket(value)) return false;
  const words = new TextWords(value, 0);
  words.next('phrase');
  const next = words.next();
  return next !== null && areOptions(next, words);
}

/** Whether all the words look like options of SET. They need not be valid: `NX EX 0` is a mistake, not a value. */
function areOptions(first: Uint8Array, rest: TextWords): boolean {
  for (let word: Uint8Array | null = first, count = 0; word !== null; word = rest.next()) {
    const option = word;
    if (++count > WORDS_MAX) break;
    if (SET_FLAGS.some((flag) => isWord(option, flag))) continue;
    const argument = takesArgument(option) ? rest.next() : null;
    if (argument === null) return false;
    const takesNumber = SET_OPTIONS_WITH_NUMBER.some((name) => isWord(option, name));
    if (takesNumber && !/^[-+]?[\d.]+$/.test(printable(argument))) return false;
  }
  return true;
}

/** Whether these arguments make a valid command that stores or publishes something. */
function isWrite(found: FoundCommand, args: readonly Uint8Array[], context: CommandContext): boolean {
  const { tap: _unseen, ...rest } = context;
  const used: FoundCommand[] = [];
  const { verb } = understand(found, args, { ...rest, used });
  return verb === 'publish' || (verb !== 'invalid' && used[0].access === 'write');
}

/**
 * Splits off at most `wordsMax` words, and returns the rest of the line after one space as a last argument. Extra spaces
 * between words and at the end of the line are ignored.
 */
export function cut(line: Uint8Array, start: number, wordsMax: number): Uint8Array[] {
  const args: Uint8Array[] = [];
  for (let at = start; at < line.length || args.length === wordsMax;) {
    if (args.length === wordsMax) {
      // A value needs a space before it, even an empty value.
      if (at <= line.length) args.push(line.subarray(at));
      break;
    }
    const space = line.indexOf(SPACE, at);
    const end = space < 0 ? line.length : space;
    if (end > at) args.push(line.subarray(at, end));
    at = end + 1;
  }
  return args;
}

/** `key [options] VALUE value`: the value is the rest of the line. Without a value, it returns no arguments. */
function cutAfterValueWord(line: Uint8Array, start: number): Uint8Array[] {
  const words = cut(line, start, WORDS_MAX);
  let at = 1;
  while (at < words.length && !isWord(words[at], 'VALUE')) at += takesArgument(words[at]) ? 2 : 1;
  const args = at < words.length ? cut(line, start, at + 1) : [];
  return args.length === at + 2 ? args : [];
}

/** Whether an option of SET is followed by an argument, which may itself look like an option. */
export function takesArgument(option: Uint8Array): boolean {
  return SET_OPTIONS_WITH_ARGUMENT.some((word) => isWord(option, word));
}
