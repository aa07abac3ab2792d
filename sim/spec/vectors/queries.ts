/** Draws vector reads. Each can check an answer against a given state of the model. */
import type { SimRandom } from '../../env/random.ts';
import { type Answer, isRefusal, sameAnswer } from '../answer.ts';
import {
  documentsUnder,
  isRightSearch,
  type Recall,
  type Row,
  type SearchTerms,
  type State,
  type Vector,
  type VectorSet,
} from './model.ts';
import { INDEX_NAMES, N_BOUND, valuesOf, type Writes } from './writes.ts';

export interface Query {
  readonly words: readonly string[];
  readonly fits: (state: State, answer: Answer) => boolean;
}

const NO_SET: VectorSet = { metric: 'cosine', settings: [], elements: new Map() };

export class Queries {
  readonly recall: Recall = { wanted: 0, found: 0 };
  readonly #random: SimRandom;
  readonly #writes: Writes;

  constructor(random: SimRandom, writes: Writes) {
    this.#random = random;
    this.#writes = writes;
  }

  any(): Query {
    const random = this.#random;
    if (random.chance(this.#writes.setPermille)) return this.ofSet();
    const name = random.chance(800) ? INDEX_NAMES[0] : INDEX_NAMES[1];
    if (random.chance(900)) return this.searchIndex(name, this.terms());
    if (random.chance(500))
      return {
        words: ['VINDEX', 'LIST'],
        fits: ({ indexes }, answer) => sameAnswer(answer, [...indexes.keys()].sort()),
      };
    return {
      words: ['VINDEX', 'INFO', name],
      fits: ({ indexes }, answer) =>
        indexes.has(name)
          ? fieldOf(answer, 'metric') === indexes.get(name)?.metric
          : says(answer, 'no such vector index'),
    };
  }

  ofSet(): Query {
    const key = this.#writes.setKey();
    return this.#random.chance(600) ? this.searchSet(key, this.terms()) : this.#lookUp(key);
  }

  terms(query: Vector = this.#writes.vector()): SearchTerms {
    const random = this.#random;
    const below = random.chance(300) ? random.below(N_BOUND) : null;
    return { query, count: random.pick([1, 3, 5, 10]), below, isExact: random.chance(200) };
  }

  searchSet(key: string, terms: SearchTerms): Query {
    const name = this.#random.chance(150) ? this.#writes.name() : null;
    const by = name === null ? valuesOf(terms.query) : ['ELE', name];
    if (name === null && terms.count === 5 && terms.below === null) {
      return setQuery(
        ['VSIM', key, ...by, 'NORERANK', ...this.#options(terms)],
        (set, answer) =>
          areMembers(set, answer) &&
          new Set(answer).size === answer.length &&
          answer.length === Math.min(10, set.elements.size),
      );
    }
    const options = ['WITHSCORES', 'WITHATTRIBS', 'COUNT', `${terms.count}`, ...this.#options(terms)];
    return setQuery(['VSIM', key, ...by, ...options], (set, answer) => {
      const query = name === null || set === NO_SET ? terms.query : set.elements.get(name)?.vector;
      if (query === undefined) return says(answer, 'element not found');
      if (!Array.isArray(answer)) return false;
      const rows: Row[] = [];
      for (let at = 0; at < answer.length; at += 3) {
        const score = Number(answer[at + 1]);
        rows.push({
          name: answer[at],
          score: set.metric === 'cosine' ? 2 * score - 1 : score,
          text: answer[at + 2],
        });
      }
      // Binary quantization of so few dimensions is too coarse for a bound on recall.
      const recall = set.settings.includes('BIN') ? { wanted: 0, found: 0 } : this.recall;
      return isRightSearch(set, { ...terms, query }, rows, recall);
    });
  }

  searchIndex(index: string, terms: SearchTerms): Query {
    const bare = this.#random.chance(400) ? ['NOCONTENT'] : [];
    return {
      words: [
        'VSEARCH',
        index,
        'K',
        `${terms.count}`,
        'VECTOR',
        ...valuesOf(terms.query),
        ...this.#options(terms),
        ...bare,
      ],
      fits: (state, answer) => {
        const found = state.indexes.get(index);
        if (found === undefined) return says(answer, 'no such vector index');
        if (!Array.isArray(answer) || answer.some((row) => row.length !== 3 - bare.length)) return false;
        const rows = answer.map(([name, score, text]) => ({ name, score: Number(score), text }));
        return isRightSearch(
          { ...found, elements: documentsUnder(state, found.prefix) },
          terms,
          rows,
          this.recall,
        );
      },
    };
  }

  #options({ below, isExact }: SearchTerms): string[] {
    const filter = below === null ? [] : ['FILTER', `.n < ${below}`];
    return [...filter, ...(isExact ? ['TRUTH'] : ['EF', this.#random.pick(['16', '32', '100'])])];
  }

  #lookUp(key: string): Query {
    const name = this.#writes.name();
    const count = this.#random.pick([-6, 2, 30]);
    const exactly = (words: string[], right: (set: VectorSet) => Answer): Query =>
      setQuery(words, (set, answer) => sameAnswer(answer, right(set)));
    return this.#random.pick([
      exactly(['VCARD', key], ({ elements }) => elements.size),
      exactly(['VISMEMBER', key, name], ({ elements }) => Number(elements.has(name))),
      exactly(['VGETATTR', key, name], ({ elements }) => elements.get(name)?.text ?? null),
      exactly(['VEMB', key, name], ({ elements }) => elements.get(name)?.vector.map(String) ?? null),
      exactly(['VRANGE', key, `(${name}`, '+', '20'], ({ elements }) =>
        [...elements.keys()]
          .filter((other) => other > name)
          .sort()
          .slice(0, 20),
      ),
      setQuery(['VDIM', key], (set, answer) =>
        set === NO_SET ? says(answer, 'key does not exist') : answer === this.#writes.dimensions,
      ),
      setQuery(['VINFO', key], ({ elements }, answer) => {
        if (elements.size === 0) return answer === null;
        const withAttributes = [...elements.values()].filter(({ text }) => text !== null).length;
        return (
          fieldOf(answer, 'size') === elements.size && fieldOf(answer, 'attributes-count') === withAttributes
        );
      }),
      setQuery(['VRANDMEMBER', key, `${count}`], (set, answer) => {
        if (!areMembers(set, answer)) return false;
        if (count < 0) return answer.length === (set === NO_SET ? 0 : -count);
        return answer.length === Math.min(count, set.elements.size) && new Set(answer).size === answer.length;
      }),
      setQuery(['VLINKS', key, name], (set, answer) => {
        if (!set.elements.has(name)) return answer === null;
        return (
          Array.isArray(answer) && answer.every((level) => areMembers(set, level) && !level.includes(name))
        );
      }),
    ]);
  }
}

/** @param words The command; its second word is the key. */
function setQuery(words: readonly string[], fits: (set: VectorSet, answer: Answer) => boolean): Query {
  return {
    words,
    fits: ({ sets }, answer) => {
      const set = sets.get(words[1]) ?? NO_SET;
      return set === 'string' ? says(answer, 'WRONGTYPE') : fits(set, answer);
    },
  };
}

function areMembers({ elements }: VectorSet, answer: Answer): answer is readonly string[] {
  return Array.isArray(answer) && answer.every((name) => elements.has(name));
}

function says(answer: Answer, phrase: string): boolean {
  return isRefusal(answer) && answer.includes(phrase);
}

function fieldOf(answer: Answer, name: string): Answer {
  return Array.isArray(answer) ? answer[answer.indexOf(name) + 1] : null;
}
