/** Faults between the nodes and a host outside the cluster, which make that host repeat its calls. */
import type { WorldState } from '../state.ts';

/** Breaks the host's connections. For that long it cannot make new ones. */
export function cutOff({ network, machines, scheduler }: WorldState, name: string, outageMs: number): void {
  for (const { host } of machines) {
    network.resetConnections(name, host);
    if (outageMs === 0) continue;
    network.block(name, host);
    scheduler.after(outageMs * 1000, () => network.unblock(name, host));
  }
}

/** Breaks the host's connections, while the nodes go on with its calls. So a call and its repeat run side by side. */
export function hangUp({ network, machines }: WorldState, name: string): void {
  for (const { host } of machines) network.hangUpConnections(name, host);
}

/** For that long the host's requests arrive, but no answer does. Then its connections break. */
export function loseAnswers(
  { network, machines, scheduler }: WorldState,
  name: string,
  ms: number,
  done: () => void,
): void {
  for (const { host } of machines) network.block(host, name);
  scheduler.after(ms * 1000, () => {
    for (const { host } of machines) {
      network.resetConnections(name, host);
      network.unblock(host, name);
    }
    done();
  });
}
