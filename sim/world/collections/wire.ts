/** What the connections of the collections profiles share. */
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { type Answer, answerOfReply } from '../../spec/answer.ts';
import { format } from '../clients/dialect.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';

export function textOf(commands: readonly (readonly string[])[]): string {
  return commands.map((words) => format(words, 'resp')).join('');
}

/** An error keeps its whole text. */
export function answerOf(reply: ClientReply): Answer {
  return reply.type === 'error' ? `!${reply.text}` : answerOfReply(reply);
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
