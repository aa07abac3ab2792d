/**
 * How the rate of writes grows with the nodes, in the simulator. Each node runs the production code on one modelled core,
 * with the simulator's disk and links. The core is slow, so that a hundred nodes can be simulated at their limit.
 */
import { setRareProbe } from '../../src/base/rare.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { slotOf } from '../../src/codec/slots.ts';
import { ShardRig } from '../../test/shards/rig.ts';

/** The modelled core: each callback (a read from a socket, a timer, a turn, a sync) and each record written to a store. */
export const CALLBACK_US = 20;
export const RECORD_US = 100;
const SHARDS_PER_NODE = 2;
const PIPELINE = 16;
const CONNECTIONS_PER_SHARD = 2;
const [WARM_UP_MS, MEASURED_MS, IDLE_MS] = [200, 400, 1000];

/** Grows a cluster from three nodes, and calls `report` at each size, with the writes per simulated second and each node's idle load. */
export function measureScaling(
  sizes: readonly number[],
  report: (nodes: number, rate: number, idleShares: readonly number[]) => void,
): void {
  const rig = new ShardRig(3, {
    store: { memtableBytes: 1 << 18 },
    log: { segmentBytes: 1 << 20, cacheBytes: 1 << 18 },
  });
  for (const nodes of sizes) {
    while (rig.machines.length < nodes) rig.addNode(300);
    rig.operate(`SHARD SPLIT INTO ${SHARDS_PER_NODE * nodes}`);
    const idleShares = measureIdle(rig);
    report(nodes, measure(rig), idleShares);
  }
}

/** The share of its core that each node spends without any client. */
function measureIdle(rig: ShardRig): number[] {
  rig.run(2 * IDLE_MS);
  const before = rig.machines.map(({ process }) => process.tasks);
  rig.run(IDLE_MS);
  return rig.machines.map(({ process }, at) => ((process.tasks - before[at]) * CALLBACK_US) / 1000 / IDLE_MS);
}

function measure(rig: ShardRig): number {
  const lanes = rig
    .client()
    .shards()
    .flatMap(({ first, slots, leader }) => {
      const last = Number(slots.split('-')[1]);
      let tag = 0;
      for (let slot = -1; slot < first || slot > last;) slot = slotOf(utf8(`${++tag}`));
      const request = Array.from({ length: PIPELINE }, (_none, at) => `SET {${tag}}${at} value\r\n`).join('');
      return Array.from({ length: CONNECTIONS_PER_SHARD }, () => ({
        client: rig.connect(leader),
        request,
        awaited: 0,
      }));
    });
  const touches = (): void => rig.machines.find(({ process }) => process.isRunning)?.process.spend(RECORD_US);
  setRareProbe({ sometimes: () => {}, maybe: () => false, touches });
  for (const { process } of rig.machines) process.setTaskUs(CALLBACK_US);
  let writes = 0;
  for (let ms = -WARM_UP_MS; ms < MEASURED_MS; ms++) {
    for (const lane of lanes) {
      const replies = lane.client.take();
      if (replies.includes('-')) throw new Error(`a write has failed: ${replies}`);
      lane.awaited -= replies.length;
      if (ms >= 0) writes += replies.length / '+OK\r\n'.length;
      if (lane.awaited > 0) continue;
      lane.client.send(lane.request);
      lane.awaited = PIPELINE * '+OK\r\n'.length;
    }
    rig.run(1);
  }
  setRareProbe(null);
  for (const { process } of rig.machines) process.setTaskUs(0);
  for (const { client } of lanes) client.end();
  return (1000 * writes) / MEASURED_MS;
}
