/** Draws vector writes. Each is applied to the model as it is drawn, so its answer is known. */
import type { SimRandom } from '../../env/random.ts';
import { type Answer, isRefusal, sameAnswer } from '../answer.ts';
import type { Element, Metric, State, Vector, VectorSet } from './model.ts';

export interface Command {
  readonly words: readonly string[];
  readonly accepts: (answer: Answer) => boolean;
}

export const SET_KEYS = ['s1', 's2', 's3'];
export const INDEX_NAMES = ['i1', 'i2'];
/** The exclusive upper bound of the attribute `n`. */
export const N_BOUND = 10;
const METRICS: readonly Metric[] = ['cosine', 'cosine', 'l2', 'ip'];

export function command(words: readonly (string | number)[], right: Answer): Command {
  return { words: words.map(String), accepts: (answer) => sameAnswer(answer, right) };
}

export function valuesOf(vector: Vector): string[] {
  return ['VALUES', vector.length, ...vector].map(String);
}

export class Writes {
  readonly dimensions: number;
  /** The share of commands that go to sets. The others go to documents. */
  readonly setPermille: number;
  readonly #random: SimRandom;
  /** How many element names there are. With few, most writes replace an element, so the index is rebuilt often. */
  readonly #names: number;
  /** Most commands go to this set, so that it grows. */
  #busyKey = SET_KEYS[0];
  #lastVector: Vector;

  constructor(random: SimRandom) {
    this.#random = random;
    this.dimensions = random.pick([2, 3, 5, 8, 16, 17, 20, 33]);
    this.setPermille = random.pick([100, 500, 900, 1000]);
    this.#names = random.pick([24, 60, 150, 300]);
    this.#lastVector = new Array(this.dimensions).fill(0);
  }

  /** Draws a vector. Some are zero, and some repeat the previous one. */
  vector(): Vector {
    const random = this.#random;
    if (random.chance(10)) return this.#lastVector.map(() => 0);
    if (!random.chance(50)) this.#lastVector = this.#lastVector.map(() => random.between(-32, 32) / 8);
    return this.#lastVector;
  }

  setKey(): string {
    return this.#random.chance(880) ? this.#busyKey : this.#random.pick(SET_KEYS);
  }

  name(): string {
    return `e${this.#random.below(this.#names)}`;
  }

  /** Changes one element or document. */
  small(state: State): Command {
    return this.#random.chance(this.setPermille) ? this.ofElement(state) : this.#ofDocument(state);
  }

  ofElement(state: State): Command {
    const random = this.#random;
    const [key, name] = [this.setKey(), this.name()];
    const set = state.sets.get(key) ?? this.#newSet();
    if (set === 'string') return command(['DEL', key], Number(state.sets.delete(key)));
    const { elements, settings } = set;
    const old = elements.get(name);
    const n = random.chance(750) ? random.below(N_BOUND) : null;
    const text = n === null ? null : JSON.stringify({ n });
    if (random.chance(150)) {
      if (elements.delete(name) && elements.size === 0) state.sets.delete(key);
      return command(['VREM', key, name], Number(old !== undefined));
    }
    if (random.chance(80)) {
      if (old !== undefined) elements.set(name, { ...old, n, text });
      return command(['VSETATTR', key, name, text ?? ''], Number(old !== undefined));
    }
    const vector = old !== undefined && random.chance(50) ? old.vector : this.vector();
    elements.set(name, old !== undefined && n === null ? { ...old, vector } : { vector, n, text });
    state.sets.set(key, set);
    const attributes = text === null ? [] : ['SETATTR', text];
    return command(
      ['VADD', key, ...valuesOf(vector), name, ...settings, ...attributes],
      Number(old === undefined),
    );
  }

