import { beforeAll, describe, expect, it } from 'vitest';
import { formatDouble } from '../../../src/protocol/double_text.ts';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const [a, b, c] = [keyIn(0, 3, 'a'), keyIn(1, 3, 'b'), keyIn(2, 3, 'c')];
let client: ShardClient;
const all = (key: string) => client.ask(`ZRANGE ${key} 0 -1 WITHSCORES`).join(' ');
const fill = (...commands: string[]) => client.pipeline(`DEL ${a} ${b} ${c}`, ...commands);

beforeAll(() => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 3');
  client = rig.client();
});

describe('a score', () => {
  it.each([
    ['0.1', '0.1'],
    ['-0', '0'],
    ['+inf', 'inf'],
    ['-Infinity', '-inf'],
    ['5e-324', '5e-324'],
    ['7372800000004097', '7372800000004097'],
    ['1152921504606846976', '1152921504606846976'],
    ['-4611686018427387904', '-4611686018427387904'],
    ['9223372036854775807', '9223372036854776000'],
    ['5e18', '5e+18'],
  ])('%s reaches clients and scripts as %s', (given, shown) => {
    const script = `redis.call('ZADD', KEYS[1], tonumber(redis.call('ZSCORE', KEYS[1], 'm')), 'n')
      return redis.call('ZMSCORE', KEYS[1], 'm', 'n')`;
    fill(`ZADD ${a} ${given} m`);
    expect(client.ask(`ZSCORE ${a} m`)).toBe(shown);
    expect(client.ask(['EVAL', script, '1', a])).toEqual([shown, shown]);
  });

  it('parses back from its text at every magnitude', () => {
    for (let value = 5e-324; Number.isFinite(value); value *= -Math.PI)
      expect(Number(formatDouble(value))).toBe(value);
  });

  it('never becomes NaN', () => {
    fill(`ZADD ${a} inf m`, `ZADD ${b} -inf m`);
    expect(client.ask(`ZINCRBY ${a} -inf m`)).toBe('-ERR resulting score is not a number (NaN)');
    expect(client.ask(`ZUNION 2 ${a} ${b} WITHSCORES`)).toEqual(['m', '0']);
    expect(client.ask(`ZINTER 1 ${a} WEIGHTS 0 WITHSCORES`)).toEqual(['m', '0']);
    expect(all(a)).toBe('m inf');
  });
});

describe('sorted sets in several shards', () => {
  it('pop from the first key that has a member', () => {
    fill(`ZADD ${b} 1 x 2 y`, `ZADD ${c} 3 z`);
    expect(client.ask(`BZPOPMAX ${a} ${b} ${c} 1`)).toEqual([b, 'y', '2']);
    expect(client.ask(`ZMPOP 3 ${a} ${b} ${c} MIN COUNT 5`)).toEqual([b, [['x', '1']]]);
    expect(client.ask(`BZMPOP 1 2 ${c} ${a} MIN`)).toEqual([c, [['z', '3']]]);
    expect(client.ask(`ZMPOP 3 ${a} ${b} ${c} MIN`)).toBeNull();
  });

  it('are combined and stored', () => {
    fill(`ZADD ${a} 1 x 2 y`, `ZADD ${b} 10 y 20 z`, `SET ${c} text`);
    expect(client.ask(`ZUNIONSTORE ${a} 2 ${b} ${c}`)).toMatch(/^-WRONGTYPE/);
    expect(client.ask(`ZUNIONSTORE ${c} 2 ${a} ${b} WEIGHTS 2 1`)).toBe(3);
    expect(all(c)).toBe('x 2 y 14 z 20');
    expect(client.ask(`ZINTERCARD 3 ${a} ${b} ${c}`)).toBe(1);
    expect(client.ask(`ZDIFF 2 ${c} ${a}`)).toEqual(['z']);
    expect(client.ask(`ZRANGESTORE ${a} ${c} +inf (2 BYSCORE REV`)).toBe(2);
    expect([all(a), all(b)]).toEqual(['y 14 z 20', 'y 10 z 20']);
  });
});

describe('a sorted set of several batches', () => {
  const add = (key: string, step: number) =>
    `ZADD ${key} ${Array.from({ length: 1200 }, (_none, at) => `${at} m${at * step}`).join(' ')}`;

  it('is intersected, subtracted and scanned in full', () => {
    client.pipeline(add('{t}1', 1), add('{t}2', 2));
    const counts = [
      'ZINTERSTORE {t}3 2 {t}1 {t}2',
      'ZDIFFSTORE {t}3 2 {t}1 {t}2',
      'ZINTERCARD 2 {t}1 {t}2 LIMIT 599',
    ];
    expect(client.pipeline(...counts)).toEqual([600, 600, 599]);
    const scanned: string[] = [];
    let cursor = '0';
    do {
      const [next, page] = client.ask(`ZSCAN {t}1 ${cursor} COUNT 500`);
      scanned.push(...page);
      cursor = next;
    } while (cursor !== '0');
    expect([scanned.length, new Set(scanned).size]).toEqual([2400, 2400]);
  });
});

describe('limits', () => {
  it('refuse a long member, and an endless draw', () => {
    expect(client.ask(['ZADD', a, '1', 'm'.repeat(2 ** 20 + 1)])).toMatch(/max member bytes/);
    fill(`ZADD ${a} 1 ${'m'.repeat(50_000)}`);
    expect(client.ask(`ZRANDMEMBER ${a} -9223372036854775807`)).toMatch(/max answer bytes/);
  });
});
