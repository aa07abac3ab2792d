/** The setting `notify-keyspace-events`: which classes of events are sent, and on which channels. Each shard stores it. */

import type { MachineState } from '../records/live_keys.ts';

declare module '../records/live_keys.ts' {
  interface Catalogue {
    /** The flags, with `A` spelled out. Absent or empty while nobody has set any. */
    readonly notified?: string;
  }
}

export const EVENTS_SETTING = 'notify-keyspace-events';
/** The classes that `A` stands for, and then the other flags. */
const USUAL = 'g$lshzxetd';
const FLAGS = `${USUAL}nKEm`;

export type EventClass = 'g' | '$' | 'l' | 's' | 'h' | 'z' | 'x' | 't' | 'd' | 'n';

/** Null if a character is no flag. */
export function parseFlags(text: string): string | null {
  const given = new Set(text.replaceAll('A', USUAL));
  const known = [...FLAGS].filter((flag) => given.has(flag));
  return known.length === given.size ? known.join('') : null;
}

export function shownFlags({ catalogue }: MachineState): string {
  return (catalogue.notified ?? '').replace(USUAL, 'A');
}

export function sendsEvents({ catalogue: { notified } }: MachineState): boolean {
  return notified !== undefined && notified !== '';
}
