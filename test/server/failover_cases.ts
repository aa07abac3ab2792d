/** Commands whose answers show what a failover has done to them. */
import { expect } from 'vitest';
import { keyIn, type ShardClient, type ShardRig } from '../shards/rig.ts';

type Command = string | string[];

const [A, B] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];
const COUNT = "return {redis.call('INCR', KEYS[1]), 'counted'}";

/** Each case's answers show whether a command ran twice, and whether a read saw a later write. */
export const CASES: Record<string, (round: number) => [Command[], unknown[]]> = {
  'a write': (round) => [[`INCR ${A}`], [round]],
  'a script': (round) => [[['EVAL', COUNT, '1', A]], [[round, 'counted']]],
  'a mixed pipeline': (round) => [
    [`INCRBY ${A} 0`, `GET ${A}`, ['EVAL', COUNT, '1', A], `GET ${A}`, `SET {${A}}x 1`, `DEL {${A}}x`],
    [round - 1, `${round - 1}`, [round, 'counted'], `${round}`, 'OK', 1],
  ],
  'a transaction': (round) => [
    ['MULTI', `INCR ${A}`, `INCR ${B}`, 'EXEC'],
    ['OK', 'QUEUED', 'QUEUED', [round, round]],
  ],
  'a blocking pop': (round) => [
    [`RPUSH ${A} ${round}`, `BLPOP ${A} 0`],
    [1, [A, `${round}`]],
  ],
};

/** Sends the commands, and lets a fault strike a little later in each round, so that it meets each step of their way. */
export function failOver(
  rig: ShardRig,
  name: string,
  connect: () => ShardClient,
  fault: () => () => void,
): void {
  for (let round = 1; round <= 10; round++) {
    const client = connect();
    const [commands, answers] = CASES[name](round);
    client.ask('PING');
    client.send(...commands);
    rig.run(0.7 * round);
    const heal = fault();
    expect(
      commands.map(() => client.next()),
      `round ${round}`,
    ).toEqual(answers);
    heal();
    rig.run(1000);
  }
  rig.expectNoFailure();
}

export function leaderOf(rig: ShardRig, id = 1): number {
  const { map } = rig.shardsOf(id);
  return (map.isSplit ? map.all[map.all.length - 1].leader : rig.leader()) ?? 0;
}

export function kill(rig: ShardRig, id: number): () => void {
  rig.kill(id);
  return () => rig.boot(id);
}
