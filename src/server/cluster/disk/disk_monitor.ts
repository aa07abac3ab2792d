/**
 * Judges this node's disk, logs the verdict and tells the other nodes. `replica/disk_policy.ts` acts on it.
 *
 * - `slow`: a sync has waited for a second, or syncs usually take 150 ms, and a majority of the voters without this node is at
 *   least four times as fast. The comparison keeps leadership in place when all disks are slow.
 * - `hung`: no sync has completed for three seconds, or one has waited for ten, whatever the other disks do.
 *
 * The comparison is cautious on both sides: a node is judged by its sustained waits, against the others' peaks. A node that
 * sends no report counts as fast, as a healthy one sends none.
 *
 * The same checks and reports serve `disk_reserve.ts`, which watches the free space.
 */

import { rarely } from '../../../base/rare.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Disk } from '../../../io/disk.ts';
import type { RunBuilder } from '../../../lsm/run_builder.ts';
import type { Configuration } from '../../../raft/configuration.ts';
import type { RaftTiming } from '../../../raft/core.ts';
import type { NodeId } from '../../../raft/message.ts';
import { isQuorum } from '../../../raft/quorum.ts';
import { type DiskStatus, HEALTHY_DISKS } from '../../../replica/disk_status.ts';
import type { Bus } from '../../peers/bus.ts';
import type { LoggedProblem } from '../../peers/ongoing_problems.ts';
import { DiskProbe } from './disk_probe.ts';
import type { DiskReport } from './disk_report.ts';
import { DiskMessage, decodeDiskReport, encodeDiskReport } from './disk_report.ts';
import { DiskReserve, type DiskReserveOptions } from './disk_reserve.ts';
import { MeteredBuilder } from './metered_builder.ts';
import { MeteredDisk } from './metered_disk.ts';
import { SyncMeter } from './sync_meter.ts';

export interface DiskMonitorOptions extends DiskReserveOptions {
  readonly runBuilder: RunBuilder | undefined;
  readonly timing?: RaftTiming;
}

export interface MonitoredNode {
  readonly configuration: () => Configuration;
  readonly bus: Bus;
  /** Whether a store blocks writes until a flush or a compaction ends. */
  readonly isWriteStalled: () => boolean;
}

const TICK_MS = 50;
const CRAWL_MS = 150;
/** A sync is stalled after this time, or after the election timeout if that is longer. */
const STALL_MS = 1000;
/** Background disk work counts as stalled after this long without progress, even if it blocks no write. */
const BACKGROUND_STALL_MS = 5000;
const SLOWER_FACTOR = 4;
const QUIET_MS = 3000;
const HUNG_MS = 10_000;
/** A disk stays `slow` for this long after its last slow sync, so that the verdict does not flap. */
const RECOVERY_MS = 3000;
const REPORT_EVERY_MS = 200;
const REPORT_LIFE_MS = 1000;
/** An idle disk is probed this often; more often while any disk is slow, so that comparisons are up to date. */
const PROBE_EVERY_MS = 2000;
const EAGER_PROBE_EVERY_MS = 250;

export class DiskMonitor {
  /** The node must use this disk and this builder instead of the unmetered ones. */
  readonly disk: Disk;
  readonly runBuilder: MeteredBuilder | undefined;
  readonly reserve: DiskReserve;
  /** The health of this node's disk and its peers' disks, as of the last periodic check. */
  status: DiskStatus;
  /** Null while the disk is `ok`. */
  problem: LoggedProblem | null = null;
  /** How long this node currently has to wait for its disk, as of the last periodic check. */
  waitMs = 0;
  readonly #options: DiskMonitorOptions;
  readonly #meter: SyncMeter;
  readonly #probe: DiskProbe;
  readonly #reports = new Map<NodeId, DiskReport & { readonly untilMs: number }>();
  /** Null while the node opens its files. */
  #node: MonitoredNode | null = null;
  /** The timer of the next tick, or of the next probe while idle. */
  #timer: Timer | null = null;
  #isTicking = false;
  #isStopped = false;
  /** The monitor's own clock. It advances by `TICK_MS` per check, so a process pause does not count as a disk wait. */
  #nowMs = 0;
  #writeStallMs = 0;
  #slowUntilMs = 0;
  #nextReportMs = 0;
  /** The last report. A change of its verdicts is reported at once. */
  #reported: DiskReport = { peakMs: 0, isSick: false, space: 'ample' };
  #nextProbeMs = 0;

