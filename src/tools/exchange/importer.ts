/**
 * Applies writes in order, each exactly once, and stops at the first that fails.
 *
 * A batch is one transaction with a number in a session, so the link may repeat it. One batch is in flight while the
 * next is parsed; a second could take effect after the first had failed. A refused batch has changed nothing and is
 * retried in halves. That finds the bad record, imports all before it, and gets around a transaction's size limits.
 */
import { toError } from '../../base/errors.ts';
import { ClientError } from '../../client/client_error.ts';
import type { CommandParts } from '../../client/command_connection.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import { runToEnd } from '../../io/node/run_to_end.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import { TRANSACTION_COMMANDS_MAX } from '../../protocol/transaction_commands.ts';
import type { BucketLink } from './bucket_link.ts';
import { ExportRun, runTogether, type Warn } from './export_run.ts';
import { BATCH_BYTES, bytesOfCommand } from './key_writer.ts';
import { keysOfMove, resolveMove } from './moves.ts';
import { NumberedWrites, reasonIn } from './numbered_writes.ts';
import { outcomeOf } from './read_kinds.ts';
import { RecordError, type Write } from './record.ts';

/** Among the writes, it ends the batch: nothing more is ready now. */
export const PAUSE = Symbol('pause');

export interface ImporterHooks<Item extends Write> {
  /** Unless it throws, the import goes on without the write. By default the import stops. */
  readonly onRefused?: (write: Item, refusal: string) => void | Promise<void>;
  /** Gets each write with a bucket that was answered an empty array. */
  readonly onEmptyReply?: (write: Item) => void;
  /** For writes with buckets: a command in the link's bucket that takes effect together with the batch that ends with `last`. */
  readonly checkpoint?: (last: Item) => CommandParts;
  /** Gets each batch that was applied, and each write that was left out. */
  readonly onPassed?: (batch: readonly Item[]) => void;
  /** Decides when a batch is applied. */
  readonly inTurn?: (apply: () => Promise<void>) => Promise<void>;
}

export class Importer<Item extends Write = Write> {
  /** Records known to be applied: always the first ones of the input. */
  imported = 0;
  readonly #link: BucketLink;
  readonly #warn: Warn;
  readonly #hooks: ImporterHooks<Item>;
  #lastLine = 0;
  readonly #writes: NumberedWrites;
  /** The last batch that was sent. */
  #sent: readonly Write[] = [];
  /** The node has accepted MULTI in this run. */
  #mayQueue = false;

  constructor(link: BucketLink, warn: Warn, hooks: ImporterHooks<Item> = {}) {
    this.#hooks = hooks;
    this.#link = link;
    this.#warn = warn;
    this.#writes = new NumberedWrites(link);
  }

