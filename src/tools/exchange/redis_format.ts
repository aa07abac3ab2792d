/**
 * Writes and reads Redis commands. An export has one RESP command per record, as `redis-cli --pipe` expects. An import may
 * mix RESP with inline commands and `#` comments; it accepts only writes of named keys, and definitions of indexes.
 */

import { splitWords } from '../../client/split_words.ts';
import { isWord, printable, WORDS_MAX } from '../../protocol/arguments.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { unknownWord } from '../../protocol/quoted_word.ts';
import { COMMAND_TABLE } from '../../server/features/command_table.ts';
import type { Input } from './input.ts';
import { longRestoreWrites } from './long_restore.ts';
import { definitionExchanges, exchanges } from './read_kinds.ts';
import { commandsOfEntry, type Entry, RecordError, requireUtf8, toBuffer, type Write } from './record.ts';

const CRLF = Buffer.from('\r\n');
/** This only bounds memory. The node enforces a lower limit, and states it in its error. */
const COMMAND_BYTES_MAX = 2 * DEFAULT_LIMITS.valueBytes;
const JSON_SET = Buffer.from('JSON.SET');
/** A Redis without RedisJSON stores the document as a string, and reports no error. Exports hold this text, so it never changes. */
const SET_DOCUMENT = [
  'EVAL',
  "if redis.pcall('JSON.SET',KEYS[1],'$',ARGV[1]).err then redis.call('SET',KEYS[1],ARGV[1]) end",
  '1',
].map((word) => Buffer.from(word));

export function formatRedis(entry: Entry | ExportRecord): Buffer {
  if ('words' in entry) return formatCommand((entry.redisWords ?? entry.words).map(toBuffer));
  return Buffer.concat(commandsOfEntry(entry).map(forAnyRedis).map(formatCommand));
}

function forAnyRedis(words: Buffer[]): Buffer[] {
  const [verb, key, _path, value] = words;
  return verb.equals(JSON_SET) ? [...SET_DOCUMENT, key, value] : words;
}

/** Undoes `forAnyRedis`, and the scripts among `redisWords`. */
function withoutScript(words: Buffer[]): Buffer[] {
  if (!isWord(words[0], 'EVAL')) return words;
  for (const { ownWords } of exchanges()) {
    const own = ownWords?.(words);
    if (own) return own.map(toBuffer);
  }
  if (words.length !== SET_DOCUMENT.length + 2 || !SET_DOCUMENT.every((word, at) => word.equals(words[at])))
    return words;
  const [key, value] = words.slice(SET_DOCUMENT.length);
  return [JSON_SET, key, toBuffer('$'), value];
}

function formatCommand(words: readonly Buffer[]): Buffer {
  const bulks = words.flatMap((word) => [Buffer.from(`$${word.length}\r\n`), word, CRLF]);
  return Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...bulks]);
}

/** @throws RecordError */
export async function* redisWrites(input: Input): AsyncGenerator<Write> {
  for (let first = await input.peek(); first !== null; first = await input.peek()) {
    const { line } = input;
    if (first === '#') {
      await readLine(input);
      continue;
    }
    const read = first === '*' ? await readResp(input) : await readInline(input);
    if (!Array.isArray(read)) {
      yield* longRestoreWrites(input, line, read.key, read.payloadBytes);
      continue;
    }
    const words = first === '*' ? withoutScript(read) : read;
    const definitions = definitionExchanges().find(({ isCommand }) => isCommand(words));
    if (definitions?.namesBucket(words)) throw new RecordError(line, namesBucket(printable(words[0])));
    const refusal = definitions === undefined ? refusalOf(words) : null;
    if (refusal !== null) throw new RecordError(line, refusal);
    yield { line, words, ...(definitions && { definitions }) };
  }
}

async function readLine(input: Input): Promise<Buffer> {
  const { line } = input;
  const bytes = await input.takeLine();
  if (/\r[^\r\n]/.test(bytes.toString('latin1'))) {
    throw new RecordError(line, 'a line ends in a lone CR; save the file with LF or CRLF');
  }
  return bytes;
}

