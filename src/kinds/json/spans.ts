/**
 * The parsed form of a hot document. A long object or array is a list of **spans**. A span holds the text of some neighbouring
 * items, or one item that is a long container itself. So a command parses and prints only the spans on its path, and encoding the
 * document only copies texts. Spans never change, and the versions of a document share them.
 *
 * Where spans begin depends on when a replica parsed the document. No record, result or digest may depend on that.
 */

import { mixChecksum } from '../../codec/checksum.ts';
import { CONTAINER_WEIGHT } from './json_tree.ts';
import { TextSum } from './text_sum.ts';

/** What a span or a container holds, with everything below it. */
export class Totals extends TextSum {
  /** What `StepCounter` would hold if all of it were opened. */
  weight = 0;
  spanCount = 0;
  /** Opening more levels of the document may change this text, since it drops repeated names and respells escaped ones. */
  stableLevels = LEVELS_MAX;

  include(part: Totals): void {
    this.append(part);
    this.weight += part.weight;
    this.spanCount += part.spanCount;
    if (part.stableLevels < this.stableLevels) this.stableLevels = part.stableLevels;
  }
}

/** More levels than any document has. */
export const LEVELS_MAX = 2 ** 20;
const COMMA = TextSum.of(',');
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = [...'{}[]'].map(TextSum.of);

/** The items that a span is made of. */
export interface SpanItems {
  readonly isObject: boolean;
  readonly count: number;
  readonly weight: number;
  readonly stableLevels: number;
  readonly names: readonly string[];
}

export class Span extends Totals {
  /** The items between their container's brackets. The child's text is left out. */
  readonly text: string;
  readonly child: LongContainer | null;
  readonly count: number;
  /** A Bloom filter of the names, in words of 16 bits. Its length is a power of two. */
  readonly filter: string;

  constructor(text: string, items: SpanItems, child: LongContainer | null) {
    super();
    // Unlike a slice or a concatenation, the result of `join` keeps no longer text alive.
    this.text = (items.isObject ? ['{', text, '}'] : ['[', text, ']']).join('');
    this.child = child;
    this.count = items.count;
    this.filter = items.isObject ? filterOf(items.names) : '';
    this.weight = items.weight;
    this.spanCount = 1;
    this.stableLevels = items.stableLevels;
    this.append(TextSum.of(text));
    if (child !== null) this.include(child);
  }
}

export class LongContainer extends Totals {
  readonly isObject: boolean;
  /** At least one, and none is empty. */
  readonly spans: readonly Span[];
  readonly count: number;

  constructor(type: 'object' | 'array', spans: readonly Span[]) {
    super();
    this.isObject = type === 'object';
    this.spans = spans;
    this.weight = CONTAINER_WEIGHT;
    let count = 0;
    for (let at = 0; at < spans.length; at++) {
      this.append(at > 0 ? COMMA : this.isObject ? OPEN_OBJECT : OPEN_ARRAY);
      this.include(spans[at]);
      count += spans[at].count;
    }
    this.append(this.isObject ? CLOSE_OBJECT : CLOSE_ARRAY);
    this.count = count;
  }

  /** The first span from `from` on that may have a member with this `hashOfName`, or -1. */
  nextWith(hash: number, from: number): number {
    const { spans } = this;
    const bits = bitsOf(hash);
    for (let at = from; at < spans.length; at++) {
      const { filter } = spans[at];
      if ((filter.charCodeAt(hash & (filter.length - 1)) & bits) === bits) return at;
    }
    return -1;
  }
}

export function textOf(part: Span | LongContainer): string {
  const pieces: string[] = [];
  collectText(part, pieces);
  return pieces.join('');
}

function collectText(part: Span | LongContainer, pieces: string[]): void {
  if (part instanceof Span) {
    pieces.push(part.text.slice(1, -1));
    if (part.child !== null) collectText(part.child, pieces);
    return;
  }
  for (const [at, span] of part.spans.entries()) {
    pieces.push(at > 0 ? ',' : part.isObject ? '{' : '[');
    collectText(span, pieces);
  }
  pieces.push(part.isObject ? '}' : ']');
}

export function hashOfName(name: string): number {
  let hash = name.length;
  for (let at = 0; at < name.length; at++) hash = mixChecksum(hash, name.charCodeAt(at));
  return mixChecksum(hash, 1);
}

function filterOf(names: readonly string[]): string {
  const words = new Array<number>(2 ** (32 - Math.clz32(names.length))).fill(0);
  for (const name of names) {
    const hash = hashOfName(name);
    words[hash & (words.length - 1)] |= bitsOf(hash);
  }
  return String.fromCharCode(...words);
}

/** The upper half of a hash chooses four bits of the word that its lower half chooses. */
function bitsOf(hash: number): number {
  let bits = 0;
  for (let shift = 16; shift < 32; shift += 4) bits |= 1 << ((hash >>> shift) & 15);
  return bits;
}
