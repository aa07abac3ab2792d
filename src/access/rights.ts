/**
 * Decides what a user may do, for connections, transactions and scripts alike. Commands are checked by their table rows,
 * and keys and buckets by the request. No decision depends on stored data.
 */

import { utf8 } from '../codec/bytes.ts';
import {
  isAdministration,
  isLongRead,
  isPoint,
  isPointWrite,
  keysOf,
  operationOf,
} from '../kv/operations/operation.ts';
import { matchesAnything } from '../kv/reads/glob.ts';
import { Visibility } from '../kv/reads/visibility.ts';
import { nameOf } from '../kv/records/key_name.ts';
import type { OfKey, Point, Request } from '../kv/requests/request.ts';
import type { Denial } from '../kv/requests/result.ts';
import { printable } from '../protocol/arguments.ts';
import type { ClientCommand, FoundCommand } from '../protocol/command.ts';
import { DATABASES_MAX, databaseOfBucket } from '../protocol/databases.ts';
import { allows } from './command_rules.ts';
import { DEFAULT_USER, rightsRules, type User } from './user.ts';

/** No rule can forbid these commands. They only change the login or the form of replies. */
const FREE = new Set(['auth', 'hello', 'quit', 'reset', 'errors', 'succession']);

/**
 * The position of the destination among a request's keys. The request never reads its content, so it needs no right to read
 * it. PFMERGE has none, since it merges what its destination holds.
 */
const DESTINATIONS = new Map<Request['type'], number>([
  ['rename', 1],
  ['copy', 1],
  ['list-move', 1],
  ['set-move', 1],
  ['set-store', 0],
  ['zset-store-combined', 0],
  ['zset-store-range', 0],
  ['sort-store', 0],
  ['geo-store', 0],
  ['bit-combine', 0],
  ['bit-select', 0],
]);

export function describeDenial({ reason, object }: Denial): string {
  return `this user has no permissions to ${reason === 'command' ? 'run' : 'access'} the '${object}' ${reason}`;
}

export class Rights {
  readonly user: User;
  /** No key and no bucket is hidden. */
  readonly seesAll: boolean;
  /** It may also write all of them. */
  readonly writesAll: boolean;
  /** Only channels may be forbidden. */
  readonly #mayAll: boolean;
  /** The patterns of the readable keys; undefined means all keys. */
  readonly #visible: readonly Uint8Array[] | undefined;
  readonly #bucketPatterns: readonly Uint8Array[] | undefined;
  readonly #readable: Visibility;
  readonly #writable: Visibility;
  readonly #buckets: Visibility;
  readonly #channels: Visibility;
  readonly #decided = new Map<FoundCommand, boolean>();

  constructor(user: User) {
    const keysWithout = (mark: string): string[] =>
      user.keys.filter((rule) => !rule.startsWith(mark)).map((rule) => rule.slice(rule.indexOf('~') + 1));
    this.user = user;
    this.#visible = patternsOf(keysWithout('%W'));
    this.#bucketPatterns = patternsOf(user.buckets ?? ['*']);
    this.#readable = new Visibility(this.#visible);
    this.#writable = new Visibility(patternsOf(keysWithout('%R')));
    this.#buckets = new Visibility(this.#bucketPatterns);
    this.#channels = new Visibility(user.channels.includes('*') ? undefined : user.channels.map(utf8));
    this.seesAll = this.#readable.isAll && this.#buckets.isAll;
    this.writesAll = this.seesAll && this.#writable.isAll;
    this.#mayAll = this.writesAll && user.commands.join() === '+@all';
  }

