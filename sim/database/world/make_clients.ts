/** Creates the searched clients of a world, each in a process of its own. */
import { SimClock } from '../../env/clock.ts';
import { SimProcess } from '../../env/process.ts';
import { expirySkewMsMax } from './checks/expiry.ts';
import type { HistoryWatch } from './checks/history_watch.ts';
import { keepsTime } from './checks/kept_time.ts';
import { SimClient } from './clients/client.ts';
import type { Batch, WorkloadRequest } from './clients/workload.ts';
import type { ClientRequest, Scenario } from './scenario.ts';
import type { WorldState } from './state.ts';

interface ClientHooks {
  /** The scenario to replay, or null if clients draw their requests. */
  readonly script: Scenario | null;
  readonly historyWatch: HistoryWatch;
  readonly stormMs: () => number;
}

export function makeClients(world: WorldState, { script, historyWatch, stormMs }: ClientHooks): SimClient[] {
  const { options, scheduler, invariants } = world;
  const { workload } = options;
  const turnsAway = options.spares > 0;
  const values = new Map<string, string>();
  const nowUs = (): number => scheduler.nowUs;

  const environmentOf = (host: string) => {
    const process = new SimProcess(host, scheduler);
    process.onPanic = (error) => world.fail('client panic', error.stack ?? error.message);
    return {
      addresses: world.addresses,
      network: world.network.attach(process, host),
      clock: new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      random: world.random.fork(host),
      mayBeDamaged: () => world.atlas.isAnyInjured,
    };
  };
  const onBatch = (batch: Batch<ClientRequest>): void => world.record(batch);

  return idsUpTo(options.clients).map(
    (id) =>
      new SimClient({
        ...environmentOf(`client${id}`),
        id,
        turnsAway,
        values,
        nowUs,
        workload,
        onBatch,
        holdsBack: () => historyWatch.isHolding,
        history: world.history,
        script: world.batchesOf<WorkloadRequest>(id),
        findCommitted: (...write) => invariants.committedIndexOf(...write),
        onOvertaken: (write) => historyWatch.forbid(write, 'after a later command of its connection'),
        expirySkewMsMax: () =>
          invariants.hasOneTime || !keepsTime(options, script)
            ? expirySkewMsMax(options, script, stormMs())
            : null,
        onWrongAnswer: (what) => world.fail('wrong answer', `client ${id}: ${what}`),
      }),
  );
}

function idsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_none, at) => at + 1);
}
