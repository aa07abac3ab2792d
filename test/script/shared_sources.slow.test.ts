/** A MULTI block and a forwarded run hold the source of a script once, however often they call it. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { withOwnSources, withSharedSources } from '../../src/kv/operations/shared_sources.ts';
import type { Script } from '../../src/kv/requests/request.ts';
import { ServerRig } from '../server/rig.ts';

/** Together they have 26 MB, as a flow of 1,000 BullMQ jobs has. */
const CALLS = 1000;
const SOURCE = `return redis.call('INCR', KEYS[1]) --${'-'.repeat(26_000)}`;
const DIGEST = createHash('sha1').update(SOURCE).digest('hex');

function sendBlock(rig: ServerRig): { reply: string; count: string } {
  const follower = rig.connect((rig.leader() % 3) + 1);
  const ask = (...words: string[]) => follower.askUntilAnswered(format(words, 'resp')).trim();
  ask('SCRIPT', 'LOAD', SOURCE);
  ask('MULTI');
  for (let call = 0; call < CALLS; call++) ask('EVALSHA', DIGEST, '1', 'count');
  return { reply: ask('EXEC'), count: ask('GET', 'count') };
}

it('a MULTI block at a follower may call a long script a thousand times', () => {
  expect(sendBlock(new ServerRig(3)).count).toBe(`$4\r\n${CALLS}`);
});

it('a run gets its sources back, and one that names a missing source is refused', () => {
  const [one, other] = ['return 1', 'return 2'].map(
    (source): Script => ({
      type: 'script',
      bucket: 'b',
      keys: [],
      source: utf8(source),
      args: [],
      mode: 'write',
    }),
  );
  const run = [one, { type: 'program', guards: [], steps: [other, one] }, other] as const;
  const shared = withSharedSources(run);
  expect(shared[2]).toMatchObject({ sourceAt: 1, source: { length: 0 } });
  expect(withOwnSources(shared)).toEqual(run);
  expect(() => withOwnSources(shared.slice(1))).toThrow('names a source that its batch lacks');
});
