/**
 * A read whose list is too long to build at once, such as SMEMBERS of a million members. It runs on one pinned state, and its work
 * stays suspended between the pieces that the client's node asks for.
 *
 * RESP sends the length of a list first. Most commands know it from the counts of their tree. The others run twice: once to count.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { SLOTS } from '../../codec/slots.ts';
import { answersValues, operationOf } from '../operations/operation.ts';
import { wrongTypeResult } from '../records/live_keys.ts';
import type { Reading } from '../records/reading.ts';
import * as field from '../requests/field_codecs.ts';
import { Listing } from '../requests/listing.ts';
import { ITEM_BYTES, type Request } from '../requests/request.ts';
import type { ListShape, Result } from '../requests/result.ts';
import { Slices } from '../slices.ts';
import { cancel, type Work } from '../work.ts';
import type { DamageGuard } from './stepped_reads.ts';

/** A piece ends after this many bytes, as `answerBytes` counts them. */
export const PIECE_BYTES = size('answer-piece-bytes', 128 * 1024, 24);
/** A scan of keys answers up to this many pieces at once, in all shards together, to save its second run. */
const WHOLE_SCAN_PIECES = 64;

/** A trailing field of a request that has the trait `list`. */
export const IN_PIECES = { inPieces: field.optional(field.flag) };

export interface Piece {
  readonly type: 'piece';
  readonly items: readonly Result[];
  readonly isLast: boolean;
}

/** Marks a request whose sender can take the answer in pieces. */
export function inPiecesIfLong(request: Request): Request {
  // The most common request skips the lookup and the spread.
  if (request.type === 'get' && request.readLevel === undefined)
    return { type: 'get', bucket: request.bucket, key: request.key, inPieces: true };
  if (request.type === 'get-many') return { inPieces: true, splitsLong: true, ...request };
  const { list, is } = operationOf(request);
  if (list === null) return request;
  if (is === 'point-write' && !answersValues(request)) return request;
  return { inPieces: true, ...request } as Request;
}

/** For a request whose result is processed further. */
export function inOnePiece<Some extends Request>(request: Some): Some {
  return isInPieces(request) ? { ...request, inPieces: undefined, splitsLong: undefined } : request;
}

export function isInPieces(request: Request): boolean {
  return 'inPieces' in request && request.inPieces === true;
}

export class LongAnswer {
  readonly reading: Reading;
  readonly #read: Request;
  readonly #guarded: DamageGuard;
  #listing = new Listing();
  #work: Work<Result> | null = null;

  constructor(reading: Reading, read: Request, guarded: DamageGuard) {
    this.reading = reading;
    this.#read = read;
    this.#guarded = guarded;
  }

  /** Returns a function that does one slice of work, and finally returns the whole result if that is short, or else the list's shape. */
  measure(): () => Result | ListShape | null {
    return this.#inSlices(this.#measure());
  }

  /** Like `measure`, for the next piece. A result is an error. */
  nextPiece(bytes: number): () => Piece | Result | null {
    return this.#inSlices(this.#nextPiece(bytes));
  }

  /** Idempotent. */
  close(): void {
    if (this.#work !== null) cancel(this.#work);
    this.#work = null;
    this.reading.view.release();
  }

  #inSlices<T>(work: Work<T>): () => T | Result | null {
    const slices = new Slices(work);
    return () => {
      let value: T | 'unfinished' = 'unfinished';
      const failure = this.#guarded(() => {
        try {
          value = slices.next();
          return null;
        } catch (error) {
          return wrongTypeResult(error);
        }
      });
      return failure ?? (value === 'unfinished' ? null : value);
    };
  }

  #start(): Work<Result> {
    const { keys } = this.reading;
    const { list } = operationOf(this.#read);
    assert(list !== null, 'a read in pieces has a list', { type: this.#read.type });
    this.#listing = new Listing();
    keys.listing = this.#listing;
    return list(keys, this.#read);
  }

  *#measure(): Work<Result | ListShape> {
    const work = this.#start();
    const listing = this.#listing;
    this.#work = work;
    let bytesMax = this.#wholeBytesMax();
    let counted = 0;
    for (;;) {
      const next = work.next();
      const { length, form, items, bytes } = listing;
      if (next.done === true && counted === 0) return next.value;
      const isLong = Math.max(bytes, (length ?? 0) * ITEM_BYTES) > bytesMax;
      if (next.done === true || (isLong && length !== null)) {
        const shape = { form, length: length ?? counted + items.length };
        cancel(work);
        this.#work = null;
        this.#take();
        return next.done === true && next.value.type === 'error' ? next.value : shape;
      }
      if (isLong) {
        counted += this.#take().length;
        bytesMax = PIECE_BYTES.value;
      }
      yield next.value;
    }
  }

  *#nextPiece(bytes: number): Work<Piece | Result> {
    this.#work ??= this.#start();
    while (this.#listing.bytes < bytes) {
      const next = this.#work.next();
      if (next.done === true)
        return next.value.type === 'error'
          ? next.value
          : { type: 'piece', items: this.#take(), isLast: true };
      yield next.value;
    }
    return { type: 'piece', items: this.#take(), isLast: false };
  }

  /** The limit on what one command passes applies to each piece. */
  #take(): Result[] {
    this.reading.keys.touchedBytes = 0;
    return this.#listing.take();
  }

  #wholeBytesMax(): number {
    if (operationOf(this.#read).is !== 'key-scan') return PIECE_BYTES.value;
    const { first, end } = this.reading.keys.state.shard ?? { first: 0, end: SLOTS };
    return (WHOLE_SCAN_PIECES * PIECE_BYTES.value * (end - first)) / SLOTS;
  }
}
