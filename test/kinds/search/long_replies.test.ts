/** A long answer travels packed and is written in pieces. The last release's nodes do neither, so their replies are the measure. */
import { expect, it, onTestFinished } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setRareProbe } from '../../../src/base/rare.ts';
import { ShardRig } from '../../shards/rig.ts';
import { times } from './stepped.ts';

const DOCUMENTS = 1500;
const LOADS = 'LOAD 3 @n @a @b';

function filled(options = {}) {
  const rig = new ShardRig(1, options);
  const client = rig.client();
  client.pipeline(
    'FT.CREATE i SCHEMA n NUMERIC',
    ...times(DOCUMENTS, (n) => `HSET k${n} n ${n} a x${n} b y`),
  );
  return { rig, client };
}

const [packing, plain] = [filled(), filled({ peerRevision: OLDEST_PEER_REVISION })];

it.each(['whole', 'split'])(
  'a long reply is the same in pieces, and keeps its place in a pipeline (%s)',
  (layout) => {
    const [one, other] = [packing, plain].map(({ rig, client }) => {
      if (layout === 'split') rig.operate('SHARD SPLIT 0');
      const commands = [
        'FT.SEARCH i * SORTBY n WITHSORTKEYS LIMIT 1 9999',
        'GET none',
        `FT.AGGREGATE i * ${LOADS} SORTBY 1 @n MAX 9999`,
        'PING',
      ];
      const inResp3 = rig.connect(1);
      inResp3.send('HELLO 3\r\n');
      rig.run(10);
      inResp3.take();
      inResp3.send(`${commands.join('\r\n')}\r\n`);
      rig.run(500);
      const [page] = client.ask(`FT.AGGREGATE i * ${LOADS} SORTBY 1 @n MAX 9999 WITHCURSOR COUNT 1400`);
      const [, revised] = client.ask(`READ STALE REV ${commands[0]}`);
      return [client.pipeline(...commands), inResp3.take(), page, revised];
    });
    expect(one[0][0]).toHaveLength(1 + 3 * (DOCUMENTS - 1));
    expect(one[1]).toMatch(/total_results/);
    expect(one).toEqual(other);
  },
);

it('a long reply takes many turns, but a script gets it whole', () => {
  const { client } = packing;
  let pieces = 0;
  setRareProbe({
    maybe: () => false,
    sometimes: (name) => name === 'an answer is sent in pieces' && pieces++,
  });
  onTestFinished(() => setRareProbe(null));
  client.ask('FT.SEARCH i * LIMIT 0 9999');
  // The probe counts the pieces after the first.
  expect(pieces).toBeGreaterThan(0);
  expect(client.ask(['EVAL', "return #redis.call('FT.SEARCH', 'i', '*', 'LIMIT', 0, 1000)", '0'])).toBe(2001);
});

it('a subscriber gets no message amid a long reply', () => {
  const { rig } = packing;
  const [subscriber, publisher] = [rig.connect(1), rig.connect(1)];
  subscriber.send('HELLO 3\r\nSUBSCRIBE news\r\n');
  rig.run(10);
  subscriber.take();
  const ask = (): void => subscriber.send('FT.SEARCH i * SORTBY n LIMIT 0 9999\r\n');
  ask();
  rig.run(500);
  const reply = subscriber.take();
  let pieces = 0;
  setRareProbe({
    maybe: () => false,
    sometimes: (name) => name === 'an answer is sent in pieces' && pieces++,
  });
  onTestFinished(() => setRareProbe(null));
  ask();
  publisher.send('PUBLISH news hello\r\n');
  rig.run(500);
  expect([pieces, subscriber.take().includes(reply)]).toEqual([1, true]);
});
