/** A story follows what happens, whatever the visitor does. At seed 1, node 3 leads. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { NODE_ACTIONS } from '../../sim/playground/actions.ts';
import { formatLink, openingOf, parseLink } from '../../sim/playground/link.ts';
import { Session } from '../../sim/playground/session.ts';
import { STORY_NAMES } from '../../sim/playground/stories.ts';
import { runs } from '../long.ts';

const BUGGY = 'stale-read/bug=reads-of-a-follower-unasked';

/** Plays until the story has ended, or says why it waits after the last action. */
function follow(session: Session): Session {
  const lastUs = session.link.actions.at(-1)?.atUs ?? 0;
  while (session.teller.endedUs === null && (session.remark === null || session.nowUs <= lastUs)) {
    expect(session.nowUs, formatLink(session.link)).toBeLessThan(15_000_000);
    session.advanceTo(session.nowUs + 50_000);
  }
  return session;
}

function faultsOf({ cluster }: Session): string[] {
  return cluster.journal.notes
    .filter(({ text }) => /killed|cut off|power|flips/.test(text))
    .map(({ text }) => text);
}

it.each([
  ['election/4.1,kill,3', ['Node 3 is killed']],
  ['election/2,kill,3', ['Node 3 is killed']],
  ['election/4.1,kill,3/4.1,start,3', ['Node 3 is killed']],
  ['election/4.1,kill,1/4.7,start,1', ['Node 1 is killed', 'Node 3 is killed']],
  ['partition/4.1,cut,3,1/4.1,cut,3,2', ['Node 3 is cut off from node 1', 'Node 3 is cut off from node 2']],
  ['torn-log/4.1,tear,1', ['Node 1 loses power in the middle of a write']],
  ['bit-rot/4.1,flip,3', ['A bit flips in a table of node 3']],
  [`${BUGGY}/4.3,isolate,1`, ['Node 1 is cut off from nodes 2, 3']],
])('goes on from what the visitor did in %s', (link, faults) => {
  const session = follow(new Session(parseLink(`v1/${link}`)));
  expect(faultsOf(session)).toEqual(faults);
  expect(session.teller.stepTimesUs).toHaveLength(session.story.steps.length);
  expect(session.remark).toBeNull();
});

it.each([
  ['election/4.1,kill,1', 0, 'The story waits: node 1 is down.'],
  ['election/4.4,cut,1,2', 1, 'The story waits: the link between nodes 1 and 2 is cut.'],
  ['partition/4.4,rejoin,3', 2, 'You mended a link before'],
  ['torn-log/4.201,kill,2', 1, 'nothing is torn'],
  ['bit-rot/4.31,isolate,2', 2, 'Node 2 cannot repair its table until it reaches'],
  [`${BUGGY}/4.6,rejoin,2`, 2, 'You reconnected the follower'],
  [`${BUGGY}/4.4,type,3,SET%20door%20ajar`, 4, 'ends differently: "ajar"'],
])('ticks only what happened in %s, and says why', (link, steps, remark) => {
  const session = follow(new Session(parseLink(`v1/${link}`)));
  expect(session.teller.stepTimesUs).toHaveLength(steps);
  expect(session.remark).toContain(remark);
});

it.each([
  ['5.11502,rejoin,3', [/^OK$/], 'You were told OK only after'],
  ['5.5,rejoin,3/5.6,isolate,3/7.3,rejoin,3', [/may or may not/, /^"lonely"$/], 'no OK, yet a read found it'],
  ['seed=1', [/unknown outcome/, /^\(nil\)$/], 'no OK, and a read did not find it'],
])('says what became of the write in partition/%s', (link, replies, outcome) => {
  const { teller, cluster } = follow(new Session(parseLink(`v1/partition/${link}`)));
  expect(cluster.prompt.exchanges.map(({ reply }) => reply)).toEqual(
    replies.map((reply) => expect.stringMatching(reply)),
  );
  expect(teller.texts.filter((text) => text.includes('OK'))).toEqual([expect.stringContaining(outcome)]);
});

it('explains damage to every copy, once and for as long as it lasts', () => {
  const session = new Session(parseLink('v1/free/4,flip,1/4,flip,2/4,flip,3'));
  session.advanceTo(8_000_000);
  expect(session.remark).toMatch(/^Every copy of some keys is damaged/);
  expect(session.cluster.journal.notes.filter(({ text }) => text === session.remark)).toHaveLength(1);
  for (const id of [1, 2, 3])
    expect(session.cluster.view(id).tables).toContainEqual(expect.objectContaining({ state: 'damaged' }));
});

it.each(Array.from({ length: runs(5) }, (_none, at) => at))('never stalls in silence at seed %i', (seed) => {
  const random = new SimRandom(String(seed));
  const session = new Session(openingOf(STORY_NAMES[seed % (STORY_NAMES.length - 1)], String(seed)));
  session.advanceTo(3_900_000);
  for (let count = 0; count < 3; count++) {
    session.advanceTo(session.nowUs + random.below(400_000));
    session.act({ kind: random.pick(NODE_ACTIONS), node: random.between(1, 3) });
  }
  const { teller, story, remark } = follow(session);
  expect(teller.stepTimesUs.length === story.steps.length || remark !== null).toBe(true);
});
