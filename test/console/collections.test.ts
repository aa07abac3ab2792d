import { expect, it } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Ask } from '../../src/tools/console/top/link.ts';
import { readValue } from '../../src/tools/console/top/value_pane.ts';
import { ServerRig } from '../server/rig.ts';

it('the console shows the type, the size and the first members of a collection', async () => {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  const ask: Ask = async (...parts) => {
    const words = parts.map((part) => (typeof part === 'string' ? part : fromUtf8(part)));
    const reader = new ReplyReader();
    const bulks = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    reader.push(utf8(client.askUntilAnswered(`*${words.length}\r\n${bulks.join('')}`)));
    const reply = reader.next() ?? expect.fail('no reply');
    if (reply.type === 'error') throw new Error(reply.text);
    return reply;
  };
  const cases = [
    ['HSET h b 1 a 2', 'hash of 2 fields', 'b  1\na  2'],
    ['SADD s a\nb', 'set of 1 member', 'a\\nb'],
    ['ZADD z 2 a 1.5 b', 'sorted set of 2 members', 'b  1.5\na  2'],
    ['XADD x 1-1 f v', 'stream of 1 entry', '1-1  f  v'],
    [`RPUSH l${' e'.repeat(103)}`, 'list of 103 elements', `${'e\n'.repeat(100)}… and 3 more`],
  ];
  for (const [line, summary, text] of cases) {
    const [verb, key, ...args] = line.split(' ');
    await ask(verb, key, ...args);
    const { kind, head } = (await readValue(ask, utf8(key), 'preview')) ?? expect.fail('no value');
    expect([kind?.summary, fromUtf8(head)]).toEqual([summary, text]);
  }
});
