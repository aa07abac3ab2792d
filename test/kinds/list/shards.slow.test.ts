import { beforeAll, describe, expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

describe('lists in several shards', () => {
  const [a, b, c, d] = [keyIn(0, 3, 'a'), keyIn(1, 3, 'b'), keyIn(0, 3, 'c'), keyIn(2, 3, 'd')];
  let client: ShardClient;
  const all = (key: string) => client.ask(`LRANGE ${key} 0 -1`);
  const fill = (...commands: string[]) => client.pipeline(`DEL ${a} ${b} ${c} ${d}`, ...commands);

  beforeAll(() => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 3');
    client = rig.client();
  });

  it('pop from the first key that has an element', () => {
    fill(...[d, c, b, a].map((key) => `RPUSH ${key} 1 2`));
    for (const key of [a, b, c, d]) {
      expect(client.ask(`BRPOP ${a} ${b} ${c} ${d} 1`)).toEqual([key, '2']);
      expect(client.ask(`LMPOP 4 ${a} ${b} ${c} ${d} LEFT COUNT 5`)).toEqual([key, ['1']]);
    }
    expect(client.ask(`LMPOP 4 ${a} ${b} ${c} ${d} LEFT`)).toBeNull();
  });

  it('mind another type only before the first element', () => {
    fill(`RPUSH ${b} 1`, `SET ${c} text`, `RPUSH ${d} 2`);
    expect(client.ask(`BLPOP ${a} ${b} ${c} ${d} 1`)).toEqual([b, '1']);
    expect(client.ask(`BLPOP ${a} ${b} ${c} ${d} 1`)).toMatch(/^-WRONGTYPE/);
    expect(all(d)).toEqual(['2']);
  });

  it('move an element, or leave it where it is', () => {
    fill(`RPUSH ${a} 1 2`, `RPUSH ${d} 3`, `SET ${b} text`);
    for (const source of [a, d]) expect(client.ask(`RPOPLPUSH ${source} ${b}`)).toMatch(/^-WRONGTYPE/);
    expect(client.ask(`RPOPLPUSH ${c} ${b}`)).toBeNull();
    expect(client.ask(`LMOVE ${a} ${d} LEFT RIGHT`)).toBe('1');
    expect([all(a), all(d)]).toEqual([['2'], ['3', '1']]);
  });

  it('see the earlier commands of a transaction', () => {
    fill();
    const commands = [`RPUSH ${d} 1`, `BRPOPLPUSH ${d} ${b} 0`, `BLPOP ${a} ${b} 0`, `BLPOP ${a} ${b} 0`];
    expect(client.pipeline('MULTI', ...commands, 'EXEC').at(-1)).toEqual([1, '1', [b, '1'], null]);
  });
});

describe('a blocking pop that is queued in MULTI', () => {
  it('does not make an earlier command of the pipeline wait', () => {
    const client = new ShardRig(1).client();
    const replies = client.pipeline('LINDEX q 0', 'MULTI', 'BLPOP q 0', 'EXEC');
    expect(replies).toEqual([null, 'OK', 'QUEUED', [null]]);
  });
});
