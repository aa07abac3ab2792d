/** Planted bugs in the handling of large values. */
import type { Mutant } from '../mutant.ts';

export const LARGE_VALUE_MUTANTS: readonly Mutant[] = [
  {
    name: 'value-collected-under-snapshot',
    what: 'a large value is collected although a snapshot sees it',
    file: 'src/lsm/value_liveness.ts',
    find: 'refersToIt(ALL_VISIBLE) || snapshots.some(refersToIt)',
    replace: 'refersToIt(ALL_VISIBLE)',
  },
  {
    name: 'value-versions-all-kept',
    what: 'the collector keeps every version of a key that has a live one',
    file: 'src/lsm/value_liveness.ts',
    find: 'return !hasOtherVersions(reader, block, key) || sequenceIn(reader, block) === sequence;',
    replace: 'return true;',
  },
  {
    name: 'value-tables-joined-under-last-id',
    what: 'joined value tables take the highest of their ids',
    file: 'src/lsm/value_collector.ts',
    find: 'tables[0].reader.properties.valueId',
    replace: 'tables[tables.length - 1].reader.properties.valueId',
  },
  {
    name: 'value-table-unsynced',
    what: 'a full value table is finished without a sync',
    file: 'src/lsm/run_writer.ts',
    find: '    if (output !== null) yield* this.#outputs.finish(output);',
    replace:
      '    if (output === null) return;\n    Array.from(output.writer.finish());\n    output.file.close();',
  },
  {
    name: 'value-keeps-old-head',
    what: 'a large value with a new head is read with its first one',
    file: 'src/lsm/large_value.ts',
    find: 'if (equalBytes(head, stored.subarray(0, tailStart))) return stored;',
    replace: 'if (head.length === tailStart) return stored;',
  },
  {
    name: 'value-digest-without-tail',
    what: 'the digest of a renewed large value omits its tail',
    file: 'src/lsm/large_value.ts',
    find: 'crc32Combine(crc32(this.head, seed), this.tail.crc, this.tail.length)',
    replace: 'crc32(this.head, seed)',
  },
  {
    name: 'reference-read-as-value',
    what: 'a reverse scan returns the reference instead of the large value',
    file: 'src/lsm/store_iterator.ts',
    find: 'this.#isReference = kind === RecordKind.Reference;',
    replace: 'this.#isReference = kind === RecordKind.Reference && !this.#isReverse;',
  },
  {
    name: 'value-table-removed-by-narrow-repair',
    what: 'the repair of one large value removes its whole table',
    file: 'src/lsm/range_repair.ts',
    find: 'repaired.filter((table) => isWithin(table, low, end))',
    replace: 'repaired',
  },
  {
    name: 'reference-copied-during-repair',
    what: 'a reference is copied while a repair may remove its value table',
    file: 'src/lsm/store.ts',
    find: 'this.#background.repair.isActive ? null : this.find(key)',
    replace: 'this.find(key)',
  },
  {
    name: 'salvage-loses-value-silently',
    what: 'the repair tool drops an unreadable large value without naming its key',
    file: 'src/tools/inspect/salvage_values.ts',
    find: 'keys: { from: ownKey, to: ownKey },',
    replace: 'keys: null,',
  },
];
