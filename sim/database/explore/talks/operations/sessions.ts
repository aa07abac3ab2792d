/** Talks about sessions whose writes outlive them. */

import { slotOfKey } from '../../../world/oracle/timeline.ts';
import { preferring, type Talk, type Topic, talk } from '../talk.ts';

/** Enough for a write to leave its node. */
const SENT_MS = 5;
/** Enough for the shards to forget a session, or for a write to commit. A link bears a silence of twice as long. */
const SETTLE_MS = 600;
const KEY = 'outlived';

export const SESSIONS: Topic = {
  name: 'sessions',
  slots: {},
  rows: preferring({ nodes: 3, splits: [8000] }, talk('OUTLIVE SESSION', outlive, ['node'])),
};

/** A write's first copy is held up between two nodes. Its client repeats it at the leader, and closes the session. */
function outlive(first: Talk): void {
  const { world, hasMasters } = first.state;
  const own = world.machine(first.line.entrance.node).node;
  const leader = (
    hasMasters && own?.internals.shards.map.isSplit
      ? own.internals.shards.map.ofSlot(slotOfKey(KEY))
      : own?.replica
  )?.leader;
  const others = world.inService().filter(({ id }) => id !== leader && id !== world.leader());
  if (
    !leader ||
    others.length === 0 ||
    world.network.isBlocked(others[0].host, world.machine(leader).host) !== 'free'
  )
    return;
  const [near, far] = [leader, others[0].id].map((node) => first.as(`outliver@${node}`).aside());
  near.ask(['DEL', KEY]);
  const session = `${far.ask(['SESSION', 'OPEN'])}`;
  const write = (number: string): string[] => ['SESSION', 'DO', session, number, 'INCR', KEY];
  far.expect(1, write('1'));
  const routes = [[others[0].id, leader]] as const;
  first.state.onFault('cut', [others[0].id]);
  world.inject({ kind: 'cut', routes });
  try {
    far.line.add({ commands: [write('2')], onReplies: () => {} });
    far.line.flush();
    world.advance(SENT_MS);
    near.expect(2, write('2'));
    near.expect('OK', ['SESSION', 'CLOSE', session]);
    world.advance(SETTLE_MS);
  } finally {
    world.inject({ kind: 'join', routes });
    world.advance(SETTLE_MS);
    far.line.leave();
  }
  near.expect('2', ['GET', KEY]);
}
