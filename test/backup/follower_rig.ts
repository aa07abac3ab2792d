/** A follower on a machine beside a simulated cluster. */
import { SimClock } from '../../sim/env/clock.ts';
import type { SimObjectStore } from '../../sim/env/object_store.ts';
import { ClusterSource } from '../../src/backup/follower/cluster_source.ts';
import { Follower, type FollowerOptions } from '../../src/backup/follower/follower.ts';
import { HistorySource } from '../../src/backup/follower/history_source.ts';
import type { Source } from '../../src/backup/follower/source.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { hasKey } from '../../src/codec/slots.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { Steps } from '../../src/io/steps.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import { decodeStored } from '../../src/kv/records/stored_value.ts';
import type { ShardRig } from '../shards/rig.ts';
import { QUIET, runTool, toolMachine } from '../shards/tool_rig.ts';

export class FollowerRig {
  readonly machine: ReturnType<typeof toolMachine>;
  follower!: Follower;
  readonly #rig: ShardRig;

  constructor(rig: ShardRig) {
    this.#rig = rig;
    this.machine = toolMachine(rig);
  }

  get clock(): Clock {
    return new SimClock(this.#rig.scheduler, this.machine.process, { offsetMs: 0, driftPpm: 0 });
  }

  cluster(rig = this.#rig, host = 'node1'): Source {
    const network = rig.network.attach(this.machine.process, 'follower');
    const from = { host, port: 9000 };
    return new ClusterSource({ ...QUIET, clock: this.clock, network, from, bytesPerSecond: 1 << 26 });
  }

  history(store: SimObjectStore, startMs = Number.POSITIVE_INFINITY): Source {
    const { clock } = this;
    return new HistorySource({ objects: store.attach(clock), clock, history: null, startMs });
  }

  open(source: Source, options: Partial<FollowerOptions> = {}): Follower {
    const place = { directory: '/follower', memtableBytes: 1 << 16, compressions: [] };
    this.follower = runTool(this.#rig, this.machine, (seams) =>
      Follower.open({ ...seams, ...place, source, ...options }),
    );
    return this.follower;
  }

  run<T>(steps: Steps<T>, meanwhile?: () => void): T {
    return runTool(this.#rig, this.machine, () => steps, meanwhile);
  }

  /** Applies moments until one is of now, or there is a gap. */
  catchUp(waitMs = 60_000): 'current' | 'gap' {
    const nowMs = this.clock.wallMs();
    while ((this.follower.moment?.timeMs ?? 0) < nowMs) {
      const outcome = this.run(this.follower.next(waitMs));
      if (outcome === 'none') throw new Error(`no moment: ${this.follower.status().trouble?.error}`);
      if (outcome !== 'moment') return 'gap';
    }
    return 'current';
  }

  wait(ms: number): void {
    this.#rig.run(ms);
  }

  /** A power cut. */
  crash(): void {
    this.machine.process.crash();
    this.machine.disk.crash();
    this.machine.process.restart();
  }

  get(name: string): string | null {
    const key = utf8(name);
    for (const { store, machine } of this.follower.replay?.groups.values() ?? []) {
      if (machine.shard !== null && !hasKey(machine.shard, key)) continue;
      const record = store.get(storeKey('default', key));
      return record && fromUtf8(decodeStored(record).value);
    }
    return null;
  }
}
