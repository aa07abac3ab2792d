/**
 * Runs numbered jobs through a library while nodes are killed again and again.
 *
 * A producer reads lines `FIRST END`, enqueues those jobs, and prints `added N` or `refused N` for each. A worker prints
 * `done N`. A worker that exits is started again, as a service manager would do.
 */
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, vi } from 'vitest';
import { IS_LONG, limitMs } from '../long.ts';
import { ProcessCluster } from '../process/cluster.ts';
import { ProxyProcess } from '../process/proxy_process.ts';
import { type Command, Program } from './program.ts';

export interface Size {
  readonly jobs: number;
  readonly kills: number;
}

export const SHARD_COUNTS = [1, 4];
/** For libraries whose unsplit run only `test:long` has time for. */
export const BOUNDED_SHARD_COUNTS = IS_LONG ? SHARD_COUNTS : [4];
const LONG_KILLS = 4;
const PROBE_EVERY_MS = 10;

/** Only catches hangs. */
const PATIENCE = { timeout: limitMs(100_000), interval: 20 };

/** The long run has more kills, and more jobs. */
export function sizeOr(bounded: Size): Size {
  return IS_LONG ? { jobs: 2 * bounded.jobs, kills: LONG_KILLS } : bounded;
}

/** Waits until the assertions hold. */
export function until<T>(check: () => T | Promise<T>): Promise<T> {
  return vi.waitFor(check, PATIENCE);
}

/** Starts three nodes with their defaults for the tests of the enclosing block. */
export function useCluster(shards = 1): () => ProcessCluster {
  let cluster: ProcessCluster;
  beforeAll(async () => {
    cluster = await ProcessCluster.start();
    await cluster.leader();
    if (shards > 1) await cluster.split(shards);
  });
  afterAll(() => cluster?.stop());
  return () => cluster;
}

export function urlOf(port: number): string {
  return `redis://127.0.0.1:${port}`;
}

/** Runs jobs through a proxy. No client may see an error, and each job must run once. */
export async function expectEachJobOnce(
  name: string,
  cluster: ProcessCluster,
  boundedJobs: number,
  producer: (url: string) => Command,
  workers: readonly ((url: string) => Command)[],
): Promise<void> {
  const size = sizeOr({ jobs: boundedJobs, kills: 2 });
  const proxy = await ProxyProcess.start(cluster.ports);
  onTestFinished(async () => void (await proxy.end()));
  const run = new FailoverRun(cluster);
  const endProbe = await startProbe(proxy.url);
  for (const worker of workers) run.startWorker(worker(proxy.url));
  await run.produce(producer(proxy.url), size);
  await until(() => expect(run.undone(), `${run.summary()}\n${run.errors}`).toEqual([]));
  const summary = run.summary();
  console.info(`${name}: ${summary}, longest pause ${await endProbe()} ms`);
  expect(summary, run.errors).toContain(
    `${size.jobs} jobs acknowledged, 0 not, 0 of the acknowledged not run, 0 runs repeated, 0 workers exited`,
  );
  // Celery warns when it runs as root.
  expect(run.errors.replace(/^.*_raise_security_error.*$/gm, '')).not.toMatch(
    /error|exception|traceback|warn.*redis/i,
  );
}

/** Counts in a key. The returned function stops it, checks the count, and gives the longest wait for a reply. */
async function startProbe(url: string): Promise<() => Promise<number>> {
  const client = new Redis(url);
  onTestFinished(() => client.disconnect());
  await client.del('probe');
  const replies: unknown[] = [];
  let [isEnded, longestMs] = [false, 0];
  const probing = (async () => {
    while (!isEnded) {
      const startMs = performance.now();
      replies.push(await client.incr('probe').catch(String));
      longestMs = Math.max(longestMs, performance.now() - startMs);
      await new Promise((resolve) => setTimeout(resolve, PROBE_EVERY_MS));
    }
  })();
  onTestFinished(() => {
    isEnded = true;
  });
  return async () => {
    isEnded = true;
    await probing;
    expect(replies.filter((reply, at) => reply !== at + 1)).toEqual([]);
    return Math.round(longestMs);
  };
}

export class FailoverRun {
  readonly #cluster: ProcessCluster;
  readonly #added = new Set<number>();
  readonly #done = new Set<number>();
  readonly #workers = new Set<Program>();
  readonly #programs: Program[] = [];
  readonly #startedAt = performance.now();
  #refusals = 0;
  #repeats = 0;
  #workerExits = 0;
  #kills = 0;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  startWorker(command: Command): void {
    const worker = this.#start(command);
    this.#workers.add(worker);
    onTestFinished(() => void this.#workers.delete(worker));
    void worker.exitCode.then(() => {
      if (!this.#workers.delete(worker)) return;
      this.#workerExits++;
      this.startWorker(command);
    });
  }

  /** Enqueues the jobs in one batch for each kill. A node dies while the batch is being added and worked on: the leader, and every third time another. */
  async produce(command: Command, { jobs, kills }: Size): Promise<Program> {
    const producer = this.#start(command);
    const batch = jobs / kills;
    const reach = (count: number, doneAbove: number) =>
      until(() => {
        const answered = this.#added.size + this.#refusals;
        if (answered < count || this.#done.size <= doneAbove) throw new Error(`stuck at ${this.summary()}`);
      });
    // The first job shows that the producer and a worker have started.
    producer.send('0 1');
    await reach(1, 0);
    for (let first = 0; first < jobs; first += batch) {
      const leader = await this.#cluster.leader();
      producer.send(`${Math.max(first, 1)} ${first + batch}`);
      await reach(first + batch / 4, this.#done.size + batch / 20);
      const { ports } = this.#cluster;
      const victim = this.#kills % 3 === 2 ? ports[(ports.indexOf(leader) + 1) % ports.length] : leader;
      await this.#cluster.end(victim, 'SIGKILL');
      this.#kills++;
      await this.#cluster.leader();
      this.#cluster.start(victim);
    }
    await reach(jobs, 0);
    await this.#cluster.leader();
    return producer;
  }

  /** The jobs whose enqueueing was acknowledged, and that have not run. */
  undone(): number[] {
    return [...this.#added].filter((job) => !this.#done.has(job));
  }

  doneFrom(first: number): number {
    return [...this.#done].filter((job) => job >= first).length;
  }

  /** What the programs have written to their standard error. */
  get errors(): string {
    return this.#programs.map(({ errors }) => errors).join('');
  }

  get acknowledged(): number {
    return this.#added.size;
  }

  summary(): string {
    return [
      `${this.#kills} kills`,
      `${this.#added.size} jobs acknowledged`,
      `${this.#refusals} not`,
      `${this.undone().length} of the acknowledged not run`,
      `${this.#repeats} runs repeated`,
      `${this.#workerExits} workers exited`,
      `${Math.round((performance.now() - this.#startedAt) / 1000)} s`,
    ].join(', ');
  }

  #start(command: Command): Program {
    const program = new Program(command, (line) => this.#onLine(line));
    this.#programs.push(program);
    return program;
  }

  #onLine(line: string): void {
    const [event, number] = line.split(' ');
    const job = Number(number);
    if (event === 'added') this.#added.add(job);
    else if (event === 'refused') this.#refusals++;
    else if (event === 'done' && this.#done.has(job)) this.#repeats++;
    else if (event === 'done') this.#done.add(job);
  }
}
