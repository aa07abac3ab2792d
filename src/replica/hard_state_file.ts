/**
 * Stores term and vote. Peers can never restore them, so there are two copies: append-only files of checksummed records,
 * written one after the other. A crash can tear only one of them, and the newest intact record counts. If the last record of
 * both is damaged, that is corruption, and the node refuses to start.
 *
 * Opening rewrites both copies, because after a kill or a failed sync the data read may exist only in the page cache.
 *
 * Record, 48 bytes, little-endian: u32 magic | u16 version | u16 common revision | u32 group | u32 node | u64 generation |
 * u64 term | u64 vote (0: none) | u32 held revision | u32 crc32 of the preceding 44 bytes.
 */

import { assert } from '../base/assert.ts';
import { CorruptionError, EnvelopeError, type Outcome, toError } from '../base/errors.ts';
import { assertKnownMark } from '../base/peer_revision.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { isShortage } from '../base/shortage.ts';
import { crc32 } from '../codec/crc32.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import { replaceFile } from '../io/replace_file.ts';
import type { GroupId } from '../log/entry.ts';
import type { NodeId } from '../raft/message.ts';
import type { HardState } from '../raft/output.ts';

const RECORD_BYTES = 48;
const MAGIC = 0x54534845; // "EHST"
const VERSION = 1;
/** The same layout, with the node's mark as its common revision. Version 2 is read like version 1. */
const MARKED_VERSION = 3;
const NAMES = ['vote-a', 'vote-b'] as const;
/** Retry interval while the disk is full. */
const RETRY_MS = 1000;

export interface HardStateOptions {
  readonly disk: Disk;
  readonly directory: string;
  /** Used to retry while the disk is full. Without it, a full disk is a fatal error. */
  readonly clock?: Pick<Clock, 'after'>;
  readonly group: GroupId;
  readonly node: NodeId;
  /** Called if neither copy exists, before they are created. Throws if other files show that this node is not new. */
  readonly assertMayBeNew?: () => void;
  /** The common revision with which new files begin. Default: 0. */
  readonly firstRevision?: number;
  /** Files with a higher mark are refused. Default: `PEER_REVISION`. */
  readonly knownRevision?: number | undefined;
}

interface Copy {
  readonly path: string;
  readonly records: number;
  readonly state: Newest | null;
  /** No record in the file is damaged. */
  readonly isWhole: boolean;
  /** The file is empty or ends with an intact record, which is then the newest one ever synced to it. */
  readonly lastIsIntact: boolean;
}

type Newest = HardState & Readonly<Record<'generation' | 'version' | 'commonRevision' | 'hold', number>>;

type SaveCallback = (error: Error | null) => void;

export class HardStateFile {
  /** The state that was read at open. */
  readonly initial: HardState;
  #generation: number;
  #version: number;
  #commonRevision: number;
  #hold: number;
  readonly #options: HardStateOptions;
  readonly #files: AppendFile[];
  /** For each file, the end offset of the last durable record. */
  readonly #ends: number[];
  #isClosed = false;
  #retry: Timer | null = null;
  /** The newest state queued after the running save, and its callbacks. */
  #next: { state: HardState; done: SaveCallback[] } | null = null;
  #saving: HardState | null = null;
  #durable: HardState;
  #failure: Error | null = null;

  /** Use `open`, which first makes both copies intact and durable. */
  constructor(options: HardStateOptions, files: AppendFile[], opened: Newest) {
    this.#options = options;
    this.#files = files;
    this.#ends = files.map(({ position }) => position);
    this.initial = opened;
    this.#generation = opened.generation;
    this.#version = opened.version;
    this.#commonRevision = opened.commonRevision;
    this.#hold = opened.hold;
    this.#durable = opened;
  }

  /** The last state known to be durable. */
  get durable(): HardState {
    return this.#durable;
  }

  /** The mark, or without one the revision with which this node has founded its cluster. */
  get commonRevision(): number {
    return this.#commonRevision;
  }

