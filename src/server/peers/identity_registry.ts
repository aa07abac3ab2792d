/**
 * Records the identity of each founding member's data directory at first contact; the configuration has it only for members
 * that joined later. A member that loses its directory loses its vote and its acknowledged entries, so it must not return
 * empty under its old id. Every node that has met it refuses any other directory.
 *
 * Each member has a file `identity-N`: a frame (`codec/frame.ts`) of id and identity as varints. The file is durable before
 * the member is admitted, and is rewritten at every start (`io/replace_file.ts`).
 */
import { CorruptionError } from '../../base/errors.ts';
import { rarely } from '../../base/rare.ts';
import { isShortage } from '../../base/shortage.ts';
import { FRAME_HEADER_BYTES, FrameReader, writeFrame } from '../../codec/frame.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { replaceFile } from '../../io/replace_file.ts';
import type { NodeId } from '../../raft/message.ts';

const BODY_BYTES_MAX = 2 * VARINT_BYTES_MAX;
/** Delay before retrying a write that failed for lack of space or file descriptors. */
const SHORTAGE_RETRY_MS = 1000;
const NAME = /^identity-(\d+)$/;
/** A crash has interrupted its write, and its member may never connect again. */
const UNFINISHED = /^identity-\d+\.new$/;

export class IdentityRegistry {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #known = new Map<NodeId, number>();
  /** Members whose file is being written. */
  readonly #pending = new Set<NodeId>();
  readonly #clock: Pick<Clock, 'after'>;
  readonly #onFailure: (error: Error) => void;
  readonly #retries = new Map<NodeId, Timer>();
  #isStopped = false;

  /** @throws CorruptionError when a file is damaged; DiskError. */
  constructor(disk: Disk, directory: string, clock: Pick<Clock, 'after'>, onFailure: (error: Error) => void) {
    this.#disk = disk;
    this.#directory = directory;
    this.#clock = clock;
    this.#onFailure = onFailure;
    for (const name of disk.list(directory)) {
      const id = Number(NAME.exec(name)?.[1] ?? 0);
      if (id > 0) this.#known.set(id, readIdentityOf(disk, `${directory}/${name}`, id));
      else if (UNFINISHED.test(name)) disk.remove(`${directory}/${name}`);
    }
  }

  /** Rewrites all files, because they may have been read from the page cache and never synced. */
  renew(): void {
    for (const [id, identity] of this.#known) this.#write(id, identity, () => {});
  }

  /** Returns null if the member is unknown, or its file is not durable yet. */
  identityOf(id: NodeId): number | null {
    return this.#known.get(id) ?? null;
  }

  /** Starts to record an unknown member. `identityOf` returns the identity once it is durable. */
  note(id: NodeId, identity: number): void {
    if (this.#pending.has(id) || this.#known.has(id)) return;
    this.#pending.add(id);
    this.#write(id, identity, () => {
      rarely('the identity of a member is written down');
      this.#pending.delete(id);
      this.#known.set(id, identity);
    });
  }

  stop(): void {
    for (const timer of this.#retries.values()) timer.cancel();
    this.#retries.clear();
    this.#isStopped = true;
  }

  #write(id: NodeId, identity: number, written: () => void): void {
    const body = new Uint8Array(BODY_BYTES_MAX);
    const frame = writeFrame(body.subarray(0, writeVarint(body, writeVarint(body, 0, id), identity)));
    replaceFile(this.#disk, this.#directory, `identity-${id}`, frame, (error) => {
      if (error === null) written();
      else if (isShortage(error)) this.#writeLater(id, identity, written);
      else this.#onFailure(error);
    });
  }

  /** A new member is not admitted until the write succeeds. */
  #writeLater(id: NodeId, identity: number, written: () => void): void {
    if (this.#isStopped) return;
    rarely('an identity file waits for disk space');
    const retry = (): void => {
      this.#retries.delete(id);
      this.#write(id, identity, written);
    };
    this.#retries.set(id, this.#clock.after(SHORTAGE_RETRY_MS, retry));
  }
}

function readIdentityOf(disk: Disk, path: string, id: NodeId): number {
  const file = disk.open(path);
  try {
    const frames = new FrameReader(BODY_BYTES_MAX);
    frames.push(file.view(0, Math.min(file.size, FRAME_HEADER_BYTES + BODY_BYTES_MAX)).slice());
    const body = frames.next();
    const reader = new VarintReader(body ?? new Uint8Array(0));
    const [found, identity] = [reader.read(), reader.read()];
    if (body !== null && found === id && identity >= 0) return identity;
  } catch (error) {
    if (!(error instanceof Error) || (error as { code?: string }).code !== 'FRAME') throw error;
  } finally {
    file.close();
  }
  throw new CorruptionError(path, 0, 'the identity of a member is not intact');
}
