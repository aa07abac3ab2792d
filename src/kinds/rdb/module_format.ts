/**
 * How a kind that is a module's type in Redis is read from and written to an RDB value. RDB files, DUMP, RESTORE and the import from a
 * running Redis all go through it. `suggestions/rdb.ts` is a small example, and `module_items.ts` has the items.
 */

import type { Kind } from '../../protocol/definition.ts';
import type { Exporting, ExportRecord } from '../../protocol/kind_exchange.ts';
import type { ByteQueue } from './byte_queue.ts';
import type { KeyReading, KeyWrites } from './key_writes.ts';
import type { RdbInput } from './rdb_input.ts';

declare module '../../protocol/definition.ts' {
  interface Kind {
    /** For a kind with an `exchange` whose values belong to a module in Redis. */
    readonly rdb?: ModuleFormat;
  }
}

export interface ModuleFormat {
  /** The module's name for the type, which has 9 characters. */
  readonly name: string;
  /** The versions that `read` understands. */
  readonly versions: readonly number[];
  readonly writtenVersion: number;
  /** The first peer revision that has the commands of `read`. A logged RESTORE keeps the rules of its own revision. */
  readonly peerRevision: number;
  /** The same for each version that needs a later one. */
  readonly revisions?: Readonly<Record<number, number>>;
  /** What a Redis needs to load the value, such as 'RedisBloom'. */
  readonly module: string;
  /** Redis builds the value from its records' `words` or `redisWords`. Otherwise a file of Redis commands has one RESTORE. */
  readonly hasRedisCommands?: true;
  /**
   * Turns the items into commands. The key was deleted before, its expiry follows, and items that are left over are skipped.
   *
   * RESTORE runs it while an entry is applied, so what it yields for a payload must never change after a release. There each
   * command must be a point write of that key. It must check every count against its limit before it allocates or loops without reading.
   * @throws RdbError
   */
  read(input: RdbInput, version: number, writes: KeyWrites): KeyReading;
  /** @param newQueue For bytes that must wait. A tool keeps them on disk, and clears them afterwards. */
  write(newQueue: () => ByteQueue, key: Uint8Array): ModuleWriter;
  /**
   * Reads a key of Redis or of a node in pages, for `import --from` and its comparison. Equal values must give equal records on
   * both. Without it the key is read from its DUMP, which Redis builds and sends in one piece.
   */
  readonly exportFromEither?: (key: Uint8Array) => Exporting;
}

export interface ModuleWriter {
  /** Takes each of the exchange's records between `begin` and `expire`. */
  add(part: string, fields: ExportRecord['fields']): void;
  /** The items, without the id before them and the tag that ends them. Null if the key was deleted while it was read. */
  finish(): Iterable<Buffer> | null;
}

/** By the marker of the kind's records. */
const FORMATS = new Map<string, ModuleFormat>();

export function installModuleFormat({ rdb, exchange }: Kind): void {
  if (rdb !== undefined && exchange !== undefined) FORMATS.set(exchange.marker, rdb);
}

export function formatOfMarker(marker: string): ModuleFormat | undefined {
  return FORMATS.get(marker);
}

/** The format that reads this version of a type, with the commands of that peer revision. */
export function formatOfType(name: string, version: number, revision: number): ModuleFormat | undefined {
  return [...FORMATS.values()].find(
    (format) =>
      format.name === name &&
      format.versions.includes(version) &&
      revision >= (format.revisions?.[version] ?? format.peerRevision),
  );
}
