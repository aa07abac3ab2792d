/** The output of `inspect`: one item for each structure in a file. */

import type { CorruptionError } from '../../base/errors.ts';
import type { Compression } from '../../io/compression.ts';

/** Bytes are keys or values. The caller decides how to print them. */
export type Field = number | string | Uint8Array | readonly Fields[];
export type Fields = Readonly<Record<string, Field>>;

export interface Item {
  /** For example `file`, `footer`, `block`, `put`, `entry` or `damage`. */
  readonly type: string;
  /** In bytes from the start of the file. */
  readonly offset: number;
  /** 0 for a structure of the file, 1 for a record inside one. `--limit` counts only records. */
  readonly depth: 0 | 1;
  readonly fields: Fields;
}

export interface InspectOptions {
  /** Whether to include values, or only their lengths. */
  readonly values: 'shown' | 'hidden';
  /** Codecs for reading compressed blocks. */
  readonly compressions?: readonly Compression[];
}

export function part(type: string, offset: number, fields: Fields = {}): Item {
  return { type, offset, depth: 0, fields };
}

export function record(type: string, offset: number, fields: Fields): Item {
  return { type, offset, depth: 1, fields };
}

export function damaged(error: CorruptionError): Item {
  return damageAt(error.offset, causeOf(error));
}

export function damageAt(offset: number, what: string, fields: Fields = {}): Item {
  return { type: 'damage', offset, depth: 0, fields: { what, ...fields } };
}

/** The error's message without its path and offset. */
export function causeOf({ message }: CorruptionError): string {
  return message.slice(message.indexOf(': ') + 2);
}
