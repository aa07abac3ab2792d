import { operationOf } from '../kv/operation.ts';
import type { ReadTerms, Request, Script } from '../kv/request.ts';
import type { FailureCode, Reply } from './reply.ts';

/**
 * What the parsers of all dialects produce: one discriminated union, so that a session does not care how a command
 * was spelt. Byte strings are views of what the network delivered (or copies, where a command came in pieces); they
 * are the receiver's to keep.
 */
export type ClientCommand =
  /** Asks something of the group: of what it stores, or who belongs to it. */
  | {
      readonly verb: 'ask';
      readonly request: Request;
      readonly form: AnswerForm;
      /** So long is waited for a change, when a feed has none. */
      readonly waitMs: number;
    }
  /** As `ask`, from the key on that the node knows under this number. */
  | {
      readonly verb: 'scan-on';
      readonly cursor: bigint;
      readonly request: Extract<Request, { type: 'range' }>;
    }
  | { readonly verb: 'use'; readonly bucket: string }
  /** From now on this connection addresses that group. */
  | { readonly verb: 'group'; readonly group: number }
  /** From now on what this connection reads keeps to these terms; null: asks for the terms in force. */
  | { readonly verb: 'consistency'; readonly terms: ReadTerms | null }
  /** How errors begin from here on: see `withCodes`. */
  | { readonly verb: 'errors'; readonly form: 'codes' | 'plain' }
  | { readonly verb: 'multi' | 'discard' | 'unwatch' }
  /** `once`: the session and number under which the transaction is carried out once. */
  | {
      readonly verb: 'exec';
      readonly once: { readonly session: number; readonly number: number } | null;
    }
  | { readonly verb: 'watch'; readonly request: Extract<Request, { type: 'revisions' }> }
  /** After `evalsha` the source of the request is the digest of the script. */
  | { readonly verb: 'eval' | 'evalsha'; readonly request: Script }
  /** The node answers it at once. */
  | { readonly verb: 'node'; readonly name: NodeCommandName; readonly args: readonly Uint8Array[] }
  /** The node answers it later; the connection waits for that. */
  | { readonly verb: 'task'; readonly name: TaskName; readonly args: readonly Uint8Array[] }
  | { readonly verb: 'reset' | 'quit' }
  /** Its answer needs nothing but itself. `subcommand`: in small letters, for access rules. */
  | {
      readonly verb: 'say';
      readonly name: string;
      readonly subcommand?: string | undefined;
      readonly reply: Reply;
    }
  /**
   * What could not be understood. `message` is the line of the error reply without its `-ERR `. After a `fatal` one
   * the stream has lost its framing: the session answers and closes. `unwatched`: it is a WATCH, or may be one. `isHttp`: the
   * client takes this for a web server.
   */
  | {
      readonly verb: 'invalid';
      readonly message: string;
      readonly fatal: boolean;
      readonly unwatched?: true;
      readonly isHttp?: true;
      readonly code?: FailureCode;
    };

export type NodeCommandName =
  | 'info'
  | 'role'
  | 'time'
  | 'wait'
  | `slowlog|${'get' | 'len' | 'reset'}`
  | `config|${'get' | 'set'}`
  | `client|${'id' | 'getname' | 'setname' | 'setinfo' | 'info' | 'list' | 'kill' | 'no-evict'}`
  | `cluster|${'slots' | 'shards' | 'nodes' | 'info' | 'keyslot' | 'myid'}`
  | `script|${'load' | 'exists' | 'flush'}`
  | `acl|${'log' | 'whoami' | 'cat' | 'genpass'}`;

export type TaskName =
  | 'script|load'
  | 'hello'
  | 'auth'
  | 'merge'
  | 'flush'
  | `backup|${'open' | 'read' | 'digest'}`
  | `acl|${'setuser' | 'deluser' | 'getuser' | 'list' | 'users'}`;

/** How a dialect says a result; `deleted`: in text that it is done, `page`: with a cursor that goes on. */
export type AnswerForm = 'plain' | 'deleted' | 'page';

export type Ask = Extract<ClientCommand, { verb: 'ask' }>;

export type Help = readonly [usage: string, summary: string];

/** An entry of the command table. */
export interface Description {
  /** Its group in the prompt's HELP. HELP takes a group or a verb, so no group may be named like a command. */
  readonly group?: string;
  readonly help?: Help;
  /** `write`: it may change what is stored. `connection`: it touches nothing but its connection. */
  readonly access: 'read' | 'write' | 'admin' | 'connection';
  /** Which arguments are keys. `pairs`: every other one; `carried`: those of the commands that it carries. */
  readonly keys: 'none' | 'first' | 'second' | 'two' | 'all' | 'pairs' | 'carried';
  /** After the verb: at least, and at most. */
  readonly args: readonly [number, number];
  readonly parse: (args: readonly Uint8Array[], context: CommandContext, verb: string) => ClientCommand;
  readonly text?: TextForm | undefined;
  /**
   * The categories of access rules that it belongs to, as in Redis; left out: the one named like `access`. Without `fast` it is
   * `slow`. A change alters the rights of stored users, unless `access/command_rules.ts` keeps the earlier ones.
   */
  readonly categories?: readonly string[];
  /** By the first argument; `parse` gets the command when that is none of them. */
  readonly subcommands?: Readonly<Record<string, Description>>;
}

/** How a line of text with this command differs from plain words. */
export type TextForm =
  /** The last argument is a value, and the rest of the line: after so many words, or after the word VALUE. */
  | { readonly valueBehind: number | 'VALUE' }
  | { readonly argsMax: number }
  /** See `text_phrases.ts`. */
  | { readonly phrases: readonly (string | number)[] };

export interface FoundCommand extends Omit<Description, 'subcommands' | 'group'> {
  readonly help: Help;
  /** As rules name it: `get`, `client|list`. */
  readonly name: string;
  readonly categories: readonly string[];
  readonly subcommands: Commands | null;
  readonly verb: string;
  readonly bytes: Uint8Array;
}

export interface Commands {
  readonly all: readonly FoundCommand[];
  /** In any letter case. */
  find(verb: Uint8Array): FoundCommand | null;
}

/** What a command means depends on. */
export interface CommandContext extends ProtocolLimits {
  readonly commands: Commands;
  /** The one in use. */
  readonly bucket: string;
  /** Collects the entries that a command consists of, those that it carries too: a user needs the right to each. */
  readonly used: FoundCommand[];
}

export interface ProtocolLimits {
  /** Longest key in bytes. */
  readonly keyBytes: number;
  /** Longest value in bytes. */
  readonly valueBytes: number;
  /** Longest line of the text dialect in bytes, its end not counted. */
  readonly lineBytes: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_LIMITS: ProtocolLimits = {
  keyBytes: 64 * KIB,
  valueBytes: 16 * MIB,
  lineBytes: 16 * MIB + 64 * KIB,
};

export function ask(request: Request, form: AnswerForm = 'plain', waitMs = 0): Ask {
  return { verb: 'ask', request, form, waitMs };
}

/** For people: the verb where there is one of this name. */
export function nameOf(command: ClientCommand): string {
  if ('name' in command) return command.name;
  if (command.verb !== 'ask' && command.verb !== 'scan-on') return command.verb;
  if ('terms' in command.request) return 'read';
  return command.verb === 'scan-on' || command.form === 'page' ? 'scan' : operationOf(command.request).label;
}
