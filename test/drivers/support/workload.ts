/**
 * The work of the chaos test: every agent counts, runs transactions, follows a feed and contends for one lock. It records
 * what the calls return, and `check` compares that with what the cluster holds.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { expect } from 'vitest';
import { eventually } from '../../process/cluster.ts';
import type { Agent, Call } from './agent.ts';

/** The client that each agent has connected, and a timeout that outlasts every fault on a busy machine. */
export const CLIENT = { client: 'shared', timeoutMs: 120_000 } as const;

/** With four shards, each lies in another. */
const COUNTERS = ['{a}n', '{b}n', '{c}n', '{d}n'];
const FEED_PREFIX = 'fed:';
const LOCK_TTL_MS = 3000;
const PAUSE_MS = 20;
/** An agent waits when it is this many rounds ahead of another, because locks and transactions are not fair. */
const LEAD_MAX = 3;
const PROGRESS_ROUNDS = 2;

interface Worker {
  readonly task: string;
  readonly agent: Agent;
  rounds: number;
}

export class Workload {
  readonly #agents: readonly Agent[];
  readonly #workers: Worker[] = [];
  readonly #loops: Promise<void>[] = [];
  #failure: unknown = null;
  #isStopping = false;

  /** The sums that the increments of each counter have returned. */
  readonly #sums = new Map(COUNTERS.map((key) => [key, [] as number[]]));
  readonly #transactionSums: number[] = [];
  readonly #fedKeys: string[] = [];
  readonly #seenKeys = new Map<Agent, Set<string>>();
  readonly #tokens: number[] = [];
  #fencedWrites = 0;
  #uncertainFencedWrites = 0;

  constructor(agents: readonly Agent[]) {
    this.#agents = agents;
  }

