/**
 * Keeps a node's reserve of disk space (`lsm/free_space.ts`), through which deletions pass when the disk is full.
 *
 * A follower must store whatever its leader sends, so leaders decide for all. They refuse writes that need space while a voter
 * is short, unless a majority is ample. One full disk thus does not stop a group, and disks that fill together all keep
 * their reserves.
 */
import { rarely } from '../../../base/rare.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Disk } from '../../../io/disk.ts';
import type { Logger } from '../../../io/logger.ts';
import { isSmallDisk, reserveBytesOf } from '../../../lsm/disk_parts.ts';
import { FreeSpace, RESUME_FACTOR, type SpaceLevel } from '../../../lsm/free_space.ts';
import type { Configuration } from '../../../raft/configuration.ts';
import type { NodeId } from '../../../raft/message.ts';
import { isQuorum } from '../../../raft/quorum.ts';
import type { SpaceStatus } from '../../../replica/disk_status.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import { spareBytesOf } from './disk_plan.ts';
import { SpareFile } from './spare_file.ts';

export interface DiskReserveOptions extends Pick<NodeOptions, 'diskSpace' | 'diskReserveBytes'> {
  readonly id: NodeId;
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface PeerSpace {
  readonly isUp: (peer: NodeId) => boolean;
  /** A peer that sends no report counts as ample. */
  readonly levelOf: (peer: NodeId) => SpaceLevel;
}

const SETTLING_MS = 500;
/** A disk with more free space than this many reserves does without the spare file. */
const SPARE_BELOW_FACTOR = 16;
/** An ample disk is trusted to have room for a write of this share of the reserve. */
const TRUSTED_SHARE = 1 / 4;

export class DiskReserve implements SpaceStatus {
  readonly #space = new FreeSpace();
  readonly shared = this.#space.shared;
  isCritical = false;
  isSmall = false;
  /** The monitor keeps this up to date. */
  hasShortPeer = false;
  /** Called when `shared.isShort` or `isCritical` has changed. */
  onChange: () => void = () => {};
  readonly #options: DiskReserveOptions;
  readonly #peers: PeerSpace;
  readonly #spare: SpareFile;
  /** The least free space since it fell below half of the reserve, or null while it is above. */
  #lowest: { readonly bytes: number; readonly atMs: number } | null = null;

  constructor(options: DiskReserveOptions, peers: PeerSpace) {
    this.#options = options;
    this.#peers = peers;
    this.#spare = new SpareFile(options.disk, options.clock, options.directory);
  }

  get level(): SpaceLevel {
    return this.#space.level;
  }

  get isAmple(): boolean {
    return this.level === 'ample' && !this.hasShortPeer;
  }

  get reserveBytes(): number {
    return this.#space.reserveBytes;
  }

  admits(bytes: number, configuration: Configuration): boolean {
    const fits = this.#space.fits(bytes);
    if ((!fits || this.hasShortPeer) && !this.#admitsAnyway(bytes, configuration)) return false;
    this.#space.take(bytes);
    return true;
  }

  isUp(peer: NodeId): boolean {
    return this.#peers.isUp(peer);
  }

  measure(): void {
    const { diskSpace, diskReserveBytes } = this.#options;
    const space = diskSpace?.() ?? null;
    if (space === null) return;
    const { freeBytes, totalBytes } = space;
    const reserveBytes = diskReserveBytes || reserveBytesOf(totalBytes);
    const [wasShort, wasCritical, wasHurried] = [
      this.level === 'short',
      this.isCritical,
      this.shared.isShort,
    ];
    this.#space.onMeasured(freeBytes, reserveBytes);
    const isAtBottom = this.#isAtBottom(freeBytes);
    this.isCritical = isAtBottom || (wasCritical && freeBytes < reserveBytes);
    this.isSmall = isSmallDisk(totalBytes);
    const spareBytes = spareBytesOf(reserveBytes);
    if (isAtBottom && freeBytes < spareBytes) this.#spare.release();
    else if (
      freeBytes >= RESUME_FACTOR * reserveBytes + spareBytes &&
      freeBytes < SPARE_BELOW_FACTOR * reserveBytes
    )
      this.#spare.hold(spareBytes);
    if ((this.level === 'short') !== wasShort) this.#log(freeBytes);
    if (this.shared.isShort !== wasHurried || this.isCritical !== wasCritical) this.onChange();
  }

  /**
   * Whether half of the reserve is gone, and the free space has stopped falling. Space that is released earlier would go to
   * the program that is filling the disk.
   */
  #isAtBottom(freeBytes: number): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (2 * freeBytes >= this.reserveBytes) this.#lowest = null;
    else if (this.#lowest === null || freeBytes < this.#lowest.bytes)
      this.#lowest = { bytes: freeBytes, atMs: nowMs };
    return this.#lowest !== null && nowMs >= this.#lowest.atMs + SETTLING_MS;
  }

  #admitsAnyway(bytes: number, configuration: Configuration): boolean {
    const { id: self } = this.#options;
    const { isUp, levelOf } = this.#peers;
    const fits = this.#space.fits(bytes);
    if (fits && !configuration.voters.some((id) => levelOf(id) === 'short')) return true;
    if (!fits && (this.level === 'ample' || bytes > TRUSTED_SHARE * this.reserveBytes)) return false;
    return isQuorum(configuration, (id) =>
      id === self ? this.level === 'ample' : isUp(id) && levelOf(id) === 'ample',
    );
  }

  #log(freeBytes: number): void {
    const { id: node, directory, logger } = this.#options;
    const fields = { node, about: directory, free_bytes: freeBytes, reserve_bytes: this.reserveBytes };
    if (this.level !== 'short') logger.log('info', 'disk-has-space', fields);
    else {
      rarely('only the reserve of a disk is left');
      const why = 'only the reserve is left: delete data, or enlarge the disk';
      logger.log('warn', 'disk-full', { ...fields, why });
    }
  }
}
