/** Commands across the shards of five real nodes, through proxies, while one node at a time fails. See `storm/main.ts`. */
import { execFile, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFailed } from 'vitest';
import { HAS_LAB, LEFT_OUT } from '../deploy/lab.ts';
import { LOADER } from '../loader.ts';

const MAIN = fileURLToPath(new URL('storm/main.ts', import.meta.url));
/** The end of the first process in a namespace of process ids ends all others. */
const NAMESPACES = ['--user', '--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];

async function run(mode: 'storm' | 'failover', seconds: number, first: number) {
  const words = [...NAMESPACES, process.execPath, '--import', LOADER, MAIN, mode, `${seconds}`, `${first}`];
  const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
  const { stdout, stderr } = await promisify(execFile)('unshare', words, { env, maxBuffer: 1 << 26 });
  onTestFailed(() => console.error(stderr));
  console.log(stdout);
  return JSON.parse(stdout);
}

describe.runIf(HAS_LAB && spawnSync('cc', ['--version']).status === 0)(
  `clients of the proxy${LEFT_OUT}`,
  () => {
    it('get only right answers while nodes fail and shards split and move', async () => {
      const { errors, calls, changes } = await run('storm', 40, 0);
      expect(errors).toEqual([]);
      expect(Object.keys(calls)).toHaveLength(6);
      expect(changes).toBeGreaterThan(0);
    });

    // `test/proxy/across_shards.slow.test.ts` checks this bound on simulated time, which a busy machine cannot upset.
    it('wait less than two seconds when any one node is killed or frozen', async () => {
      const { errors, waits } = await run('failover', 80, 0);
      expect(errors).toEqual([]);
      expect(waits.filter(({ ms }: { ms: number }) => ms >= 2000)).toEqual([]);
    });
  },
);
