/**
 * Runs numbered jobs through a library while the leader is killed again and again.
 *
 * A producer reads lines `FIRST END`, enqueues those jobs, and prints `added N` or `refused N` for each. A worker prints
 * `done N`. A worker that exits is started again, as a service manager would do.
 */
import { afterAll, beforeAll, onTestFinished, vi } from 'vitest';
import { IS_LONG, limitMs } from '../long.ts';
import { ProcessCluster } from '../process/cluster.ts';
import { type Command, Program } from './program.ts';

export interface Size {
  readonly jobs: number;
  readonly kills: number;
}

export const FULL_SIZE: Size = { jobs: 10_000, kills: 5 };

/** Only catches hangs. */
const PATIENCE = { timeout: limitMs(100_000), interval: 20 };

export function sizeOr(bounded: Size): Size {
  return IS_LONG ? FULL_SIZE : bounded;
}

/** Waits until the assertions hold. */
export function until<T>(check: () => T | Promise<T>): Promise<T> {
  return vi.waitFor(check, PATIENCE);
}

/** Starts three nodes with their defaults for the tests of the enclosing block. */
export function useCluster(): () => ProcessCluster {
  let cluster: ProcessCluster;
  beforeAll(async () => {
    cluster = await ProcessCluster.start();
    await cluster.leader();
  });
  afterAll(() => cluster?.stop());
  return () => cluster;
}

export function urlOf(port: number): string {
  return `redis://127.0.0.1:${port}`;
}

export class FailoverRun {
  readonly #cluster: ProcessCluster;
  readonly #added = new Set<number>();
  readonly #done = new Set<number>();
  readonly #workers = new Set<Program>();
  readonly #startedAt = performance.now();
  #refusals = 0;
  #repeats = 0;
  #workerExits = 0;
  #kills = 0;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  startWorker(command: Command): void {
    const worker = new Program(command, (line) => this.#onLine(line));
    this.#workers.add(worker);
    onTestFinished(() => void this.#workers.delete(worker));
    void worker.exitCode.then(() => {
      if (!this.#workers.delete(worker)) return;
      this.#workerExits++;
      this.startWorker(command);
    });
  }

  async killWorkers(): Promise<void> {
    const workers = [...this.#workers];
    this.#workers.clear();
    await Promise.all(workers.map((worker) => worker.kill()));
  }

  /** Enqueues the jobs in one batch for each kill. The leader dies while the batch is being added and worked on. */
  async produce(command: Command, { jobs, kills }: Size): Promise<void> {
    const producer = new Program(command, (line) => this.#onLine(line));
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
      await this.#cluster.end(leader, 'SIGKILL');
      this.#kills++;
      await this.#cluster.leader();
      this.#cluster.start(leader);
    }
    await reach(jobs, 0);
    await this.#cluster.leader();
  }

  /** The jobs whose enqueueing was acknowledged, and that have not run. */
  undone(): number[] {
    return [...this.#added].filter((job) => !this.#done.has(job));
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

  #onLine(line: string): void {
    const [event, number] = line.split(' ');
    const job = Number(number);
    if (event === 'added') this.#added.add(job);
    else if (event === 'refused') this.#refusals++;
    else if (event === 'done' && this.#done.has(job)) this.#repeats++;
    else if (event === 'done') this.#done.add(job);
  }
}
