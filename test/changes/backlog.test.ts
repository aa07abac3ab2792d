import { expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import type { KeyEvent } from '../../src/changes/stream/event.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { ChangesRig } from '../backup/changes_rig.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';

const ROUNDS = 25;
/** Its writes are too long for the commit to carry, so each shard gets them in an entry of their own. */
const SCRIPT = `redis.call('DECR', KEYS[1]); redis.call('SET', KEYS[2] .. 'pad', string.rep('0', 300)); redis.call('INCR', KEYS[2])`;
/** The eighths of the slots between which each client transfers. Some shards are busier than others. */
const PAIRS = ['04', '15', '40', '24', '35', '52', '42', '25', '62', '07'];

it('a backlog of several shards passes through many states, which have only whole transactions', () => {
  setTinySizes(['backlog-step-bytes', 'carried-bytes']);
  onTestFinished(() => setTinySizes([]));
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const changes = new ChangesRig(rig).start();
  changes.run(changes.stream.checkpoint());
  changes.crash();

  const busy = rig.client();
  const clients = PAIRS.map(() => rig.client());
  for (let round = 0; round < ROUNDS; round++) {
    for (const [at, client] of clients.entries()) {
      const [from, to] = [...PAIRS[at]].map((eighth) => `{${keyIn(Number(eighth), 8)}}${at}`);
      client.send(at % 2 === 0 ? ['EVAL', SCRIPT, '2', from, to] : `TXN THEN 2 DECR ${from} 2 INCR ${to}`);
    }
    busy.pipeline(...Array(12).fill(`SET {${keyIn(round % 8, 8)}}busy ${'0'.repeat(80)}`));
    if (round === 10) rig.operate('SHARD SPLIT INTO 4');
    for (const client of clients) client.next();
  }

  const states: number[][] = [];
  changes.start({
    sink: {
      ...changes.sink,
      showsState: true,
      *onMoment(view) {
        const events = [...(changes.events as KeyEvent[]), ...[...view.earlyEvents()].flat()];
        const amounts = new Map(
          events.map(({ key, after }) => [fromUtf8(key), Number(fromUtf8(after as Uint8Array))]),
        );
        states.push([...amounts.values()]);
        yield null;
      },
    },
  });
  changes.take();
  const sumOf = (amounts: number[]) => amounts.reduce((sum, amount) => sum + amount, 0);
  expect(new Set(states.map(sumOf))).toEqual(new Set([0]));
  const transfers = states.map((amounts) => sumOf(amounts.map(Math.abs)) / 2);
  expect(transfers.at(-1)).toBe(ROUNDS * clients.length);
  expect(Math.max(...transfers.map((count, at) => count - (transfers[at - 1] ?? 0)))).toBeLessThan(
    3 * clients.length,
  );
});
