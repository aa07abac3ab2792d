/** A **unit** is what a node executes as a whole: one command, or a transaction from MULTI to EXEC. This says how each may be sent. */

import type { Engine } from '../client/driver/engine/engine.ts';
import { footprintOf } from '../kv/operations/footprint.ts';
import { isPoint, isWrite, keysOf } from '../kv/operations/operation.ts';
import type { Script } from '../kv/requests/request.ts';
import { isWord } from '../protocol/arguments.ts';
import type { ClientCommand } from '../protocol/command.ts';
import { textOf } from '../script/values.ts';
import { mayWrite } from '../server/frontends/calls/errors.ts';
import type { Watched } from '../wire/envelopedb_pb.ts';
import { heldBytesOf, type Parsed } from './command_input.ts';

const NONE: readonly never[] = [];
/** Stands for the shard of a unit that may need several. */
const SEVERAL = -1;
/** Whether a script's source names PUBLISH. */
const publishing = new WeakMap<Uint8Array, boolean>();

export class Unit {
  readonly commands: readonly Parsed[];
  /** The sources of its scripts. */
  readonly sources: readonly Uint8Array[];
  readonly watched: readonly Watched[];
  /** The keys that it names. Null if it may touch any. */
  keys: Uint8Array[] | null = [];
  bytes = 0;
  /** A transaction may have so many words that they take far more memory than its bytes. */
  readonly heldBytes: number;
  /** It may share a call with other units. */
  isPlain: boolean;
  mayWrite = false;
  mayPublish = false;
  /** Null until it is answered. */
  reply: Uint8Array | null = null;
  /** What comes before `reply`, if that is only the end of a long one. */
  pieces: readonly Uint8Array[] = NONE;

  constructor(
    commands: readonly Parsed[],
    sources: readonly Uint8Array[] = NONE,
    watched: readonly Watched[] = NONE,
  ) {
    this.commands = commands;
    this.sources = sources;
    this.watched = watched;
    this.isPlain = watched.length === 0;
    for (const { command, bytes } of commands) {
      this.bytes += bytes.length;
      this.#add(command);
    }
    this.heldBytes =
      commands.length === 1 ? this.bytes : commands.reduce((sum, one) => sum + heldBytesOf(one), 0);
    for (const source of sources) this.mayPublish ||= namesPublish(source);
  }

  get last(): Parsed {
    return this.commands[this.commands.length - 1];
  }

  get replyBytes(): number {
    return this.pieces.reduce((sum, { length }) => sum + length, this.reply?.length ?? 0);
  }

  /** The first slot of its shard. Null if it names no key. */
  shardIn(map: Engine['map']): number | null {
    if (this.keys === null) return map.isSplit ? SEVERAL : 0;
    let shard: number | null = null;
    for (const key of this.keys) {
      const own = map.shardOf(key)?.firstSlot ?? 0;
      if (shard !== null && own !== shard) return SEVERAL;
      shard = own;
    }
    return shard;
  }

  takePieces(): readonly Uint8Array[] {
    const { pieces } = this;
    this.pieces = NONE;
    return pieces;
  }

  #add(command: ClientCommand): void {
    if (command.verb === 'ask') {
      const { request } = command;
      const isNamed = isPoint(request);
      const footprint = isNamed ? keysOf(request) : footprintOf(request);
      this.isPlain &&= isNamed && command.waitMs === 0 && !('readLevel' in request);
      this.mayWrite ||= isWrite(request);
      if (footprint === 'all') this.keys = null;
      else for (const { key } of footprint) this.keys?.push(key);
    } else if (command.verb === 'eval' || command.verb === 'evalsha') this.#addScript(command.request);
    else if (command.verb === 'fcall') {
      this.#addScript(command.request);
      // Only the nodes know the function's code.
      this.mayPublish ||= command.request.mode === 'write';
    } else {
      this.mayPublish ||= command.verb === 'publish';
      this.mayWrite ||= command.verb === 'exec' || mayWrite(command);
      this.isPlain &&=
        command.verb === 'exec' ? command.once === null : ['multi', 'say', 'publish'].includes(command.verb);
      if (command.verb === 'watch') for (const key of command.request.keys) this.keys?.push(key);
    }
  }

  #addScript({ keys, args, mode }: Script): void {
    this.mayWrite ||= mode === 'write';
    this.mayPublish ||= args.some((word) => isWord(word, 'PUBLISH') || isWord(word, 'SPUBLISH'));
    if (keys.length === 0) this.keys = null;
    for (const key of keys) this.keys?.push(key);
  }
}

function namesPublish(source: Uint8Array): boolean {
  const known = publishing.get(source) ?? /publish/i.test(textOf(source));
  publishing.set(source, known);
  return known;
}
