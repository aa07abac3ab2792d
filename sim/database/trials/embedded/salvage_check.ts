/**
 * Damages a closed store and repairs it into a new directory (`docs/backups.md`). Every key must then be right, or lie in a
 * range that the repair reported as lost. Damage that destroys no record must lose nothing.
 */
import { Engine } from '../../../../src/embedded/engine.ts';
import { storeKey } from '../../../../src/kv/records/key_space.ts';
import { inspect } from '../../../../src/tools/inspect/inspect.ts';
import { covers, type Loss } from '../../../../src/tools/inspect/loss.ts';
import { type Repair, repairStore } from '../../../../src/tools/inspect/repair.ts';
import { verify } from '../../../../src/tools/inspect/verify.ts';
import { SECTOR_BYTES } from '../../../env/disk/file.ts';
import { SimRandom } from '../../../env/random.ts';
import { uselessTables } from '../../world/checks/leftovers.ts';
import { bytesOf, expectEqual } from '../storage/ordered_model.ts';
import { StoreMachine } from '../storage/store_machine.ts';
import { CopyAttempt } from './copy_attempt.ts';
import { type State, stateOf } from './copy_check.ts';

const REPAIRED = '/repaired';
const REPAIR_US = 3_000_000;
const FOOTER_BYTES = 64;
const ROUNDS = 6;
const INJURIES = ['bit', 'bit', 'name', 'footer', 'footer and bit', 'zeros', 'unreadable'] as const;
/** A flipped bit, the large value lost with it, the footer, and the parts that only the footer locates. */
const REPORTS_MAX = 4;

interface Injury {
  readonly path: string;
  /** Null if the whole file is gone. */
  readonly offset: number | null;
  /** The file's records are intact, so all values can be recovered. */
  readonly isHarmless: boolean;
  /** The damage covers a whole sector, and so may hit many structures. */
  readonly sector?: 'zeros' | 'unreadable';
}

/** Returns what is wrong, or null. Each round works on its own copy of the disk. */
export function problemOfSalvage(
  original: StoreMachine,
  directory: string,
  contents: State,
  random: SimRandom,
): string | null {
  for (let round = 0; round < ROUNDS; round++) {
    const machine = new StoreMachine(new SimRandom('salvage'), original);
    const injury = injure(machine, directory, random);
    checkSalvage(machine, directory, { contents, injury }, random);
    machine.process.crash();
    if (machine.failure !== null) return `after the injury ${JSON.stringify(injury)}: ${machine.failure}`;
  }
  return null;
}

function injure(machine: StoreMachine, directory: string, random: SimRandom): Injury {
  const { disk } = machine;
  // A power loss may bring back tables that were removed.
  const leftovers = uselessTables(disk, `${directory}/tables`);
  const files = machine.files(`${directory}/`).filter((path) => !leftovers.includes(path));
  const tables = files.filter((path) => path.includes('/table-'));
  const kind = tables.length === 0 ? 'bit' : random.pick(INJURIES);
  const path = random.pick(kind.startsWith('footer') ? tables : files);
  // Nothing shows that the log went on after its remaining segments.
  const isEndOfLog = path.endsWith('.log') && !files.some((other) => other.endsWith('.log') && other > path);
  if (kind === 'name' && !isEndOfLog) {
    disk.loseName(path);
    return { path, offset: null, isHarmless: false };
  }
  // Preallocated zeros fill most of a segment.
  const used = disk.readRaw(path).findLastIndex((byte) => byte !== 0) + 1;
  const inFooter = disk.sizeOf(path) - random.between(1, FOOTER_BYTES);
  const offset = kind === 'footer' ? inFooter : random.below(Math.max(1, used));
  if ((kind === 'zeros' && !isEndOfLog) || kind === 'unreadable') {
    const start = offset - (offset % SECTOR_BYTES);
    const isBlank = disk
      .readRaw(path)
      .subarray(start, start + SECTOR_BYTES)
      .every((byte) => byte === 0);
    if (!isBlank) {
      if (kind === 'zeros') disk.loseSector(path, start);
      else disk.breakSector(path, start);
      return { path, offset: start, isHarmless: false, sector: kind };
    }
  }
  if (kind === 'footer and bit' && offset !== inFooter) disk.flipByte(path, inFooter);
  disk.flipByte(path, offset);
  // The trial deletes no ranges, so a table's blocks hold all that it has.
  return { path, offset, isHarmless: kind === 'footer' };
}

