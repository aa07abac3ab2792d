/**
 * Which data directory each member of the group had when this node met it first: for the nodes that the group was founded
 * with, of which no configuration says it. With its directory such a node has lost its vote and what it has acknowledged;
 * coming back empty under its old number it would undo both. So whoever has met it once refuses any other directory.
 *
 * A file for each, `identity-N`, durable before the node is let in, and written again by each start (`io/replace_file.ts`):
 * a frame (see `codec/frame.ts`) of the two numbers as varints.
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
/** After there was no space, or no descriptor, for a file. */
const SHORTAGE_RETRY_MS = 1000;
const NAME = /^identity-(\d+)$/;

export class IdentityRegistry {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #known = new Map<NodeId, number>();
  /** Being written. */
  readonly #pending = new Set<NodeId>();
  readonly #clock: Pick<Clock, 'after'>;
  readonly #onFailure: (error: Error) => void;
  /** Files that are written again later, since the system lacked something. */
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
    }
  }

  /** Writes all again that was read: it may be in the system's memory alone. */
  renew(): void {
    for (const [id, identity] of this.#known) this.#write(id, identity, () => {});
  }

  /** Null: this node has not met it, or is still writing down that it has. */
  identityOf(id: NodeId): number | null {
    return this.#known.get(id) ?? null;
  }

  /** Writes it down, unless that is under way: `identityOf` tells it once it is durable. Only for a node that is not known. */
  note(id: NodeId, identity: number): void {
    if (this.#pending.has(id) || this.#known.has(id)) return;
    this.#pending.add(id);
    this.#write(id, identity, () => {
      rarely('the identity of a member is written down');
      this.#pending.delete(id);
      this.#known.set(id, identity);
    });
  }

  /** Writes no more. */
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

  /** Until then the node is not let in, unless it was known. */
  #writeLater(id: NodeId, identity: number, written: () => void): void {
    if (this.#isStopped) return;
    rarely('the identity of a member waits for space');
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
