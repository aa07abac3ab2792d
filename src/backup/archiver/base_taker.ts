/** Uploads the tables of one replica of each group. They come from the same node as last time, which still has most of them. */

import { sometimes } from '../../base/rare.ts';
import { shardDirectory } from '../../directory/paths.ts';
import type { Compression } from '../../io/compression.ts';
import type { Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';
import { tablePath } from '../../lsm/store_files.ts';
import type { OfferedTable } from '../../wire/backup/table_transfer.ts';
import type { Replica } from '../cluster/cut_taker.ts';
import {
  type HeldGroup,
  HeldTables,
  type HoldingParts,
  type Rank,
  retryElsewhereOnDamage,
} from '../cluster/held_tables.ts';
import type { BaseFile, BaseObject } from '../history/contents.ts';
import { type Extent, type Pieces, piecesIn } from '../history/pieces.ts';
import { CHECKED_TABLE_BYTES_MAX, checkTable } from '../history/table_check.ts';

/** A node hashes its tables this many times as fast as it may send them. */
const HASH_SPEEDUP = 4;

export interface BaseParts extends HoldingParts {
  readonly compressions: readonly Compression[];
  readonly onProgress: (bytes: number, of: number) => void;
}

export class BaseTaker {
  readonly #parts: BaseParts;
  readonly #pieces: Pieces;
  readonly #tables: HeldTables;
  #held: readonly (HeldGroup & Pick<Replica, 'node'>)[] = [];
  #doneBytes = 0;
  #totalBytes = 0;

  constructor(parts: BaseParts, pieces: Pieces) {
    this.#parts = parts;
    this.#pieces = pieces;
    this.#tables = new HeldTables(parts);
  }

  /** Prefers the node of the last base, and then a follower. */
  *hold(history: string, groups: readonly GroupId[]): Steps<readonly HeldGroup[]> {
    const last = new Map(this.#pieces.newest?.groups.map(({ group, node }) => [group, node]));
    const rank: Rank = ({ node, leads }, group) => (node === last.get(group) ? 0 : 1 + Number(leads));
    this.#held = yield* this.#tables.hold(history, groups, rank);
    return this.#held;
  }

  /** Null if the nodes no longer have it. */
  *holdOrigin(history: string): Steps<readonly HeldGroup[] | null> {
    const held = yield* this.#tables.holdOrigin(history);
    // The next base prefers no node.
    this.#held = held?.map((group) => ({ ...group, node: 0 })) ?? [];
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

  *#upload(held: HeldGroup, table: OfferedTable): Steps<BaseFile> {
    const pieces = this.#pieces;
    const shard = shardOfGroup(held.group);
    const path = tablePath(`${shardDirectory('.', shard)}/tables`, table.number).slice(2);
    const wanted: { parts: Extent[]; fingerprint: string }[] = [];
    for (const parts of piecesIn(table.bytes)) {
      const hashes: string[] = [];
      for (const { offset, length } of parts) {
        const hash = held.link.hash({ shard, table: table.number, offset }, length);
        hashes.push(yield* this.#tables.paced(hash, length / HASH_SPEEDUP));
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
      yield* retryElsewhereOnDamage(
        held.link,
        checkTable(whole, path, table.number, this.#parts.compressions),
      );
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
      bytes.set(yield* this.#tables.paced(part, length), offset - parts[0].offset);
      this.#doneBytes += length;
      this.#parts.onProgress(this.#doneBytes, this.#totalBytes);
    }
    return bytes;
  }
}

function bytesIn(parts: readonly Extent[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}
