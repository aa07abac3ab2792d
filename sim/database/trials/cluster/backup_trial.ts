/**
 * Takes a full and an incremental backup of a cluster under load. The source node lags or crashes, replies are corrupted,
 * and the backup machine crashes. The last backup is then restored on other machines.
 *
 * The new cluster must hold exactly the state at the backup's index, including every write acknowledged before the backup.
 */

import { fetchBackup } from '../../../../src/backup/fetch_backup.ts';
import { restoreNode } from '../../../../src/backup/restore/restore_node.ts';
import { assert } from '../../../../src/base/assert.ts';
import type { Outcome } from '../../../../src/base/errors.ts';
import { fromUtf8 } from '../../../../src/codec/bytes.ts';
import { Target } from '../../../../src/directory/target.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import type { Network } from '../../../../src/io/network.ts';
import { nodeSecrets } from '../../../../src/io/node/secrets.ts';
import { runSteps, type Steps } from '../../../../src/io/steps.ts';
import { decodeWrite } from '../../../../src/kv/operations/write_codec.ts';
import { EntryKind } from '../../../../src/log/entry.ts';
import { readState } from '../../../../src/lsm/store_files.ts';
import { verify } from '../../../../src/tools/inspect/verify.ts';
import type { Machine } from '../../world/machine.ts';
import { PORT } from '../../world/members.ts';
import { copyToOtherDisk, restoredNodeOptions } from '../../world/restored.ts';
import type { Caller } from './caller.ts';
import { type ClusterRun, clusterTrial } from './cluster_run.ts';

const OLD = 3;
const KEYS = 80;
const STEP_MS = 20;
const STEPS_MAX = 5000;
const BYTES_PER_SECOND = 20_000;
const QUIET = { secrets: nodeSecrets, compressions: [], onProgress: () => {}, onRetry: () => {} };

export const tryBackups = clusterTrial(
  (run) => new BackupTrial(run).run(),
  (random) => ({ spares: random.between(2, 3) }),
);

class BackupTrial {
  readonly #run: ClusterRun;
  readonly #old: readonly Machine[];
  /** The machines of the restored cluster. The first also takes the backups. */
  readonly #new: readonly Machine[];
  #writer: Caller | null = null;
  #writes = 0;
  /** The number of faults that may still be injected into the current backup. */
  #faults = 0;
  /** Counts interrupted copies. Each may leave a half-open connection. */
  #interruptions = 0;

  constructor(run: ClusterRun) {
    this.#run = run;
    const store = {
      memtableBytes: 2048,
      tableBytes: 1024,
      blockBytes: 256,
      largeValueBytes: 33,
      mergeAtTables: 2,
      compaction: run.random.pick(['levelled', 'size-tiered'] as const),
    };
    run.hooks.options = (machine) => ({
      store,
      snapshots: { logTailEntries: null },
      ...(this.#new.includes(machine) && restoredNodeOptions(machine)),
    });
    this.#old = run.machines.slice(0, OLD);
    // Skip the first spare machine: it is only added as a member of the old cluster, and never starts.
    this.#new = run.machines.slice(OLD + 1);
  }

  run(): void {
    const run = this.#run;
    const leader = run.start();
    // Usually change the membership first, so that the backed-up tables contain a configuration.
    if (run.random.chance(700)) run.changeMember(leader, 'add', OLD + 1);
    this.#writer = run.call(leader);
    for (let n = this.#run.random.below(KEYS); n > 0; n--) this.#write();
    this.#backUp('/backups/full', null);
    const { disk } = this.#new[0];
    const tables = disk.files().filter((path) => path.startsWith('/backups/full/tables/table-'));
    if (this.#run.random.chance(500)) disk.flipByte(this.#run.random.pick(tables), 5);
    const index = this.#backUp('/backups/next', '/backups/full');
    this.#writer = null;
    run.settle();
    const state = this.#stateAt(index);
    this.#run.crash(...this.#old);
    this.#restore('/backups/next', state);
  }

  #write(): void {
    const key = `k${this.#run.random.below(KEYS)}`;
    this.#writer?.send(
      this.#run.random.chance(200) ? ['DEL', key] : ['SET', key, String(++this.#writes).padEnd(60, '.')],
    );
  }

  /** Returns the index of the backup. */
  #backUp(path: string, base: string | null): number {
    const [random, run, target] = [this.#run.random, this.#run, this.#new[0]];
    const source = random.pick(this.#old);
    const caller = this.#run.call(this.#run.settle());
    if (source !== run.leader && random.chance(500)) {
      // Block only the traffic from its peers, so that the source lags but still gets the backup request.
      run.cutOff(source, 'inbound');
      source.clock.after(random.between(20, 140), () => run.heal());
    }
    const acknowledged = caller.ask('SET', 'last', path, 'REV');
    this.#writer = run.call(this.#old[source.id % OLD]);
    this.#faults = random.below(Math.min(3, 4 - this.#interruptions));
    // A slow disk lets the source apply entries during its flush.
    source.disk.setSlowness(random.pick([1, 8]));
    const fetch = (disk: Disk): Steps<unknown> =>
      fetchBackup(new Target(disk, path), {
        ...QUIET,
        disk,
        clock: target.clock,
        network: this.#damaging(run.world.network.attach(target.process, target.host)),
        from: { host: source.host, port: PORT },
        base,
        bytesPerSecond: BYTES_PER_SECOND,
      });
    const index = this.#make(target, path, fetch, () => {
      if (!this.#isFaultDue(40)) return;
      run.crash(source);
      run.heal();
      run.boot(source);
    });
    assert(
      typeof acknowledged !== 'number' || index >= acknowledged,
      'a backup has what was acknowledged before it',
      { index, acknowledged: String(acknowledged) },
    );
    run.waitFor(
      'a node that lets go of its tables',
      () =>
        source.node !== null &&
        Number(source.node.internals.features.consoleFields().backups) <= this.#interruptions,
    );
    return index;
  }

  #isFaultDue(permille: number): boolean {
    return this.#run.random.chance(permille) && this.#faults-- > 0;
  }

