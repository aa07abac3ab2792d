/** The patterns of SORT's BY and GET. The first `*` stands for the element, and a `->` after it names a field of a hash. */

import { concatBytes } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { MET_BYTES_MAX } from '../../kv/requests/request.ts';
import { recordCost } from '../../kv/slices.ts';
import { LAYOUTS } from '../collection/stored_collection.ts';
import { Hash } from '../hash/stored_hash.ts';

export type Pattern =
  | { readonly type: 'element' }
  | { readonly type: 'nothing' }
  | {
      readonly type: 'key';
      readonly prefix: Uint8Array;
      readonly suffix: Uint8Array;
      readonly hashField: Uint8Array | null;
    };

export const ELEMENT: Pattern = { type: 'element' };
export const patternField = field.union<Pattern>(
  {
    element: {},
    nothing: {},
    key: { prefix: field.bytes, suffix: field.bytes, hashField: field.bytesOrNull },
  },
  'sort pattern',
);

const [ITSELF, WILDCARD, DASH, ARROW_HEAD] = [...'#*->'].map((sign) => sign.charCodeAt(0));

export function parsePattern(word: Uint8Array): Pattern {
  if (word.length === 1 && word[0] === ITSELF) return ELEMENT;
  const wildcard = word.indexOf(WILDCARD);
  if (wildcard < 0) return { type: 'nothing' };
  // An arrow at the very end is part of the key.
  const arrowMax = word.length - 3;
  let arrow = wildcard + 1;
  while (arrow <= arrowMax && (word[arrow] !== DASH || word[arrow + 1] !== ARROW_HEAD)) arrow++;
  return {
    type: 'key',
    prefix: word.subarray(0, wildcard),
    suffix: word.subarray(wildcard + 1, arrow <= arrowMax ? arrow : word.length),
    hashField: arrow <= arrowMax ? word.subarray(arrow + 2) : null,
  };
}

/** Looks up the patterns of one command, and bounds the bytes that this passes. */
export class PatternReader {
  readonly #keys: LiveKeys;
  readonly #bucket: string;
  readonly #bytesMax: number;
  #cost = 0;

  constructor(keys: LiveKeys, bucket: string) {
    this.#keys = keys;
    this.#bucket = bucket;
    this.#bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  }

  /** Null if the key or field is missing, or the key has another type. The bytes stay valid. @throws Refused */
  read(pattern: Pattern, element: Uint8Array): Uint8Array | null {
    if (pattern.type !== 'key') return pattern.type === 'element' ? element : null;
    const keys = this.#keys;
    const before = keys.touchedBytes;
    const key = concatBytes([pattern.prefix, element, pattern.suffix]);
    const value = this.#lookUp(key, pattern.hashField);
    // Names count too: a short request can make many long ones.
    const nameBytes = key.length + (pattern.hashField?.length ?? 0);
    this.#cost += 2 * recordCost(nameBytes, keys.touchedBytes - before);
    keys.touchedBytes += nameBytes;
    if (keys.touchedBytes > this.#bytesMax) throw new Refused(tooManyBytesRead());
    return value;
  }

  /** The cost of the lookups since the last call, as `Work` yields it. */
  takeCost(): number {
    const cost = this.#cost;
    this.#cost = 0;
    return cost;
  }

  #lookUp(key: Uint8Array, hashField: Uint8Array | null): Uint8Array | null {
    const found = this.#keys.find(this.#bucket, key);
    if (hashField === null) return found && (this.#keys.asString(found)?.copy() ?? null);
    if (found?.tag !== LAYOUTS.hash.tag && found?.tag !== LAYOUTS.timedHash.tag) return null;
    const hash = new Hash(this.#keys, { bucket: this.#bucket, key });
    const value = hash.read(hashField);
    this.#cost += hash.members.takeCost();
    return value;
  }
}
