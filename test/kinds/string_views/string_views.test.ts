/** What a comparison with Redis cannot check: limits, long values, shards, rights, and bytes recorded from Redis 7.0.15. */
import { describe, expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const MIB = 1024 * 1024;
/** After `PFADD key a b c d e f g "a longer element"`. */
const RUNS = '43f480427780560c80443c84388050b184498c80426d80425a';
const header = (cache: string): string => `48594c4c01000000${cache}`;
const STALE = header('0000000000000080');

function setHex(client: ShardClient, key: string, hex: string): void {
  const script = `return redis.call('SET', KEYS[1], (ARGV[1]:gsub('..', function(x) return string.char(tonumber(x, 16)) end)))`;
  expect(client.ask(['EVAL', script, '1', key, hex])).toBe('OK');
}

function getHex(client: ShardClient, key: string): string {
  const script = `return (redis.call('GET', KEYS[1]):gsub('.', function(x) return ('%02x'):format(x:byte()) end))`;
  return client.ask(['EVAL', script, '1', key]);
}

describe('bit commands', () => {
  it('work on values that take several slices', () => {
    const client = new ShardRig(1).client();
    const last = 8 * 2 * MIB - 1;
    client.pipeline(`SETBIT a ${last} 1`, 'SETBIT b 9 1', 'BITOP XOR c b a', 'BITOP NOT d a');
    expect(client.pipeline('BITPOS a 1', 'BITCOUNT c', 'BITPOS d 0', 'BITCOUNT d 3 -3 BIT')).toEqual([
      last,
      2,
      last,
      last - 4,
    ]);
    expect(client.ask(`BITFIELD_RO c${` GET u2 ${last}`.repeat(100)}`)).toEqual(Array(100).fill(2));
  });
});

describe('a HyperLogLog', () => {
  it('has the bytes that Redis gives it', () => {
    const client = new ShardRig(1).client();
    client.ask(['PFADD', 'short', ...'abcdefg', 'a longer element']);
    client.ask(['PFADD', 'long', 'x'.repeat(200_003)]);
    expect([getHex(client, 'short'), getHex(client, 'long')]).toEqual([STALE + RUNS, `${STALE}441a807be3`]);
    client.ask(['PFADD', 'dense', ...Array.from({ length: 10_000 }, (_none, at) => `e${at}`)]);
    const digest = "return redis.sha1hex(redis.call('GET', 'dense'))";
    expect(client.pipeline(['EVAL', digest, '0'], 'PFCOUNT dense')).toEqual([
      '815121cd20d56c18b25dc3df04d13b8fe679a663',
      9973,
    ]);
  });

  it("uses Redis' cached count until it changes", () => {
    const client = new ShardRig(1).client();
    setHex(client, 'h', header('6400000000000000') + RUNS);
    expect(client.pipeline('PFADD h a', 'PFCOUNT h', 'PFADD h z', 'PFCOUNT h')).toEqual([0, 100, 1, 9]);
  });

  it('is refused if it is corrupt', () => {
    const client = new ShardRig(1).client();
    const errors = (hex: string) => {
      setHex(client, 'h', hex);
      return new Set(client.pipeline('PFADD h x', 'PFCOUNT h', 'PFCOUNT h none', 'PFMERGE to h'));
    };
    for (const runs of ['', '7f', '7ffe', '7fff00', '7ffe83', `${RUNS}80`])
      expect(errors(STALE + runs)).toEqual(new Set(['-INVALIDOBJ Corrupted HLL object detected']));
    for (const hex of ['', STALE.slice(0, -2), STALE.replace('01', '00'), STALE.replace('01', '02') + RUNS])
      expect(errors(hex)).toEqual(new Set(['-WRONGTYPE Key is not a valid HyperLogLog string value.']));
    expect(client.ask('EXISTS to')).toBe(0);
  });
});

describe('LCS', () => {
  it('compares strings that take several slices, up to its limit', () => {
    const client = new ShardRig(1).client();
    client.ask(['MSET', 'a', 'ab'.repeat(2500), 'b', `${'b'.repeat(4000)}a`, 'c', 'c'.repeat(30_000)]);
    expect(client.pipeline('LCS a b LEN', 'LCS b a')).toEqual([2500, expect.stringMatching(/^b{2499}[ab]$/)]);
    expect(client.ask('LCS a c')).toContain('max LCS cells');
  });
});

describe('MOVE', () => {
  it('takes the members of a collection or a vector set along', () => {
    const client = new ShardRig(1).client();
    const elements = Array.from({ length: 500 }, (_none, at) => `element-${at}`);
    client.pipeline(['RPUSH', 'list', ...elements], 'VADD vectors VALUES 2 1 0 east');
    expect(client.pipeline('MOVE list 1', 'MOVE vectors 1', 'DBSIZE', 'FLUSHDB')).toEqual([1, 1, 0, 'OK']);
    expect(client.pipeline('SELECT 1', 'LRANGE list 0 -1', 'VSIM vectors VALUES 2 1 0')).toEqual([
      'OK',
      elements,
      ['east'],
    ]);
  });

  it('needs rights on both buckets', () => {
    const client = new ShardRig(1).client();
    client.pipeline(
      'SET a 1',
      'ACL SETUSER ann on nopass ~* +@all resetbuckets bucket:default bucket:db1',
      'AUTH ann x',
    );
    expect(client.pipeline('MOVE a 2', 'MOVE a 1')).toEqual([expect.stringMatching(/^-NOPERM/), 1]);
  });
});

it('a command that changes nothing does not disturb WATCH', () => {
  const client = new ShardRig(1).client();
  client.pipeline('SETBIT bits 7 1', 'PFADD h a', 'WATCH bits h');
  client.pipeline(
    'SETBIT bits 7 1',
    'BITFIELD bits OVERFLOW FAIL INCRBY u8 0 255',
    'PFADD h a',
    'PFMERGE h h',
  );
  expect(client.pipeline('PFCOUNT h', 'MULTI', 'GETBIT bits 7', 'EXEC').at(-1)).toEqual([1]);
});

it('commands of several keys work across shards', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  const [a, b, g, h] = [keyIn(0, 2), keyIn(1, 2), keyIn(0, 2, 'h'), keyIn(1, 2, 'h')];
  client.pipeline(`MSET ${a} abcd ${b} bd`, `PFADD ${g} x y`, `PFADD ${h} y z`);
  expect(client.pipeline(`LCS ${a} ${b}`, `BITOP OR ${b} ${a} ${a} ${b}`, `GET ${b}`)).toEqual([
    'bd',
    4,
    'cfcd',
  ]);
  expect(client.pipeline(`PFCOUNT ${g} ${h}`, `PFMERGE ${g} ${h}`, `PFCOUNT ${g}`)).toEqual([3, 'OK', 3]);
  expect(client.pipeline(`MOVE ${b} 3`, 'SELECT 3', `GET ${b}`)).toEqual([1, 'OK', 'cfcd']);
});
