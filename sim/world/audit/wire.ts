/** What the connections of the audited workload share. */
import type { Words } from '../../model/syntax.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';

/** RESP, with one character for each byte. */
export function encode(commands: readonly Words[]): string {
  const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;
  return commands.map((words) => `*${words.length}\r\n${words.map(bulk).join('')}`).join('');
}

/** The machines that a client would know of, whether they are up or not. */
export function knownMachines(world: WorldState): Machine[] {
  return world.machines.filter(({ id }) => world.members.isWanted(id));
}

/** Runs the world until the condition holds. Returns false if it does not hold in time. */
export function advanceUntil(world: WorldState, limitMs: number, isThere: () => boolean): boolean {
  for (let ms = 0; ms < limitMs && !world.failed && !isThere(); ms += 2) world.advance(2);
  return isThere();
}
