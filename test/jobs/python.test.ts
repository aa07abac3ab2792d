/** Celery and RQ against three real nodes. */
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { missingPython, virtualEnvironment } from '../drivers/python.ts';
import { canRun } from '../drivers/toolchain.ts';
import { IS_LONG } from '../long.ts';
import { BOUNDED_SHARD_COUNTS, expectEachJobOnce, urlOf, useCluster } from './failover_run.ts';
import { type Command, Program } from './program.ts';

const SOURCE = fileURLToPath(new URL('python', import.meta.url));
/** The libraries are installed without bytecode, so they must be allowed to keep what they compile. */
const ENVIRONMENT = { PYTHONDONTWRITEBYTECODE: '', C_FORCE_ROOT: '1' };

/** A worker waits for several commits for each job, so the long run has more of them. */
const WORKERS_OF_EACH_KIND = IS_LONG ? 3 : 1;

async function linesOf(command: Command): Promise<string[]> {
  const lines: string[] = [];
  const program = new Program(command, (line) => lines.push(line));
  expect(await program.exitCode, lines.join('\n')).toBe(0);
  return lines;
}

describe.skipIf(!canRun('Celery and RQ', missingPython()))('in Python', () => {
  let python: string;
  beforeAll(async () => {
    python = await virtualEnvironment(`${SOURCE}/requirements.txt`);
  });
  const program =
    (file: string) =>
    (...words: string[]): Command => ({ words: [python, `${SOURCE}/${file}`, ...words], env: ENVIRONMENT });
  const [celery, rq] = [program('celery_program.py'), program('rq_program.py')];

  describe.each(BOUNDED_SHARD_COUNTS)('with %i shards', (shards) => {
    const cluster = useCluster(shards);
    /** Bucket 1 keeps the features' jobs away from the other tests. */
    const nodeUrl = (node: number) => `${urlOf(cluster().ports[node])}/1`;
    const copies = (...workers: ((url: string) => Command)[]) =>
      Array(WORKERS_OF_EACH_KIND).fill(workers).flat();

    it('Celery has its features', async () => {
      new Program(celery('serve', nodeUrl(0)));
      const features = await linesOf(celery('features', nodeUrl(1)));
      expect(features).toEqual(['results', 'delays', 'retries', 'chords', 'ping']);
    });

    it('RQ has its features', async () => {
      new Program(rq('serve', nodeUrl(0), 'default'));
      const features = await linesOf(rq('features', nodeUrl(1), 'default'));
      expect(features).toEqual(['results', 'retries', 'dependencies', 'delays', 'commands']);
    });

    if (IS_LONG)
      it('Celery runs each task once through the proxy, while nodes are killed', async () => {
        await expectEachJobOnce(
          'Celery',
          cluster(),
          200,
          (url) => celery('produce', url),
          copies((url) => celery('serve', url)),
        );
      });

    if (IS_LONG)
      it('RQ runs each job once through the proxy, while nodes are killed', async () => {
        const workers = copies(
          (url) => rq('work', url, 'even'),
          (url) => rq('work', url, 'odd', 'other'),
        );
        await expectEachJobOnce('RQ', cluster(), 100, (url) => rq('produce', url, 'even', 'odd'), workers);
      });
  });
});
