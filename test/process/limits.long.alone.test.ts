/** No command within the limits stalls a node. `steady_term.ts` says how long a stall must be to count. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import type { ProcessCluster } from './cluster.ts';
import { extremesOf, LIMIT_CASES, type LimitCase } from './limit_cases.ts';
import { RawConnection } from './raw_connection.ts';
import { FEW_STEPS, inOneTerm, startWatched } from './steady_term.ts';

let cluster: ProcessCluster;
let buckets = 0;

beforeAll(async () => {
  cluster = await startWatched(FEW_STEPS);
});

afterAll(async () => await cluster?.stop());

async function run({ pipelines, errors }: LimitCase, role: 'leader' | 'follower'): Promise<void> {
  await inOneTerm(cluster, async (leader, check) => {
    const port = role === 'leader' ? leader : (cluster.ports.find((other) => other !== leader) ?? 0);
    const connection = await RawConnection.open(port);
    try {
      await connection.send([['USE', `b${buckets++}`]]);
      for (const pipeline of pipelines()) {
        const failures = (await connection.send(pipeline)).flatMap((reply) =>
          reply.type === 'error' && errors?.test(reply.text) !== true ? [reply.text.slice(0, 200)] : [],
        );
        const verb = pipeline[0].slice(0, 1).toString();
        await check(verb);
        expect(failures.slice(0, 3), verb).toEqual([]);
      }
    } finally {
      connection.close();
    }
  });
}

describe.each(LIMIT_CASES)('$name', (limitCase) => {
  it('cause no election when sent to the leader', async () => await run(limitCase, 'leader'));
  if (limitCase.isForwarded)
    it('cause no election when sent through a follower', async () => await run(limitCase, 'follower'));
});

it('commands cause no election at their maximum argument count or length', async () => {
  const commands = COMMAND_TABLE.all.flatMap((command) => command.subcommands?.all ?? [command]);
  // The words are arbitrary, so most commands refuse them. Only an error about the cluster fails the test.
  const errors = /^(?!.*(unknown outcome|no leader|overloaded))/s;
  await run({ name: 'table', pipelines: () => extremesOf(commands), errors }, 'leader');
});
