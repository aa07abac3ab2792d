/** The leader's process is suspended and resumes without knowing that it was replaced. It must not serve stale reads. */
import { afterEach, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const PAUSE_MS = 5000;
const MAX_AGE_MS = 1000;
/** Shorter than the timeout after which a silent peer is considered dead. */
const HANG_MS = 2500;
const WRITERS = Array.from({ length: 24 }, (_none, at) => at);

const READS = {
  linearizable: ['GET', 'n'],
  lease: ['READ', 'LEASE', 'GET', 'n'],
  stale: ['READ', 'STALE', 'MAXAGE', String(MAX_AGE_MS), 'GET', 'n'],
} as const;

type Kind = keyof typeof READS;
const KINDS = Object.keys(READS) as Kind[];

interface Asked {
  readonly kind: Kind;
  /**
   * The lowest correct reply: the highest count acknowledged before the read was sent. For a stale read, that time is moved
   * back by the allowed staleness.
   */
  readonly atLeast: number;
  readonly reply: Promise<ClientReply>;
}

let cluster: ProcessCluster | null = null;
const clients: Client[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await cluster?.stop();
  cluster = null;
});

async function connect(running: ProcessCluster, port: number): Promise<Client> {
  const client = await running.connect(port);
  clients.push(client);
  return client;
}

/** Increments a counter through a node until it is stopped, and records when each count was acknowledged. */
class Counter {
  readonly #acknowledged: { readonly n: number; readonly atMs: number }[] = [{ n: 0, atMs: 0 }];
  #stopped = false;

  /** Returns the highest count acknowledged by time `ms`. */
  at(ms: number): number {
    return this.#acknowledged.findLast(({ atMs }) => atMs <= ms)?.n ?? 0;
  }

  stop(): void {
    this.#stopped = true;
  }

  async run(client: Client): Promise<void> {
    while (!this.#stopped) {
      const reply = await client.command('INCR', 'n');
      // No leader for the moment.
      if (reply.type !== 'integer') continue;
      this.#acknowledged.push({ n: Number(reply.value), atMs: performance.now() });
    }
  }
}

function ask(readers: Readonly<Record<Kind, Client>>, counter: Counter, into: Asked[]): void {
  for (const kind of KINDS) {
    const now = performance.now();
    const atLeast = counter.at(kind === 'stale' ? now - MAX_AGE_MS : now);
    into.push({ kind, atLeast, reply: readers[kind].command(...READS[kind]) });
  }
}

/** Returns the replies that were too old, and how many reads of each kind returned a value. */
async function judge(asked: readonly Asked[]): Promise<{ past: string[]; answered: Record<Kind, number> }> {
  const past: string[] = [];
  const answered = { linearizable: 0, lease: 0, stale: 0 };
  for (const { kind, atLeast, reply } of asked) {
    const got = await reply;
    if (got.type === 'error') continue;
    answered[kind]++;
    const n = got.type === 'bulk' && got.value !== null ? Number(fromUtf8(got.value)) : 0;
    if (n < atLeast) past.push(`a ${kind} read was answered with ${n}, when ${atLeast} had to be in it`);
  }
  return { past, answered };
}

it('a resumed leader returns no outdated value, at any read level', async () => {
  const running = await ProcessCluster.start();
  cluster = running;
  await running.leader();
  await running.allAnswer();
  const leader = await running.leader();
  const [other = 0] = running.ports.filter((port) => port !== leader);
  const readers = {
    linearizable: await connect(running, leader),
    lease: await connect(running, leader),
    stale: await connect(running, leader),
  };
  const counter = new Counter();
  const counting = counter.run(await connect(running, other));
  const warm: Asked[] = [];
  await eventually('reads of a leader that runs', 10_000, async () => {
    ask(readers, counter, warm);
    await Promise.all(warm.map(({ reply }) => reply));
    return counter.at(performance.now()) > 20 ? true : null;
  });
  expect((await judge(warm)).past).toEqual([]);

  running.freeze(leader);
  const frozenAtMs = performance.now();
  const before = counter.at(frozenAtMs);
  const asked: Asked[] = [];
  while (performance.now() - frozenAtMs < PAUSE_MS) {
    ask(readers, counter, asked);
    // This only paces the requests. The node reads them all when it resumes.
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const during = counter.at(performance.now());
  running.thaw(leader);
  for (let n = 0; n < 100; n++) {
    ask(readers, counter, asked);
    await Promise.all(asked.slice(-KINDS.length).map(({ reply }) => reply));
  }
  counter.stop();
  await counting;
  const { past, answered } = await judge(asked);
  expect(past).toEqual([]);
  // The test is meaningful only if the other nodes made progress and the paused node answers again.
  expect(during).toBeGreaterThan(before + 20);
  for (const kind of KINDS) expect(answered[kind]).toBeGreaterThan(50);
});

it('a suspended leader does not stall clients of other nodes, even for requests sent during the pause', async () => {
  const running = await ProcessCluster.start();
  cluster = running;
  await running.allAnswer();
  const leader = await running.leader();
  const others = running.ports.filter((port) => port !== leader);
  const writers = await Promise.all(WRITERS.map((at) => connect(running, others[at % 2] ?? 0)));
  let longestMs = 0;
  let frozenAtMs = 0;
  let isOver = false;
  const writing = writers.map(async (client, at) => {
    for (let n = 0; !isOver; n++) {
      const askedAtMs = performance.now();
      await client.command('SET', `k${at}`, String(n));
      if (frozenAtMs > 0)
        longestMs = Math.max(longestMs, performance.now() - Math.max(askedAtMs, frozenAtMs));
    }
  });
  // Every client gets a reply, through either node.
  for (const client of writers) expect((await client.command('INCR', 'n')).type).toBe('integer');
  running.freeze(leader);
  frozenAtMs = performance.now();
  // This sleep is the fault under test: the leader stays suspended for this long.
  await new Promise((resolve) => setTimeout(resolve, HANG_MS));
  running.thaw(leader);
  await eventually('a leader that all know', 10_000, async () => {
    const known = await Promise.all(
      running.ports.map(async (port) => (await running.info(port))?.get('leader')),
    );
    return new Set(known).size === 1 && known[0] !== 'none' ? true : null;
  });
  isOver = true;
  await Promise.all(writing);
  // About 1.5 s on an idle machine. A request that is never resolved would wait for the full timeout of 10 s.
  expect(longestMs).toBeLessThan(6000);
});
