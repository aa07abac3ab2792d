/**
 * The part of a value that a path of JGET and its relatives names. These commands keep every other byte, which the engine of `JSON.*`
 * does only for a parsed document. So a short or irregular text, such as one with white space, is cut where its scan found the part.
 */

import { size } from '../../base/sizes.ts';
import { utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { type Contents, Document, splitAndOffer } from './document.ts';
import { compact, DEPTH_MAX, type Scan, type Step, scanJson } from './json_scan.ts';
import {
  type Container,
  cutElements,
  isObject,
  itemOf,
  printJson,
  type StepCounter,
  sizeOf,
  withElements,
} from './json_tree.ts';
import { openLazily } from './lazy_containers.ts';
import { Place } from './query.ts';
import { LongContainer, textOf } from './spans.ts';

/** How many offsets of removed text a delete processes before it yields. */
const CHUNK_CUTS = size('json-chunk-cuts', 2048, 2);

export interface Part {
  readonly exists: boolean;
  /** The container that has the part, or would have it. */
  readonly parent: { readonly isObject: boolean; readonly size: number } | null;
  /** Its compact text. */
  read(): Work<string>;
  /** Returns the whole value afterwards. A missing part is added at the end of its parent. */
  write(json: string): Work<Contents>;
  /** Returns the whole value afterwards. All members of its name go, or an earlier one would reappear. */
  remove(): Work<Contents>;
}

/** The value of a key. A text may be anything. `bytes` are its bytes, if it may stay parsed. */
export type Value = LongContainer | { readonly text: string; readonly bytes: Uint8Array | null };

/** @throws Refused unless the value is JSON of at most `depthMax` levels. */
export function* findPart(
  keys: LiveKeys,
  key: OfKey,
  value: Value,
  steps: readonly Step[],
  depthMax: number,
  counter: StepCounter,
): Work<Part> {
  const isRegular = ({ stableLevels }: LongContainer): boolean =>
    counter.mayEstimate && steps.length <= stableLevels;
  if (value instanceof LongContainer && isRegular(value)) return yield* parsedPart(value, steps, counter);
  const { text, bytes } = value instanceof LongContainer ? { text: textOf(value), bytes: null } : value;
  const scan = yield* scanJson(text, steps);
  if (scan === null || scan.depth > depthMax) throw new Refused('invalid JSON');
  const root = bytes === null || scan.depth > DEPTH_MAX ? null : yield* splitAndOffer(keys, key, bytes, text);
  return root !== null && isRegular(root)
    ? yield* parsedPart(root, steps, counter)
    : textPart(text, steps, scan);
}

function* parsedPart(root: LongContainer, steps: readonly Step[], counter: StepCounter): Work<Part> {
  const document = new Document(openLazily(root, steps.length, counter), counter);
  let place: Place | null = document.root;
  for (const step of steps) {
    const above: Place | null = place;
    place = above === null || typeof above.value === 'string' ? null : new Place(above.value, step, above);
    if (counter.isDue) yield counter.take();
  }
  // Only a part that has a parent is written or removed.
  const { parent, step, above } = place ?? document.root;
  const found = place === null ? undefined : itemOf(parent, step);
  return {
    exists: found !== undefined,
    parent: above && { isObject: isObject(parent), size: sizeOf(parent) },
    *read() {
      return (yield* printJson(found as Container, Number.POSITIVE_INFINITY, counter)) as string;
    },
    write(json) {
      if (found !== undefined || isObject(parent)) (place as Place).value = json;
      else (above as Place).value = withElements(parent, parent.length, [json]);
      return document.close();
    },
    remove() {
      if (isObject(parent)) parent.delete(`${step}`);
      else cutElements(parent, Number(step), Number(step) + 1);
      return document.close();
    },
  };
}

function textPart(text: string, steps: readonly Step[], { part, parent }: Scan): Part {
  const isObject = parent !== null && text[parent.start] === '{';
  const { start, end } = part ?? { start: parent?.itemsEnd ?? 0, end: parent?.itemsEnd ?? 0 };
  return {
    exists: part !== null,
    parent:
      parent !== null && (isObject || text[parent.start] === '[') ? { isObject, size: parent.items } : null,
    read: () => compact(text.slice(start, end)),
    write(json) {
      const name = isObject ? `${JSON.stringify(steps.at(-1))}:` : '';
      const item = part !== null ? json : `${parent?.items === 0 ? '' : ','}${name}${json}`;
      return replaced(text, [start, end], item);
    },
    remove: () => replaced(text, parent?.cuts ?? [], ''),
  };
}

/** @param cuts The start and the end of each range that `item` replaces. */
function* replaced(text: string, cuts: readonly number[], item: string): Work<Uint8Array> {
  const chunks: string[] = [];
  for (let at = 0; at <= cuts.length;) {
    const pieces: string[] = [];
    for (const until = Math.min(cuts.length + 1, at + CHUNK_CUTS.value); at < until; at += 2)
      pieces.push(text.slice(at === 0 ? 0 : cuts[at - 1], cuts[at]));
    chunks.push(pieces.join(item));
    yield pieces.length / 8;
  }
  return utf8(chunks.join(item));
}
