/** A continuous backup of a simulated cluster, and restores of its moments. */
import { SimClock } from '../../sim/env/clock.ts';
import { SimObjectStore } from '../../sim/env/object_store.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Archiver, type ArchiverEvent, type Following } from '../../src/backup/archiver/archiver.ts';
import { chooseMoment } from '../../src/backup/history/choose_moment.ts';
import { HistoryStore } from '../../src/backup/history/history_store.ts';
import { listHistory, recentDrops } from '../../src/backup/history/listing.ts';
import { type Outline, readOutline } from '../../src/backup/history/outline.ts';
import { GRACE_MS } from '../../src/backup/history/pieces.ts';
import { deleteHistory, prune } from '../../src/backup/history/pruning.ts';
import { verifyHistory } from '../../src/backup/history/verify_history.ts';
import { restoreMoment } from '../../src/backup/restore/restore_moment.ts';
import { Waits } from '../../src/backup/waits.ts';
import type { Steps } from '../../src/io/steps.ts';
import type { ShardRig } from '../shards/rig.ts';
import { QUIET, runTool, startRestored, toolMachine } from '../shards/tool_rig.ts';

const FOLLOWING: Following = { intervalMs: 1000, baseEveryMs: 3_600_000, keepMs: 0 };

const FORMATS = { formatTime: String, formatBytes: (bytes: number) => `${bytes} bytes` };

export class HistoryRig {
  readonly store: SimObjectStore;
  readonly events: ArchiverEvent[] = [];
  readonly ends: (Error | null)[] = [];
  readonly machine: ReturnType<typeof toolMachine>;
  readonly #rig: ShardRig;
  #started = 0;

  constructor(rig: ShardRig, store = new SimObjectStore(new SimRandom('store'))) {
    this.#rig = rig;
    this.store = store;
    this.machine = toolMachine(rig);
  }

  get nowMs(): number {
    return Math.floor(
      new SimClock(this.#rig.scheduler, this.machine.process, { offsetMs: 0, driftPpm: 0 }).wallMs(),
    );
  }

  /** Starts an archiver, and returns its process. @param following Null makes a single backup. */
  start(following: Partial<Following> | null = {}, clockOffsetMs = 0): SimProcess {
    const { scheduler, network } = this.#rig;
    const name = `archiver${++this.#started}`;
    const process = new SimProcess(name, scheduler);
    const clock = new SimClock(scheduler, process, { offsetMs: clockOffsetMs, driftPpm: 0 });
    const options = {
      ...QUIET,
      clock,
      network: network.attach(process, name),
      from: { host: 'node1', port: 9000 },
      objects: this.store.attach(clock),
      random: new SimRandom(`${name} ${this.store.objects.size}`),
      bytesPerSecond: 1 << 26,
      following: following && { ...FOLLOWING, ...following },
      onEvent: (event: ArchiverEvent) => this.events.push(event),
      onEnd: (error: Error | null) => this.ends.push(error),
    };
    process.run(() => new Archiver(options));
    return process;
  }

  eventsOf<Type extends ArchiverEvent['type']>(type: Type) {
    return this.events.filter((event): event is ArchiverEvent & { type: Type } => event.type === type);
  }

  list() {
    return this.#read((store, outline) => listHistory(store, outline, 100)).items;
  }

  verify() {
    return this.#read((store, outline) => verifyHistory(store, outline, { ...QUIET, ...FORMATS })).damage;
  }

  prune(fromMs: number): void {
    this.#read((store) => prune(store, { fromMs, piecesFromMs: fromMs }));
  }

  delete(name: string, nowMs = this.nowMs + 2 * GRACE_MS): void {
    this.#read((store, outline) => deleteHistory(store, outline, name, { ...FORMATS, nowMs }));
  }

  /** The names of the histories that a listing shows. */
  names(): string[] {
    return [...new Set(this.list().map(({ history }) => history))];
  }

  /** The times that a restore of the moment advises going back to. */
  advice(timeMs: number): number[] {
    return this.#read(function* (store, outline) {
      const query = { timeMs, history: null, historyOption: '--history', ...FORMATS };
      const drops = yield* recentDrops(store, yield* chooseMoment(store, outline, query));
      return drops.map(({ beforeMs }) => beforeMs);
    });
  }

  /** Makes the backup of a moment. */
  fetch(timeMs = Number.POSITIVE_INFINITY, history: string | null = null) {
    return this.#read(function* (store, outline, seams) {
      const moment = yield* chooseMoment(store, outline, {
        timeMs,
        history,
        historyOption: '--history',
        ...FORMATS,
      });
      const options = { ...QUIET, ...seams, store, scratch: '/scratch', memtableBytes: 1 << 16 };
      return { ...(yield* restoreMoment(moment, options)), timeMs: moment.log.timeMs };
    });
  }

  restore(
    timeMs = Number.POSITIVE_INFINITY,
    nodes: number | 'server' = 'server',
    history: string | null = null,
  ): ShardRig {
    return startRestored(this.machine.disk, this.fetch(timeMs, history).directory, nodes);
  }

  #read<T>(task: (store: HistoryStore, outline: Outline, seams: Seams) => Steps<T>): T {
    const objects = this.store;
    return runTool(this.#rig, this.machine, function* (seams) {
      const store = new HistoryStore(objects.attach(seams.clock), new Waits(seams.clock));
      return yield* task(store, yield* readOutline(store), seams);
    });
  }
}

type Seams = Parameters<Parameters<typeof runTool>[2]>[0];