  /** Changes a whole set, or the bucket. */
  large({ sets, documents }: State): Command {
    const random = this.#random;
    const [key, to] = [random.pick(SET_KEYS), random.pick(SET_KEYS)];
    const set = sets.get(key);
    if (set !== undefined && key !== to && random.chance(600)) {
      sets.set(to, set).delete(key);
      if (key === this.#busyKey) this.#busyKey = to;
      return command(['RENAME', key, to], 'OK');
    }
    if (random.chance(150)) {
      sets.clear();
      documents.clear();
      return command(['FLUSHDB'], 'OK');
    }
    if (random.chance(300)) return command(['EXPIRE', key, 100_000], Number(sets.has(key)));
    if (random.chance(500)) return command(['DEL', key], Number(sets.delete(key)));
    sets.set(key, 'string');
    return command(['SET', key, 'text'], 'OK');
  }

  /** Copies the set that most commands go to. */
  copy({ sets }: State): Command {
    const to = this.#random.pick(SET_KEYS.filter((key) => key !== this.#busyKey));
    const options = this.#random.pick([[], ['REPLACE']]);
    const set = sets.get(this.#busyKey);
    const isCopied = set !== undefined && (options.length > 0 || !sets.has(to));
    if (isCopied) sets.set(to, set === 'string' ? set : { ...set, elements: new Map(set.elements) });
    return command(['COPY', this.#busyKey, to, ...options], Number(isCopied));
  }

  /** Creates the index, or drops it if it exists. */
  ofIndex({ indexes }: State, name: string): Command {
    if (indexes.delete(name)) return command(['VINDEX', 'DROP', name], 'OK');
    const [metric, prefix] = [this.#random.pick(METRICS), this.#random.pick(['', 'd:', 'd:', 'd:e1'])];
    indexes.set(name, { metric, prefix });
    const place = ['ON', 'default', ...(prefix === '' ? [] : ['PREFIX', prefix]), 'PATH', 'v'];
    return command(
      ['VINDEX', 'CREATE', name, ...place, 'DIM', this.dimensions, ...this.#settings(metric)],
      'OK',
    );
  }

  /** A command that fails when applied, and so rolls back its transaction or script. */
  failing(): Command {
    return { words: ['RENAME', 'missing', SET_KEYS[0]], accepts: isRefusal };
  }

  #ofDocument({ documents }: State): Command {
    const random = this.#random;
    const key = this.#documentKey();
    const old = documents.get(key);
    const [vector, n] = [this.vector(), random.below(N_BOUND)];
    if (random.chance(100)) return command(['DEL', key], Number(documents.delete(key)));
    if (random.chance(50)) {
      documents.set(key, null);
      return command(['SET', key, random.pick(['text', '{"n":1}', '{"n":1,"v":[1]}'])], 'OK');
    }
    if (old && random.chance(400)) {
      const path = random.pick(['n', 'v']);
      documents.set(key, path === 'n' ? documentOf(old.vector, n) : documentOf(vector, old.n));
      return command(['JSET', key, path, JSON.stringify(path === 'n' ? n : vector)], 'OK');
    }
    const to = this.#documentKey();
    if (old && to !== key && random.chance(100)) {
      documents.set(to, old).delete(key);
      return command(['RENAME', key, to], 'OK');
    }
    const document = documentOf(vector, n);
    documents.set(key, document);
    return command(['SET', key, document.text], 'OK');
  }

  #documentKey(): string {
    return `${this.#random.chance(900) ? 'd' : 'x'}:${this.name()}`;
  }

  #newSet(): VectorSet {
    const quantization = this.#random.pick(['Q8', 'Q8', 'NOQUANT', 'BIN', 'PQ']);
    const metric = quantization === 'BIN' ? 'cosine' : this.#random.pick(METRICS);
    return { metric, settings: [quantization, ...this.#settings(metric)], elements: new Map() };
  }

  #settings(metric: Metric): string[] {
    return ['METRIC', metric, 'M', this.#random.pick(['4', '8']), 'EF', this.#random.pick(['12', '24'])];
  }
}

function documentOf(vector: Vector, n: number | null): Element & { readonly text: string } {
  return { vector, n, text: JSON.stringify({ n, v: vector }) };
}