  #damaging(network: Network): Pick<Network, 'connect'> {
    let flips = 2;
    // The flipped byte lies past the reply's length fields, because a wrong length only causes a long wait.
    const damaged = (bytes: Uint8Array): Uint8Array =>
      bytes.length > 200 && this.#run.random.chance(100) && flips-- > 0
        ? bytes.with(150, bytes[150] ^ 1)
        : bytes;
    return {
      connect: (address, handler) =>
        network.connect(address, { ...handler, onData: (bytes) => handler.onData(damaged(bytes)) }),
    };
  }

  /** Runs a task that creates `path`, retrying after each crash of its machine. Then cuts the power and checks `path`.
   * @returns The last log index that the copy holds. */
  #make(
    machine: Machine,
    path: string,
    task: (disk: Disk) => Steps<unknown>,
    onStep = (): void => {},
  ): number {
    const { process, disk, clock } = machine;
    const random = this.#run.random;
    const restart = (how: 'power' | 'process'): Disk => {
      process.crash();
      if (how === 'power') disk.crash();
      process.restart();
      return disk.attach(process);
    };
    for (let files = restart('process'), isMade = false; !isMade;) {
      const ends: (Outcome<unknown> | 'crashed')[] = [];
      process.onCrashInside = () => ends.push('crashed');
      if (this.#isFaultDue(500)) disk.crashInsideAfter(random.between(1, 70));
      process.run(() =>
        runSteps(
          task(files),
          clock,
          () => null,
          (outcome) => ends.push(outcome),
        ),
      );
      for (let step = 0; ends.length === 0; step++) {
        assert(step < STEPS_MAX, 'a copy ends', { path });
        this.#write();
        onStep();
        this.#run.advance(STEP_MS);
        const isNamed = disk.files().some((file) => file.startsWith(`${path}/`));
        if (!isNamed && this.#isFaultDue(20)) break;
      }
      // Take the last outcome: a task that crashes reports an error first, then the crash.
      const end = ends.at(-1);
      if (typeof end === 'object' && !end.ok) throw end.error;
      if (typeof end !== 'object') this.#interruptions++;
      disk.heal();
      files = restart(end === undefined ? 'process' : 'power');
      isMade = files.exists(path);
      assert(isMade || typeof end !== 'object', 'a copy that has ended is durable', { path });
    }
    const [damage] = verify(disk.attach(process), path).damage;
    const { flushedIndex } = readState(disk.attach(process), `${path}/tables`);
    process.crash();
    assert(damage === undefined, 'a copy that has its name is whole', {
      path: damage?.path,
      what: damage?.what,
    });
    return flushedIndex;
  }

  #stateAt(index: number): Map<string, string> {
    const state = new Map<string, string>();
    for (const { kind, payload } of this.#run.leader?.node?.groupLog.entries(
      1,
      index + 1,
      Number.MAX_SAFE_INTEGER,
    ) ?? []) {
      const write = kind === EntryKind.Command ? decodeWrite(payload).write : null;
      if (write?.type === 'set' || write?.type === 'set-if')
        state.set(fromUtf8(write.key), fromUtf8(write.value));
      else if (write?.type === 'delete') state.delete(fromUtf8(write.keys[0]));
    }
    return state;
  }

  #restore(backup: string, state: Map<string, string>): void {
    const peers = this.#new.map(({ host }) => ({ host, port: PORT }));
    const isServer = peers.length === 1 && this.#run.random.chance(500);
    const [first] = this.#new;
    const restoredAtMs = first.clock.wallMs();
    for (const [at, machine] of this.#new.entries()) {
      const member = isServer ? null : { peers, node: at + 1, identity: machine.id };
      this.#faults = machine === first ? 2 : 0;
      this.#make(machine, '/data', (disk) => {
        if (machine !== first) copyToOtherDisk(first, backup, disk);
        return restoreNode(backup, new Target(disk, '/data'), {
          ...QUIET,
          disk,
          clock: machine.clock,
          member,
          restoredAtMs,
        });
      });
    }
    this.#run.world.onRestored(this.#new);
    for (const life of ['first', 'second']) {
      this.#run.boot(...this.#new);
      const caller = this.#run.call(this.#run.settle());
      const entries = [...state].sort(([a], [b]) => (a < b ? -1 : 1)).flat();
      for (const machine of this.#new) {
        assert(
          machine.node?.status().nodes === peers.length,
          'a restored cluster has the members that it was given',
        );
        this.#run.call(machine).expect(['RANGE', '-', '+'], [null, entries]);
      }
      caller.expect(['SET', 'last', life], 'OK');
      caller.expect(['MERGE'], 'OK');
      state.set('last', life);
      if (life === 'first') this.#run.crash(...this.#new);
    }
  }
}
