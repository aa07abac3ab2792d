/** Reads the fields of a hash or of a JSON value, for indexing and for answers. */

import { utf8 } from '../../../codec/bytes.ts';
import { slabCopy } from '../../../codec/slab.ts';
import { type LiveKeys, Refused, WrongType } from '../../../kv/records/live_keys.ts';
import { isDocument, PLAIN, type StoredValue } from '../../../kv/records/stored_value.ts';
import { bytesOf } from '../../../kv/requests/division.ts';
import { type OfKey, VALUE_BYTES_MAX } from '../../../kv/requests/request.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { LAYOUTS } from '../../collection/stored_collection.ts';
import { listAll } from '../../hash/listings.ts';
import { Hash } from '../../hash/stored_hash.ts';
import { Document as JsonDocument } from '../../json/document.ts';
import { printJson } from '../../json/json_tree.ts';
import type { Definition } from '../define/definition.ts';
import type { Path } from '../define/schema.ts';
import { documentIn } from './indexed_document.ts';
import { takesStrings } from './only_documents.ts';

/** The bytes of a hash's field, or the text of a JSON value. */
export type Found = Uint8Array | string;

export interface Document {
  /** A JSONPath may select several values. @throws Refused */
  read(path: Path): Work<Found[]>;
  /** The names and values of a hash, alternating, or `$` and the whole JSON value. */
  whole(): Work<Uint8Array[]>;
}

const ROOT = utf8('$');
const OPENING = [...'{['].map((bracket) => bracket.charCodeAt(0));

/**
 * Null if the key holds something else. For a plain string, see `only_documents.ts`.
 * @param paths All that will be read. A JSON value is opened only as deep as they need.
 * @throws Refused if a JSON value is too deep or too large.
 */
export function* openDocument(
  keys: LiveKeys,
  key: OfKey,
  found: StoredValue,
  on: Definition['on'],
  paths: readonly Path[],
): Work<Document | null> {
  // The limit on met bytes applies to each document. Otherwise large values read earlier would make this one fail.
  keys.touchedBytes = 0;
  if (on === 'HASH') {
    const isHash = found.tag === LAYOUTS.hash.tag || found.tag === LAYOUTS.timedHash.tag;
    return isHash ? new HashFields(new Hash(keys, key, found)) : null;
  }
  if (!isDocument(found) && !takesStrings(keys.state.catalogue)) return null;
  const string = documentIn(keys, found);
  if (string.tag !== PLAIN.tag || !(isDocument(string) || OPENING.includes(string.value[0]))) return null;
  // The bytes, and not a resident document: what is resident differs between replicas.
  const bytes = string.copy();
  const queries = paths.flatMap((path) => (path instanceof Uint8Array ? [] : path));
  try {
    return new JsonFields(bytes, queries.length === 0 ? null : yield* JsonDocument.of(bytes, queries, 0));
  } catch (error) {
    if (error instanceof WrongType) return null;
    throw error;
  }
}

class HashFields implements Document {
  readonly #hash: Hash;

  constructor(hash: Hash) {
    this.#hash = hash;
  }

  *read(path: Path): Work<Found[]> {
    const stored = path instanceof Uint8Array ? this.#hash.read(path) : null;
    const found = stored === null ? [] : [slabCopy(stored)];
    if (stored !== null && stored.length > 4096) yield recordCost(0, stored.length);
    return found;
  }

  *whole(): Work<Uint8Array[]> {
    return (yield* listAll(this.#hash, 'pairs')).flatMap((item) => bytesOf(item) ?? []);
  }
}

class JsonFields implements Document {
  readonly #bytes: Uint8Array;
  readonly #opened: JsonDocument | null;

  constructor(bytes: Uint8Array, opened: JsonDocument | null) {
    this.#bytes = bytes;
    this.#opened = opened;
  }

  *read(path: Path): Work<Found[]> {
    const opened = this.#opened;
    if (opened === null || path instanceof Uint8Array) return [];
    const found: string[] = [];
    let room = VALUE_BYTES_MAX;
    for (const { value } of yield* opened.select(path.segments)) {
      const text = typeof value === 'string' ? value : yield* printJson(value, room, opened.counter);
      if (text === null || text.length > room)
        throw new Refused(`a path selects more than ${VALUE_BYTES_MAX} bytes`);
      room -= text.length;
      found.push(text);
    }
    return found;
  }

  *whole(): Work<Uint8Array[]> {
    yield recordCost(0, this.#bytes.length);
    return [ROOT, this.#bytes];
  }
}

/** A value as an answer shows it: a JSON string without its quotes, and a boolean as a digit. Null for JSON's null. */
export function shown(found: Found | undefined): Uint8Array | null {
  if (typeof found !== 'string') return found ?? null;
  if (found === 'null') return null;
  if (found === 'true' || found === 'false') return utf8(found === 'true' ? '1' : '0');
  return utf8(found[0] === '"' ? JSON.parse(found) : found);
}
