/** Reads what Redis sends to a replica, or appends to a file. */

import { RdbError, type RdbInput, type Reading } from '../../../kinds/rdb/rdb_input.ts';
import type { RdbPart } from '../../../kinds/rdb/read_rdb.ts';
import { WORDS_MAX } from '../../../protocol/arguments.ts';
import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import type { RdbFileInput } from '../rdb/long_strings.ts';

export interface StreamCommand {
  readonly words: readonly Buffer[];
  /** False if no node would take the command. `words` then has only its first ones. */
  readonly isWhole: boolean;
}

const [CR, LF] = [0x0d, 0x0a];
const LINE_BYTES_MAX = 4096;
const MARK_BYTES = 40;
/** For the words around the longest value. */
const SPARE_BYTES = 128 * 1024;

/** Skips the empty lines with which Redis keeps the link alive while it makes a snapshot. */
export function* readLine(input: RdbInput): Reading<string> {
  for (let line = ''; line.length < LINE_BYTES_MAX;) {
    const byte = yield* input.byte();
    if (byte === LF && line !== '') return line;
    if (byte !== LF && byte !== CR) line += String.fromCharCode(byte);
  }
  throw new RdbError('a line has no end');
}

/** A snapshot follows its length, or lies between two random marks. */
export function* readSnapshot(input: RdbFileInput): Reading<void, RdbPart> {
  const head = yield* readLine(input);
  if (!head.startsWith('$')) throw new RdbError(`Redis has sent no snapshot, but: ${head}`);
  const start = input.offset;
  yield* input.parts();
  const isEnd = head.startsWith('$EOF:')
    ? head === `$EOF:${(yield* input.bytes(MARK_BYTES)).toString('latin1')}`
    : head === `$${input.offset - start}`;
  if (!isEnd) throw new RdbError('the snapshot does not end where Redis says');
}

/** @param head Its first line, if that has been read. */
export function* readCommand(input: RdbInput, head?: string): Reading<StreamCommand> {
  const count = countIn(head ?? (yield* readLine(input)), '*');
  const words: Buffer[] = [];
  let [bytes, isWhole] = [0, true];
  for (let left = count; left > 0; left--) {
    const length = countIn(yield* readLine(input), '$');
    bytes += length;
    isWhole &&=
      length <= DEFAULT_LIMITS.valueBytes &&
      bytes <= DEFAULT_LIMITS.valueBytes + SPARE_BYTES &&
      words.length < WORDS_MAX;
    if (isWhole) words.push(yield* input.bytes(length));
    else yield* input.skip(length);
    if ((yield* input.byte()) !== CR || (yield* input.byte()) !== LF)
      throw new RdbError('a word has another length than it states');
  }
  if (words.length === 0) throw new RdbError('a command has no name');
  return { words, isWhole };
}

function countIn(line: string, marker: string): number {
  const count = Number(line.slice(1));
  if (line[0] === marker && Number.isSafeInteger(count) && count >= 0) return count;
  throw new RdbError(`expected a command, found ${JSON.stringify(line.slice(0, 40))}`);
}
