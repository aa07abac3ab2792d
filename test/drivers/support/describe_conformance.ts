/** Plays the cases of `clients/conformance` through drivers' agents, against real clusters. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { IS_LONG } from '../../long.ts';
import type { Program } from '../toolchain.ts';
import { Agent } from './agent.ts';
import { type Case, readCases, type Target } from './cases.ts';
import { Stage } from './stage.ts';

// Many cases mostly wait, for an expiry or a silent connection.
vi.setConfig({ maxConcurrency: 16 });

/** Every agent plays every case. Only the release run also has each agent play a case both with and without TLS. */
function targetsOf({ on }: Case, turn: number): readonly Target[] {
  if (IS_LONG || !on.includes('plain') || !on.includes('tls')) return on;
  return on.filter((target) => target !== (turn % 2 === 0 ? 'plain' : 'tls'));
}

export function describeConformance(programs: readonly [name: string, program: Program][]): void {
  const stage = new Stage();
  // The agents' cases share one queue, so that one agent's waits leave no core idle.
  const runs = readCases().flatMap((one, at) =>
    programs.flatMap(([name], turn) => targetsOf(one, turn + at).map((target) => ({ name, one, target }))),
  );

  describe.skipIf(programs.length === 0)('the agent', () => {
    const agents: Record<string, Agent> = {};
    beforeAll(async () => {
      await stage.start();
      for (const [name, program] of programs) agents[name] = new Agent(name, program);
    });
    afterAll(() =>
      Promise.all(Object.values(agents).map((agent) => agent.stop())).finally(() => stage.stop()),
    );

    for (const [name] of programs)
      it(`${name} refuses a server of another protocol`, async ({ onTestFinished }) => {
        const other = createServer().listen(0, '127.0.0.1');
        onTestFinished(() => void other.close());
        await once(other, 'listening');
        const url = `envelopedb://127.0.0.1:${(other.address() as AddressInfo).port}`;
        const answer = agents[name].send({ op: 'connect', client: 'other', url });
        const [socket] = await once(other, 'connection');
        await once(socket, 'readable');
        onTestFinished(() => socket.destroy());
        socket.write('-ERR unknown command\r\n');
        expect((await answer).error?.code).toBe('PROTOCOL');
      });

    for (const { name, one, target } of runs.filter(({ one }) => one.alone !== true))
      it.concurrent(`${name} > ${one.name} (${target})`, () => stage.play(one, target, agents[name]));
    for (const { name, one, target } of runs.filter(({ one }) => one.alone === true))
      it(`${name} > ${one.name} (${target})`, () => stage.play(one, target, agents[name]));
  });
}
