import { operationOf } from '../kv/operations/operation.ts';
import type { OfKey, ReadLevel, Request, Script } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import type { Message } from '../kv/transactions/messages.ts';
import type { FailureCode, Reply } from './reply.ts';
import type { FurtherRows, OpenCursor } from './scan_cursor.ts';
import type { SearchUse } from './search_use.ts';

/**
 * A parsed command, the same for every dialect. Its byte strings are views of the received bytes, or copies if the command
 * arrived in pieces. The receiver may keep them.
 */
export type ClientCommand =
  /** A request to the group, about its data or its members. */
  | {
      readonly verb: 'ask';
      readonly request: Request;
      readonly form: AnswerForm;
      /** How long a feed waits for a change if it has none, or a blocking command for an answer other than null. */
      readonly waitMs: number;
      /** Parsing took far longer than the command's length suggests, so others go before the next command is parsed. */
      readonly wasCostly?: true;
    }
  /** A scan that continues `from` what this node remembers under `cursor`. The default form is `page`. */
  | {
      readonly verb: 'scan-on';
      readonly cursor: bigint;
      readonly request: Extract<Request, { type: 'range' | 'search' }>;
      readonly form?: AnswerForm;
      /** Replies from what the node holds, or returns null to have the request run. Its cursor is null if the user has no such one. */
      readonly resume?: (cursor: OpenCursor | null) => Reply | null;
    }
  | { readonly verb: 'use'; readonly bucket: string }
  /** Sets the consistency level of this connection's reads. Null asks for the current level. */
  | { readonly verb: 'consistency'; readonly readLevel: ReadLevel | null }
  /** Sets whether error replies begin with a code. */
  | { readonly verb: 'errors'; readonly form: 'codes' | 'plain' }
  | { readonly verb: 'multi' | 'discard' | 'unwatch' }
  /** `once`: the session and number that deduplicate the transaction. */
  | {
      readonly verb: 'exec';
      readonly once: { readonly session: number; readonly number: number } | null;
    }
  | { readonly verb: 'watch'; readonly request: Extract<Request, { type: 'watch' }> }
  /** After `evalsha` the source of the request is the digest of the script, and after `fcall` the name of the function. */
  | { readonly verb: 'eval' | 'evalsha' | 'fcall'; readonly request: Script }
  /** A command that the node answers immediately from its local state. The user must be allowed to read `about`. */
  | {
      readonly verb: 'node';
      readonly name: string;
      readonly args: readonly Uint8Array[];
      readonly about?: OfKey;
      /** See `TaskTraits`. */
      readonly showsKeys?: true;
    }
  /** A command that the node answers asynchronously. The connection waits for the reply. */
  | TaskCommand
  | { readonly verb: 'publish'; readonly message: Message }
  | { readonly verb: 'reset' | 'quit' }
  /** A command whose reply the parser already knows. `subcommand` is in lower case, for access rules. */
  | {
      readonly verb: 'say';
      readonly name: string;
      readonly subcommand?: string | undefined;
      readonly reply: Reply;
    }
  /**
   * A command that could not be parsed. `message` is the error reply without `-ERR `. `fatal`: the stream has lost its
   * framing, so the session replies and closes. `unwatched`: the command is or may be a WATCH. `isHttp`: the client speaks
   * HTTP.
   */
  | {
      readonly verb: 'invalid';
      readonly message: string;
      readonly fatal: boolean;
      readonly unwatched?: true;
      readonly isHttp?: true;
      readonly wasCostly?: true;
      readonly code?: FailureCode;
    };

export interface TaskTraits {
  /**
   * How recent the node's copy of the users must be when it checks the rights. `current`: it asks the leader first. `known`: the
   * leader has confirmed the copy at some time. By default any copy will do, so the command needs no leader.
   */
  readonly users?: 'current' | 'known';
  /** Its reply names keys, so that copy must be as recent as for a stale scan. */
  readonly showsKeys?: true;
  /** A second run does no harm, so drivers and the proxy repeat it after a failure. */
  readonly isRepeatable?: true;
  /** It needs a connection to the node, so it is not relayed. */
  readonly isDirect?: true;
}

export interface TaskCommand extends TaskTraits {
  readonly verb: 'task';
  readonly name: string;
  readonly args: readonly Uint8Array[];
}

/** How to reply with a result. `deleted`: the text dialect replies OK instead of a count. `page`: the reply has a SCAN cursor. */
export type AnswerForm = 'plain' | 'deleted' | 'page' | OwnForm;

