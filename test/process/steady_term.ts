/**
 * Support for tests that no command stalls a node. Three busy nodes and their client may share two slow cores, and then
 * the system itself keeps a node waiting for longer than the default election timeout. So these clusters have a long
 * timeout, and the tests also limit the processor time of each turn of the event loop.
 *
 * In the long run, or with `ENVELOPEDB_DEFAULT_TIMEOUTS=1`, the nodes keep the default timeout. That needs a quiet machine, so
 * these tests run alone.
 */
import { existsSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect } from 'vitest';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const WATCH = new URL('long_turns.mjs', import.meta.url).href;
const HAS_DEFAULTS = IS_LONG || process.env.ENVELOPEDB_DEFAULT_TIMEOUTS === '1';
const OPTIONS = HAS_DEFAULTS ? [] : ['--election-timeout-ms', '4000'];
const TURN_MS_MAX = 1000;
const MEMORY = '/dev/shm';
const FILE_BYTES_MAX = 10 * 2 ** 30;

/** With the default, each endless script would take a quarter of a minute. */
export const FEW_STEPS = ['--script-steps-max', '3000000'];

/**
 * Three nodes that write gigabytes to one disk wait for each other. With the default timeout, a leader whose sync takes a second
 * hands over, as it should. So their files are in memory, if there is room.
 */
function placeOfFiles(): string {
  if (!HAS_DEFAULTS || !existsSync(MEMORY)) return tmpdir();
  const { bavail, bsize } = statfsSync(MEMORY);
  return bavail * bsize >= FILE_BYTES_MAX ? MEMORY : tmpdir();
}

export async function startWatched(options: readonly string[] = []): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare([...OPTIONS, ...options], 3, placeOfFiles());
  for (const port of cluster.ports) cluster.start(port, ['--import', WATCH, ...ProcessCluster.program]);
  await cluster.allAnswer();
  const isWatched = async () => cluster.log.includes('turns are measured') || null;
  if (process.platform === 'linux') await eventually('a measured turn', 20_000, isWatched);
  return cluster;
}

/** @param task Gets the leader's port. It may call `check` to fail early. */
export async function inOneTerm(
  cluster: ProcessCluster,
  task: (leader: number, check: (after: string) => Promise<void>) => Promise<void>,
): Promise<void> {
  const terms = () => Promise.all(cluster.ports.map(async (port) => (await cluster.info(port))?.get('term')));
  const leader = await cluster.leader();
  const before = await eventually('one term on all nodes', 20_000, async () => {
    const found = await terms();
    return new Set(found).size === 1 ? found : null;
  });
  const check = async (after: string) => {
    expect(await terms(), `terms after ${after}\n${cluster.log}`).toEqual(before);
    const turnsMs = Array.from(cluster.log.matchAll(/a turn took (\d+) ms/g), ([, ms]) => Number(ms));
    expect(Math.max(0, ...turnsMs), `the longest turn, after ${after}`).toBeLessThan(TURN_MS_MAX);
  };
  cluster.log = '';
  await task(leader, check);
  await check('all');
}
