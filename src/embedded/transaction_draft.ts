/**
 * The state of a transaction that uses collections. Its calls run on a fork of the state machine, as a server's script's do,
 * so they have results and see each other. The log gets the writes, which have the same results there.
 */

import { LimitError, toError } from '../base/errors.ts';
import { Workspace } from '../kv/evaluation/workspace.ts';
import { isPointWrite } from '../kv/operations/operation.ts';
import type { CollectionScan, OfKey, Point, PointWrite, Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { BatchReader, EditKind } from '../kv/requests/write_batch.ts';
import { finished } from '../kv/slices.ts';
import { DEFAULT_SCRIPT_LIMITS, TooLarge } from '../kv/transactions/script_limits.ts';

import type { Engine } from './engine.ts';

/** A transaction may read as much as it likes. */
const LIMITS = { ...DEFAULT_SCRIPT_LIMITS, readBytesMax: Infinity, scanRecordsMax: Infinity };

export class TransactionDraft {
  readonly #workspace: Workspace;
  /** A write has thrown, and may have left a part of its records. */
  #failure: Error | null = null;

  constructor({ machine, timeMs }: Engine) {
    const index = machine.appliedIndex + 1;
    this.#workspace = new Workspace(machine, { index, timeMs, limits: LIMITS });
  }

  /** @throws LimitError, CorruptionError, DiskError. If a write throws, so do all later calls. */
  call(request: Point | Extract<CollectionScan, OfKey>): Result {
    if (this.#failure !== null) throw this.#failure;
    try {
      return finished(this.#workspace.call(request));
    } catch (thrown) {
      const error =
        thrown instanceof TooLarge
          ? new LimitError('batchBytes', 'the transaction changes too much data')
          : toError(thrown);
      if (isPointWrite(request)) this.#failure = error;
      throw error;
    }
  }

  /** Applies the puts and deletes of a batch. It copies their bytes. */
  addEdits(edits: Uint8Array): void {
    for (const edit = new BatchReader(new Uint8Array(edits)); edit.next();) this.call(writeOf(edit));
  }

  /** Null if nothing was written. @throws as `call` */
  toWrite(): Write | null {
    if (this.#failure !== null) throw this.#failure;
    return this.#workspace.toEntry();
  }
}

function writeOf(edit: BatchReader): PointWrite {
  const { kind, bucket, key, ttlMs } = edit;
  if (kind === EditKind.Delete) return { type: 'delete', bucket, keys: [key] };
  const put = { bucket, key, value: edit.value };
  if (kind === EditKind.Put) return { type: 'set', ...put };
  return {
    type: 'set-if',
    ...put,
    condition: { type: 'always' },
    expiry: { type: 'after', ms: ttlMs },
    answer: 'status',
  };
}
