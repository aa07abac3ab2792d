/** A command as MONITOR shows it: `1700000000.000123 [0 127.0.0.1:50000] "SET" "key" "value"`. */
import { utf8 } from '../../../codec/bytes.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import { isWord } from '../../../protocol/arguments.ts';
import type { ClientCommand, FoundCommand } from '../../../protocol/command.ts';
import { databaseOfBucket } from '../../../protocol/databases.ts';

/** Quoting is slow, and a value may have 16 MiB. */
const WORD_BYTES_MAX = 1024;
const LINE_BYTES_MAX = 4096;
const REDACTED = utf8('(redacted)');
const NAMED: Readonly<Record<number, string>> = {
  7: 'a',
  8: 'b',
  9: 't',
  10: 'n',
  13: 'r',
  34: '"',
  92: '\\',
};
const QUOTED = Array.from({ length: 256 }, (_none, byte) => {
  if (byte in NAMED) return `\\${NAMED[byte]}`;
  return byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`;
});

/** Clients expect a number first, so the name of a bucket that has none goes before the address. */
export function monitorLine(
  wallMs: number,
  bucket: string,
  remote: string,
  words: string,
  databases?: number,
): string {
  const database = databaseOfBucket(bucket, databases);
  const source = database === null ? `0 ${bucket}@${remote}` : `${database} ${remote}`;
  return `+${(wallMs / 1000).toFixed(6)} [${source}] ${words}\r\n`;
}

export function quoteCommand({ name, verb }: FoundCommand, args: readonly Uint8Array[]): string {
  const shown = isLogin({ name })
    ? args.map((word, at) => (name === 'hello' && isPublic(args, at) ? word : REDACTED))
    : args;
  return quoteWords(verb, shown);
}

/** For a command whose words are not known, such as a driver's typed request: its verbs and its keys. */
export function quoteOutline(command: ClientCommand, used: readonly FoundCommand[]): string {
  const keys = 'request' in command ? footprintOf(command.request) : [];
  const verbs = [...new Set(used)].map(({ verb }) => verb).join(' ');
  return quoteWords(verbs, keys === 'all' ? [] : keys.map(({ key }) => key));
}

function isLogin({ name }: Pick<FoundCommand, 'name'>): boolean {
  return name === 'auth' || name === 'hello';
}

/** A malformed HELLO may have its password anywhere, so only the protocol and the first option's name are shown. */
function isPublic(args: readonly Uint8Array[], at: number): boolean {
  if (at === 0) return args[0].length === 1 && (args[0][0] === 0x32 || args[0][0] === 0x33);
  return at === 1 && (isWord(args[1], 'AUTH') || isWord(args[1], 'SETNAME'));
}

function quoteWords(verbs: string, args: readonly Uint8Array[]): string {
  let text = `"${verbs.replaceAll(' ', '" "')}"`;
  for (let at = 0; at < args.length; at++) {
    if (text.length >= LINE_BYTES_MAX) return `${text} "... (${args.length - at} more arguments)"`;
    const word = args[at];
    const length = Math.min(word.length, WORD_BYTES_MAX);
    text += ' "';
    for (let byte = 0; byte < length; byte++) text += QUOTED[word[byte]];
    text += length < word.length ? `... (${word.length - length} more bytes)"` : '"';
  }
  return text;
}
