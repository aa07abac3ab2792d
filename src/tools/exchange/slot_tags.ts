/** Hash tags for given slots, with which a tool puts a key of its own beside a user's. */

import { utf8 } from '../../codec/bytes.ts';
import { slotOf } from '../../codec/slots.ts';

/** By slot. It is filled as far as the searches have needed. */
const tags = new Map<number, string>();
let tried = 0;

/** A key that begins with the result lies in that slot. */
export function tagOfSlot(slot: number): string {
  for (let tag = tags.get(slot); ; tag = tags.get(slot)) {
    if (tag !== undefined) return tag;
    const next = `{${(tried++).toString(36)}}`;
    const found = slotOf(utf8(next));
    if (!tags.has(found)) tags.set(found, next);
  }
}