  constructor(options: DiskMonitorOptions) {
    const { disk, directory, clock, runBuilder } = options;
    this.#options = options;
    this.#meter = new SyncMeter(TICK_MS, disk.concurrentSyncs);
    this.disk = new MeteredDisk(disk, this.#meter, clock);
    this.runBuilder = runBuilder && new MeteredBuilder(runBuilder, this.#meter);
    this.#probe = new DiskProbe(this.disk, directory);
    this.reserve = new DiskReserve(options, {
      isUp: (peer) => this.#node?.bus.isUp(peer) === true,
      levelOf: (peer) => this.#reports.get(peer)?.space ?? 'ample',
    });
    this.status = { ...HEALTHY_DISKS, space: this.reserve };
    this.#meter.onBegin = () => this.#wake();
  }

  start(node: MonitoredNode): void {
    this.#node = node;
    node.bus.on(DiskMessage.DiskReport, (from, message) => this.#onReport(from, decodeDiskReport(message)));
    this.#probe.open();
    this.reserve.measure();
    this.#wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#probe.close();
  }

  listenToSyncs(listener: ((ms: number) => void) | null): void {
    this.#meter.onTimedSync = listener;
  }

  #onReport(from: NodeId, report: DiskReport): void {
    this.#reports.set(from, { ...report, untilMs: this.#nowMs + REPORT_LIFE_MS });
    this.reserve.hasShortPeer ||= report.space === 'short';
    this.#wake();
  }

  #wake(): void {
    if (this.#isTicking || this.#isStopped) return;
    this.#isTicking = true;
    this.#timer?.cancel();
    const { clock } = this.#options;
    // Defer the check until I/O callbacks have run: after a process pause, timers fire before completed syncs are reported.
    this.#timer = clock.after(TICK_MS, () => clock.later(this.#tick));
  }

  readonly #tick = (): void => {
    if (this.#isStopped) return;
    const meter = this.#meter;
    this.#nowMs += TICK_MS;
    meter.tick();
    this.runBuilder?.poll();
    for (const [peer, { untilMs }] of this.#reports) if (untilMs <= this.#nowMs) this.#reports.delete(peer);
    const { peakMs } = meter;
    this.reserve.hasShortPeer = [...this.#reports.values()].some(({ space }) => space === 'short');
    if (this.#node !== null) this.reserve.measure();
    this.#judge();
    this.#report(peakMs);
    const isSick = this.status.state !== 'ok';
    const peaksMs = [peakMs, ...[...this.#reports.values()].map((report) => report.peakMs)];
    const isEager = isSick || Math.max(...peaksMs) >= CRAWL_MS;
    // Nodes whose reports wake each other never reach `#onIdle`, so a quiet disk is probed here too.
    const wantsProbe = isEager || meter.quietMs >= PROBE_EVERY_MS;
    if (wantsProbe && this.#nowMs >= this.#nextProbeMs) this.#runProbe();
    this.#isTicking = false;
    if (isEager || meter.isBusy || this.#reports.size > 0 || this.reserve.level !== 'ample') this.#wake();
    else this.#timer = this.#options.clock.after(PROBE_EVERY_MS, () => this.#onIdle());
  };

  #onIdle(): void {
    this.#runProbe();
    this.#wake();
  }

  #runProbe(): void {
    this.#nextProbeMs = this.#nowMs + EAGER_PROBE_EVERY_MS;
    if (this.#node !== null && !this.#meter.isSyncing) this.#probe.run();
  }

  #judge(): void {
    const { syncWaitMs, backgroundWaitMs, usualMs, quietMs } = this.#meter;
    this.#writeStallMs = this.#node?.isWriteStalled() === true ? this.#writeStallMs + TICK_MS : 0;
    const pendingMs = Math.max(
      syncWaitMs,
      backgroundWaitMs >= BACKGROUND_STALL_MS
        ? backgroundWaitMs
        : Math.min(backgroundWaitMs, this.#writeStallMs),
    );
    this.waitMs = Math.max(pendingMs, usualMs);
    const isStalled = pendingMs >= Math.max(STALL_MS, this.#options.timing?.electionTimeoutMs ?? 0);
    const sustainedMs = isStalled ? this.waitMs : usualMs;
    // The peers' peaks include their queues.
    const comparedMs = sustainedMs + this.#meter.lastQueuedMs;
    const isOutrun = sustainedMs >= CRAWL_MS && this.#isOutrun(comparedMs);
    if (isOutrun) this.#slowUntilMs = this.#nowMs + RECOVERY_MS;
    const isHung = pendingMs >= HUNG_MS || Math.min(pendingMs, quietMs) >= QUIET_MS;
    const state = isHung ? 'hung' : this.#nowMs < this.#slowUntilMs ? 'slow' : 'ok';
    if (state !== this.status.state) this.#log(state);
    this.status = {
      state,
      isStalled,
      isOutrun,
      majorityMs: this.#majorityMs(),
      unfitPeers: this.#unfitPeers(isOutrun ? comparedMs : Number.POSITIVE_INFINITY),
      space: this.reserve,
    };
  }

  /** Whether the other nodes include a majority whose disks are far faster. */
  #isOutrun(ownMs: number): boolean {
    return this.#isQuorum((id) => id !== this.#options.id && SLOWER_FACTOR * this.#peakOf(id) <= ownMs);
  }

  /** The peak wait of the slowest disk in the fastest majority of voters, or 0 if no majority is up. */
  #majorityMs(): number {
    if (this.#reports.size === 0 && this.#meter.peakMs === 0) return 0;
    const peaksMs = [this.#options.id, ...this.#reports.keys()].map((id) => this.#peakOf(id));
    const ascending = [0, ...peaksMs].sort((a, b) => a - b);
    return ascending.find((ms) => this.#isQuorum((id) => this.#peakOf(id) <= ms)) ?? 0;
  }

  /** Peers whose disks are sick, or not far faster than `ownMs`. */
  #unfitPeers(ownMs: number): ReadonlySet<NodeId> {
    const unfit = [...this.#reports].filter(
      ([, { peakMs, isSick }]) => isSick || SLOWER_FACTOR * peakMs > ownMs,
    );
    return new Set(unfit.map(([peer]) => peer));
  }

  #peakOf(id: NodeId): number {
    return id === this.#options.id ? this.#meter.peakMs : (this.#reports.get(id)?.peakMs ?? 0);
  }

  /** Counts only nodes that are up. */
  #isQuorum(holds: (id: NodeId) => boolean): boolean {
    const node = this.#node;
    if (node === null) return false;
    return isQuorum(
      node.configuration(),
      (id) => (id === this.#options.id || node.bus.isUp(id)) && holds(id),
    );
  }

  #report(peakMs: number): void {
    const node = this.#node;
    const isSick = this.status.state !== 'ok';
    const space = this.reserve.level;
    const isDue = (peakMs > 0 || isSick || space !== 'ample') && this.#nowMs >= this.#nextReportMs;
    const isNews = isSick !== this.#reported.isSick || space !== this.#reported.space;
    if (node === null || !(isDue || isNews)) return;
    this.#reported = { peakMs, isSick, space };
    this.#nextReportMs = this.#nowMs + REPORT_EVERY_MS;
    // If a report came late, the leader would think that only its own disk is slow.
    for (const { id } of node.configuration().members)
      if (id !== this.#options.id) node.bus.send(id, encodeDiskReport(this.#reported), 'urgent');
  }

  #log(state: DiskStatus['state']): void {
    const { id: node, directory, clock, logger } = this.#options;
    const since = this.problem?.since ?? new Date(Math.round(clock.wallMs() - this.waitMs)).toISOString();
    const fields = { node, about: directory, since };
    if (state === 'ok') {
      this.problem = null;
      logger.log('info', 'disk-recovered', fields);
      return;
    }
    const problem = { endEvent: 'disk-recovered', subject: directory, since };
    if (state === 'hung') {
      rarely('a disk is found hung');
      const why = 'a sync does not return: look at the device and the log of the kernel';
      this.problem = { ...problem, event: 'disk-hung', why };
      logger.log('error', 'disk-hung', { ...fields, why });
    } else {
      rarely('a disk is found slow');
      const why =
        'syncs take far longer than on most other nodes: look at the device and at what else uses it';
      // A hung disk passes through `slow` as it recovers. That is not logged again.
      const isNews = this.problem === null;
      this.problem = { ...problem, event: 'disk-slow', why };
      if (isNews) logger.log('warn', 'disk-slow', { ...fields, why });
    }
  }
}
