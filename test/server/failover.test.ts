/** A client of a surviving node gets the true answer to every command, and each takes effect once. */
import { describe, expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';

type Command = string | string[];

const [A, B] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];
const COUNT = "return {redis.call('INCR', KEYS[1]), 'counted'}";

/** Each case's answers show whether a command ran twice, and whether a read saw a later write. */
const CASES: Record<string, (round: number) => [Command[], unknown[]]> = {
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
function failOver(rig: ShardRig, name: string, connect: () => ShardClient, fault: () => () => void): void {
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

function leaderOf(rig: ShardRig, id = 1): number {
  const { map } = rig.shardsOf(id);
  return (map.isSplit ? map.all[map.all.length - 1].leader : rig.leader()) ?? 0;
}

function kill(rig: ShardRig, id: number): () => void {
  rig.kill(id);
  return () => rig.boot(id);
}

describe.each(Object.keys(CASES))('%s', (name) => {
  it.each([1, 2])('at a follower survives the death of the leader, with %i shards', (shards) => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate('SHARD SPLIT INTO 2');
    let leader = 0;
    const connect = () => {
      leader = leaderOf(rig);
      return rig.client((leader % 3) + 1);
    };
    failOver(rig, name, connect, () => kill(rig, leader));
  });

  it('at a leader survives its being frozen for three seconds', () => {
    const rig = new ShardRig(3);
    const freeze = () => {
      const { process } = rig.machine(rig.leader());
      process.pause();
      rig.run(3000);
      process.resume();
      return () => {};
    };
    failOver(rig, name, () => rig.client(rig.leader()), freeze);
  });
});

it('answers at a node that has no replica of the shard', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  rig.addNode();
  rig.settle();
  const [outsider] = [1, 2, 3, 4].filter((id) => rig.shardsOf(id).map.all[0].hosted === null);
  let leader = 0;
  const connect = () => {
    leader = rig.shardsOf(outsider).map.all[0].leader ?? 0;
    return rig.client(outsider);
  };
  failOver(rig, 'a mixed pipeline', connect, () => kill(rig, leader));
});
