/**
 * Uploads the tables of one replica of each group. No request waits for that: each group is at an index of its own, and the
 * log brings them all to a later cut. A group's tables come from the same node as last time, which still has most of them.
 */

import { formatAddress } from '../../base/address.ts';
import { CorruptionError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { shardDirectory } from '../../directory/paths.ts';
import type { Clock } from '../../io/clock.ts';
import type { Compression } from '../../io/compression.ts';
import type { Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';
import { tablePath } from '../../lsm/store_files.ts';
import type { KeptGroup, OfferedTable } from '../../wire/backup/table_transfer.ts';
import { again, type CutTaker, coversAllSlots } from '../cluster/cut_taker.ts';
import type { NodeLinks } from '../cluster/node_links.ts';
import type { RemoteTables } from '../cluster/remote_tables.ts';
import type { BaseFile, BaseObject } from '../history/contents.ts';
import { type Extent, type Pieces, piecesIn } from '../history/pieces.ts';
import { CHECKED_TABLE_BYTES_MAX, checkTable } from '../history/table_check.ts';
import type { Waits } from '../waits.ts';
import { titleOf } from './log_shipper.ts';

/** Well below the time after which a node releases the tables of a silent connection. */
const RENEWAL_MS = 30_000;

/** A node hashes its tables this many times as fast as it may send them. */
const HASH_SPEEDUP = 4;

export interface BaseParts {
  readonly cuts: CutTaker;
  readonly links: NodeLinks;
  readonly waits: Waits;
  readonly clock: Clock;
  readonly compressions: readonly Compression[];
  readonly bytesPerSecond: number;
  readonly onProgress: (bytes: number, of: number) => void;
}

export interface HeldGroup extends KeptGroup {
  readonly node: number;
  readonly link: RemoteTables;
}

export class BaseTaker {
  readonly #parts: BaseParts;
  readonly #pieces: Pieces;
  #held: readonly HeldGroup[] = [];
  #renewedAtMs = 0;
  #doneBytes = 0;
  #totalBytes = 0;

  constructor(parts: BaseParts, pieces: Pieces) {
    this.#parts = parts;
    this.#pieces = pieces;
  }

  /** Makes the nodes hold tables that have every committed entry. Closing the links releases them. */
  *hold(history: string, groups: readonly GroupId[]): Steps<readonly HeldGroup[]> {
    const chosen = new Map<RemoteTables, { node: number; groups: GroupId[] }>();
    for (const group of groups) {
      const { node, link } = this.#choose(group);
      chosen.set(link, { node, groups: [...(chosen.get(link)?.groups ?? []), group] });
    }
    const asked = [...chosen].map(([link, { node, groups: own }]) => ({
      link,
      node,
      answer: link.ask<KeptGroup[]>('KEEP', history, ...own),
    }));
    const held: HeldGroup[] = [];
    for (const { link, node, answer } of asked)
      for (const kept of yield* answer) held.push({ ...kept, node, link });
    held.sort((a, b) => a.group - b.group);
    if (!coversAllSlots(held)) throw again('a shard has just split');
    this.#held = held;
    this.#renewedAtMs = this.#parts.clock.monotonicMs();
    return held;
  }

  *upload(): Steps<BaseObject> {
    const files: BaseFile[] = [];
    this.#totalBytes = this.#held.flatMap(({ tables }) => tables).reduce((sum, { bytes }) => sum + bytes, 0);
    // The oldest tables come first, since another attempt is most likely to reuse them.
    for (const group of this.#held)
      for (const table of group.tables.toReversed()) files.push(yield* this.#upload(group, table));
    const groups = this.#held.map(({ group, node, index, tables }) => ({
      group,
      node,
      index,
      tables: tables.map(({ bytes: _bytes, ...entry }) => entry),
    }));
    return { groups, files };
  }

  #choose(group: GroupId): { node: number; link: RemoteTables } {
    const { cuts, links } = this.#parts;
    const last = this.#pieces.newest?.groups.find((earlier) => earlier.group === group)?.node;
    const replicas = cuts
      .replicasOf(group)
      .map((replica) => ({ ...replica, link: links.to(replica.address) }));
    const [best] = replicas.sort(
      (a, b) =>
        a.link.failures - b.link.failures ||
        Number(b.node === last) - Number(a.node === last) ||
        Number(a.leads) - Number(b.leads),
    );
    if (best === undefined) throw again(`no replica of ${titleOf(group)} answers`);
    return best;
  }

  *#upload(held: HeldGroup, table: OfferedTable): Steps<BaseFile> {
    const pieces = this.#pieces;
    const shard = shardOfGroup(held.group);
    const path = tablePath(`${shardDirectory('.', shard)}/tables`, table.number).slice(2);
    const wanted: { parts: Extent[]; fingerprint: string }[] = [];
    for (const parts of piecesIn(table.bytes)) {
      const hashes: string[] = [];
      for (const { offset, length } of parts) {
        const hash = held.link.hash({ shard, table: table.number, offset }, length);
        hashes.push(yield* this.#paced(hash, length / HASH_SPEEDUP));
      }
      wanted.push({ parts, fingerprint: pieces.fingerprintOf(hashes) });
    }
    const endBytes = this.#doneBytes + table.bytes;
    const lacking = wanted.filter(({ fingerprint }) => !pieces.has(fingerprint));
    if (lacking.length === 0) sometimes('a base reuses a table');
    else if (table.bytes > CHECKED_TABLE_BYTES_MAX) {
      for (const { parts, fingerprint } of lacking)
        yield* pieces.upload(fingerprint, yield* this.#fetch(held, table, parts));
    } else {
      const whole = yield* this.#fetch(
        held,
        table,
        wanted.flatMap(({ parts }) => parts),
      );
      yield* this.#check(held, whole, path, table.number);
      const uploads = lacking.map(({ parts, fingerprint }) =>
        pieces.upload(fingerprint, whole.subarray(parts[0].offset, parts[0].offset + bytesIn(parts))),
      );
      for (const upload of uploads) yield* upload;
    }
    this.#doneBytes = endBytes;
    this.#parts.onProgress(endBytes, this.#totalBytes);
    return { path, bytes: table.bytes, pieces: wanted.map(({ fingerprint }) => pieces.nameOf(fingerprint)) };
  }

  *#fetch({ link, group }: HeldGroup, table: OfferedTable, parts: readonly Extent[]): Steps<Uint8Array> {
    const bytes = new Uint8Array(bytesIn(parts));
    for (const { offset, length } of parts) {
      const part = link.read({ shard: shardOfGroup(group), table: table.number, offset }, length);
      bytes.set(yield* this.#paced(part, length), offset - parts[0].offset);
      this.#doneBytes += length;
      this.#parts.onProgress(this.#doneBytes, this.#totalBytes);
    }
    return bytes;
  }

  /** Runs a request, and then waits until its bytes are within the rate. */
  *#paced<Value>(request: Steps<Value>, bytes: number): Steps<Value> {
    const { clock, waits, bytesPerSecond } = this.#parts;
    const dueMs = clock.monotonicMs() + (1000 * bytes) / bytesPerSecond;
    yield* this.#renew();
    const value = yield* request;
    while (clock.monotonicMs() < dueMs) {
      yield* waits.pause(Math.min(RENEWAL_MS, dueMs - clock.monotonicMs()));
      yield* this.#renew();
    }
    return value;
  }

  *#check({ link }: HeldGroup, bytes: Uint8Array, path: string, number: number): Steps<void> {
    try {
      yield* checkTable(bytes, path, number, this.#parts.compressions);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      // The next attempt prefers another replica.
      link.failures++;
      throw again(`${formatAddress(link.address)}: ${error.message}`);
    }
  }

  /** Keeps the tables held on the nodes that are not being read. */
  *#renew(): Steps<void> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs < this.#renewedAtMs + RENEWAL_MS) return;
    this.#renewedAtMs = nowMs;
    for (const link of new Set(this.#held.map((group) => group.link))) yield* link.ask('HOLD');
  }
}

function bytesIn(parts: readonly Extent[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}