  /** @throws RecordError, ClientError */
  async run(writes: AsyncIterable<Item | typeof PAUSE> | Iterable<Item>): Promise<void> {
    const batches = inBatches(writes);
    try {
      for (let next = await batches.next(); !next.done;) {
        const batch = next.value;
        const applied = this.#hooks.inTurn?.(() => this.#apply(batch)) ?? this.#apply(batch);
        const parsed = batches.next();
        // A parse error is thrown below, once the records before it are applied.
        parsed.catch(() => {});
        await applied;
        next = await parsed;
      }
    } finally {
      this.#mayQueue = false;
      await runToEnd(this.#writes.close());
    }
  }

  /** Explains why the import stopped, and exactly how many records it applied. */
  describeStop(error: unknown): string {
    const { imported } = this;
    const place = error instanceof RecordError ? `line ${error.line} (record ${imported + 1}): ` : '';
    const done = imported === 0 ? 'nothing' : `up to record ${imported} (line ${this.#lastLine})`;
    const lines = [`${place}${toError(error).message}`, `Imported: ${done}.`];
    const last = this.#sent.at(-1);
    if (last !== undefined && this.#writes.isInDoubt) {
      const records = `records ${imported + 1} to ${imported + recordsIn(this.#sent)}`;
      lines.push(`Unknown, all or none: ${records} (lines ${this.#sent[0].line} to ${last.line}).`);
    }
    return lines.join('\n');
  }

  async #apply(batch: readonly Item[]): Promise<void> {
    const refusal = await this.#send(batch);
    if (refusal === null || (await this.#isHarmless(batch[0], refusal))) {
      this.imported += recordsIn(batch);
      this.#lastLine = batch[batch.length - 1].line;
      return this.#hooks.onPassed?.(batch);
    }
    if (recordsIn(batch) === 1) {
      await (this.#hooks.onRefused ?? stopAt)(batch[0], reasonIn(refusal));
      return this.#hooks.onPassed?.(batch);
    }
    const ends = [...batch.keys()].filter((at) => batch[at].isPartial !== true);
    const half = ends[(ends.length >> 1) - 1] + 1;
    await this.#apply(batch.slice(0, half));
    await this.#apply(batch.slice(half));
  }

  async #isHarmless({ words, definitions }: Write, refusal: string): Promise<boolean> {
    if (definitions === undefined) return false;
    return await outcomeOf(definitions.isHarmless(refusal, words, this.#link.bucket), this.#link, this.#warn);
  }

  /** @returns null when the batch is applied, or the reason why it certainly is not. */
  async #send(batch: readonly Item[]): Promise<string | null> {
    this.#sent = batch;
    const moves = isMove(batch[0]) ? await this.#resolve(batch[0]) : null;
    if (typeof moves === 'string') return moves;
    const queued = batch[0].bucket === undefined ? null : this.#queue(batch, moves);
    // If MULTI were refused, the commands after it would run one by one.
    if (queued !== null && !this.#mayQueue) await this.#link.ask([['MULTI'], ['DISCARD']]);
    this.#mayQueue ||= queued !== null;
    const write =
      queued === null
        ? { words: commandOf(batch) }
        : {
            before: [['MULTI'], ...queued.map(({ words }) => words)],
            words: ['EXEC'],
            after: queued.some(({ words }) => words[0] === 'USE') ? [['USE', this.#link.bucket]] : [],
          };
    const reply = await runToEnd(this.#writes.send(write));
    if (typeof reply === 'string') return reply;
    if (queued !== null) this.#reportEmpty(queued, reply);
    return null;
  }

  /** Returns the writes of a move, or why its keys cannot be read. */
  async #resolve({ words, bucket = this.#link.bucket }: Write): Promise<CommandParts[] | string> {
    const run = new ExportRun(resolveMove(words), this.#warn);
    try {
      await runToEnd(runTogether([run], this.#link, bucket));
    } catch (error) {
      if (error instanceof ClientError && error.code === 'REPLY') return error.message;
      throw error;
    }
    return run.result ?? [];
  }

  /** The commands between MULTI and EXEC. TXN could not change the bucket. A write without words only moves the checkpoint. */
  #queue(batch: readonly Item[], moves: readonly CommandParts[] | null): Queued<Item>[] {
    const checkpoint = this.#hooks.checkpoint?.(batch[batch.length - 1]);
    const queued: Queued<Item>[] = checkpoint === undefined ? [] : [{ words: checkpoint }];
    let { bucket } = this.#link;
    for (const write of batch) {
      if (write.words.length === 0) continue;
      if (write.bucket !== undefined && write.bucket !== bucket) {
        bucket = write.bucket;
        queued.push({ words: ['USE', bucket] });
      }
      if (moves === null) queued.push({ words: write.words, write });
      else for (const words of moves) queued.push({ words });
    }
    return queued;
  }

  #reportEmpty(queued: readonly Queued<Item>[], reply: ClientReply): void {
    for (const [at, item] of itemsOf(reply).entries()) {
      const { write } = queued[at];
      if (write !== undefined && item.type === 'array' && item.items?.length === 0)
        this.#hooks.onEmptyReply?.(write);
    }
  }
}

interface Queued<Item> {
  readonly words: CommandParts;
  readonly write?: Item;
}

/** It has a batch of its own. Only Redis' own writes, which have buckets, can be one. */
function isMove({ bucket, words }: Write): boolean {
  return bucket !== undefined && keysOfMove(words) !== null;
}

/** The writes of one record are always in one batch. */
function recordsIn(batch: readonly Write[]): number {
  return batch.filter(({ isPartial }) => isPartial !== true).length;
}

export function stopAt({ line }: Write, refusal: string): void {
  throw new RecordError(line, refusal);
}

function commandOf(batch: readonly Write[]): CommandParts {
  if (batch.length === 1) return batch[0].words;
  return ['TXN', 'THEN', ...batch.flatMap(({ words }) => [String(words.length), ...words])];
}

async function* inBatches<Item extends Write>(
  writes: AsyncIterable<Item | typeof PAUSE> | Iterable<Item>,
): AsyncGenerator<Item[]> {
  let batch: Item[] = [];
  let bytes = 0;
  try {
    for await (const write of writes) {
      if (write === PAUSE) {
        bytes = 0;
        if (batch.length > 0) yield batch.splice(0);
        continue;
      }
      const isAlone = write.definitions !== undefined || isMove(write);
      if (isAlone && batch.length > 0) yield batch.splice(0);
      batch.push(write);
      bytes += bytesOfCommand(write.words);
      if (write.isPartial === true) continue;
      // The next record is probably a document too, with up to three writes.
      const room = batch.at(-2)?.isPartial === true ? 3 : 1;
      if (!isAlone && batch.length + room <= TRANSACTION_COMMANDS_MAX && bytes < BATCH_BYTES) continue;
      yield batch;
      batch = [];
      bytes = 0;
    }
  } finally {
    // Yield the last batch even after a parse error, so that the records before the error are imported.
    if (batch.length > 0) yield batch;
  }
}
