/**
 * Tracks the log entries of each client write. Clients write unique values, so a value in a second entry means that a node
 * proposed it again. That is allowed only if one of the two can never commit, because another entry was committed at its
 * index or an entry of a later term before it. Otherwise one request could take effect twice.
 */
import { SYSTEM_BUCKET, type Write } from '../../../../src/kv/requests/request.ts';

export interface Place {
  readonly index: number;
  readonly term: number;
}

export class WriteLedger {
  readonly #places = new Map<string, Place[]>();

  /** The entries that wrote this value, in order of appearance. A write of several values is listed under its first. */
  placesOf(bucket: string, key: string, value: string): readonly Place[] {
    return this.#places.get(nameOfWrite(bucket, key, value)) ?? [];
  }

  /**
   * Records an entry when it first appears in any log. Returns the violation, or null.
   *
   * @param committedTermAt The term of the committed entry at an index, or null.
   */
  onEntry(
    index: number,
    term: number,
    write: Write,
    committedTermAt: (index: number) => number | null,
    commitIndex: number,
  ): string | null {
    const isNumbered = write.type === 'session-write' || write.type === 'lane-write';
    const name = nameOf(isNumbered ? write.write : write);
    if (name === null) return null;
    const places = this.#places.get(name) ?? [];
    this.#places.set(name, places);
    const mayCommit = (place: Place): boolean => {
      // Terms never decrease along a log, so an entry cannot commit after one of a later term.
      if (commitIndex < place.index) return (committedTermAt(commitIndex) ?? 0) <= place.term;
      return (committedTermAt(place.index) ?? place.term) === place.term;
    };
    const before = isNumbered ? undefined : places.findLast(mayCommit);
    places.push({ index, term });
    if (before === undefined || !mayCommit({ index, term })) return null;
    return (
      `the write of ${name} is in entry ${index} of term ${term}, ` +
      `while entry ${before.index} of term ${before.term} may yet take effect or has done so`
    );
  }
}

/** Audited clients and changes of users repeat their values. */
function isSearchedBucket(bucket: string): boolean {
  return bucket !== SYSTEM_BUCKET && !/^db\d/.test(bucket);
}

/** Identifies a write by its bucket, key and unique value. Returns null if it has no unique value. */
function nameOf(write: Write): string | null {
  if ('bucket' in write && !isSearchedBucket(write.bucket)) return null;
  switch (write.type) {
    case 'set':
    case 'set-if':
    case 'append':
      return nameOfWrite(write.bucket, latin1(write.key), latin1(write.value));
    case 'set-many':
      return nameOfWrite(write.bucket, latin1(write.keys[0]), latin1(write.values[0]));
    case 'transaction': {
      const [first] = write.success;
      return first?.type === 'set' || first?.type === 'set-if' ? nameOf(first) : null;
    }
    default:
      return null;
  }
}

function nameOfWrite(bucket: string, key: string, value: string): string {
  return `${bucket}/${key} ${value.slice(0, VALUE_CHARACTERS_MAX)}`;
}

/** This many leading characters are enough to tell any two written values apart. */
const VALUE_CHARACTERS_MAX = 40;

function latin1(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes.subarray(0, VALUE_CHARACTERS_MAX));
}
