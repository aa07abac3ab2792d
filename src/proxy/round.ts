/**
 * The units of one connection that are in flight together. Each shard's units form a **part**, which goes to that shard's leader, and
 * the parts run in parallel. So commands keep their order within each shard, as at a node.
 */

import { addTo } from '../base/add_to.ts';
import { size } from '../base/sizes.ts';
import type { Engine } from '../client/driver/engine/engine.ts';
import { isBlocking } from '../server/connection/command_class.ts';
import type { Unit } from './unit.ts';

export const ROUND_COMMANDS = size('proxy-round-commands', 1024, 3);
const ROUND_BYTES = size('proxy-round-bytes', 1024 * 1024, 512);
/** The part of the units that may need several shards. */
const SEVERAL = -1;

export class Round {
  /** In the order of the replies. Those that the proxy has answered itself are in no part. */
  readonly units: Unit[] = [];
  readonly parts = new Map<number, Unit[]>();
  bytes = 0;
  heldBytes = 0;
  /** The memory of the units that write and do not block. */
  writtenBytes = 0;
  #commands = 0;
  /** Later units must follow all earlier ones, so they join only if there is one part. */
  #isOrdered = false;
  #isClosed = false;

  /** Removes the units that have their replies, up to the first that has none. */
  takeAnswered(): Unit[] {
    const count = this.units.findIndex(({ reply }) => reply === null);
    return this.units.splice(0, count < 0 ? this.units.length : count);
  }

  /** The bytes of the replies that wait for an earlier one. */
  get replyBytes(): number {
    return this.units.reduce((sum, { replyBytes }) => sum + replyBytes, 0);
  }

  get isFull(): boolean {
    return this.#isClosed || this.#commands >= ROUND_COMMANDS.value || this.bytes >= ROUND_BYTES.value;
  }

  addAnswered(unit: Unit): void {
    this.units.push(unit);
    this.#commands++;
    this.bytes += unit.reply?.length ?? 0;
    this.heldBytes += unit.reply?.length ?? 0;
  }

  /** Returns false if the unit must wait for the next round. */
  add(unit: Unit, map: Engine['map']): boolean {
    // It may block, and the replies before it must not wait for that.
    if (!unit.isPlain && this.units.length > 0) return false;
    const [first] = this.parts.keys();
    const part = partOf(unit, map) ?? first ?? 0;
    // Messages leave after the writes before them, and in order. A unit over several shards may touch any of them.
    const isOrdered = this.#isOrdered || unit.mayPublish || part === SEVERAL;
    if (first !== undefined) {
      const isApart = isOrdered && (this.parts.size > 1 || part !== first);
      if (isApart || this.bytes + unit.bytes > ROUND_BYTES.value) return false;
    }
    this.units.push(unit);
    addTo(this.parts, part, unit);
    this.bytes += unit.bytes;
    this.heldBytes += unit.heldBytes;
    if (unit.mayWrite && !isBlocking(unit.last.command)) this.writtenBytes += unit.heldBytes;
    this.#commands += unit.commands.length;
    this.#isOrdered = isOrdered;
    this.#isClosed = !unit.isPlain;
    return true;
  }
}

/** The first slot of the unit's shard. Null if it names no key, and fits any. */
function partOf({ keys }: Unit, map: Engine['map']): number | null {
  if (keys === null) return map.isSplit ? SEVERAL : 0;
  let part: number | null = null;
  for (const key of keys) {
    const own = map.shardOf(key)?.firstSlot ?? 0;
    if (part !== null && own !== part) return SEVERAL;
    part = own;
  }
  return part;
}
