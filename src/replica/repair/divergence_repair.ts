/**
 * Rebuilds a replica that has diverged from the majority (`state_comparison.ts`). The replica stops serving and applying at
 * once, and fetches the whole state from a member of the majority. It keeps voting and storing entries. A leader transfers
 * leadership first.
 *
 * Digests do not survive a restart, so the marker file `odd` records the divergence until a new state is installed. It is
 * one frame (`codec/frame.ts`) of varints: the number of agreeing replicas, then their ids. If the marker is unreadable, any
 * member may be the source.
 *
 * Repeated divergence has a cause that a fresh copy does not cure. So further rebuilds within an hour back off
 * exponentially, and stop after the third. The node then serves nothing until it is replaced or restarted.
 */
import { DiskError } from '../../base/errors.ts';
import { rarely, sometimes } from '../../base/rare.ts';
import { FRAME_HEADER_BYTES, FrameReader, writeFrame } from '../../codec/frame.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Logger } from '../../io/logger.ts';
import { replaceFile } from '../../io/replace_file.ts';
import type { Index } from '../../log/entry.ts';
import type { NodeId } from '../../raft/message.ts';
import { type DivergenceVerdict, hex } from './state_comparison.ts';

export interface DivergenceRepairOptions {
  readonly id: NodeId;
  readonly disk: Disk;
  /** The directory of the marker file. */
  readonly directory: string;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
  readonly leads: () => boolean;
  /** Requests a rebuild from one of `sources`, or from any member if null. It starts once `mayBegin` is true. */
  readonly rebuild: (sources: readonly NodeId[] | null) => void;
}

/** How far the rebuild of a diverged replica has come, as shown to operators. */
export type RepairPhase = 'none' | 'rebuilding' | 'waiting' | 'given-up';

const NAME = 'odd';
const REBUILDS_MAX = 3;
const FIRST_PAUSE_MS = 60_000;
/** Divergences older than this do not count towards the backoff. */
const REMEMBERED_MS = 3_600_000;
const SOURCES_MAX = 64;
const BODY_BYTES_MAX = (SOURCES_MAX + 1) * VARINT_BYTES_MAX;

export class DivergenceRepair {
  readonly #options: DivergenceRepairOptions;
  readonly #path: string;
  #isDiverged = false;
  /** The replicas to rebuild from; null for any member. */
  #sources: readonly NodeId[] | null = null;
  /** The times at which this replica diverged within the last hour. */
  #foundAtMs: number[] = [];
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(options: DivergenceRepairOptions) {
    this.#options = options;
    this.#path = `${options.directory}/${NAME}`;
  }

  /** This replica's state differs from the majority's. */
  get isDiverged(): boolean {
    return this.#isDiverged;
  }

  /** The replicas that hold the majority's state. Empty if they are unknown or this replica has not diverged. */
  get sources(): readonly NodeId[] {
    return this.#sources ?? [];
  }

