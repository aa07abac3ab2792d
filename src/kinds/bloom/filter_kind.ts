/** Makes the kind of a filter. Its export records are restored with LOADCHUNK, so they also serve a Redis. */

import { toError } from '../../base/errors.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import type { Definition, Kind } from '../../protocol/definition.ts';
import { type Exporting, integerOf, itemsOf, type Words } from '../../protocol/kind_exchange.ts';
import { type ArrayPart, arrayTransfer, exportRun } from '../collection/array_transfer.ts';
import {
  bytesOfReply,
  type CollectionFormat,
  collectionExchange,
  type MakeRecord,
} from '../collection/exchange.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { type ByteQueue, SparseString } from '../rdb/byte_queue.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import type { ModuleFormat, ModuleWriter } from '../rdb/module_format.ts';
import { item, longString, unsigned } from '../rdb/module_items.ts';
import type { RdbInput, Reading } from '../rdb/rdb_input.ts';
import { type FilterType, NOT_FOUND } from './filter_parts.ts';

export interface FilterRdb extends Pick<ModuleFormat, 'versions' | 'read'> {
  /** @param table Gives the item with the bytes of a table. */
  items(head: Uint8Array, table: (number: number) => Iterable<Buffer>): Iterable<Buffer>;
}

const RDB_VERSION = 4;
const PIECE_BYTES = 64 * 1024;

export function filterKind(type: FilterType, commands: readonly Definition[], rdb: FilterRdb): Kind {
  const { definitions, format, changes } = arrayTransfer(type);
  const load = `${type.prefix}.LOADCHUNK`;
  const parts: CollectionFormat<ArrayPart>['parts'] = {
    head: (key, { word }) => [load, key, '1', word('head')],
    bytes(key, { word }) {
      const value = word('value');
      return [load, key, String(1 + numberIn(word('offset')) + value.length), value];
    },
  };
  const ofEither = collectionExchange({
    marker: type.marker,
    sizeVerb: `${type.prefix}.INFO`,
    parts,
    exportMembers: (key, record) => scanDump(type, key, record),
  });
  return {
    value: collectionKind(type.name, ['raw', 'raw']),
    definitions: [...commands, ...definitions],
    exchange: collectionExchange({ ...format, parts }),
    changes,
    rdb: {
      name: type.name,
      versions: rdb.versions,
      writtenVersion: RDB_VERSION,
      peerRevision: 21,
      module: 'RedisBloom',
      hasRedisCommands: true,
      read: rdb.read,
      write: (newQueue) => writerOf(type, rdb, newQueue),
      *exportFromEither(key) {
        try {
          yield* ofEither.exportKey(key);
        } catch (error) {
          // The key was deleted meanwhile.
          if (!toError(error).message.endsWith(NOT_FOUND)) throw error;
        }
      },
    },
  };
}

function numberIn(word: Words[number]): number {
  return Number(typeof word === 'string' ? word : fromUtf8(word));
}

function* scanDump(type: FilterType, key: Uint8Array, record: MakeRecord<ArrayPart>): Exporting {
  const head = yield* type.readHead(key);
  yield { records: [record('head', { head })] };
  for (let cursor = 1; cursor > 0 && cursor <= (type.lengthOf(head) ?? 0);) {
    const [next, page] = itemsOf((yield { ask: [[`${type.prefix}.SCANDUMP`, key, String(cursor)]] })[0]);
    yield* exportRun(type, head, { offset: cursor - 1, bytes: bytesOfReply(page) }, record);
    cursor = integerOf(next);
  }
}

function writerOf(type: FilterType, rdb: FilterRdb, newQueue: () => ByteQueue): ModuleWriter {
  let head: Uint8Array | null = null;
  let bounds: number[] = [];
  let tables: SparseString[] = [];
  return {
    add(part, fields) {
      if (part === 'head') {
        head = fields.head as Uint8Array;
        bounds = [0, ...type.cutsOf(head)];
        tables = bounds.slice(1).map(() => new SparseString(newQueue));
      } else {
        const offset = Number(fields.offset);
        const number = bounds.findLastIndex((start) => start <= offset);
        tables[number].add(offset - bounds[number], fields.value as Uint8Array);
      }
    },
    finish: () => head && rdb.items(head, (at) => item.longString(tables[at], bounds[at + 1] - bounds[at])),
  };
}

/** It is rounded if it is no safe integer. */
export function* readNumber(input: RdbInput): Reading<number> {
  return Number(yield* unsigned(input));
}

/** Reads the bytes of the table `[start, end)` from an RDB value. */
export function readTable(
  { prefix }: FilterType,
  input: RdbInput,
  writes: KeyWrites,
  [start, end]: readonly number[],
): KeyReading {
  return longString(input, { bytes: end - start, pieceBytes: PIECE_BYTES }, (piece, offset) =>
    writes.command(`${prefix}.SETBYTES`, writes.key, String(start + offset), piece),
  );
}
