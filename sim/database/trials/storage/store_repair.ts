/**
 * The table repairs of a store trial. The model plays the replica that sends a damaged key range as of one log entry, while
 * writes and flushes continue. A repair may be cancelled or lose power: the range is then either still damaged or repaired.
 */
import { CorruptionError } from '../../../../src/base/errors.ts';
import { type Cursor, RecordKind } from '../../../../src/lsm/record.ts';
import type { RepairPlace } from '../../../../src/lsm/store.ts';
import type { KeySpan } from '../../../../src/lsm/table.ts';
import { bytesOf, isInRange, type Pair, textOf } from './ordered_model.ts';
import { DIRECTORY, type StoreClient } from './store_client.ts';

const TABLES = `${DIRECTORY}/table-`;
const REPAIRS_MAX = 20;

/** Corrupts every block of one table, other than the `spared` ones, and reads the store so that it notices. */
export function corruptTable(client: StoreClient, spared: readonly string[] = []): void {
  const { machine, random, corrupted } = client.run;
  const paths = machine.files(TABLES).filter((path) => !spared.includes(path) && !corrupted.has(path));
  if (paths.length === 0) return;
  const path = random.pick(paths);
  for (let at = 0; at < machine.disk.sizeOf(path); at += 20) machine.disk.flipByte(path, at);
  corrupted.add(path);
  client.readAll('with a corrupt table');
  // Another replica may ask for a raft snapshot now. Refusing it must not leak tables.
  const snapshot = client.store.takeSnapshot();
  try {
    snapshot.iterator({ verify: true }).close();
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
  } finally {
    snapshot.release();
  }
}

/** Repairs quarantined tables until none is left or a repair is interrupted. */
export function repairTables(client: StoreClient): void {
  const { machine } = client.run;
  for (let repairs = 0; client.store.quarantined.length > 0 && !machine.isStopped; repairs++) {
    if (repairs === REPAIRS_MAX) machine.fail('each repair leaves another damaged table');
    const outcome = repairTable(client, repairs);
    machine.guarded(() => client.readAll(`after a repair that was ${outcome}`));
    if (outcome === 'interrupted') return;
  }
}

function repairTable(client: StoreClient, earlierRepairs: number): 'finished' | 'interrupted' {
  const { store } = client;
  const { machine, random, history } = client.run;
  const [table] = store.quarantined;
  const { damagedKeys, damage } = table;
  const writePermille = random.pick([0, 200, 500]);
  const work = (events: number): void => {
    if (random.chance(writePermille)) machine.guarded(() => client.write(random.below(4)));
    machine.step(events);
  };
  const workUntil = (what: string, isDone: () => boolean): void => {
    for (let left = 50; left > 0 && !isDone(); left--) work(random.between(1, 3));
    machine.waitFor(what, isDone);
  };
  machine.disk.restoreSpace();
  work(random.below(20));
  const records = new ModelCursor(history.current.scan({}, 0), damagedKeys);
  const olderTables = machine.files(TABLES);
  let begun: RepairPlace | null = null;
  machine.guarded(() => {
    client.releaseAll();
    store.beginRepair((outcome) => {
      if (!outcome.ok) throw outcome.error;
      begun = outcome.value;
    });
  });
  workUntil('the start of a repair', () => begun !== null);
  for (let left = random.below(12); left > 0; left--) work(random.below(10));
  let isReplaced = false;
  machine.guarded(() => {
    client.renew(textOf(damagedKeys.low));
    // A newer table holds writes that the fetched range lacks, so this repair must not remove it.
    if (earlierRepairs === 0 && random.chance(500)) corruptTable(client, olderTables);
    if (begun === null) return;
    store.replaceRange(damagedKeys, begun, records, (error) => {
      if (error !== null) throw error;
      isReplaced = true;
    });
  });
  const fate = random.pick(['finish', 'finish', 'finish', 'cancel', 'power loss']);
  if (fate === 'finish') workUntil('the end of a repair', () => isReplaced);
  else for (let left = random.below(40); left > 0 && !isReplaced; left--) machine.step(1);
  if (fate === 'power loss') machine.isHalted = true;
  machine.guarded(() => store.endRepair());
  if (isReplaced && store.quarantined.includes(table) && table.damage === damage)
    machine.fail(`${table.path} is still quarantined after its repair`);
  // A cancelled repair may already be on its way into the manifest.
  if (!isReplaced) for (let left = 6; left > 0; left--) work(random.below(40));
  return isReplaced ? 'finished' : 'interrupted';
}

/** Replaces the store by a raft snapshot that is some entries ahead of it. */
export function installSnapshot(client: StoreClient): void {
  const { machine, random, history, workload } = client.run;
  let isInstalled = false;
  machine.disk.restoreSpace();
  machine.guarded(() => {
    client.releaseAll();
    for (let left = random.below(8); left > 0; left--)
      history.append(workload.drawEntry(history.writes.length + 1));
    const records = new ModelCursor(history.current.scan({}, 0), { low: bytesOf(''), end: bytesOf('\x7f') });
    client.store.install(history.writes.length, records, (error) => {
      // A merge that meets a corrupted file fails the store, and the install with it.
      if (error instanceof CorruptionError && client.run.corrupted.has(error.path)) machine.isHalted = true;
      else if (error !== null) throw error;
      else isInstalled = true;
    });
  });
  machine.waitFor('the install of a snapshot', () => isInstalled);
  if (isInstalled) machine.guarded(() => client.read());
}

/** The live records of a key range, as another replica would send them. */
export class ModelCursor implements Cursor {
  readonly kind = RecordKind.Put;
  readonly sequence = 1;
  readonly #records: readonly Pair[];
  #at = 0;

  constructor(pairs: Iterable<Pair>, { low, end }: KeySpan) {
    const range = { gte: textOf(low), lt: textOf(end) };
    this.#records = [...pairs].filter(([key]) => isInRange(key, range)).sort(([a], [b]) => (a < b ? -1 : 1));
  }

  get isValid(): boolean {
    return this.#at < this.#records.length;
  }

  get key(): Uint8Array {
    return bytesOf(this.#records[this.#at][0]);
  }

  get value(): Uint8Array {
    return bytesOf(this.#records[this.#at][1]);
  }

  next(): void {
    this.#at++;
  }

  seekToFirst(): void {
    this.#at = 0;
  }

  seek(): void {
    throw new Error('nothing seeks in the fetched records');
  }
}
