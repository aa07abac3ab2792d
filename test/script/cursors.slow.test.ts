/** Cursors of SCAN in scripts, which run at the leader wherever the client is connected. */
import { describe, expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { ServerRig, type TestClient } from '../server/rig.ts';

const KEYS = ['user:1', 'user:18', 'user:19', `user:2${'0'.repeat(200)}`, 'user:3'];
const PAGE = "return redis.call('scan', tonumber(ARGV[1]), 'count', 1)";

function ask(client: TestClient, ...words: string[]): string {
  return client.askUntilAnswered(format(words, 'resp')).trim();
}

/** Parses the cursor and the key of a one-key SCAN page. */
function pageOf(reply: string): string[] {
  const found = /\*2\r\n\$\d+\r\n(\d+)\r\n\*1\r\n\$\d+\r\n(.*)$/.exec(reply);
  expect(found, reply).not.toBeNull();
  return found?.slice(1) ?? [];
}

function prepare(): { rig: ServerRig; leader: TestClient; follower: TestClient } {
  const rig = new ServerRig(3);
  const [leader, follower] = [rig.leader(), (rig.leader() % 3) + 1].map((id) => rig.connect(id));
  expect(ask(leader, 'MSET', ...KEYS.flatMap((key) => [key, 'v']))).toBe('+OK');
  return { rig, leader, follower };
}

describe.each(['leader', 'follower'] as const)('scan cursors in scripts at the %s', (role) => {
  const client = prepare()[role];
  const inMulti = (...words: string[]): string =>
    [['MULTI'], words, ['EXEC']].map((one) => ask(client, ...one))[2];
  const readers: Record<string, (cursor: string) => string> = {
    script: (cursor) => ask(client, 'EVAL', PAGE, '0', cursor),
    source: (cursor) => ask(client, 'EVAL', PAGE.replace('ARGV[1]', cursor), '0'),
    plain: (cursor) => ask(client, 'SCAN', cursor, 'COUNT', '1'),
    multi: (cursor) => inMulti('SCAN', cursor, 'COUNT', '1'),
    'script in multi': (cursor) => inMulti('EVAL', PAGE, '0', cursor),
  };

  it.each([
    'page[1]',
    'tonumber(page[1])',
    "'' .. tonumber(page[1])",
    'cjson.decode(cjson.encode(page[1] + 0))',
  ])('a loop that keeps its cursor as %s sees every key', (kept) => {
    const source = `local at, n = 0, 0 repeat local page = redis.call('scan', at, 'count', 1) at, n = ${kept}, n + #page[2] until tonumber(at) == 0 return n`;
    expect(ask(client, 'EVAL', source, '0')).toBe(`:${KEYS.length}`);
  });

  it.each([
    ['script', 'plain'],
    ['plain', 'script'],
    ['plain', 'source'],
    ['multi', 'script in multi'],
    ['script in multi', 'multi'],
  ])('a cursor passes between %s and %s', (...turns) => {
    let cursor = '0';
    for (const [at, key] of KEYS.entries()) {
      const page = pageOf(readers[turns[at % 2]](cursor));
      expect(page[1]).toBe(key);
      expect(Number(page[0])).toBeLessThan(2 ** 53);
      cursor = page[0];
    }
    expect(cursor).toBe('0');
  });

  it('a script can pass a long text-dialect cursor as a string, but not as a number', () => {
    const [cursor] = /\d{15,}/.exec(client.ask('SCAN 0 COUNT 2\n')) ?? [''];
    expect(cursor).toBe(BigInt(`0x01${Buffer.from(KEYS[2]).toString('hex')}`).toString());
    expect(pageOf(ask(client, 'EVAL', PAGE.replace('tonumber', ''), '0', cursor))[1]).toBe(KEYS[2]);
    expect(readers.script(cursor)).toContain('pass it as a string');
  });
});

it('accepts a scan cursor that a script has stored in a key, but not from another user', () => {
  const { leader, follower } = prepare();
  const source =
    "local page = redis.call('scan', redis.call('get', 'at') or 0, 'match', 'user:*', 'count', 1) redis.call('set', 'at', page[1]) return page[2][1]";
  for (const [at, client] of [leader, follower, leader].entries())
    expect(ask(client, 'EVAL', source, '0')).toContain(KEYS[at]);
  expect(ask(leader, 'ACL', 'SETUSER', 'ann', 'on', '>secret', '~*', '+@all')).toBe('+OK');
  expect(ask(leader, 'AUTH', 'ann', 'secret')).toBe('+OK');
  expect(ask(leader, 'EVAL', source, '0')).toContain('is not known here: begin the scan again');
});

it("continues a script's cursor under the next leader", () => {
  const { rig, follower } = prepare();
  const [cursor] = pageOf(ask(follower, 'EVAL', PAGE, '0', '0'));
  const old = rig.leader();
  rig.machine(old).node?.replica.transferLeadership(((old + 1) % 3) + 1);
  rig.run(1000);
  expect(rig.leader()).not.toBe(old);
  expect(pageOf(ask(follower, 'EVAL', PAGE, '0', cursor))[1]).toBe(KEYS[1]);
});
