import { expect, it } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Ask } from '../../src/display/replies.ts';
import type { ClusterMonitor } from '../../src/tools/console/top/cluster_monitor.ts';
import { FeedScreen } from '../../src/tools/console/top/feed_screen.ts';
import { KeyTree } from '../../src/tools/console/top/key_tree.ts';
import type { Ui } from '../../src/tools/console/top/screen.ts';
import { readValue } from '../../src/tools/console/top/value_pane.ts';
import { ServerRig } from '../server/rig.ts';

function askNewNode(): Ask {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  return async (...parts) => {
    const words = parts.map((part) => (typeof part === 'string' ? part : fromUtf8(part)));
    const reader = new ReplyReader();
    const bulks = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    reader.push(utf8(client.askUntilAnswered(`*${words.length}\r\n${bulks.join('')}`)));
    const reply = reader.next() ?? expect.fail('no reply');
    if (reply.type === 'error') throw new Error(reply.text);
    return reply;
  };
}

it('the console shows the type, the size and the first members of a collection', async () => {
  const ask = askNewNode();
  const cases = [
    ['HSET h b 1 a 2', 'hash of 2 fields', 'b  1\na  2'],
    ['SADD s a\nb', 'set of 1 member', '"a\\nb"'],
    [`HSET long f ${'v'.repeat(9000)}`, 'hash of 1 field', `f  ${'v'.repeat(9000)}`],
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

it.each([
  ['arr[0]', ['arr[0]', '"arr[0] "']],
  ['arr[01]', ['arr0']],
])("top's filter %s is a prefix if a key begins with it, and otherwise a pattern", async (filter, names) => {
  const ask = askNewNode();
  await ask('MSET', 'arr0', 'v', 'arr[0]', 'v', 'arr[0] ', 'v');
  const tree = new KeyTree({ ask, inBucket: () => ask } as unknown as ClusterMonitor, filter);
  await tree.loadBuckets();
  await tree.open(tree.rows[0]);
  expect(tree.rows.flatMap((row) => (row.kind === 'key' ? [row.name] : []))).toEqual(names);
});

it("top's feed names the type of a changed hash", async () => {
  const ask = askNewNode();
  const screen = new FeedScreen({ inBucket: () => ask } as unknown as ClusterMonitor, {} as Ui);
  await screen.refresh();
  await ask('HSET', 'h', 'f', 'v');
  await screen.refresh();
  const lines = screen.render({ width: 80, height: 5 }).map((line) => line.map(({ text }) => text).join(''));
  expect(lines.join('\n')).toMatch(/set +h +hash/);
});
