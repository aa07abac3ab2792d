/** Answers an exporter's commands inside one read, so that all of them see the same state. DUMP and EXPORT use it. */

import { EnvelopeError } from '../../base/errors.ts';
import { utf8 } from '../../codec/bytes.ts';
import { isCollectionScan, isPoint, operationOf, runPoint } from '../../kv/operations/operation.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { Reading } from '../../kv/records/reading.ts';
import type { CollectionScan } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isWork } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { type Commands, DEFAULT_LIMITS } from '../../protocol/command.ts';
import { makeCommand } from '../../protocol/command_table.ts';
import type { Kind } from '../../protocol/definition.ts';
import type { Exporting, ReadReply, Words } from '../../protocol/kind_exchange.ts';

/** All kinds and their commands, which include DUMP and EXPORT. */
export type Installed = () => { readonly kinds: readonly Kind[]; readonly commands: Commands };

export interface OwnReadsOptions {
  readonly bucket: string;
  readonly commands: Commands;
  /** The error for a value that the commands cannot read. */
  readonly cannotRead: string;
}

/** The work of a scan between two yields. */
const SCAN_STEP_MICROSECONDS = 100;

export class OwnReads {
  readonly #keys: LiveKeys;
  readonly #options: OwnReadsOptions;

  constructor(keys: LiveKeys, options: OwnReadsOptions) {
    this.#keys = keys;
    this.#options = options;
  }

  /** @throws Refused with the command's error */
  *ask(words: Words): Work<ReadReply> {
    const { bucket, commands, cannotRead } = this.#options;
    const [verb, ...args] = words.map((word) => (typeof word === 'string' ? utf8(word) : word));
    const command = makeCommand(verb, args, { ...DEFAULT_LIMITS, commands, bucket, used: [] });
    if (command.verb !== 'ask') throw new Refused(cannotRead);
    const { request } = command;
    if (!isPoint(request) && !isCollectionScan(request)) throw new Refused(cannotRead);
    const started = isPoint(request) ? runPoint(this.#keys, request) : this.#scan(request);
    const result = isWork(started) ? yield* started : started;
    if (result.type === 'error') throw new Refused(result);
    return this.#replyOf(result);
  }

  /** Any other error than `Refused` would stop the node. */
  resume(exporting: Exporting, replies: readonly ReadReply[]): ReturnType<Exporting['next']> {
    try {
      return exporting.next(replies);
    } catch (error) {
      throw error instanceof EnvelopeError ? new Refused(this.#options.cannotRead) : error;
    }
  }

  *#scan(request: CollectionScan): Work<Result> {
    const { cells, state } = this.#keys;
    const reading = new Reading(
      {
        get: (key) => cells.get(key),
        peek: (key) => cells.peek(key),
        iterator: (range) => cells.iterator(range),
      },
      state,
      null,
    );
    const steps = operationOf(request).scan(reading, request);
    try {
      for (;;) {
        reading.allowance = 1000 * SCAN_STEP_MICROSECONDS;
        const next = steps.next();
        if (next.done === true) return next.value;
        yield SCAN_STEP_MICROSECONDS;
      }
    } finally {
      steps.return({ type: 'nothing' });
    }
  }

  /** What a client would read in RESP2. */
  #replyOf(result: Result): ReadReply {
    switch (result.type) {
      case 'value':
        return { type: 'bulk', value: result.value };
      case 'word':
        return { type: 'simple', text: result.word };
      case 'double':
        return { type: 'bulk', value: utf8(String(result.value).replace('Infinity', 'inf')) };
      case 'count':
        return { type: 'integer', value: result.count };
      case 'integer':
        return { type: 'integer', value: Number(result.value) };
      case 'list':
      case 'map':
        // Names at the start of a map only choose a form for RESP3.
        if (result.type === 'map' && result.items.at(0)?.type === 'names')
          return this.#replyOf(result.items[1]);
        return { type: 'array', items: result.items.map((item) => this.#replyOf(item)) };
      case 'nothing':
        return { type: 'array', items: null };
      default:
        throw new Refused(this.#options.cannotRead);
    }
  }
}
