/** Has an `FT.*` read report to the node's `SearchUse` when it is answered. */

import type { Ask, CommandContext, OwnForm } from '../../../protocol/command.ts';
import type { Parsed } from './reads.ts';

export function counted(command: Ask, parsed: Parsed, { bucket, searchUse: use }: CommandContext): Ask {
  const { form: reply } = command;
  if (use === undefined || parsed.is === 'list' || typeof reply !== 'function') return command;
  const index = { bucket, name: 'options' in parsed ? parsed.options.selection.index : parsed.index };
  const dialect = 'options' in parsed && parsed.is !== 'explain' ? parsed.options.selection.dialect : null;
  const form: OwnForm = (result, remember) => {
    use.onRead(index, dialect);
    return reply(result, (bytes, rows) => {
      const cursor = remember(bytes, rows);
      if (parsed.is === 'aggregate') use.onCursor(index, cursor, parsed.options.idleMs);
      return cursor;
    });
  };
  return { ...command, form };
}