/** Makes the reply of a result that is no error. `remember` returns a cursor for the bytes. */
export type OwnForm = (result: Result, remember: (bytes: Uint8Array, rows?: FurtherRows) => bigint) => Reply;

export type Ask = Extract<ClientCommand, { verb: 'ask' }>;

export type Help = readonly [usage: string, summary: string];

/** A row of the command table. */
export interface Description {
  /** Its group in the prompt's HELP. HELP takes a group or a verb, so no group may be named like a command. */
  readonly group?: string;
  readonly help?: Help;
  /** `write`: it may change what is stored. `connection`: it touches nothing but its connection. */
  readonly access: 'read' | 'write' | 'admin' | 'connection';
  /** Which arguments are keys. `pairs`, `triples`: every second or third one; `carried`: only parsing tells, as with a count of keys. */
  readonly keys:
    | 'none'
    | 'first'
    | 'second'
    | 'two'
    | 'all'
    | 'all-but-first'
    | 'all-but-last'
    | 'pairs'
    | 'pairs-after-first'
    | 'triples'
    | 'carried';
  /** The minimum and maximum number of arguments. */
  readonly args: readonly [number, number];
  readonly parse: (args: readonly Uint8Array[], context: CommandContext, verb: string) => ClientCommand;
  readonly text?: TextForm | undefined;
  /**
   * Its ACL categories, as in Redis. The default is the one named like `access`, and a command without `fast` is `slow`.
   * Changing them alters the rights of stored users, unless `access/command_rules.ts` keeps the earlier ones.
   */
  readonly categories?: readonly string[];
  /** The first argument selects a subcommand. If none matches, the command's own `parse` is used. */
  readonly subcommands?: Readonly<Record<string, Description>>;
}

/** How a line of text with this command differs from plain words. */
export type TextForm =
  /** The last argument is the rest of the line. It begins after this many arguments, or after the word VALUE. */
  | { readonly valueAfter: number | 'VALUE'; readonly inRedis?: 'with-options' | 'missing' }
  /** Where filters and JSON in brackets need no quotes: after these options, or at these positions. */
  | { readonly phrases: readonly (string | number)[] };

export interface FoundCommand extends Omit<Description, 'subcommands' | 'group'> {
  readonly help: Help;
  /** Its name in access rules: `get`, `client|list`. */
  readonly name: string;
  readonly categories: readonly string[];
  readonly subcommands: Commands | null;
  readonly verb: string;
  readonly bytes: Uint8Array;
}

export interface Commands {
  readonly all: readonly FoundCommand[];
  /** Looks `verb[start, end)` up, by default all of it. Ignores the letter case. */
  find(verb: Uint8Array, start?: number, end?: number): FoundCommand | null;
}

/** The connection's state and limits, which parsing depends on. */
export interface CommandContext extends ProtocolLimits {
  readonly commands: Commands;
  /** The connection's current bucket. */
  readonly bucket: string;
  /** Collects the table rows of the command and of those that it carries. The user needs permission for each. */
  readonly used: FoundCommand[];
}

export interface ProtocolLimits {
  /** Longest key in bytes. */
  readonly keyBytes: number;
  /** Longest value in bytes. */
  readonly valueBytes: number;
  /** Longest line of the text dialect in bytes, its end not counted. */
  readonly lineBytes: number;
  /**
   * The peer revision that every member is known to understand; absent: that of the last release. A command that has gained a
   * new request keeps its earlier one below that request's revision, so it works throughout a rolling upgrade.
   */
  readonly commonRevision?: () => number;
  /** How many databases SELECT can choose. Default: 16. */
  readonly databases?: number | undefined;
  /** MONITOR sets it when the node starts. */
  tap?: WordTap;
  /** The node sets it when it starts. */
  searchUse?: SearchUse;
}

/** Gets the words of each command while it is on, for MONITOR. */
export interface WordTap {
  readonly isOn: boolean;
  /** @param used The command's `CommandContext.used`, before `found` is added. */
  onWords(used: readonly FoundCommand[], found: FoundCommand, args: readonly Uint8Array[]): void;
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

/** The command's name in error messages. */
export function nameOf(command: ClientCommand): string {
  if ('name' in command) return command.name;
  if (command.verb !== 'ask' && command.verb !== 'scan-on') return command.verb;
  if ('readLevel' in command.request) return 'read';
  return formOf(command) === 'page' ? 'scan' : operationOf(command.request).label;
}

export function formOf(command: ClientCommand): AnswerForm {
  if (command.verb === 'ask') return command.form;
  return command.verb === 'scan-on' ? (command.form ?? 'page') : 'plain';
}
