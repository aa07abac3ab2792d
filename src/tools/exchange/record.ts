/** The units of an export and of an import, and the error for bad input. */

import { isUtf8 } from 'node:buffer';
import { EnvelopeError } from '../../base/errors.ts';
import { toBuffer } from '../../kinds/rdb/key_writes.ts';
import { printable } from '../../protocol/arguments.ts';
import type { DefinitionExchange, ExportRecord, ReadReply } from '../../protocol/kind_exchange.ts';
import { bulkBytesOf } from '../../protocol/kind_exchange.ts';

export { toBuffer };

/** A key as it was at one moment. */
export interface Entry {
  readonly key: Buffer;
  readonly value: Buffer;
  /** The expiry in milliseconds since 1970, or null if the key never expires. */
  readonly expiresAtMs: number | null;
  readonly isDocument?: boolean;
}

/** One exported record of a key that holds something other than a string, such as a vector set. */
export interface KindRecord extends ExportRecord {
  readonly key: Buffer;
  /** Whether this is the first record of its key. */
  readonly isFirst: boolean;
}

/** One record of an input, as the command that imports it. */
export interface Write {
  /** The line on which the record starts. */
  readonly line: number;
  readonly words: readonly Buffer[];
  /** Another write of the same record follows. */
  readonly isPartial?: boolean;
  /** For messages about a record that has no line. */
  readonly key?: Buffer;
  /** Without it, the write goes to the bucket of the import's link. All writes of an import have it, or none. */
  readonly bucket?: string;
  /** Set if the record is a definition, which a transaction cannot hold. */
  readonly definitions?: DefinitionExchange;
}

/** A record that is malformed, or that the cluster refused. */
export class RecordError extends EnvelopeError {
  readonly line: number;

  constructor(line: number, why: string) {
    super('INPUT', why);
    this.line = line;
  }
}

/** The end of the message with which a node refuses what exceeds a limit. */
const LIMIT = /\(max [a-z ]+\)$/;
/** If a node refuses one of these, the stream's entries still arrive. */
const STREAM_DETAILS = /^(XNACK|XCFGSET|XIDMPRECORD)$/;

export function exceedsLimit(why: string): boolean {
  return LIMIT.test(why);
}

export function isStreamDetail(words: readonly Buffer[]): boolean {
  return STREAM_DETAILS.test(String(words[0]));
}

export function notWhole(key: Uint8Array, why: string): string {
  return `the key '${printable(key)}' is not copied whole: ${why}`;
}

/** Warns of a write that exceeds a limit, or of a stream's detail. @throws Error at any other refusal */
export function leaveOutExcess(
  { key = Buffer.alloc(0), words }: Write,
  refusal: string,
  warn: (message: string) => void,
): void {
  if (!exceedsLimit(refusal) && !isStreamDetail(words))
    throw new Error(`the key '${printable(key)}' was refused: ${refusal}`);
  warn(notWhole(key, refusal));
}

const SET = Buffer.from('SET');
const PXAT = Buffer.from('PXAT');

export function setCommand({ key, value, expiresAtMs }: Entry): Buffer[] {
  return expiresAtMs === null ? [SET, key, value] : [SET, key, value, PXAT, Buffer.from(String(expiresAtMs))];
}

/** JSON.SET neither replaces another type nor changes an expiry, so a document takes several commands. */
export function commandsOfEntry(entry: Entry): Buffer[][] {
  if (entry.isDocument !== true) return [setCommand(entry)];
  const { key, value, expiresAtMs } = entry;
  const expiry = expiresAtMs === null ? [] : [['PEXPIREAT', key, String(expiresAtMs)]];
  return [['DEL', key], ['JSON.SET', key, '$', value], ...expiry].map((words) => words.map(toBuffer));
}

export function bulkOf(reply: ReadReply): Buffer | null {
  const bytes = bulkBytesOf(reply);
  return bytes && toBuffer(bytes);
}

/** @throws RecordError */
export function requireUtf8(bytes: Buffer, line: number): void {
  if (isUtf8(bytes)) return;
  throw new RecordError(
    line,
    'the text is not UTF-8; if it is Latin-1 or Windows-1252, convert it with: iconv -f windows-1252 -t utf-8',
  );
}
