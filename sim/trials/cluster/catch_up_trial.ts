/**
 * A node returns from an outage while writes continue. The others keep little log, so it needs a slow snapshot. It must
 * catch up under that load, because a real cluster may never be idle.
 */
import { utf8 } from '../../../src/codec/bytes.ts';
import { FIRST_GROUP } from '../../../src/server/node_options.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { NodeGroup } from './node_group.ts';

const NODES = 3;
const KEYS = 30;
const VALUE_BYTES = 200;
/** The time between two writes. */
const PACE_MS = 5;
const START_MS = 1000;
const AWAY_MS = 800;
/** Within this time, the node must be at most `LAG_ENTRIES_MAX` entries behind. */
const BACK_MS = 8000;
const LAG_ENTRIES_MAX = 10;

export function tryCatchingUp(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new CatchUpTrial(random).run());
}

class CatchUpTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  #writes = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    const logTailEntries = random.pick([0, 4, 20]);
    const chunkBytes = random.pick([300, 1000]);
    // The smaller limit is below the one segment that is always kept.
    const logBytesMax = random.pick([500, 1_000_000]);
    this.#group = new NodeGroup({
      random,
      machines: NODES,
      networkFaults: { latencyUs: { min: 1000, max: random.pick([2000, 10_000]) } },
      nodeOptions: () => ({
        snapshots: { logTailEntries, logBytesMax, chunkBytes, bytesPerSecondMax: 10_000_000 },
        store: { memtableBytes: 2048 },
      }),
    });
  }

  run(): void {
    for (const machine of this.#group.machines) this.#group.boot(machine);
    this.#group.advance(START_MS);
    const away = this.#random.pick(this.#group.machines);
    this.#group.crash(away);
    this.#writeFor(AWAY_MS);
    this.#group.boot(away);
    const endMs = this.#group.nowMs + BACK_MS;
    for (;;) {
      this.#writeFor(PACE_MS);
      const committed = this.#group.leader?.replica.raft.commitIndex ?? 0;
      const applied = away.node?.replica.appliedIndex ?? 0;
      if (committed > 0 && applied >= committed - LAG_ENTRIES_MAX) return;
      if (this.#group.nowMs < endMs) continue;
      const what = `node ${away.id} has applied ${applied} of ${committed} entries`;
      throw new Error(`${what} ${BACK_MS} ms after it came back, while writes went on`);
    }
  }

  #writeFor(ms: number): void {
    for (const endMs = this.#group.nowMs + ms; this.#group.nowMs < endMs; ) {
      const leader = this.#group.machines.find(({ node }) => node !== null && node === this.#group.leader);
      const key = utf8(`k${this.#random.below(KEYS)}`);
      const value = utf8(`${++this.#writes}`.padEnd(VALUE_BYTES, '.'));
      const router = leader?.node?.groups.get(FIRST_GROUP)?.router;
      leader?.process.run(() => router?.route([{ type: 'set', bucket: 'b', key, value }], () => {}));
      this.#group.advance(PACE_MS);
    }
  }
}
