/** Celery and RQ against three real nodes. Both pop destructively, so each lost job must be traced to a failure. */
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { missingPython, PROJECT, virtualEnvironment } from '../drivers/python.ts';
import { canRun } from '../drivers/toolchain.ts';
import { IS_LONG } from '../long.ts';
import { startBalancer } from './balancer.ts';
import { FailoverRun, type Size, sizeOr, until, urlOf, useCluster } from './failover_run.ts';
import { PopTrace } from './pop_trace.ts';
import { type Command, Program } from './program.ts';

const SOURCE = fileURLToPath(new URL('python', import.meta.url));
/** The libraries are installed without bytecode, so they must be allowed to keep what they compile. */
const ENVIRONMENT = { PYTHONDONTWRITEBYTECODE: '', C_FORCE_ROOT: '1' };

/** A worker waits for several commits for each job, so the long run has more of them. */
const WORKERS_OF_EACH_KIND = IS_LONG ? 6 : 1;

async function linesOf(command: Command): Promise<string[]> {
  const lines: string[] = [];
  const program = new Program(command, (line) => lines.push(line));
  expect(await program.exitCode, lines.join('\n')).toBe(0);
  return lines;
}

describe.skipIf(!canRun('Celery and RQ', missingPython(10)))('in Python', () => {
  let python: string;
  beforeAll(async () => {
    python = await virtualEnvironment(`${SOURCE}/requirements.txt`);
  });
  const cluster = useCluster();
  const program =
    (file: string) =>
    (...words: string[]): Command => ({ words: [python, `${SOURCE}/${file}`, ...words], env: ENVIRONMENT });
  const [celery, rq] = [program('celery_program.py'), program('rq_program.py')];
  /** Bucket 1 keeps the features' jobs away from the other tests. */
  const nodeUrl = (node: number) => `${urlOf(cluster().ports[node])}/1`;

  /**
   * Gives each worker a balancer that records its connections.
   * @param lengths Commands that all answer 0 once no job is waiting.
   */
  async function traceLosses(
    name: string,
    size: Size,
    producer: (url: string) => Command,
    workers: readonly ((url: string) => Command)[],
    lengths: readonly (readonly [string, string])[],
  ): Promise<FailoverRun> {
    const { ports } = cluster();
    const [run, trace] = [new FailoverRun(cluster()), new PopTrace()];
    for (let copy = 0; copy < WORKERS_OF_EACH_KIND; copy++)
      for (const worker of workers) run.startWorker(worker(await startBalancer(ports, trace.worker())));
    await run.produce(producer(await startBalancer(ports)), size);
    const client = await cluster().connect(ports[0]);
    onTestFinished(() => client.close());
    await until(async () => {
      for (const words of lengths)
        expect(await client.command(...words), words[1]).toMatchObject({ value: 0 });
      expect(trace.untraced(run.undone())).toEqual([]);
    });
    const excuses = `${trace.unansweredPops} pops unanswered, ${trace.interrupted.size} jobs interrupted`;
    console.info(`${name}: ${run.summary()}; ${excuses}`);
    expect(run.acknowledged).toBeGreaterThan(size.jobs / 2);
    // A trace that excuses many jobs would prove nothing.
    expect(trace.unansweredPops + trace.interrupted.size).toBeLessThan(size.jobs / 5);
    return run;
  }

  it('the programs are formatted and have no lint', async () => {
    const options = ['--no-cache', '--config', `${PROJECT}/pyproject.toml`, SOURCE];
    await linesOf({ words: [python, '-m', 'ruff', 'format', '--diff', ...options] });
    await linesOf({ words: [python, '-m', 'ruff', 'check', ...options] });
  });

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

  it('Celery loses only tasks that were in flight when a leader was killed', async () => {
    const worker = (url: string) => celery('work', url);
    await traceLosses(
      'Celery',
      sizeOr({ jobs: 200, kills: 1 }),
      (url) => celery('produce', url),
      [worker, worker],
      [
        ['LLEN', 'celery'],
        ['HLEN', 'unacked'],
      ],
    );
  });

  it('RQ loses only jobs that were in flight, and keeps a record of those if a worker has one queue', async () => {
    const run = await traceLosses(
      'RQ',
      sizeOr({ jobs: 100, kills: 1 }),
      (url) => rq('produce', url, 'even', 'odd'),
      [(url) => rq('work', url, 'even'), (url) => rq('work', url, 'odd', 'other')],
      [
        ['LLEN', 'rq:queue:even'],
        ['LLEN', 'rq:queue:odd'],
      ],
    );
    const kept = (await linesOf(rq('kept', urlOf(cluster().ports[0]), 'even'))).join(' ').split(' ');
    expect(run.undone().filter((job) => job % 2 === 0 && !kept.includes(`job-${job}`))).toEqual([]);
  });
});
