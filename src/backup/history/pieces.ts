/**
 * The pieces in which the files of bases are stored. A piece is named by its content, so a base reuses those that are there.
 *
 * Another writer may be pruning meanwhile. It deletes no piece that a kept base names, nor one younger than `graceMs`. So only
 * the pieces of the newest base are reused, and those of half that age, which an interrupted upload has left. An archived
 * piece is uploaded again under a new name, since a restore would have to wait hours for it.
 */
import { size } from '../../base/sizes.ts';
import type { Steps } from '../../io/steps.ts';
import { PIECE_BYTES_MAX } from '../../wire/backup/table_transfer.ts';
import type { BaseObject } from './contents.ts';
import { type HistoryStore, hasCode } from './history_store.ts';
import {
  type BaseName,
  baseName,
  FOLDERS,
  type PieceName,
  parseBaseName,
  parseLogName,
  parsePieceName,
  pieceName,
  timeInName,
} from './names.ts';

/** A reused piece is read once in this time, so that no damage passes from base to base for ever. */
const REREAD_MS = 7 * 24 * 60 * 60_000;
export const GRACE_MS = 24 * 60 * 60_000;
/** A node hashes and sends a piece in parts of this size. */
const PART_BYTES = size('history-part-bytes', PIECE_BYTES_MAX, 512);
const PARTS = 8;

export interface Extent {
  readonly offset: number;
  readonly length: number;
}

/** Divides a file into pieces, and each of those into parts. */
export function piecesIn(bytes: number): Extent[][] {
  const pieces: Extent[][] = [];
  for (let offset = 0; offset < bytes; offset += PART_BYTES.value) {
    if (offset % (PARTS * PART_BYTES.value) === 0) pieces.push([]);
    pieces[pieces.length - 1].push({ offset, length: Math.min(PART_BYTES.value, bytes - offset) });
  }
  return pieces;
}

/** Null if there is none, or it is damaged. @throws EnvelopeError `WRONG_KEY` */
export function* newestBase(store: HistoryStore): Steps<BaseObject | null> {
  const newest = (yield* store.list(FOLDERS.bases, parseBaseName)).at(-1);
  try {
    return newest === undefined ? null : yield* store.read<BaseObject>(baseName(newest));
  } catch (error) {
    if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
    return null;
  }
}

/** Returns a piece of the base that the store has lost, or null. */
export function* findMissing(store: HistoryStore, { files }: BaseObject): Steps<string | null> {
  const missing = new Set(files.flatMap(({ pieces }) => pieces));
  for (const name of yield* store.list(FOLDERS.pieces, (one) => (missing.has(one) ? one : null)))
    missing.delete(name);
  return missing.values().next().value ?? null;
}

/** Says why the base cannot be restored, or returns null. It does not read the pieces. */
export function* lackOf(store: HistoryStore, base: BaseName): Steps<string | null> {
  try {
    const content = yield* store.read<BaseObject>(baseName(base));
    const missing = yield* findMissing(store, content);
    if (missing !== null) return store.missing(missing).message;
    const pieces = new Set(content.files.flatMap((file) => file.pieces));
    const isOwnLog = (name: string): boolean => parseLogName(name)?.history === base.history;
    const name =
      (yield* store.findArchived(FOLDERS.pieces, '', (piece) => pieces.has(piece))) ??
      (yield* store.findArchived(FOLDERS.log, FOLDERS.log + timeInName(base.timeMs), isOwnLog));
    return name === null ? null : `${store.addressOf(name)} is archived`;
  } catch (error) {
    if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
    return error.message;
  }
}

export class Pieces {
  newest: BaseObject | null = null;
  uploadedBytes = 0;
  readonly #store: HistoryStore;
  readonly #nowMs: number;
  /** The names of the reusable pieces, by fingerprint. */
  readonly #names = new Map<string, string>();

  constructor(store: HistoryStore, nowMs: number) {
    this.#store = store;
    this.#nowMs = Math.floor(nowMs);
  }

  /** @throws EnvelopeError `WRONG_KEY` */
  *load(graceMs: number): Steps<void> {
    const store = this.#store;
    this.newest = yield* newestBase(store);
    const inUse = new Set(this.newest?.files.flatMap(({ pieces }) => pieces));
    const reusable = (name: string): PieceName | null => {
      const piece = parsePieceName(name);
      return piece !== null && (inUse.has(name) || piece.timeMs > this.#nowMs - graceMs / 2) ? piece : null;
    };
    const listed = yield* store.list(FOLDERS.pieces, reusable);
    const readable = new Map(listed.map((piece) => [pieceName(piece), piece.fingerprint]));
    yield* store.findArchived(FOLDERS.pieces, '', (name) => {
      readable.delete(name);
      return false;
    });
    for (const [name, fingerprint] of readable) this.#names.set(fingerprint, name);
    yield* this.#forgetDamaged();
  }

  /** Reads the pieces whose turn has come since the newest base. The fingerprints spread the turns. */
  *#forgetDamaged(): Steps<void> {
    const sinceMs = (yield* this.#store.list(FOLDERS.bases, parseBaseName)).at(-1)?.timeMs ?? this.#nowMs;
    for (const [fingerprint, name] of this.#names) {
      const turnAt = (timeMs: number): number =>
        Math.floor((timeMs + Number.parseInt(fingerprint.slice(0, 10), 16)) / REREAD_MS);
      if (turnAt(this.#nowMs) <= turnAt(sinceMs)) continue;
      try {
        yield* this.#store.get(name);
      } catch (error) {
        if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
        this.#names.delete(fingerprint);
      }
    }
  }

  /** @param hashes The SHA-256 of each part. */
  fingerprintOf(hashes: readonly string[]): string {
    return this.#store.objects.fingerprint(hashes.join(' '));
  }

  has(fingerprint: string): boolean {
    return this.#names.has(fingerprint);
  }

  nameOf(fingerprint: string): string {
    return this.#names.get(fingerprint) ?? pieceName({ fingerprint, timeMs: this.#nowMs });
  }

  /** Begins at once. */
  upload(fingerprint: string, bytes: Uint8Array): Steps<void> {
    const name = this.nameOf(fingerprint);
    this.#names.set(fingerprint, name);
    this.uploadedBytes += bytes.length;
    return this.#store.put(name, bytes);
  }
}
