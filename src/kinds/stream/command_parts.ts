/** What the entries of the stream commands share: categories, traits and checks of arguments. */

import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { checkKeys, type Invalid, invalid, printable } from '../../protocol/arguments.ts';
import type { Description, ProtocolLimits } from '../../protocol/command.ts';
import { type Documented, family, readsKey, writesKey } from '../../protocol/definition.ts';
import { replyOf } from '../../protocol/reply.ts';

export interface OfGroup extends OfKey {
  readonly group: Uint8Array;
}

export const READS = readsKey('streams', 'stream');
export const WRITES = writesKey('streams', 'stream');

export const READ = { is: 'point-read' } as const;
export const WRITE = { is: 'point-write' } as const;
export const BLIND_WRITE = { ...WRITE, isBlind: () => true } as const;

export const OF_GROUP = { ...field.ofKey, group: field.bytes };

/** The `count` of a request that sets no limit. */
export const ALL = Number.MAX_SAFE_INTEGER;

/** The longest name of a group or consumer. One XREADGROUP may store a consumer's name in thousands of streams. */
const NAME_BYTES_MAX = 1024;

export function checkName({ length }: Uint8Array): Invalid | null {
  if (length <= NAME_BYTES_MAX) return null;
  return invalid(`name is ${length} bytes, the limit is ${NAME_BYTES_MAX} (max consumer name bytes)`);
}

export function checkGroup(key: Uint8Array, group: Uint8Array, limits: ProtocolLimits): Invalid | null {
  return checkKeys([key], limits) ?? checkName(group);
}

/** @param verb The command and its subcommand. */
export function wrongSubcommand(verb: string): Invalid {
  const [command, subcommand] = verb.split(' ');
  return invalid(`unknown subcommand or wrong number of arguments for '${subcommand}'. Try ${command} HELP.`);
}

/** A verb with these subcommands, and a HELP that lists them. */
export function streamFamily(
  command: string,
  access: Description['access'],
  subcommands: Readonly<Record<string, Documented>>,
): Omit<Documented, 'help'> {
  const lines = Object.entries(subcommands).map(
    ([name, { help }]) => `${command} ${name} ${help[0]}: ${help[1]}`,
  );
  const HELP: Description = {
    access: 'connection',
    categories: ['stream'],
    keys: 'none',
    args: [0, 0],
    parse: () => ({ verb: 'say', name: command.toLowerCase(), subcommand: 'help', reply: replyOf(lines) }),
  };
  return {
    ...family(access, { ...subcommands, HELP }),
    group: READS.group,
    keys: 'second',
    parse: ([word]) => invalid(`unknown subcommand '${printable(word)}'. Try ${command} HELP.`),
  };
}
