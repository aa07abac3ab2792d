/** A client of the scenes about vectors, and its model of one vector set or one index over JSON values. */

import { SPREAD_MS } from '../../../sim/database/explore/talks/helpers/cluster.ts';
import { type Command, wordsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { fieldsOf, satisfying, type Talk, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { about, scoreOf, type Vector } from '../../../sim/database/model/commands/vector_search.ts';
import {
  type Expected,
  groupsOf,
  type Matcher,
  matches,
  type Reply,
} from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { type Case, expectAll } from './cases.ts';
import type { Check } from './scene.ts';
import { numbers } from './tables.ts';

export type Filter = readonly [expression: string, test: (n: number) => boolean];

export interface Server {
  askAll(commands: readonly Words[]): Reply[];
  advance(ms: number): void;
}

/** Shorter vectors are not quantized. */
export const DIMENSIONS = 17;
/** A failed index is tried again after ten seconds. */
const PAUSE_MS_MAX = 20_000;
const TOLERANCE = 1e-4;
/** An index keeps the other fields of a shorter document next to its vector. */
const LONG_PADDING = '_'.repeat(4100);

export class VectorClient {
  readonly t: Talk;
  readonly server: Server;

  constructor(t: Talk, server: Server) {
    this.t = t;
    this.server = server;
  }

  ask(command: Command): Reply {
    return this.server.askAll([wordsOf(command)])[0];
  }

  /** Sends one pipeline. */
  expect(...cases: readonly Case[]): void {
    expectAll(this.t, cases, (commands) => this.server.askAll(commands));
  }

  /** Asks until the report has these fields, and returns all its fields. */
  awaitFields(command: Command, fields: Readonly<Record<string, Expected>>): Map<Reply, Reply> {
    for (let pauseMs = 1; ; pauseMs *= 2) {
      this.server.advance(pauseMs);
      const reply = this.ask(command);
      if (matches(withFields(fields), reply)) return fieldsOf(reply);
      if (pauseMs > PAUSE_MS_MAX) this.t.compare(reply, withFields(fields), wordsOf(command));
    }
  }
}

export function withVectorClient(check: (client: VectorClient) => void): Check {
  return (first) => {
    const { world } = first.state;
    const t = first.aside();
    check(
      new VectorClient(t, { askAll: (commands) => t.askAll(commands), advance: (ms) => world.advance(ms) }),
    );
    world.advance(SPREAD_MS);
  };
}

/** Each method returns commands with their answers, and assumes that they are sent in the order of the calls. */
export class VectorModel {
  readonly name: string;
  readonly isSet: boolean;
  readonly info: string;
  /** The attributes follow from `n`. A multiple of seven has none of the fields. */
  readonly elements = new Map<string, { readonly vector: Vector; readonly n: number }>();
  /** New vectors and queries lie around this value in each dimension. */
  centre = 0;
  readonly #metric: string;
  readonly #settings: string;
  readonly #random = new SimRandom('vectors');

  /** @param shape Such as `set-l2-Q8` or `index-ip-PQ`. */
  constructor(name: string, shape: string) {
    const [kind, metric, quantization] = shape.split('-');
    this.name = name;
    this.isSet = kind === 'set';
    this.info = `${this.isSet ? 'VINFO' : 'VINDEX INFO'} ${name}`;
    this.#metric = metric;
    this.#settings = `METRIC ${metric} ${quantization} M 6 EF 24`;
  }

  /** The fields of its report once the index has caught up. */
  get atRest(): Record<string, Expected> {
    const own = this.isSet
      ? { 'attributes-count': [...this.elements.values()].filter(({ n }) => n % 7 !== 0).length }
      : { state: 'ready', prefix: `${this.name}:`, path: 'v' };
    return {
      ...own,
      size: this.elements.size,
      pending: 0,
      metric: this.#metric,
      'hnsw-m': 6,
      'ef-construction': 24,
    };
  }

  define(): Case[] {
    const place = `PREFIX ${this.name}: PATH v DIM ${DIMENSIONS}`;
    return this.isSet ? [] : [[`VINDEX CREATE ${this.name} ${place} ${this.#settings}`, 'OK']];
  }

  destroy(): Case[] {
    if (this.isSet) return [[`DEL ${this.name}`, 1]];
    return [
      [`VINDEX DROP ${this.name}`, 'OK'],
      [['DEL', ...this.elements.keys()], this.elements.size],
    ];
  }

  /** An index does not hold the longer of these names. */
  nameOf(id: number): string {
    return this.isSet && id === 2 ? '' : `${this.name}:${id}`.padEnd(id % 16 === 15 ? 48 + (id % 3) : 0, '_');
  }

  fill(from: number, end: number): Case[] {
    return numbers(from, end).map((id) => this.put(id, id));
  }

  put(id: number, n: number, vector = this.#draw()): Case {
    const name = this.nameOf(id);
    const isNew = !this.elements.has(name);
    this.elements.set(name, { vector, n });
    if (!this.isSet) return [['SET', name, this.#json(vector, n)], 'OK'];
    const options = `SETATTR ${this.#json(vector, n)} ${this.#settings}`;
    return [`VADD ${this.name} VALUES ${DIMENSIONS} ${vector.join(' ')} ${name} ${options}`, Number(isNew)];
  }

  /** Changes only the attributes. */
  label(id: number, n: number): Case {
    const check = this.put(id, n, this.elements.get(this.nameOf(id))?.vector);
    return this.isSet && id % 2 === 0
      ? [['VSETATTR', this.name, this.nameOf(id), this.#json([], n)], 1]
      : check;
  }

  remove(id: number): Case {
    const name = this.nameOf(id);
    return [this.isSet ? ['VREM', this.name, name] : ['DEL', name], Number(this.elements.delete(name))];
  }

  /** The hits must be as many as possible, true and in order. Up to `missedMax` of them need not be among the nearest. */
  search({ count, missedMax = 0, options = 'EF 100', filter }: SearchOptions): Case {
    const query = this.#draw();
    const hits = this.#nearest(query, filter);
    const length = Math.min(count, hits.length);
    const start = this.isSet
      ? `VSIM ${this.name} VALUES ${DIMENSIONS} ${query.join(' ')} WITHSCORES WITHATTRIBS COUNT`
      : `VSEARCH ${this.name} VECTOR [${query}] K`;
    const isRight = (reply: Reply): boolean => {
      const rows = groupsOf<Reply>(Array.isArray(reply) ? reply.flat() : [reply], 3);
      const found = rows.flatMap(
        (row) =>
          hits.find(({ name, score, json }) => name === row[0] && matches([name, about(score), json], row)) ??
          [],
      );
      return (
        rows.length === length &&
        new Set(found).size === length &&
        found.every(({ gap }, at) => at === 0 || gap >= found[at - 1].gap - TOLERANCE) &&
        found.filter(({ gap }) => gap > hits[length - 1].gap + TOLERANCE).length <= missedMax
      );
    };
    return [
      [...wordsOf(`${start} ${count} ${options}`), ...(filter ? ['FILTER', filter[0]] : [])],
      satisfying(`${hits.slice(0, count).map(({ name }) => name)}`, isRight),
    ];
  }

  /** A search of a set with NORERANK must find live elements with roughly their scores. */
  estimate(query = this.#draw()): Case {
    const scores = new Map<Reply, number>(this.#nearest(query).map(({ name, score }) => [name, score]));
    const isClose = ([name, score]: Reply[]): boolean =>
      Math.abs(Number(score) - (scores.get(name) ?? Number.NaN)) < 0.1 + Math.abs(Number(score)) / 10;
    return [
      `VSIM ${this.name} VALUES ${DIMENSIONS} ${query.join(' ')} NORERANK WITHSCORES COUNT 3`,
      satisfying(
        `about ${[...scores].slice(0, 3)}`,
        (reply) => Array.isArray(reply) && reply.length === 6 && groupsOf(reply, 2).every(isClose),
      ),
    ];
  }

  /** A list of `length` names, of which at least `distinctMin` differ. */
  sample(length: number, distinctMin: number): Matcher {
    const names = new Set(this.elements.keys());
    return satisfying(
      `${length} elements, at least ${distinctMin} distinct`,
      (reply) =>
        Array.isArray(reply) &&
        reply.length === length &&
        new Set(reply).size >= distinctMin &&
        reply.every((name) => names.has(name)),
    );
  }

  #nearest(
    query: Vector,
    filter?: Filter,
  ): { name: string; score: number; gap: number; json: string | null }[] {
    return [...this.elements]
      .filter(([, { n }]) => filter === undefined || (n % 7 !== 0 && filter[1](n)))
      .map(([name, { vector, n }]) => {
        const inSet = scoreOf(this.#metric, query, vector);
        const score = this.#metric === 'cosine' && !this.isSet ? 2 * inSet - 1 : inSet;
        return {
          name,
          score,
          gap: this.#metric === 'l2' ? score : -score,
          json: this.#json(vector, n) || null,
        };
      })
      .sort((one, other) => one.gap - other.gap);
  }

  #draw(): Vector {
    return times(DIMENSIONS, () => this.centre + this.#random.between(-64, 64) / 64);
  }

  #json(vector: Vector, n: number): string {
    if (n % 7 === 0) return this.isSet ? '' : `{"v":[${vector}]}`;
    const middle = this.isSet ? '' : `"v":[${vector}],"p":"${n === 5 ? LONG_PADDING : ''}",`;
    return `{"n":${n},${middle}"o":{"s":"s${n}","l":[${n % 20}]}}`;
  }
}

interface SearchOptions {
  readonly count: number;
  readonly missedMax?: number;
  readonly options?: string;
  readonly filter?: Filter;
}
