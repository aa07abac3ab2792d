/**
 * The types of the messages on the bus. Each part of a node declares its own, and docs/formats.md lists them all.
 */
import { assert } from '../../base/assert.ts';

/** Its type, and then its fields: anything that MessagePack can encode. */
export type NodeMessage = readonly unknown[];

/** Lower types belong to the Raft groups (`replica/transfer/codec.ts`), whose frames the bus shares. */
const FIRST_TYPE = 32;
const NAMES = new Map<unknown, string>();

/** Reserves these types. A released one keeps its meaning for ever. */
export function messageTypes<const Types extends Readonly<Record<string, number>>>(types: Types): Types {
  for (const [name, type] of Object.entries(types)) {
    assert(type >= FIRST_TYPE && !NAMES.has(type), `a message has a type of its own, from ${FIRST_TYPE} on`, {
      name,
      type,
    });
    NAMES.set(type, name);
  }
  return types;
}

/** The name of a type, or undefined for one that a later version may send. */
export function nodeMessageName(type: unknown): string | undefined {
  return NAMES.get(type);
}