  get phase(): RepairPhase {
    if (!this.#isDiverged) return 'none';
    if (this.#foundAtMs.length > REBUILDS_MAX) return 'given-up';
    return this.#options.clock.monotonicMs() < this.#notBeforeMs ? 'waiting' : 'rebuilding';
  }

  /** Whether a rebuild may start now. */
  get mayBegin(): boolean {
    if (!this.#isDiverged) return true;
    return this.phase === 'rebuilding' && !this.#options.leads();
  }

  /** At startup, resumes a rebuild that the previous process left unfinished. `isAlone`: no other member remains. */
  resume(isAlone: boolean): void {
    const { disk, logger, id } = this.#options;
    // A crash has interrupted the marker's write.
    if (disk.exists(`${this.#path}.new`)) disk.remove(`${this.#path}.new`);
    if (!disk.exists(this.#path)) return;
    if (isAlone) {
      logger.log('error', 'state-rebuild-impossible', { node: id, why: 'no other member is left' });
      this.#removeMarker();
      return;
    }
    rarely('a diverged node restarts');
    this.#sources = readSources(disk, this.#path);
    const from = this.#sources?.join(' ') ?? 'any';
    logger.log('warn', 'state-rebuild-resumed', { node: id, from });
    this.#begin();
    // Rewrite the marker, which may exist only in the page cache.
    this.#writeMarker(this.#sources ?? []);
  }

  onDiverged({ index, digest, majorityDigest, agreeing }: DivergenceVerdict): void {
    if (this.#isDiverged) return;
    const { logger, id } = this.#options;
    sometimes('a replica has diverged');
    if (this.#options.leads()) rarely('the leader has diverged');
    this.#sources = agreeing;
    logger.log('error', 'state-odd-one-out', {
      node: id,
      index,
      digest: hex(digest),
      majority_digest: hex(majorityDigest),
      agreeing: agreeing.join(' '),
    });
    this.#begin();
    this.#writeMarker(agreeing);
    if (this.phase === 'given-up') {
      const why = `found ${this.#foundAtMs.length} times within an hour: this node must be replaced`;
      logger.log('error', 'state-rebuild-given-up', { node: id, why });
    } else if (this.phase === 'waiting') {
      const waitMs = this.#notBeforeMs - this.#options.clock.monotonicMs();
      logger.log('warn', 'state-rebuild-waits', { node: id, wait_ms: Math.ceil(waitMs) });
    }
  }

  /** Called when a snapshot at `index` was installed. */
  onInstalled(index: Index): void {
    if (!this.#isDiverged) return;
    sometimes('a diverged replica is rebuilt');
    this.#isDiverged = false;
    this.#sources = null;
    this.#options.logger.log('info', 'state-rebuilt', { node: this.#options.id, index });
    this.#removeMarker();
  }

  #begin(): void {
    const { clock, rebuild } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#isDiverged = true;
    this.#foundAtMs = this.#foundAtMs.filter((atMs) => nowMs - atMs < REMEMBERED_MS);
    this.#foundAtMs.push(nowMs);
    const repeated = this.#foundAtMs.length - 1;
    this.#notBeforeMs = repeated === 0 ? nowMs : nowMs + FIRST_PAUSE_MS * 2 ** (repeated - 1);
    rebuild(this.#sources);
  }

  /**
   * Writes the marker, and only logs a disk error: a node that stopped would forget that it diverged. If a crash loses the
   * marker, the divergence is detected again.
   */
  #writeMarker(sources: readonly NodeId[]): void {
    const { disk, directory } = this.#options;
    replaceFile(disk, directory, NAME, writeFrame(encodeSources(sources)), (error) => {
      if (error !== null) this.#warn(error);
      // A snapshot may have been installed during the write.
      else if (!this.#isDiverged) this.#removeMarker();
    });
  }

  /** Removes the marker. If that fails, the next start rebuilds once more. */
  #removeMarker(): void {
    const { disk, directory } = this.#options;
    try {
      if (!disk.exists(this.#path)) return;
      disk.remove(this.#path);
      disk.syncDirectory(directory, (error) => {
        if (error !== null) this.#warn(error);
      });
    } catch (error) {
      this.#warn(error);
    }
  }

  /** Logs a disk error and rethrows any other. */
  #warn(error: unknown): void {
    if (!(error instanceof DiskError)) throw error;
    this.#options.logger.log('warn', 'state-odd-not-noted', { path: this.#path, why: error.message });
  }
}

function encodeSources(sources: readonly NodeId[]): Uint8Array {
  const body = new Uint8Array(BODY_BYTES_MAX);
  const count = Math.min(sources.length, SOURCES_MAX);
  let at = writeVarint(body, 0, count);
  for (const id of sources.slice(0, count)) at = writeVarint(body, at, id);
  return body.subarray(0, at);
}

/** Returns null if the marker is damaged or unreadable. */
function readSources(disk: Disk, path: string): readonly NodeId[] | null {
  try {
    const file = disk.open(path);
    try {
      const frames = new FrameReader(BODY_BYTES_MAX);
      frames.push(file.view(0, Math.min(file.size, FRAME_HEADER_BYTES + BODY_BYTES_MAX)).slice());
      const reader = new VarintReader(frames.next() ?? new Uint8Array(0));
      const count = reader.read();
      if (count <= 0 || count > SOURCES_MAX) return null;
      const sources = Array.from({ length: count }, () => reader.read());
      return sources.every((id) => id > 0) ? sources : null;
    } finally {
      file.close();
    }
  } catch (error) {
    const isOfTheFile = error instanceof DiskError || (error as { code?: string }).code === 'FRAME';
    if (!isOfTheFile) throw error;
    return null;
  }
}
