import { fromUtf8 } from '../../src/codec/bytes.ts';
import { type ClientCommand, type CommandContext, DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';

export const CONTEXT: CommandContext = { ...DEFAULT_LIMITS, commands: COMMAND_TABLE, bucket: 'b', used: [] };
export const PING = { verb: 'say', name: 'ping', reply: { type: 'simple', text: 'PONG' } };

/**
 * Simplifies a command for comparison. Byte strings become text, and an `ask` becomes its request plus any non-default
 * options.
 */
export function readable(command: ClientCommand | null): unknown {
  if (command?.verb !== 'ask') return show(command);
  const { request, form, waitMs } = command;
  return {
    ...(show(request) as object),
    ...(form === 'plain' ? {} : { form }),
    ...(waitMs === 0 ? {} : { waitMs }),
  };
}

function show(value: unknown): unknown {
  if (value instanceof Uint8Array) return fromUtf8(value);
  if (Array.isArray(value)) return value.map(show);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      // Omit the connection's bucket, except in a bucket drop, where it is the only argument.
      .filter(([name]) => name !== 'bucket' || !('type' in value) || value.type === 'drop-bucket')
      .map(([name, field]) => [name, show(field)]),
  );
}