  /** The peer revision that a reader of this node's files must know, or 0. */
  get mark(): number {
    return markOf({ version: this.#version, commonRevision: this.#commonRevision });
  }

  /** The peer revision at which an upgrade is held, or 0. */
  get hold(): number {
    return this.#hold;
  }

  /** Fails with CorruptionError, DiskError, or EnvelopeError: `WRONG_NODE` for another node's data, `FORMAT` for a later version's. */
  static open(options: HardStateOptions, done: (outcome: Outcome<HardStateFile>) => void): void {
    try {
      const { disk, directory } = options;
      disk.makeDirectory(directory);
      const copies = NAMES.map((name) => readCopy(options, `${directory}/${name}`));
      const [a, b] = copies;
      if (!a.lastIsIntact && !b.lastIsIntact) {
        throw new CorruptionError(
          b.path,
          b.records * RECORD_BYTES,
          'both copies of term and vote are damaged: this node could vote twice, it must be replaced',
        );
      }
      const newest = (a.state?.generation ?? 0) >= (b.state?.generation ?? 0) ? a.state : b.state;
      if (newest === null && !(a.lastIsIntact && b.lastIsIntact)) {
        throw new CorruptionError(
          a.path,
          0,
          'no copy of term and vote is intact: this node could vote twice, it must be replaced',
        );
      }
      if (newest === null) options.assertMayBeNew?.();
      else assertKnownMark(directory, markOf(newest), options.knownRevision);
      // Write a record even before the first vote, so that lost files can be distinguished from a new node.
      rewriteBothCopies(
        options,
        copies,
        newest ?? {
          term: 0,
          vote: null,
          generation: 1,
          version: VERSION,
          commonRevision: options.firstRevision ?? 0,
          hold: 0,
        },
        done,
      );
    } catch (error) {
      done({ ok: false, error: toError(error) });
    }
  }

  /**
   * Makes `state` durable in both copies. Saves that arrive during a running one are merged: only the newest state is
   * written, and all their callbacks run together. Errors are permanent, except that a save waits while the disk is full.
   */
  save(state: HardState, done: SaveCallback): void {
    if (this.#next === null) this.#next = { state, done: [done] };
    else {
      assert(state.term >= this.#next.state.term, 'terms only rise', { term: state.term });
      this.#next.state = state;
      this.#next.done.push(done);
    }
    if (this.#saving === null) this.#startSave();
  }

  /** Also ends a hold at a lower revision. */
  saveMark(revision: number, done: SaveCallback): void {
    assert(revision >= this.mark, 'marks only rise', { revision });
    this.#version = MARKED_VERSION;
    this.#commonRevision = revision;
    if (this.#hold < revision) this.#hold = 0;
    this.#saveAgain(done);
  }

  saveHold(revision: number, done: SaveCallback): void {
    this.#hold = revision;
    this.#saveAgain(done);
  }

  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
    for (const file of this.#files) file.close();
  }

  #saveAgain(done: SaveCallback): void {
    this.save(this.#next?.state ?? this.#saving ?? this.#durable, done);
  }

  #startSave(): void {
    const job = this.#next;
    if (job === null) return;
    this.#next = null;
    this.#saving = job.state;
    this.#generation++;
    const record = encodeRecord(this.#options, {
      ...job.state,
      generation: this.#generation,
      version: this.#version,
      commonRevision: this.#commonRevision,
      hold: this.#hold,
    });
    this.#write(0, record, job.done);
  }

  #write(copy: number, record: Uint8Array, done: SaveCallback[]): void {
    if (this.#failure !== null || copy === this.#files.length) {
      if (this.#failure === null && this.#saving !== null) this.#durable = this.#saving;
      this.#saving = null;
      for (const callback of done) callback(this.#failure);
      this.#startSave();
      return;
    }
    try {
      this.#files[copy].append(record);
      this.#files[copy].sync((error) => {
        if (error !== null) {
          this.#onError(error, copy, record, done);
          return;
        }
        this.#ends[copy] = this.#files[copy].position;
        this.#write(copy + 1, record, done);
      });
    } catch (error) {
      this.#onError(toError(error), copy, record, done);
    }
  }

  #onError(error: Error, copy: number, record: Uint8Array, done: SaveCallback[]): void {
    const { clock } = this.#options;
    if (isShortage(error) && clock !== undefined && !this.#isClosed) {
      rarely('there is no space for a vote');
      this.#retry = clock.after(RETRY_MS, () => this.#writeAgain(copy, record, done));
      return;
    }
    this.#failure = error;
    this.#write(copy + 1, record, done);
  }

  /** Reopens the file at its last durable offset and rewrites the record, which a failed sync may have dropped. */
  #writeAgain(copy: number, record: Uint8Array, done: SaveCallback[]): void {
    try {
      const { path } = this.#files[copy];
      const file = this.#options.disk.openAppend(path, this.#ends[copy]);
      this.#files[copy].close();
      this.#files[copy] = file;
    } catch (error) {
      this.#onError(toError(error), copy, record, done);
      return;
    }
    this.#write(copy, record, done);
  }
}

function markOf({ version, commonRevision }: Pick<Newest, 'version' | 'commonRevision'>): number {
  return version === MARKED_VERSION ? commonRevision : 0;
}

/** Replaces each copy with a file of one record, then opens both for appending. */
function rewriteBothCopies(
  options: HardStateOptions,
  copies: readonly Copy[],
  state: Newest,
  done: (outcome: Outcome<HardStateFile>) => void,
): void {
  const { disk, directory } = options;
  const record = encodeRecord(options, state);
  /** One copy at a time, so that the other stays intact. */
  const next = (at: number): void => {
    if (at === NAMES.length) {
      handOver();
      return;
    }
    if (!copies[at].isWhole) sometimes('a torn copy of term and vote is written anew');
    replaceFile(disk, directory, NAMES[at], record, (error) => {
      if (error === null) next(at + 1);
      else done({ ok: false, error });
    });
  };
  const handOver = (): void => {
    let file: HardStateFile;
    try {
      const files = copies.map(({ path }) => disk.openAppend(path, RECORD_BYTES));
      file = new HardStateFile(options, files, state);
    } catch (error) {
      done({ ok: false, error: toError(error) });
      return;
    }
    done({ ok: true, value: file });
  };
  next(0);
}

/** A decoded record, including the node and group that it belongs to. */
export interface VoteRecord extends HardState {
  readonly generation: number;
  readonly mark: number;
  readonly hold: number;
  readonly group: GroupId;
  readonly node: NodeId;
}

/** The records of a vote file, in order; null for a damaged one. @throws CorruptionError for an unknown format version. */
export function* readVotes(
  bytes: Uint8Array,
  path: string,
): Generator<{ readonly offset: number; readonly record: VoteRecord | null }> {
  for (let offset = 0; offset < bytes.length; offset += RECORD_BYTES) {
    const record = bytes.subarray(offset, offset + RECORD_BYTES);
    if (!isIntact(record)) {
      yield { offset, record: null };
      continue;
    }
    const view = new DataView(record.buffer, record.byteOffset, record.length);
    const owner = { group: view.getUint32(8, true), node: view.getUint32(12, true) };
    const state = decodeRecord(owner, record, path, offset);
    yield { offset, record: state === null ? null : { ...state, ...owner, mark: markOf(state) } };
  }
}

/** Lists the damaged records in both vote files. A torn last record in only one file is not damage. */
export function damageInVotes(
  disk: Disk,
  directory: string,
): { readonly path: string; readonly offset: number; readonly what: string }[] {
  const found: { path: string; offset: number; what: string }[] = [];
  let torn: { path: string; offset: number; what: string } | null = null;
  for (const name of NAMES) {
    const path = `${directory}/${name}`;
    if (!disk.exists(path)) continue;
    const bytes = readAll(disk, path);
    for (let offset = 0; offset < bytes.length; offset += RECORD_BYTES) {
      const record = bytes.subarray(offset, offset + RECORD_BYTES);
      if (isIntact(record)) continue;
      const damage = { path, offset, what: 'a record of term and vote is damaged' };
      const isLast = offset + RECORD_BYTES >= bytes.length;
      // A crash can tear the last record of one copy, not of both.
      if (isLast && torn === null) torn = damage;
      else found.push(damage);
      if (isLast && torn !== null && torn !== damage) found.push(torn);
    }
  }
  return found;
}

function readCopy(options: HardStateOptions, path: string): Copy {
  if (!options.disk.exists(path)) return { path, records: 0, state: null, isWhole: true, lastIsIntact: true };
  const bytes = readAll(options.disk, path);
  let state: Newest | null = null;
  let damaged = 0;
  let at = 0;
  for (; at + RECORD_BYTES <= bytes.length; at += RECORD_BYTES) {
    const found = decodeRecord(options, bytes.subarray(at, at + RECORD_BYTES), path, at);
    if (found === null) damaged++;
    else state = found;
  }
  // Records are synced one by one, so a crash can tear only the last. Bit rot can be anywhere.
  const lastIsIntact = at === bytes.length && (at === 0 || isIntact(bytes.subarray(at - RECORD_BYTES)));
  return { path, records: at / RECORD_BYTES, state, isWhole: lastIsIntact && damaged === 0, lastIsIntact };
}

function readAll(disk: Disk, path: string): Uint8Array {
  const file = disk.open(path);
  try {
    return file.size === 0 ? new Uint8Array(0) : file.view(0, file.size).slice();
  } finally {
    file.close();
  }
}

function encodeRecord(options: HardStateOptions, state: Newest): Uint8Array {
  const record = new Uint8Array(RECORD_BYTES);
  const view = new DataView(record.buffer);
  view.setUint32(0, MAGIC, true);
  view.setUint16(4, state.version, true);
  view.setUint16(6, state.commonRevision, true);
  view.setUint32(8, options.group, true);
  view.setUint32(12, options.node, true);
  view.setBigUint64(16, BigInt(state.generation), true);
  view.setBigUint64(24, BigInt(state.term), true);
  view.setBigUint64(32, BigInt(state.vote ?? 0), true);
  view.setUint32(40, state.hold, true);
  view.setUint32(44, crc32(record.subarray(0, 44)), true);
  return record;
}

function decodeRecord(
  options: Pick<HardStateOptions, 'group' | 'node'>,
  record: Uint8Array,
  path: string,
  offset: number,
): Newest | null {
  if (!isIntact(record)) return null;
  const view = new DataView(record.buffer, record.byteOffset, record.length);
  const version = view.getUint16(4, true);
  if (version < VERSION || version > MARKED_VERSION)
    throw new CorruptionError(path, offset, `format version ${version} is not known`);
  const node = view.getUint32(12, true);
  if (node !== options.node || view.getUint32(8, true) !== options.group) {
    throw new EnvelopeError(
      'WRONG_NODE',
      `${path} belongs to node ${node} of group ${view.getUint32(8, true)}, not to node ${options.node} of group ${options.group}: is this the right data directory?`,
    );
  }
  const vote = Number(view.getBigUint64(32, true));
  return {
    version,
    commonRevision: view.getUint16(6, true),
    hold: view.getUint32(40, true),
    generation: Number(view.getBigUint64(16, true)),
    term: Number(view.getBigUint64(24, true)),
    vote: vote === 0 ? null : vote,
  };
}

function isIntact(record: Uint8Array): boolean {
  const view = new DataView(record.buffer, record.byteOffset, record.length);
  return (
    record.length === RECORD_BYTES &&
    view.getUint32(44, true) === crc32(record.subarray(0, 44)) &&
    view.getUint32(0, true) === MAGIC
  );
}
