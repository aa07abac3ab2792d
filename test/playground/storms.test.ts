/** A visitor who does anything, at random, must never see a failed check, and must get the same run from the link. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { type Action, CLUSTER_ACTIONS, LINK_ACTIONS, NODE_ACTIONS } from '../../sim/playground/actions.ts';
import { formatLink, openingOf, parseLink } from '../../sim/playground/link.ts';
import { Session } from '../../sim/playground/session.ts';
import { runs } from '../long.ts';

const SEEDS = runs(4);
const ACTIONS = 40;
const COMMANDS =
  `SET x 1; GET x; GET y; DEL y; INCR z; APPEND x a; EXPIRE y 1; RENAME x y; MSET x 1 y 2; MULTI; EXEC; USE b;
  CONSISTENCY STALE; READ STALE GET x; LPUSH x a; BLPOP q 0; SUBSCRIBE c; PUBLISH c m; HELLO 3; QUIT; FLUSH; MERGE; INFO;
  MEMBER REMOVE 1; MEMBER REMOVE 4; MEMBER TRANSFER 2; MEMBER DRAIN 3; SHARD SPLIT INTO 4; CLIENT KILL TYPE normal; FLUSHALL`.split(
    /;\s+/,
  );

function drawAction(random: SimRandom, nodes: readonly number[]): Action {
  const node = random.pick(nodes);
  const peer = random.pick(nodes.filter((id) => id !== node));
  return random.pick<Action>([
    { kind: random.pick(NODE_ACTIONS), node },
    { kind: random.pick(NODE_ACTIONS), node },
    { kind: random.pick(['start', 'rejoin', 'thaw'] as const), node },
    { kind: random.pick(['start', 'rejoin', 'thaw'] as const), node },
    { kind: random.pick(LINK_ACTIONS), node, peer },
    { kind: random.pick(CLUSTER_ACTIONS) },
    { kind: 'type', node, text: random.pick(COMMANDS) },
    { kind: 'type', node, text: random.pick(COMMANDS) },
  ]);
}

it.each(Array.from({ length: SEEDS }, (_none, at) => String(at + 1)))(
  'holds every check at seed %s',
  (seed) => {
    const random = new SimRandom(seed);
    const session = new Session(openingOf('free', seed));
    session.advanceTo(2_500_000);
    for (let count = 0; count < ACTIONS; count++) {
      session.act(drawAction(random, session.cluster.nodes()));
      session.advanceTo(session.nowUs + random.below(500_000));
      for (const id of session.cluster.nodes()) session.cluster.view(id);
    }
    const link = formatLink(session.link);
    expect(session.verdict().failure, link).toBeNull();
    const again = new Session(parseLink(link));
    again.advanceTo(session.nowUs);
    expect(again.hash, link).toBe(session.hash);
  },
);