  /** Returns null if the user may run the command. @param used Its row of the command table, and those of nested commands. */
  check(command: ClientCommand, used: readonly FoundCommand[]): Denial | null {
    if (command.verb === 'invalid') return null;
    if (this.#mayAll && command.verb !== 'publish' && command.verb !== 'task') return null;
    return this.#checkRules(command, used);
  }

  /** Apart from `check`, which every command passes and V8 inlines only while it is short. */
  #checkRules(command: ClientCommand, used: readonly FoundCommand[]): Denial | null {
    for (const found of used)
      if (!this.#mayRun(found, namedArgument(command))) return { reason: 'command', object: found.name };
    if (command.verb === 'use') return this.#checkBucket(command.bucket);
    if (command.verb === 'node' && command.about !== undefined)
      return this.#checkKey(command.about, this.#readable);
    if (command.verb === 'publish') return this.checkChannels([command.message.channel]);
    if (command.verb === 'task' && command.name === 'psubscribe') return this.checkPatterns(command.args);
    if (command.verb === 'task' && /^s?subscribe$/.test(command.name))
      return this.checkChannels(command.args);
    return 'request' in command ? this.#checkRequest(command.request) : null;
  }

  mayRun(command: FoundCommand): boolean {
    return this.#mayRun(command, undefined);
  }

  mayRead(key: OfKey): boolean {
    return this.#checkKey(key, this.#readable) === null;
  }

  checkChannels(channels: readonly Uint8Array[]): Denial | null {
    return channelDenial(channels.find((channel) => !this.#channels.shows(channel)));
  }

  /** As in Redis, a user may subscribe to a pattern only if a rule has exactly that pattern, or allows all channels. */
  checkPatterns(patterns: readonly Uint8Array[]): Denial | null {
    if (this.#channels.isAll) return null;
    const allowed = new Set(this.user.channels.map((pattern) => nameOf(utf8(pattern))));
    return channelDenial(patterns.find((pattern) => !allowed.has(nameOf(pattern))));
  }

  /** Adds the user's restrictions to a request: scans skip hidden keys, scripts carry the rules, and sessions get an owner. */
  restrict<Asked extends Request>(request: Asked): Asked {
    const { type } = request;
    if (type === 'session-open' || type === 'session-write' || type === 'session-close')
      return this.user.name === DEFAULT_USER ? request : { owner: this.user.name, ...request };
    if (this.#mayAll && (type !== 'script' || this.#channels.isAll)) return request;
    if (type === 'script') return { ...request, rules: rightsRules(this.user) };
    if (!isLongRead(request)) return request;
    const [visible, buckets] = [this.#visible, this.#bucketPatterns];
    return {
      ...request,
      ...(visible && { visible }),
      ...(buckets && operationOf(request).fields.some(({ name }) => name === 'buckets') && { buckets }),
    };
  }

  /** Whether `restrict` would give the read the patterns that it has. */
  isCurrentIn(read: Request): boolean {
    return ('visible' in read ? read.visible : undefined) === this.#visible;
  }

  #mayRun(command: FoundCommand, argument: string | undefined): boolean {
    if (argument !== undefined) return allows(this.user.commands, command, argument);
    let may = this.#decided.get(command);
    if (may === undefined) {
      may = FREE.has(command.name) || allows(this.user.commands, command);
      this.#decided.set(command, may);
    }
    return may;
  }

  #checkRequest(request: Request): Denial | null {
    if (isPoint(request)) return this.#checkPoint(request);
    if ('key' in request) return this.#checkKey(request, this.#readable);
    if (operationOf(request).countsAllKeys && !this.#readable.isAll) return { reason: 'key', object: '*' };
    if (isLongRead(request)) return 'bucket' in request ? this.#checkBucket(request.bucket) : null;
    if (isAdministration(request)) return null;
    switch (request.type) {
      case 'transaction':
      case 'program': {
        const steps = request.type === 'program' ? request.steps : [...request.success, ...request.failure];
        return (
          first(request.guards, (guard) => this.#checkKey(guard, this.#readable)) ??
          first(steps, (step) => this.#checkRequest(step))
        );
      }
      case 'session-write':
        return this.#checkRequest(request.write);
      // Each command of a script is checked when it is called.
      case 'script':
      case 'session-open':
      case 'session-close':
      case 'set-notified':
      case 'tick':
        return null;
      case 'drop-bucket':
      case 'search-define':
      case 'delete-range':
        return this.#checkBucket(request.bucket) ?? this.#checkAllKeys();
      // Any other write may touch every key of every bucket.
      default:
        return this.#buckets.isAll ? this.#checkAllKeys() : { reason: 'bucket', object: '*' };
    }
  }

  #checkPoint(point: Point): Denial | null {
    const keys = keysOf(point);
    const { isBlind, onlyReadsFirstKey, onlyWritesFirstKey, readsUnnamedKeys } = operationOf(point);
    if (!this.#readable.isAll && readsUnnamedKeys(point)) return { reason: 'key', object: '*' };
    const destination = DESTINATIONS.get(point.type);
    const read = isBlind(point) ? [] : keys.filter((_key, at) => at !== destination);
    const written = isPointWrite(point)
      ? keys.slice(onlyReadsFirstKey ? 1 : 0, onlyWritesFirstKey ? 1 : undefined)
      : [];
    return (
      first(read, (key) => this.#checkKey(key, this.#readable)) ??
      first(written, (key) => this.#checkKey(key, this.#writable))
    );
  }

  #checkKey({ bucket, key }: OfKey, allowed: Visibility): Denial | null {
    return (
      this.#checkBucket(bucket) ?? (allowed.shows(key) ? null : { reason: 'key', object: printable(key) })
    );
  }

  #checkAllKeys(): Denial | null {
    return this.#writable.isAll ? null : { reason: 'key', object: '*' };
  }

  #checkBucket(bucket: string): Denial | null {
    return this.#buckets.isAll || this.#buckets.shows(utf8(bucket))
      ? null
      : { reason: 'bucket', object: bucket };
  }
}

/** The command's first argument, if an ACL rule can refer to it, as in `+select|1` or `-command|docs`. */
function namedArgument(command: ClientCommand): string | undefined {
  if (command.verb === 'use') return databaseOfBucket(command.bucket, DATABASES_MAX)?.toString();
  return command.verb === 'say' ? command.subcommand : undefined;
}

function channelDenial(name: Uint8Array | undefined): Denial | null {
  return name === undefined ? null : { reason: 'channel', object: printable(name) };
}

function patternsOf(texts: readonly string[]): Uint8Array[] | undefined {
  const patterns = texts.map(utf8);
  return patterns.some(matchesAnything) ? undefined : patterns;
}

function first<Item>(items: readonly Item[], check: (item: Item) => Denial | null): Denial | null {
  for (const item of items) {
    const denial = check(item);
    if (denial !== null) return denial;
  }
  return null;
}
