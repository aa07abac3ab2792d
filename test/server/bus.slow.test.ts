import { describe, expect, it } from 'vitest';
import { decodeNumber } from '../../src/kv/requests/field_codecs.ts';
import type { AskOptions, Query } from '../../src/server/peers/bus.ts';
import { messageTypes } from '../../src/server/peers/node_messages.ts';
import { ServerRig } from './rig.ts';

const TIMES_ID: Query<number> = {
  question: 1000,
  answer: 1001,
  decode: ([product]) => decodeNumber(product),
};

/** Three nodes, of which these know the query. Node 1 asks. */
function cluster(...answering: number[]) {
  const rig = new ServerRig(3);
  rig.leader();
  rig.run(500);
  const busOf = (id: number) => (rig.machine(id).node ?? expect.fail()).internals.peers.bus;
  const serve = (id: number) =>
    busOf(id).answer(TIMES_ID, ([factor], reply) => reply([id * decodeNumber(factor)]));
  for (const id of answering) serve(id);
  const ends: object[] = [];
  const ask = (options: Partial<AskOptions<number>> = {}) =>
    busOf(1).ask(TIMES_ID, {
      fields: [10],
      waitMs: 5000,
      done: (answers) => ends.push(Object.fromEntries(answers)),
      ...options,
    });
  return { rig, busOf, serve, ask, ends };
}

describe('a question on the bus', () => {
  it('ends once, as soon as all peers have answered it', () => {
    const { rig, ask, ends } = cluster(1, 2, 3);
    ask();
    ask({ fields: [1] });
    for (const ms of [100, 6000]) {
      rig.run(ms);
      expect(ends).toEqual([
        { 2: 20, 3: 30 },
        { 2: 2, 3: 3 },
      ]);
    }
  });

  it('ends at its deadline if a peer does not know it, or its answer is not accepted', () => {
    const { rig, ask, ends } = cluster(1, 2);
    ask();
    ask({ to: [2], accepts: ([product]) => product !== 20, waitMs: 5050 });
    rig.run(4900);
    expect(ends).toEqual([]);
    rig.run(200);
    expect(ends).toEqual([{ 2: 20 }, {}]);
  });

  it('hands an answer that comes after its end to the late receiver', () => {
    const { rig, busOf, ask } = cluster(2);
    const late: number[] = [];
    busOf(1).answer(
      TIMES_ID,
      () => {},
      (answer) => late.push(answer),
    );
    ask()();
    rig.run(100);
    expect(late).toEqual([20]);
  });

  it('is repeated over a new link', () => {
    const { rig, busOf, serve, ask, ends } = cluster(1);
    ask({ to: [3] });
    rig.run(100);
    serve(3);
    busOf(1).onLinkUp(3);
    rig.run(100);
    expect(ends).toEqual([{ 3: 30 }]);
  });

  it('never ends after it was cancelled, and leaves its answer to the next with its id', () => {
    const { rig, ask, ends } = cluster(1, 2);
    const cancel = ask({ to: [2], id: 7 });
    cancel();
    ask({ to: [2], id: 7, fields: [1] });
    cancel();
    rig.run(6000);
    expect(ends).toEqual([{ 2: 20 }]);
  });

  it('ends at once without peers, and when the node stops', () => {
    const { rig, ask, ends } = cluster(1);
    ask({ to: [] });
    ask();
    expect(ends).toEqual([{}]);
    rig.machine(1).node?.stop(() => {});
    rig.run(3000);
    expect(ends).toEqual([{}, {}]);
  });
});

it.each([33, 12])('refuses to declare the type %i, which is taken', (type) => {
  expect(() => messageTypes({ Another: type })).toThrow('a type of its own');
});
