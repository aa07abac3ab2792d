/** Waits and subscriptions while the leader is a node of version 0.1.0. */

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { release } from '../earlier.ts';
import { eventually, ProcessCluster } from '../process/cluster.ts';
import { Agent, selectedAgents } from './support/agent.ts';
import { hostsOf } from './support/stage.ts';

const FIRST_RELEASE = await release('0.1.0');

describe.skipIf(!FIRST_RELEASE.isBuilt)('with one upgraded node of three', () => {
  let cluster: ProcessCluster;

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare(['--election-timeout-ms', '2000']);
    for (const port of cluster.ports) cluster.start(port, FIRST_RELEASE.program);
    await cluster.leader();
  });

  afterAll(() => cluster?.stop());

  it('every driver waits for that node, and returns to it after its restart', async () => {
    const leader = await cluster.leader();
    const [upgraded] = cluster.ports.filter((port) => port !== leader);
    const restart = async (): Promise<void> => {
      await cluster.end(upgraded, 'SIGKILL');
      cluster.start(upgraded);
      await eventually('the upgraded node', 60_000, () => cluster.info(upgraded));
    };
    const agents = (await selectedAgents()).map(([name, program]) => new Agent(name, program));
    onTestFinished(() => agents.forEach((agent) => void agent.kill()));
    const each = (call: (agent: Agent) => object) =>
      Promise.all(agents.map((agent) => agent.send({ client: 'a', timeoutMs: 90_000, ...call(agent) })));
    const onList = (call: string, args: unknown[], more = {}) =>
      each(({ name }) => ({ op: 'collection', collection: 'List', key: name, call, args, ...more }));
    const all = (answer: object) => agents.map(() => answer);

    await each(() => ({ op: 'connect', url: `envelopedb://${hostsOf([leader])}` }));
    const message = expect.stringContaining("no connected node has the feature 'collections'");
    expect(await onList('waitPopFront', [{ ms: 0 }], { timeoutMs: 1000 })).toEqual(
      all({ error: { code: 'TIMEOUT', mayHaveApplied: false, message } }),
    );

    const pops = onList('waitPopFront', [{ ms: 90_000 }]);
    const subscribed = each(({ name }) => ({ op: 'subscribe', subscription: 's', channels: [name] }));
    await restart();
    expect(await subscribed).toEqual(all({ result: null }));
    const restarted = restart();
    expect(await onList('pushBack', [['a', 'b']])).toEqual(all({ result: 2 }));
    await restarted;
    const refused = {
      error: { code: 'INVALID', message: expect.stringContaining('upgrade all nodes first') },
    };
    // Beside that version, even an upgraded node refuses a pop that waits.
    const left = ['a', 'b'];
    expect(await pops).toMatchObject(all(refused));
    expect(await onList('range', [0, -1])).toEqual(all({ result: left }));

    const next = () => each(() => ({ op: 'messageNext', subscription: 's' }));
    expect(await next()).toEqual(all({ result: 'gap' }));
    const steps = (key: string) => [
      { op: 'collection', collection: 'List', key, call: 'size', isRead: true },
      { op: 'collection', collection: 'List', key, call: 'popFront' },
    ];
    await each(({ name }) => ({ op: 'transaction', steps: steps(name) }));
    expect(await onList('size', [])).toEqual(all({ result: left.length - 1 }));
  });
});
