/** Lists a table's sections and then its blocks. See `docs/formats/table.md`. */
import { CorruptionError } from '../../base/errors.ts';
import { LAYOUTS } from '../../kinds/collection/stored_collection.ts';
import { isUserKey } from '../../kv/records/key_space.ts';
import { decodeStored, NEVER } from '../../kv/records/stored_value.ts';
import { BlockReader } from '../../lsm/block_reader.ts';
import { RecordKind } from '../../lsm/record.ts';
import { decodeReference } from '../../lsm/value_reference.ts';
import { damaged, type Fields, type InspectOptions, type Item, part, record } from './item.ts';
import type { BlockPart, TableParts } from './table_parts.ts';

export function* inspectTable(table: TableParts, options: InspectOptions): Generator<Item> {
  const { footer, properties, filter, index, ranges } = table;
  yield part('file', 0, { path: table.path, kind: 'table', number: table.number, bytes: table.sizeBytes });
  if (!footer.ok) yield damaged(footer.damage);
  else {
    const { filterOffset, indexOffset, rangesOffset, propertiesOffset } = footer.value;
    const places = { filterOffset, indexOffset, rangesOffset, propertiesOffset };
    yield part('footer', footer.offset, { table: footer.value.table, ...places });
    if (!properties.ok) yield damaged(properties.damage);
    else {
      const { minKey, maxKey, valueId, ...numbers } = properties.value;
      yield part('properties', properties.offset, {
        ...numbers,
        minKey,
        maxKey,
        ...(valueId > 0 && { valueId }),
      });
    }
    if (!filter.ok) yield damaged(filter.damage);
    else {
      const { value } = filter;
      const bits = 8 * Math.max(0, value.length - 1);
      yield part('filter', filter.offset, bits === 0 ? { bits } : { bits, probes: value[value.length - 1] });
    }
    if (!index.ok) yield damaged(index.damage);
    else yield part('index', index.offset, { blocks: index.value.length });
    if (!ranges.ok) yield damaged(ranges.damage);
    else {
      yield part('range-tombstones', ranges.offset, { count: ranges.value.length });
      for (const { gte, lt, sequence } of ranges.value) {
        yield record('range-tombstone', ranges.offset, { sequence, from: gte, to: lt });
      }
    }
  }
  for (const block of table.blocks()) yield* inspectBlock(table, block, options);
}

function* inspectBlock(table: TableParts, block: BlockPart, options: InspectOptions): Generator<Item> {
  const { offset, length, lastKey, damage, bytes } = block;
  if (damage !== null) yield damaged(damage);
  if (bytes.length === 0) return;
  const fields: Fields = lastKey === null ? { bytes: length } : { bytes: length, lastKey };
  yield part('block', offset, fields);
  // Each record has its own checksum, so a damaged block is listed up to its first damaged record.
  try {
    if (block.records === null && table.isPacked) return;
    const records = block.records ?? new BlockReader(bytes, table.placeOf(offset));
    for (records.seekToFirst(); records.isValid; records.next()) yield recordOf(records, offset, options);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    if (damage === null || error.offset !== damage.offset) yield damaged(error);
  }
}

function recordOf(records: BlockReader, block: number, { values }: InspectOptions): Item {
  const { sequence } = records;
  const key = records.key.slice();
  const offset = block + records.offset;
  if (records.kind === RecordKind.Tombstone) return record('tombstone', offset, { sequence, key });
  if (records.kind === RecordKind.Reference) {
    const { valueId, sequence: valueSequence, head, tail } = decodeReference(records.value);
    return record('reference', offset, {
      sequence,
      key,
      valueBytes: head.length + tail.length,
      valueId,
      valueSequence,
    });
  }
  const value = records.value.slice();
  const fields: Fields = { sequence, key, valueBytes: value.length };
  return record('put', offset, values === 'shown' ? { ...fields, ...storedFields(key, value) } : fields);
}

/** Decodes the metadata of a user's value. Values of internal keys are shown raw. */
function storedFields(key: Uint8Array, bytes: Uint8Array): Fields {
  if (!isUserKey(key)) return { value: bytes };
  try {
    const { revision, expiresAtMs, value, tag, collection } = decodeStored(bytes);
    const kind = Object.entries(LAYOUTS).find(([, layout]) => layout.tag === tag)?.[0];
    let fields: Fields = { revision, value: value.slice() };
    if (kind !== undefined) fields = { revision, kind, collection, head: value.slice() };
    else if (collection !== 0) fields = { revision, vectorSet: collection };
    return expiresAtMs === NEVER ? fields : { ...fields, expiresAtMs };
  } catch {
    return { value: bytes };
  }
}
