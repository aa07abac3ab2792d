/**
 * The changes of a vector set: each `element` that was added, removed or changed, with the set's settings, and its `projection`.
 *
 * An element has the vector that is stored. After REDUCE that is the reduced one, which a set with a projection would refuse. So no
 * command makes the projection.
 */

import { bytesOfText } from '../../codec/byte_text.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { memberKey } from '../../kv/records/collections.ts';
import { recordCost } from '../../kv/slices.ts';
import {
  type Comparison,
  type KindChanges,
  lastOf,
  type MemberFields,
  type ValueVersion,
  wordOf,
} from '../../protocol/kind_changes.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import { bytesOf, floatsOf } from '../../vector/floats.ts';
import { Collection } from './collection.ts';
import { optionsOf, QUANTIZATION_NAMES } from './exchange_records.ts';
import { isNameKey, nameIn, nameRange } from './records.ts';

const EMPTY = new Uint8Array(0);
/** The iterator passes at most this many records of removed elements between two yields. */
const STEP_RECORDS = 16;

export const VECTOR_SET_CHANGES: KindChanges = {
  *compare(comparison) {
    const [old, now] = [comparison.before, comparison.after].map(
      (version) => version && new VectorSet(version),
    );
    for (const name of namesIn(comparison)) {
      if (typeof name === 'number') yield name;
      else {
        const [before, after] = [old?.element(name) ?? null, now?.element(name) ?? null];
        if (!isSame(before, after)) yield { part: 'element', before, after };
      }
    }
    const [before, after] = [old?.projection ?? null, now?.projection ?? null];
    if (before?.input_dimensions !== after?.input_dimensions) yield { part: 'projection', before, after };
  },
  commands: ({ key, members }) =>
    members.flatMap((change): Words[] => {
      if (change.part !== 'element') return [];
      const { name, vector, attributes, quantization, metric, m, ef } = lastOf(change) as Element;
      if (change.after === null) return [['VREM', key, name]];
      // Cosine is Redis' only metric, and it has no such option.
      const settings = { quantization, metric: metric === 'cosine' ? null : metric, m: `${m}`, ef: `${ef}` };
      const add = ['VADD', key, 'FP32', bytesOf(vector), name, ...optionsOf(settings)];
      if (attributes !== undefined) return [[...add, 'SETATTR', attributes]];
      return change.before?.attributes === undefined ? [add] : [add, ['VSETATTR', key, wordOf(name), '']];
    }),
};

type Element = {
  readonly name: Uint8Array;
  readonly vector: Float32Array;
  readonly attributes?: Uint8Array;
  readonly quantization: string;
  readonly metric: string;
  readonly m: number;
  readonly ef: number;
};

class VectorSet {
  readonly #version: ValueVersion;
  readonly #set: Collection;

  constructor(version: ValueVersion) {
    this.#version = version;
    this.#set = Collection.get(version.keys.cells, version.found.collection);
  }

  get projection(): MemberFields | null {
    const { inputDimensions } = this.#set;
    return inputDimensions === 0 ? null : { input_dimensions: inputDimensions };
  }

  element(name: Uint8Array): Element | null {
    const stored = this.#set.element(this.#version.keys.cells, name);
    const { quantization, metric, links, buildEffort } = this.#set.spec;
    return (
      stored && {
        name,
        vector: floatsOf(stored.vector),
        ...(stored.attributes.length > 0 && { attributes: new Uint8Array(stored.attributes) }),
        quantization: QUANTIZATION_NAMES[quantization],
        metric,
        m: links,
        ef: buildEffort,
      }
    );
  }
}

/** The names that may have changed, and between them the cost. A command looks up the name of each element that it changes. */
function* namesIn({ before, after, touched }: Comparison): Generator<Uint8Array | number> {
  const { keys, found } = (before ?? after) as ValueVersion;
  if (touched !== null) {
    for (const record of touched) {
      const key = memberKey(found.collection, bytesOfText(record));
      yield isNameKey(key) ? nameIn(key) : recordCost(0, 0);
    }
    return;
  }
  using iterator = keys.cells.iterator(nameRange(found.collection, EMPTY, null));
  for (;;) {
    const state = iterator.nextWithin(STEP_RECORDS);
    if (state === 'end') return;
    yield state === 'key' ? new Uint8Array(nameIn(iterator.key())) : STEP_RECORDS;
  }
}

function isSame(one: Element | null, other: Element | null): boolean {
  if (one === null || other === null) return one === other;
  return (
    equalBytes(bytesOf(one.vector), bytesOf(other.vector)) &&
    equalBytes(one.attributes ?? EMPTY, other.attributes ?? EMPTY)
  );
}
