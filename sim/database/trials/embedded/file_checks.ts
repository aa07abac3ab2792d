/** Checks the files of an embedded store at rest, and what `verify` and the statistics report about them. */
import type { Engine } from '../../../../src/embedded/engine.ts';
import { type Verification, verify } from '../../../../src/tools/inspect/verify.ts';
import type { SimRandom } from '../../../env/random.ts';
import { uselessSegments, uselessTables } from '../../world/checks/leftovers.ts';
import { expectEqual } from '../storage/ordered_model.ts';
import type { StoreMachine } from '../storage/store_machine.ts';

/** Checks that a flushed, idle store keeps only the files that it needs. */
export function checkNoUselessFiles(machine: StoreMachine, engine: Engine, state: 'open' | 'closed'): void {
  const { directory, store } = engine;
  const log = { needed: store.flushedIndex, isOpen: state === 'open' };
  const useless = [
    ...uselessTables(machine.disk, `${directory}/tables`),
    ...uselessSegments(machine.disk, `${directory}/log`, log),
  ];
  expectEqual('unneeded files at rest', useless, []);
}

/** Checks the statistics of an idle store against its files, and its ratios against their definitions. */
export function checkStatisticsAtRest(machine: StoreMachine, engine: Engine): void {
  const found = engine.statistics();
  const { filterNegatives, filterTruePositives, filterFalsePositives, blockCacheHits } = found;
  const sizeOf = (prefix: string, suffix: string): number =>
    machine
      .files(`${engine.directory}/${prefix}`)
      .reduce((sum, path) => sum + (path.endsWith(suffix) ? machine.disk.sizeOf(path) : 0), 0);
  const ratio = (part: number, whole: number): number | null => (whole === 0 ? null : part / whole);
  const expected = {
    waitingWrites: 0,
    tableBytes: sizeOf('tables/table-', ''),
    writeAmplification: ratio(
      found.logWrittenBytes + found.flushedBytes + found.mergedBytes,
      found.writtenBytes,
    ),
    readAmplification: ratio(filterTruePositives + filterFalsePositives, found.tableReads),
    spaceAmplification: ratio(found.tableBytes, found.liveBytes.min),
    filterEffectiveness: ratio(filterNegatives, filterNegatives + filterFalsePositives),
    blockCacheHitRate: ratio(blockCacheHits, blockCacheHits + found.blockCacheMisses),
  };
  for (const [name, value] of Object.entries(expected))
    expectEqual(`${name} at rest`, found[name as keyof typeof expected], value);
  if (found.logBytes <= 0 || found.logBytes > sizeOf('log/', '.log'))
    machine.fail(`logBytes is ${found.logBytes}, but the segments have ${sizeOf('log/', '.log')}`);
}

/** Checks that `verify` finds no damage in a stopped store, and that its figures agree with the files. */
export function checkVerify(machine: StoreMachine, directory: string): Verification {
  const progress = { bytes: 0, total: 0 };
  const found = verify(machine.seams.disk, directory, {
    onProgress: (bytes, total) => {
      if (bytes < progress.bytes || bytes > total)
        machine.fail(`verify reports ${bytes} of ${total} bytes after ${progress.bytes}`);
      Object.assign(progress, { bytes, total });
    },
  });
  const isTable = (path: string): boolean => path.startsWith(`${directory}/tables/table-`);
  const leftovers = uselessTables(machine.disk, `${directory}/tables`).filter(isTable);
  expectEqual('the damage and unknown files that verify reports', [...found.damage, ...found.unknown], []);
  expectEqual('the leftover tables that verify reports', found.leftovers.filter(isTable).sort(), leftovers);
  expectEqual(
    'the tables that verify counts',
    found.tables,
    machine.disk.files().filter(isTable).length - leftovers.length,
  );
  expectEqual('the bytes that verify has read', found.bytes, progress.bytes);
  return found;
}

/** Flips a bit in a table of a stopped store. `verify` must report that table and no other file. */
export function checkVerifyFindsDamage(machine: StoreMachine, directory: string, random: SimRandom): void {
  const { leftovers } = checkVerify(machine, directory);
  const tables = machine.files(`${directory}/tables/table-`).filter((path) => !leftovers.includes(path));
  if (tables.length === 0) return;
  const table = random.pick(tables);
  machine.corrupt(table, random);
  const paths = verify(machine.seams.disk, directory).damage.map(({ path }) => path);
  expectEqual('the damaged files that verify reports', [...new Set(paths)], [table]);
}
