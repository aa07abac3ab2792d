/** Reads the stored labels of a series one by one. It may have tens of thousands, so a search among them is work. */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { equalBytes } from '../../../codec/bytes.ts';
import type { Work } from '../../../kv/work.ts';
import { FieldReader } from '../series/field_reader.ts';
import type { Label } from '../series/properties.ts';

const STEP_LABELS = 1024;
/** The cost of reading a label and looking it up, and of each of its bytes. */
const LABEL_COST = 0.3;
const BYTE_COST = 0.002;

/** The labels are views of the bytes. */
export function* labelsIn(bytes: Uint8Array): Generator<Label, void, void> {
  for (const reader = new FieldReader(bytes); !reader.isAtEnd;) yield [reader.sized(), reader.sized()];
}

export function countLabels(bytes: Uint8Array): number {
  let texts = 0;
  for (const reader = new FieldReader(bytes); !reader.isAtEnd; texts++) reader.skip(reader.varint());
  return texts / 2;
}

/** The first label for which `isSought` holds, or null. */
export function* findLabel(bytes: Uint8Array, isSought: (label: Label) => boolean): Work<Label | null> {
  let found: Label | null = null;
  let count = 0;
  for (const reader = new FieldReader(bytes); found === null && !reader.isAtEnd;) {
    const label: Label = [reader.sized(), reader.sized()];
    if (isSought(label)) found = label;
    if (++count % STEP_LABELS === 0) yield LABEL_COST * STEP_LABELS;
  }
  yield LABEL_COST * (count % STEP_LABELS) + BYTE_COST * bytes.length;
  return found;
}

export function labelNamed(bytes: Uint8Array, name: Uint8Array): Work<Label | null> {
  return findLabel(bytes, (label) => equalBytes(label[0], name));
}

/** SELECTED_LABELS. Redis selects labels in any case of their ASCII letters. */
export class Selection {
  readonly names: readonly Uint8Array[];
  /** A number for each name in lower case, and that number for each of `names`. */
  readonly #numbers = new Map<ByteText, number>();
  readonly #numberAt: readonly number[];

  constructor(names: readonly Uint8Array[]) {
    this.names = names;
    this.#numberAt = names.map(inLowerCase).map((name) => {
      if (!this.#numbers.has(name)) this.#numbers.set(name, this.#numbers.size);
      return this.#numbers.get(name) ?? 0;
    });
  }

  /** For each name the first label that has it. */
  *pick(bytes: Uint8Array): Work<(Label | undefined)[]> {
    const picked = new Map<number, Label>();
    yield* findLabel(bytes, (label) => {
      const number = this.#numbers.get(inLowerCase(label[0]));
      if (number !== undefined && !picked.has(number)) picked.set(number, label);
      return picked.size === this.#numbers.size;
    });
    return this.#numberAt.map((number) => picked.get(number));
  }
}

function inLowerCase(name: Uint8Array): ByteText {
  const text = byteTextOf(name);
  if (!/[A-Z]/.test(text)) return text;
  return byteTextOf(name.map((byte) => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte)));
}