async function readInline(input: Input): Promise<Buffer[]> {
  const { line } = input;
  const bytes = await readLine(input);
  requireUtf8(bytes, line);
  const split = splitWords(bytes);
  const isCommand = split.ok && COMMAND_TABLE.find(split.value[0]) !== null;
  if (!isCommand && /^("[^"]*"|[^ "]*)[,;\t]/.test(bytes.toString('latin1', 0, 256))) {
    throw new RecordError(line, 'this looks like CSV or TSV; convert it to JSON and use --key FIELD');
  }
  if (!split.ok) throw new RecordError(line, split.why);
  return split.value;
}

/** It stops before the payload of an export's RESTORE, if that is too long for a node. */
async function readResp(input: Input): Promise<Buffer[] | { key: Buffer; payloadBytes: number }> {
  const { line } = input;
  const { size: count } = await readHeader(input, '*');
  if (count < 1 || count > WORDS_MAX)
    throw new RecordError(line, `a command has 1 to ${WORDS_MAX} words, not ${count}`);
  const words: Buffer[] = [];
  for (let bytes = 0; words.length < count;) {
    const headerLine = input.line;
    const { size, lineEnd } = await readHeader(input, '$');
    const isPayload =
      count === 5 && words.length === 3 && isWord(words[0], 'RESTORE') && isWord(words[2], '0');
    if (isPayload && size > DEFAULT_LIMITS.valueBytes) return { key: words[1], payloadBytes: size };
    bytes += size;
    if (bytes > COMMAND_BYTES_MAX) {
      throw new RecordError(
        line,
        `the command is too long: a value has at most ${DEFAULT_LIMITS.valueBytes} bytes`,
      );
    }
    const bulk = await input.takeBytes(size + lineEnd.length);
    if (bulk.length < size) throw new RecordError(line, 'the input ends inside a command');
    // Accept a missing or partial line ending at the end of the input.
    if (!lineEnd.startsWith(bulk.toString('latin1', size))) {
      throw new RecordError(
        headerLine,
        `the word after $${size} has another length; was the file edited or re-encoded?`,
      );
    }
    words.push(bulk.subarray(0, size));
  }
  return words;
}

async function readHeader(input: Input, marker: '*' | '$'): Promise<{ size: number; lineEnd: string }> {
  const { line } = input;
  const bytes = await readLine(input);
  const text = bytes.toString('latin1');
  const match = /^(.)(\d+)(\r?\n)$/.exec(text);
  if (match?.[1] === marker) return { size: Number(match[2]), lineEnd: match[3] };
  if (!text.endsWith('\n')) throw new RecordError(line, 'the input ends inside a command');
  const found = printable(bytes.subarray(0, text.search(/[\r\n]/)));
  throw new RecordError(line, `expected '${marker}' and a length in RESP, found '${found}'`);
}

function refusalOf(words: readonly Buffer[]): string | null {
  const command = COMMAND_TABLE.find(words[0]);
  if (command === null) {
    const start = printable(words[0]);
    if (start.startsWith('```')) return 'this is a Markdown fence; remove it';
    if (/^\/[/*]/.test(start)) return 'this is a comment, which JSON does not allow; remove it';
    return `${unknownWord('command', words[0])}; import reads JSON, or Redis commands that write keys`;
  }
  const { verb } = command;
  const { access, keys } = (words.length > 1 && command.subcommands?.find(words[1])) || command;
  if (
    verb === 'SELECT' ||
    verb === 'USE' ||
    verb === 'MOVE' ||
    (verb === 'COPY' && words.slice(3).some((word) => isWord(word, 'DB')))
  ) {
    return namesBucket(verb);
  }
  const writesKeys =
    access === 'write' &&
    ['first', 'second', 'two', 'pairs', 'triples', 'all', 'all-but-first'].includes(keys);
  return writesKeys ? null : `import takes only writes of named keys, not ${verb}`;
}

function namesBucket(verb: string): string {
  return `${verb} names a bucket; remove it and use --bucket`;
}
