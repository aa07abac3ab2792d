/** What vector indexes cost the rest of a node: their memory, and the time of writers. */
import { describe, expect, it } from 'vitest';
import { CLIENT_BYTES_MIN, memoryPlan } from '../../src/server/options/memory_plan.ts';
import type { NodeOptions } from '../../src/server/options/node_options.ts';
import { SteppedWorkers, type VectorWorkers } from '../../src/vector/workers.ts';
import { ShardClient } from '../shards/rig.ts';
import { clustered } from '../vector/samples.ts';
import { ServerRig } from './rig.ts';

const SIZE = 600;
const PIPELINE = 20;
const draw = clustered('load', 8);

/** A builder that is slow, or stuck. */
class Builder implements VectorWorkers {
  readonly threads = 1;
  isStuck = false;
  later: (step: () => void) => void = () => {};
  readonly #workers = new SteppedWorkers((step) => this.later(step), 1);

  readonly #stuck: Parameters<VectorWorkers['run']>[2][] = [];

  readonly run: VectorWorkers['run'] = (arena, task, done) => {
    if (this.isStuck) this.#stuck.push(done);
    else this.#workers.run(arena, task, done);
  };

  fail(): void {
    for (const done of this.#stuck.splice(0))
      this.later(() => done({ ok: false, error: new Error('no thread') }));
  }

  release(): void {}
}

function start(nodes: number, options: Partial<NodeOptions> = {}) {
  const rig = new ServerRig(nodes);
  const builders = rig.machines.map(({ id }) => {
    const builder = new Builder();
    builder.later = (step) => rig.machine(id).clock.after(3, step);
    rig.kill(id);
    rig.bootWith(id, { vectors: { workers: builder }, ...options });
    return builder;
  });
  const leader = rig.leader();
  const indexesOf = (id: number) => rig.machine(id).node?.replica.maintenance.vectors ?? expect.fail();
  const msOf = (work: () => void): number => {
    const startUs = rig.scheduler.nowUs;
    work();
    return (rig.scheduler.nowUs - startUs) / 1000;
  };
  return { rig, builders, leader, client: new ShardClient(rig, leader), indexesOf, msOf };
}

const vadd = (n: number): string => `VADD s VALUES 8 ${draw().join(' ')} e${n} EF 16`;
const setDocument = (n: number): string => `SET doc${n} [${draw().join()}]`;
const CREATE = 'VINDEX CREATE i ON default PREFIX doc PATH $ DIM 8 EF 16';

function writeAll(
  client: ShardClient,
  write: (n: number) => string,
  afterEach = () => {},
  size = SIZE,
): void {
  for (let from = 0; from < size; from += PIPELINE) {
    const replies = client.pipeline(...Array.from({ length: PIPELINE }, (_none, at) => write(from + at)));
    expect(replies.join()).not.toContain('-');
    afterEach();
  }
}

function filled(nodes: number, write: (n: number) => string) {
  const started = start(nodes);
  started.client.ask(CREATE);
  writeAll(started.client, write);
  started.rig.run(3000);
  return started;
}

describe.each([
  ['a set', vadd],
  ['an index over JSON', setDocument],
])('replacing every vector of %s again and again', (_what, write) => {
  it('waits for the builder, so that each rebuild finishes', () => {
    const { client, indexesOf } = filled(1, write);
    writeAll(client, write);
    const pending: number[] = [];
    writeAll(client, write, () => pending.push(indexesOf(1).totals.pending));
    expect(Math.min(...pending)).toBeLessThan(SIZE);
  });

  it('delays no other write, no answer by more than a second, and none once the index has failed', () => {
    const { rig, builders, client, msOf } = filled(1, write);
    builders[0].isStuck = true;
    let slowestMs = 0;
    for (let n = 0; n < SIZE && slowestMs < 100; n++) slowestMs = msOf(() => client.ask(write(n)));
    expect(slowestMs).toBeGreaterThan(900);
    expect(slowestMs).toBeLessThan(1100);
    client.send(write(0));
    const other = new ShardClient(rig, 1);
    expect(msOf(() => other.pipeline('SET other 1', 'VADD t VALUES 1 1 a', 'GET doc0'))).toBeLessThan(100);
    expect(client.poll()).toBeUndefined();
    builders[0].fail();
    expect(msOf(() => client.next())).toBeLessThan(100);
    expect(msOf(() => writeAll(client, write, undefined, 100))).toBeLessThan(900);
  });
});

it('a follower whose builder is stuck keeps its memory bounded, and its searches stay right', () => {
  const { rig, builders, leader, client, indexesOf } = filled(3, vadd);
  const follower = (leader % 3) + 1;
  const atRest = indexesOf(follower).totals.memoryBytes;
  builders[follower - 1].isStuck = true;
  let most = 0;
  const measure = (): void => {
    most = Math.max(most, indexesOf(follower).totals.memoryBytes);
  };
  for (let round = 0; round < 3; round++) writeAll(client, vadd, measure);
  // A few hundred spare vectors are a noticeable part of so small a set.
  expect(most / atRest).toBeLessThan(3.5);
  builders[follower - 1].isStuck = false;
  const reader = new ShardClient(rig, follower);
  const search = 'VSIM s ELE e7';
  expect(reader.ask(search)).toEqual(client.ask(`${search} TRUTH`));
});

it('a first bulk load does not wait for the builder, even with some duplicates', () => {
  const { builders, client, msOf } = start(1);
  builders[0].isStuck = true;
  expect(msOf(() => writeAll(client, (n) => vadd(n % 2000), undefined, 2200))).toBeLessThan(900);
});

it('vector indexes take their memory from the budget for clients, and warn when it has no more', () => {
  const events: string[] = [];
  const memoryBytes =
    2 ** 30 -
    memoryPlan({ memoryBytes: 2 ** 30, store: { residentBytes: 0 } }).clients +
    CLIENT_BYTES_MIN +
    150_000;
  const logger = { log: (_level: string, event: string) => void events.push(event) };
  const { rig, client, indexesOf } = start(1, { memoryBytes, logger, store: { residentBytes: 0 } });
  const spareBytes = (): number =>
    Number(rig.machine(1).node?.status().client_memory_bytes_max) - CLIENT_BYTES_MIN;
  const warnings = (): number => events.filter((event) => event === 'vector-memory-over-budget').length;
  writeAll(client, vadd);
  expect(spareBytes()).toBeLessThan(100_000);
  expect([spareBytes(), warnings()]).toEqual([150_000 - indexesOf(1).totals.memoryBytes, 0]);
  writeAll(client, (n) => vadd(SIZE + n));
  expect([spareBytes(), warnings()]).toEqual([0, 1]);
  client.ask('DEL s');
  rig.run(10);
  expect(spareBytes()).toBe(150_000);
});

it('the fields that a filter keeps count towards the budget without a further write', () => {
  const { rig, client } = filled(1, (n) => `${vadd(n)} SETATTR {"n":${n}}`);
  const clientBytes = (): number => Number(rig.machine(1).node?.status().client_memory_bytes_max);
  const before = clientBytes();
  client.ask('VSIM s ELE e1 FILTER .n<0');
  rig.run(10);
  expect(before - clientBytes()).toBe(16 * SIZE);
});

it('the backfill of a new index slows down while clients write, but finishes', () => {
  const msToScan = (command: string): number => {
    const { rig, client, msOf } = start(1);
    // A tick reads only one value of this length.
    writeAll(client, (n) => `SET doc${n} ${'x'.repeat(16 * 1024)}`, undefined, 200);
    rig.run(1000);
    client.ask(CREATE);
    const isScanned = (info: unknown[]): boolean => info[info.indexOf('scanned') + 1] === 200;
    return msOf(() => {
      while (!isScanned(client.ask('VINDEX INFO i'))) client.ask(command);
    });
  };
  expect(msToScan('SET other 1')).toBeGreaterThan(1.5 * msToScan('GET other'));
});
