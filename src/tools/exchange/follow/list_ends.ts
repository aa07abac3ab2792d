/**
 * The parts of a large list that are not yet compared: some elements at each end.
 *
 * At first these are its two halves, and they shrink from the middle outwards. A push adds to its end. A removal only brings
 * elements nearer to their end, so it needs no record. While clients write, an index means different elements on the two sides, so a
 * page of the copy is looked for in a wider range of Redis' list.
 */

import type { Link } from '../export_run.ts';
import type { Sides } from '../from_redis/small_keys.ts';
import type { Following } from './following.ts';
import { readItems, replyText } from './key_parts.ts';
import { numberOf, upper } from './translate.ts';

const ENDS = ['LEFT', 'RIGHT'] as const;
type End = (typeof ENDS)[number];

/** Redis' list may have moved by this many pages. */
const DRIFT_PAGES = 2;

export class ListEnds {
  readonly #key: Buffer;
  readonly #unchecked: Record<End, number> = { LEFT: 0, RIGHT: 0 };

  constructor(key: Buffer) {
    this.#key = key;
  }

  /** @param size The length of the copy, read after `onWrite` began to get its writes. */
  addAll(size: number): void {
    for (const end of ENDS) this.#unchecked[end] += Math.ceil(size / 2);
  }

  /** Returns false if the write may have changed any element. */
  onWrite(verb: string, words: readonly Buffer[]): boolean {
    const unchecked = this.#unchecked;
    if (/^[LR]PUSHX?$/.test(verb)) unchecked[verb[0] === 'L' ? 'LEFT' : 'RIGHT'] += words.length - 2;
    else if (verb === 'RPOPLPUSH') unchecked.LEFT++;
    else if (verb === 'LMOVE') unchecked[upper(words[4]) === 'LEFT' ? 'LEFT' : 'RIGHT']++;
    else if (verb === 'LSET') {
      const index = numberOf(words[2]);
      if (index < 0) unchecked.RIGHT = Math.max(unchecked.RIGHT, -index);
      else unchecked.LEFT = Math.max(unchecked.LEFT, index + 1);
    } else return /^([LR]POP|LREM|LTRIM)$/.test(verb);
    return true;
  }

  /** Returns how many elements could not be confirmed. @throws NotInParts */
  async compare(sides: Sides, following: Following, pageSize: number): Promise<number> {
    let left = 0;
    for (const end of ENDS) {
      for (let pages = Math.ceil(this.#unchecked[end] / pageSize); pages > 0; pages--) {
        if (await this.#comparePage(sides, following, end, pageSize)) continue;
        if (pages > 1) await following.catchUp();
        if (pages > 1 && (await this.#comparePage(sides, following, end, pageSize))) continue;
        left += pages * pageSize;
        break;
      }
    }
    return left;
  }

  async #comparePage(
    { source, target }: Sides,
    { betweenBatches }: Following,
    end: End,
    pageSize: number,
  ): Promise<boolean> {
    let isFound = false;
    await betweenBatches(async () => {
      // It includes one element of the page before, so that none can be missing between the two.
      const far = this.#unchecked[end];
      const near = Math.max(0, far - pageSize);
      // The outermost page must be in its very place.
      const drift = near === 0 ? 0 : DRIFT_PAGES * pageSize;
      const ours = await this.#read(target, end, near, far);
      isFound = (await this.#read(source, end, Math.max(0, near - drift), far + drift)).includes(ours);
      if (isFound) this.#unchecked[end] = near;
    });
    return isFound;
  }

  /** The elements at these distances from an end, both included. */
  async #read(link: Link, end: End, near: number, far: number): Promise<string> {
    const range = end === 'LEFT' ? [near, far] : [-1 - far, -1 - near];
    return (await readItems(link, ['LRANGE', this.#key, ...range.map(String)])).map(replyText).join('');
  }
}
