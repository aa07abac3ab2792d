/** Checks the arguments of the simulator's commands, and reads the files that they name. */
import { closeSync, existsSync, openSync, readFileSync, rmSync } from 'node:fs';
import { EnvelopeError } from '../../src/base/errors.ts';
import { decodeText } from '../../src/codec/text_encoding.ts';

const COUNT_MAX = 999_999_999;

export class UsageError extends EnvelopeError {
  constructor(message: string) {
    super('USAGE', message);
  }
}

/** A whole number from `min` to `max`. @throws UsageError */
export function count(
  text: string | undefined,
  name: string,
  fallback: number,
  min = 0,
  max = COUNT_MAX,
): number {
  if (text === undefined) return fallback;
  if (!/^\d+$/.test(text) || Number(text) < min || Number(text) > max)
    throw new UsageError(`--${name} takes a whole number from ${min} to ${max}, not '${text}'`);
  return Number(text);
}

/** The text of a file, in UTF-8 or UTF-16. @throws UsageError that names it when it cannot be read */
export function readInput(file: string): string {
  const text = readNamed(file, () => decodeText(readFileSync(file)));
  if (text === null) throw new UsageError(`${file} is not UTF-8 text: save it in that encoding`);
  return text;
}

const STANDARD_INPUT = 0;

/** Reads a file, or standard input for `-`. @throws UsageError if it cannot be read */
export function readBytes(file: string): Uint8Array {
  return readNamed(file, () => readFileSync(file === '-' ? STANDARD_INPUT : file));
}

function readNamed<T>(file: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new UsageError(`cannot read ${file}: ${messageOf(error)}`);
  }
}

/** Checks before a long run that its output file can be written. Creates nothing. @throws UsageError */
export function expectWritable(file: string | undefined): void {
  if (file === undefined) return;
  const isNew = !existsSync(file);
  try {
    closeSync(openSync(file, 'a'));
    if (isNew) rmSync(file);
  } catch (error) {
    throw new UsageError(`cannot write ${file === '' ? 'a file without a name' : file}: ${messageOf(error)}`);
  }
}

/** A word for a command that the user may paste into a POSIX shell. */
export function quoted(word: string): string {
  return /^[\w./:@%+=,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