  async start(): Promise<void> {
    for (const agent of this.#agents)
      await agent.call({ ...CLIENT, op: 'feedOpen', feed: 'f', prefix: FEED_PREFIX });
    for (const agent of this.#agents) {
      this.#follow(agent).catch((error) => this.#fail(error));
      this.#repeat('increments', agent, () => this.#increment(agent));
      this.#repeat('transactions', agent, () => this.#transfer(agent));
      this.#repeat('puts', agent, (round) => this.#putForFeeds(agent, round));
      this.#repeat('locks', agent, (round) => this.#holdLock(agent, round));
    }
  }

  /** Waits until every agent has begun and finished each of its tasks anew, and every feed has caught up. */
  async progress(when: string): Promise<void> {
    const goals = this.#workers.map(({ rounds }) => rounds + PROGRESS_ROUNDS);
    for (const [at, worker] of this.#workers.entries())
      await this.#until(`${worker.task} of ${worker.agent.name} ${when}`, () => worker.rounds >= goals[at]);
    await this.#feedsCatchUp(when);
  }

  /** Lets the workers finish their rounds. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#loops);
    await this.#feedsCatchUp('at the end');
  }

  /** Call it after `stop`. */
  async check(): Promise<void> {
    const read = async (key: string): Promise<number> =>
      Number(await this.#agents[0].call({ ...CLIENT, op: 'get', key }));
    for (const [key, sums] of this.#sums) expectEachOnce(key, sums, await read(key));
    expectEachOnce('the transactions', this.#transactionSums, await read('{a}to'));
    expect(await read('{b}from')).toBe(-this.#transactionSums.length);
    expect(new Set(this.#tokens).size, 'different tokens').toBe(this.#tokens.length);
    const fencedWrites = await read('{c}writes');
    expect(fencedWrites).toBeGreaterThanOrEqual(this.#fencedWrites);
    expect(fencedWrites).toBeLessThanOrEqual(this.#fencedWrites + this.#uncertainFencedWrites);
    expect(this.#fencedWrites).toBeGreaterThan(this.#agents.length);
  }

  async #increment(agent: Agent): Promise<void> {
    await Promise.all(
      [...this.#sums].map(async ([key, sums]) => {
        sums.push(Number(await agent.call({ ...CLIENT, op: 'increment', key, by: '1' })));
      }),
    );
  }

  async #transfer(agent: Agent): Promise<void> {
    const steps = [
      { op: 'add', key: '{a}to', by: '1' },
      { op: 'add', key: '{b}from', by: '-1' },
      { op: 'get', key: '{a}to' },
    ];
    const [sum] = await agent.call<string[]>({ ...CLIENT, op: 'transaction', steps });
    this.#transactionSums.push(Number(sum));
  }

  /** Each key is written once, because a feed skips values that were overwritten. */
  async #putForFeeds(agent: Agent, round: number): Promise<void> {
    const key = `${FEED_PREFIX}${agent.name}:${round}`;
    await agent.call({ ...CLIENT, op: 'put', key, value: key });
    this.#fedKeys.push(key);
  }

  async #follow(agent: Agent): Promise<void> {
    const seen = new Set<string>();
    this.#seenKeys.set(agent, seen);
    for (;;) {
      const change = await agent.call<{ key: string }>({ client: CLIENT.client, op: 'feedNext', feed: 'f' });
      expect(change).toMatchObject({ type: 'put', value: change.key });
      expect(seen.has(change.key), `the feed of ${agent.name} repeats ${change.key}`).toBe(false);
      seen.add(change.key);
    }
  }

  /** Each fenced write reads the token of the one before. With two holders at a time, it would find a higher one. */
  async #holdLock(agent: Agent, round: number): Promise<void> {
    const lock: Call = { ...CLIENT, lock: `round ${round}` };
    const token = await agent.call<number>({ ...lock, op: 'lock', name: '{d}lock', ttlMs: LOCK_TTL_MS });
    this.#tokens.push(token);
    const steps = [
      { op: 'get', key: '{c}token' },
      { op: 'put', key: '{c}token', value: String(token) },
      { op: 'add', key: '{c}writes', by: '1' },
    ];
    for (let write = 0; write < 2; write++) {
      const { result, error } = await agent.send({ ...lock, op: 'transaction', steps });
      if (error !== undefined) {
        expect(error, agent.name).toMatchObject({ code: 'LOCK_LOST' });
        if (error.mayHaveApplied) this.#uncertainFencedWrites++;
        break;
      }
      this.#fencedWrites++;
      const [previous] = result as (string | null)[];
      if (write === 0) expect(Number(previous), `the token before that of ${agent.name}`).toBeLessThan(token);
      else expect(Number(previous), `the token between two writes of ${agent.name}`).toBe(token);
    }
    await agent.call({ ...lock, op: 'unlock' });
  }

  #repeat(task: string, agent: Agent, runRound: (round: number) => Promise<void>): void {
    const worker: Worker = { task, agent, rounds: 0 };
    this.#workers.push(worker);
    const loop = async (): Promise<void> => {
      while (!this.#isStopping && this.#failure === null) {
        if (this.#workers.every((other) => other.task !== task || worker.rounds < other.rounds + LEAD_MAX)) {
          await runRound(worker.rounds);
          worker.rounds++;
        }
        await pause(PAUSE_MS);
      }
    };
    this.#loops.push(loop().catch((error) => this.#fail(error)));
  }

  async #feedsCatchUp(when: string): Promise<void> {
    const keys = [...this.#fedKeys];
    for (const [{ name }, seen] of this.#seenKeys)
      await this.#until(`every key in the feed of ${name} ${when}`, () => keys.every((key) => seen.has(key)));
  }

  /** Rejects at once if a worker has failed. */
  async #until(what: string, isDone: () => boolean): Promise<void> {
    await eventually(what, CLIENT.timeoutMs, async () => {
      if (this.#failure !== null)
        throw new Error(`a task failed while waiting for ${what}`, { cause: this.#failure });
      return isDone() || null;
    });
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
  }
}

/** A lost or doubled addition of 1 would leave a gap or a duplicate among the sums. */
function expectEachOnce(what: string, sums: readonly number[], total: number): void {
  const expected = Array.from({ length: total }, (_none, at) => at + 1);
  expect(
    sums.toSorted((a, b) => a - b),
    what,
  ).toEqual(expected);
}
