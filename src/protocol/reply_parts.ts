/**
 * Divides a reply of any kind and length into short parts. A frontend encodes one part after another and may pause between them, so
 * it need not know which command has made the reply.
 */

import { assert } from '../base/assert.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES } from '../kv/requests/request.ts';
import type { Work } from '../kv/work.ts';
import { BulkArray, inProtocol, inResp3, itemsInResp2, LazyList, type Reply } from './reply.ts';

/** Encoding so many items takes a few milliseconds. */
const SHORT_ITEMS_MAX = 8192;
/** `fitsAnswer` yields after so many bytes, which cost about a sixteenth as many microseconds. */
const MEASURED_BYTES = 16 * 1024;

/** Whether all its items are made, and few enough to encode at once. */
export function isShort(reply: Reply): boolean {
  return itemsLeft(reply, SHORT_ITEMS_MAX) >= 0;
}

/** Subtracts the items of the reply, but stops below 0. */
function itemsLeft(reply: Reply, allowed: number): number {
  if (reply.type === 'by-protocol') return -1;
  if (reply instanceof LazyList) return -1;
  // Its values are copied without an object for each.
  if (reply instanceof BulkArray) return allowed;
  // V8 caches this load for any number of shapes, but not the operator `in`.
  const { items } = reply as { readonly items?: readonly Reply[] };
  if (items === undefined) return allowed;
  let left = allowed - items.length;
  for (let at = 0; at < items.length && left >= 0; at++)
    if (items[at].type !== 'bulk') left = itemsLeft(items[at], left);
  return left;
}

/** The parts in their order. Each is a short reply, or the `list-head` of a list whose items follow. */
export function* partsOf(reply: Reply, protocol: 2 | 3): Generator<Reply, void, void> {
  const open = [{ items: [reply].values() as Iterator<Reply>, left: 1 }];
  for (let list = open.at(-1); list !== undefined; list = open.at(-1)) {
    const next = list.items.next();
    // The client is told the length first. More or fewer items would shift all its later replies.
    assert((next.done === true) === (list.left-- === 0), 'a list has as many items as its head says');
    if (next.done === true) {
      open.pop();
      continue;
    }
    const item = inProtocol(next.value, protocol);
    if (isShort(item) || !('items' in item)) yield item;
    else if (item instanceof LazyList) {
      yield { type: 'list-head', form: item.type, length: item.length };
      open.push({ items: item.each()[Symbol.iterator](), left: item.length });
    } else {
      const { type, items } =
        protocol === 2 ? ({ type: 'array', items: itemsInResp2(item) } as const) : inResp3(item);
      yield { type: 'list-head', form: type, length: items.length };
      open.push({ items: items.values(), left: items.length });
    }
  }
}

/** Whether the reply is within `ANSWER_BYTES_MAX`, counted as a result is. It keeps no item, and a list's head counts for all of them. */
export function* fitsAnswer(reply: Reply, protocol: 2 | 3): Work<boolean> {
  let [bytes, unreported] = [ITEM_BYTES, 0];
  for (const part of partsOf(reply, protocol)) {
    const own = part.type === 'list-head' ? 0 : innerBytes(part);
    bytes += part.type === 'list-head' ? ITEM_BYTES * part.length : own;
    if (bytes > ANSWER_BYTES_MAX) return false;
    unreported += ITEM_BYTES + own;
    if (unreported < MEASURED_BYTES) continue;
    unreported = 0;
    yield MEASURED_BYTES / 16;
  }
  return true;
}

function innerBytes(short: Reply): number {
  if (short.type === 'bulk') return short.value?.length ?? 0;
  return 'items' in short ? short.items.reduce((sum, item) => sum + ITEM_BYTES + innerBytes(item), 0) : 0;
}
