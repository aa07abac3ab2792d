/**
 * Support for tests that fail on an election. Three busy nodes and their client may share two cores, so the system can
 * starve a node for much of the election timeout. No node can prevent that, so an attempt that failed during starvation is
 * retried.
 */
import { expect } from 'vitest';
import { eventually, ProcessCluster } from './cluster.ts';

const WATCH = new URL('starvation.mjs', import.meta.url).href;
const ATTEMPTS_MAX = 3;

/** Three nodes with default settings. */
export async function startWatched(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare();
  for (const port of cluster.ports) cluster.start(port, ['--import', WATCH, ...ProcessCluster.program]);
  await cluster.allAnswer();
  return cluster;
}

/** @param attempt Gets the leader's port. It may call `check` to fail early. */
export async function inOneTerm(
  cluster: ProcessCluster,
  attempt: (leader: number, check: (after: string) => Promise<void>) => Promise<void>,
): Promise<void> {
  const terms = () => Promise.all(cluster.ports.map(async (port) => (await cluster.info(port))?.get('term')));
  for (let count = 1; ; count++) {
    const leader = await cluster.leader();
    const before = await eventually('one term on all nodes', 20_000, async () => {
      const found = await terms();
      return new Set(found).size === 1 ? found : null;
    });
    const check = async (after: string) =>
      expect(await terms(), `terms after ${after}\n${cluster.log}`).toEqual(before);
    cluster.log = '';
    try {
      await attempt(leader, check);
      await check('all');
      return;
    } catch (error) {
      if (count === ATTEMPTS_MAX || !cluster.log.includes('starved')) throw error;
      console.warn(`attempt ${count} failed on a starved node: ${String(error).slice(0, 200)}`);
    }
  }
}
