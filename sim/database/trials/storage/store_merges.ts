/** The full merges of a store trial, and the statistics that must hold after them. */
import { LargeValue } from '../../../../src/lsm/large_value.ts';
import { VALUE_LEVEL } from '../../../../src/lsm/manifest.ts';
import type { Store, StoreStatistics } from '../../../../src/lsm/store.ts';
import { tablePath } from '../../../../src/lsm/store_files.ts';
import { openTable } from '../../../../src/lsm/table_reader.ts';
import { uselessTables } from '../../world/checks/leftovers.ts';
import { bytesOf, expectEqual } from './ordered_model.ts';
import { DIRECTORY, type StoreClient, timeOf } from './store_client.ts';

/** Replaced tables are removed within this time. */
const REMOVAL_US = 1_500_000;
/** The scrubber rests for five seconds after a pass, also after one whose only read has failed. */
const SCRUB_US = 5_500_000;
const COUNTERS = [
  'flushes',
  'flushedBytes',
  'merges',
  'moves',
  'mergedBytes',
  'writtenBytes',
  'tableReads',
  'filterNegatives',
  'filterTruePositives',
  'filterFalsePositives',
  'blockCacheHits',
  'blockCacheMisses',
  'scrubbedBytes',
  'scrubs',
] as const;

/**
 * Requests overlapping merges. Each must drop every record that was superseded when it was requested.
 * Half of the time the machine halts just before a merge is committed to the manifest.
 */
export function mergeRepeatedly(client: StoreClient): void {
  const { store } = client;
  const { random, machine, history } = client.run;
  let running = 0;
  machine.disk.restoreSpace();
  machine.guarded(() => client.releaseAll());
  for (let left = random.between(2, 5); left > 0; left--) {
    machine.guarded(() => {
      client.write(random.below(6));
      const [keys, index] = [history.current.entries.size, history.writes.length];
      running++;
      store.merge((error) => {
        running--;
        if (error !== null) throw error;
        const { entries } = store.statistics();
        const changes = history.writes.slice(index).flat();
        // A range delete may add any number of records, so the bound below does not apply.
        if (changes.some(({ type }) => type === 'delete-range')) return;
        const later = changes.length;
        if (entries > keys + later)
          machine.fail(`a merge of ${keys} keys and ${later} later writes keeps ${entries} records`);
      });
    });
    machine.step(random.below(12));
  }
  const halts = random.chance(500);
  const isBuilt = (): boolean =>
    store.compaction?.isOfAll === true && store.compaction.doneBytes >= store.compaction.inputBytes;
  machine.waitFor('overlapping merges', () => running === 0 || (halts && isBuilt()));
  if (running === 0) return;
  machine.step(random.below(2));
  machine.isHalted = true;
}

/** Merges an idle store. Only live records may remain, and the statistics must agree with the model and the disk. */
export function mergeAtRest(client: StoreClient): void {
  const { store } = client;
  const { machine, history, workload } = client.run;
  let isMerged = false;
  machine.disk.restoreSpace();
  machine.guarded(() => {
    client.releaseAll();
    store.merge((error) => {
      if (error !== null) throw error;
      isMerged = true;
    });
  });
  machine.waitFor('a full merge', () => isMerged);
  machine.guarded(() => {
    const { entries, tombstones, rangeTombstones } = store.statistics();
    const live = history.current.scan({}, timeOf(history.current)).length;
    expectEqual(
      'records, tombstones and range tombstones after a merge',
      [entries, tombstones, rangeTombstones],
      [live, 0, 0],
    );
    expectEqual('large values after a merge', largeValuesIn(client), referencesIn(store));
    expectEqual('the flushed index after a merge', store.flushedIndex, history.writes.length);
    client.read();
  });
  machine.pass(REMOVAL_US);
  const { scrubs, scrubbedBytes } = store.statistics();
  if (scrubs > 0 && scrubbedBytes === 0) machine.pass(SCRUB_US);
  machine.guarded(() => {
    expectEqual('unneeded files after a merge', uselessTables(machine.disk, DIRECTORY), []);
    const sizes = machine.files(`${DIRECTORY}/table-`).map((path) => machine.disk.sizeOf(path));
    const bytes = sum(sizes);
    const found = store.statistics();
    const idle = {
      backgroundJobs: 0,
      isFlushing: false,
      compaction: null,
      pressure: 'none',
      snapshots: 0,
      quarantinedTables: 0,
    };
    const expected = {
      ...found,
      ...idle,
      tables: sizes.length,
      tableBytes: bytes,
      liveBytes: { min: bytes, max: bytes },
    };
    for (const [name, value] of Object.entries(expected))
      expectEqual(`${name} at rest`, found[name as keyof StoreStatistics], value);
    expectEqual('the reason for lacking space at rest', store.outOfSpace, null);
    const estimate = store.approximateBytes(bytesOf(''), bytesOf('\xff'));
    if (estimate > bytes || estimate > 0 !== bytes > 0)
      machine.fail(`${bytes} bytes of tables are estimated as ${estimate}`);
    if (bytes > 0 && workload.options.scrubBytesPerSecond !== 0 && found.scrubbedBytes === 0)
      machine.fail('the scrubber has read nothing');
  });
}

/** Counts the records of all value tables. */
function largeValuesIn({ store, run }: StoreClient): number {
  const { tables, release } = store.holdTables();
  release();
  const counts = tables
    .filter(({ level }) => level === VALUE_LEVEL)
    .map(({ number }) => {
      const table = openTable(run.machine.seams.disk, tablePath(DIRECTORY, number), number);
      table.close();
      return table.properties.records;
    });
  return sum(counts);
}

function referencesIn(store: Store): number {
  const iterator = store.iterator();
  let count = 0;
  while (iterator.next()) if (iterator.peek() instanceof LargeValue) count++;
  iterator.close();
  return count;
}

/** Checks the invariants of statistics that hold at any time. `before` is an earlier reading from the same open store. */
export function checkStatistics(now: StoreStatistics, before: StoreStatistics): void {
  const { levels, liveBytes, tableBytes, isFlushing, compaction } = now;
  expectEqual(
    'the tables of all levels',
    sum(levels.map(({ tables }) => tables)),
    now.tables - now.valueTables,
  );
  expectEqual(
    'the bytes of all levels',
    sum(levels.map(({ bytes }) => bytes)),
    tableBytes - now.valueTableBytes,
  );
  const invariants = {
    'counters never fall': COUNTERS.every((name) => now[name] >= before[name]),
    'each run has a table': levels.every(({ runs, tables }) => runs >= 1 && runs <= tables),
    'live bytes are within the tables':
      liveBytes.min >= 0 && liveBytes.min <= liveBytes.max && liveBytes.max <= tableBytes,
    'tombstones are records': now.tombstones <= now.entries,
    'flushed bytes come from flushes': now.flushedBytes === 0 || now.flushes > 0,
    'merged bytes come from merges': now.mergedBytes === 0 || now.merges > 0,
    'running jobs are counted':
      now.backgroundJobs >= Number(isFlushing) + Number(compaction !== null) && now.backgroundJobs <= 2,
  };
  for (const [invariant, holds] of Object.entries(invariants)) {
    if (!holds) throw new Error(`the statistics violate "${invariant}": ${JSON.stringify(now)}`);
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
