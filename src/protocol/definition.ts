/**
 * A definition holds all there is to say about a command: its arguments, help and access categories, and the operation that it turns
 * into (encoding, traits and execution). Commands that share an operation, such as INCR and DECR, share a definition.
 */

import type { Operation, OperationSpec } from '../kv/operations/operation.ts';
import { operation } from '../kv/operations/operation.ts';
import type { Follow, ValueKind } from '../kv/records/kind.ts';
import type { LiveKeys } from '../kv/records/live_keys.ts';
import type { OfKey, Point, Request, RequestOf } from '../kv/requests/request.ts';
import { checkKeys, invalid } from './arguments.ts';
import type { ClientCommand, Description } from './command.ts';
import { ask } from './command.ts';
import type { KindChanges } from './kind_changes.ts';
import type { DefinitionExchange, KindExchange } from './kind_exchange.ts';
import { unknownWord } from './quoted_word.ts';

/** A command that HELP and COMMAND DOCS describe. */
export type Documented = Description & Required<Pick<Description, 'group' | 'help'>>;

export interface Definition {
  /** How the commands are encoded and executed. Null if they use another definition's operation, or need none. */
  readonly operation: Operation | null;
  readonly commands: readonly (readonly [string, Documented])[];
}

/** All that one folder of `src/kinds` adds to the database. */
export interface Kind {
  /** Describes the data type's stored values. Omitted if its commands work on values of other types. */
  readonly value?: ValueKind;
  readonly definitions: readonly Definition[];
  /** For a kind without values, whose records follow the keys of other kinds. */
  readonly follow?: Follow;
  /** How to export and import the values. Required for every stored type except strings. */
  readonly exchange?: KindExchange;
  /** How the change stream describes and applies a change of a value. Required for every stored type except plain strings. */
  readonly changes?: KindChanges;
  /** How to export and import the definitions of its indexes. */
  readonly definitionExchange?: DefinitionExchange;
}

export function define<Type extends Request['type']>(
  type: Type,
  {
    commands,
    ...spec
  }: NoInfer<OperationSpec<RequestOf<Type>>> & { readonly commands?: Record<string, Documented> },
): Definition {
  return {
    operation: operation(type, spec as unknown as OperationSpec<RequestOf<Type>>),
    commands: commands === undefined ? [] : commandsOnly(commands).commands,
  };
}

export function commandsOnly(commands: Record<string, Documented>): Definition {
  return { operation: null, commands: Object.entries(commands) as [string, Documented][] };
}

/** As a command's maximum number of arguments, this means no limit. */
export const ANY = Number.POSITIVE_INFINITY;

/** The common fields of commands that read their first argument as a key. */
export function readsKey(group: string, category: string) {
  return { group, access: 'read', keys: 'first', categories: ['read', category] } as const;
}

/** The common fields of commands that write their first argument as a key. */
export function writesKey(group: string, category: string) {
  return { group, access: 'write', keys: 'first', categories: ['write', category] } as const;
}

/** Puts a command into the category `fast`. */
export function fast<Fields extends Pick<Description, 'access' | 'categories'>>(
  fields: Fields,
): Omit<Fields, 'categories'> & Pick<Description, 'categories'> {
  return { ...fields, categories: [...(fields.categories ?? [fields.access]), 'fast'] };
}

/** A verb that needs a subcommand. */
export function family(
  access: Description['access'],
  subcommands: Readonly<Record<string, Description>>,
): Description {
  return {
    access,
    categories: [],
    keys: 'none',
    args: [1, ANY],
    subcommands,
    parse: ([word], _context, verb) => invalid(unknownWord('subcommand', word, verb)),
  };
}

/** The parser of a command whose only argument is a key. */
export function oneKey(request: (key: Uint8Array, bucket: string) => Point): Description['parse'] {
  return (args, context) => checkKeys(args, context) ?? ask(request(args[0], context.bucket));
}

/** The parser of a command whose arguments are all keys. */
export function onlyKeys(
  command: (keys: readonly Uint8Array[], bucket: string) => ClientCommand,
): Description['parse'] {
  return (args, context) => checkKeys(args, context) ?? command(args, context.bucket);
}

/** The `wholeValueBytes` of a request that rewrites or parses the value of its key. */
export function valueLength(keys: LiveKeys, { bucket, key }: OfKey): number {
  return keys.find(bucket, key)?.length ?? 0;
}