function checkSalvage(
  machine: StoreMachine,
  directory: string,
  { contents, injury }: { readonly contents: State; readonly injury: Injury },
  random: SimRandom,
): void {
  const attempt = new CopyAttempt<Repair>(machine, random, REPAIRED, 'none');
  attempt.isOffline = true;
  const log = random.pick(['around', 'until'] as const);
  let readBytes = 0;
  const onProgress = (bytes: number, total: number): void => {
    if (bytes < readBytes || bytes > total)
      machine.fail(`progress of ${bytes} of ${total} after ${readBytes}`);
    if (bytes === readBytes && bytes < total) machine.fail(`the progress stays at ${bytes}`);
    if (readBytes === 0 && bytes === total && injury.offset === null)
      machine.fail('the progress starts at its end');
    readBytes = bytes;
  };
  const options = { clock: machine.clock, as: 'store', log, onProgress } as const;
  machine.guarded(() => attempt.run((disk, target) => repairStore(disk, directory, target, options)));
  machine.pass(REPAIR_US, () => attempt.outcome !== null);
  attempt.checkEnded();
  if (attempt.outcome?.ok !== true) return;
  const { losses, recordsKept } = attempt.outcome.value;
  if (recordsKept > 0 && readBytes === 0) machine.fail('the repair reported no progress');
  machine.guarded(() => checkReports(machine, directory, injury, losses));
  machine.guarded(() => checkListing(machine, injury, losses));
  const engine = machine.mustOpen<Engine>((seams, done) =>
    Engine.open({ ...seams, directory: REPAIRED, bufferedMs: 20, store: { memtableBytes: 1 << 16 } }, done),
  );
  machine.guarded(() => {
    if (engine === null) return;
    const found = stateOf(engine);
    for (const key of new Set([...contents.keys(), ...found.keys()])) {
      const isExcused =
        !injury.isHarmless && losses.some((loss) => covers(loss, storeKey('b', bytesOf(key))));
      if (!isExcused) expectEqual(`the repaired value of ${key}`, found.get(key), contents.get(key));
    }
  });
}

/** Both the repair and `verify` must blame a damaged table, and no other file. */
function checkReports(
  machine: StoreMachine,
  directory: string,
  injury: Injury,
  losses: readonly Loss[],
): void {
  if (!injury.path.includes('/table-') || injury.offset === null) return;
  // `verify` ends at an error of the disk.
  if (injury.sector === 'unreadable') return;
  const { damage } = verify(machine.seams.disk, directory);
  for (const [tool, reports] of Object.entries({ repair: losses, verify: damage })) {
    expectEqual(
      `the files that ${tool} blames`,
      [...new Set(reports.map(({ path }) => path))],
      [injury.path],
    );
    if (reports.length > REPORTS_MAX && !injury.sector)
      throw new Error(`${tool} reports ${reports.length} damaged places`);
  }
  const first = Math.min(...losses.map(({ offset }) => offset));
  if (first > injury.offset + (injury.sector ? SECTOR_BYTES : 0))
    throw new Error(`the repair reports damage only from offset ${first} on`);
}

/** `inspect` lists a damaged file to its end, and shows damage in each file that the repair blames. */
function checkListing(
  machine: StoreMachine,
  { path, offset, sector }: Injury,
  losses: readonly Loss[],
): void {
  // An unreadable end of the log is listed as the zeros that take its place.
  if (offset === null || path.endsWith('.tmp') || (sector === 'unreadable' && path.endsWith('.log'))) return;
  const items = [...inspect(machine.seams.disk, path, { values: 'shown' })];
  if (losses.some((loss) => loss.path === path) && !items.some(({ type }) => type === 'damage'))
    throw new Error('inspect shows no damage');
}
