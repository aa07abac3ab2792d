import { expect, it } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Ask } from '../../src/display/replies.ts';
import { SetSearch } from '../../src/tools/console/top/set_search.ts';
import { command } from '../redis/transcript.ts';
import { ServerRig } from '../server/rig.ts';

it('finds each vector set once, across pages and buckets, even if a page fails', async () => {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  const ask: Ask = async (...parts) => {
    const reader = new ReplyReader();
    reader.push(utf8(client.askUntilAnswered(command(parts.join(' ')))));
    return reader.next() ?? expect.fail('no reply');
  };
  await ask('MSET', ...Array.from({ length: 1500 }, (_none, at) => `key${at} v`));
  for (const line of ['VADD a VALUES 1 1 e', 'VADD z VALUES 1 1 e', 'USE other', 'VADD a VALUES 1 1 e'])
    await ask(line);
  let pages = 0;
  const search = new SetSearch({
    ask,
    inBucket:
      (bucket) =>
      async (...parts) => {
        if (++pages === 2) throw new Error('no answer');
        await ask('USE', bucket);
        return await ask(...parts);
      },
  });
  const errors: string[] = [];
  while (search.state === 'searching') await search.step().catch(({ message }) => errors.push(message));
  expect(errors).toEqual(['no answer']);
  expect(search.found.map(({ bucket, key }) => `${bucket} ${fromUtf8(key)}`)).toEqual([
    'default a',
    'default z',
    'other a',
  ]);
});
