import { describe, expect, it } from 'vitest';
import { Checker } from '../../sim/playground/checker.ts';
import { formatLink, parseLink } from '../../sim/playground/link.ts';
import { Player } from '../../sim/playground/player.ts';
import { Session } from '../../sim/playground/session.ts';

function play(fragment: string): Session {
  const link = parseLink(fragment);
  const session = new Session(link);
  session.advanceTo(link.atUs);
  return session;
}

/** Runs until the story has taken this many steps. */
function toStep(session: Session, steps: number): void {
  while (session.teller.stepTimesUs.length < steps) {
    expect(session.nowUs).toBeLessThan(6_000_000);
    session.advanceTo(session.nowUs + 5000);
  }
}

function notesOf({ cluster }: Session): string[] {
  return cluster.journal.notes.map(({ text }) => text);
}

function repliesOf({ cluster }: Session): (string | null)[] {
  return cluster.prompt.exchanges.map(({ reply }) => reply);
}

/** The visitor types these to node 3, one every 300 ms. */
function typing(...lines: string[]): Session {
  const actions = lines.map((line, at) => `${(10 + 3 * at) / 10},type,3,${encodeURIComponent(line)}`);
  return play(`v1/free/t=${(15 + 3 * lines.length) / 10}/${actions.join('/')}`);
}

it.each([
  ['t=2', 'world,node 1,node 2,node 3,client 1,client 2'],
  ['t=2/1,add/1.5,type,1,GET%20a', 'world,node 1,node 2,node 3,node 4,client 1,client 2,you'],
])('the record of %s has lanes only for those who took part', (link, names) => {
  const { lanes, operations, messages } = play(`v1/free/${link}`).finish(null, 'play');
  expect(lanes.map(({ name }) => name).join()).toBe(names);
  const clients = new Set([...lanes.keys()].filter((lane) => lanes[lane].kind === 'client'));
  expect(new Set(operations.map(({ lane }) => lane))).toEqual(clients);
  expect(new Set(messages.flatMap(({ to }) => (lanes[to].kind === 'client' ? to : [])))).toEqual(clients);
});

describe('the guided scenarios', () => {
  it('elect a new leader, whom the old one follows', () => {
    const session = play('v1/election');
    toStep(session, 5);
    expect(notesOf(session).slice(1)).toEqual([
      'Node 3 is killed',
      'Node 1 leads in term 2',
      'Node 3 restarts',
    ]);
    const [old] = session.cluster.view(3).replicas;
    expect(old).toMatchObject({ role: 'follower', term: 2 });
    expect(old.entries.at(-1)?.term).toBe(2);
    expect(session.verdict().failure).toBeNull();
  });

  it('replace the entry that a leader took while it was cut off', () => {
    const session = play('v1/partition');
    const entries = () => session.cluster.view(3).replicas[0].entries;
    toStep(session, 3);
    const lonely = entries().findLast(({ state }) => state === 'uncommitted');
    expect(lonely?.term).toBe(1);
    toStep(session, 5);
    expect(entries().at(-1)?.term).toBe(2);
    expect(entries()).not.toContainEqual(expect.objectContaining({ index: lonely?.index, term: 1 }));
    session.act({ kind: 'type', node: 3, text: 'GET note' });
    session.advanceTo(session.nowUs + 500_000);
    expect(repliesOf(session)).toEqual([expect.stringContaining('unknown outcome'), '(nil)']);
    expect(session.verdict().failure).toBeNull();
  });

  it('tear an entry, cut it off, and get it again', () => {
    const session = play('v1/torn-log');
    const last = () => session.cluster.view(2).replicas[0].entries.at(-1);
    toStep(session, 2);
    const torn = last();
    expect(torn?.state).toBe('torn');
    toStep(session, 4);
    expect(notesOf(session).at(-1)).toMatch(/^Node 2 cuts [1-9]\d* torn bytes off its log$/);
    while (session.cluster.view(2).state === 'starting') session.advanceTo(session.nowUs + 1000);
    expect(last()?.index).toBe((torn?.index ?? 0) - 1);
    toStep(session, 5);
    expect(last()?.index).toBeGreaterThan(torn?.index ?? 0);
    expect(session.verdict().failure).toBeNull();
  });

  it('flip a bit, find it, and repair the table from a peer', () => {
    const session = play('v1/bit-rot');
    const states = () => session.cluster.view(2).tables.map(({ state }) => state);
    toStep(session, 1);
    expect(states()).toContain('flipped');
    toStep(session, 2);
    expect(states()).toContain('damaged');
    toStep(session, 3);
    expect(notesOf(session).at(-1)).toBe('Node 2 repairs its table from node 3');
    expect(new Set(states())).toEqual(new Set(['sound']));
    expect(session.verdict().failure).toBeNull();
  });

  it('refuse the stale read unless the bug is planted', () => {
    const planted = play('v1/stale-read/bug=reads-of-a-follower-unasked');
    const correct = play('v1/stale-read');
    for (const session of [planted, correct]) toStep(session, 5);
    expect(repliesOf(planted)).toEqual(['OK', 'OK', '"open"']);
    expect(planted.verdict().failure?.check).toBe('linearizability');
    expect(repliesOf(correct)).toEqual(['OK', 'OK', '(error) CLUSTERDOWN no leader']);
    expect(correct.verdict().failure).toBeNull();
  });
});

describe('a session', () => {
  it('is the same from its link, however it was stepped and looked at', () => {
    const session = play('v1/free/seed=a/t=1');
    for (let step = 0; step < 100; step++) {
      session.advanceTo(session.nowUs + 7001);
      if (step === 20) session.act({ kind: 'kill', node: 1 });
      if (step === 20) session.act({ kind: 'type', node: 2, text: 'SET x é' });
      session.verdict();
      session.recent(0);
      session.cluster.view(2);
    }
    expect(play(formatLink(session.link)).hash).toBe(session.hash);
    expect(play(formatLink({ ...session.link, actions: [] })).hash).not.toBe(session.hash);
    expect(play(formatLink({ ...session.link, seed: 'b' })).hash).not.toBe(session.hash);
  });

  it('adds a member and splits a shard', () => {
    const { cluster } = play('v1/free/t=3.5/1,add/1,split');
    expect(cluster.view(4).replicas[0].role).toBe('follower');
    expect(cluster.shards).toBe(2);
  });

  it('has no election while the followers’ clocks are frozen', () => {
    const session = play('v1/free/t=3/1,freeze,1/1,freeze,2/1,kill,3/3,thaw,1/3,thaw,2');
    expect(session.cluster.highestTerm()).toBe(1);
    session.advanceTo(4_500_000);
    expect(session.cluster.leader()).not.toBeNull();
  });

  it('ignores actions that do not fit, and refuses more than a link can hold', () => {
    const session = play(`v1/free/t=0.1/0,flip,1/0,start,1/0,kill,5/0,cut,1,4${'/0,thaw,1'.repeat(196)}`);
    expect(notesOf(session)).toEqual([]);
    expect(session.act({ kind: 'add' })).toBe('a session has at most 200 actions');
  });
});

describe('typed commands', () => {
  it('are split as at the prompt, and refused with a cause', () => {
    const session = typing(
      'SET u {"a": 1}',
      'JGET u a',
      'GET "u',
      'eval "return 1" 0',
      'MEMBER ADD h:1',
      ' ',
      'READ STALE GET script',
      'HELLO 3',
    );
    expect(repliesOf(session)).toEqual([
      'OK',
      '"1"',
      '(error) the quote " is not closed',
      expect.stringContaining('no Lua'),
      expect.stringContaining('Add a member'),
      '(error) there is no command',
      '(nil)',
      expect.stringContaining('only RESP2'),
    ]);
    expect(session.verdict().uncheckedKeys).toEqual([]);
  });

  it('show only the beginning of a long reply', () => {
    const [, value, , members] = repliesOf(
      typing('SETRANGE k 2000000 a', 'GET k', 'SADD s a', 'SRANDMEMBER s -5000'),
    );
    expect(value).toMatch(/^"(\\x00){999}.*\n\(cut short\)$/);
    expect(members).toMatch(/^ {2}1\) "a"\n.*\n100\) "a"\n\(cut short\)$/s);
  });

  it.each([
    [['SET k 1', 'DEL k', 'GET k', 'SET k 1', 'GET k'], []],
    [['SET k 1', 'INCR k', 'GET k'], ['k']],
    [['SET k 1 PX 1', 'GET k'], ['k']],
    [['SET k 1', 'USE other', 'GET k'], []],
    [['SET x hello world', 'GTE y', 'LLEN z', 'DROP BUCKET other'], []],
    [['MULTI', 'GET x', 'DISCARD', 'CONSISTENCY', 'USE default', 'SET x 1', 'GET x'], []],
    [['SET k 1', 'MULTI', 'SET k 2', 'EXEC', 'GET k'], ['k']],
    [['SET k 1', 'SET x k', 'APPEND j x', 'RENAME k j', 'GET k'], ['k']],
    [['SET k 1', 'MULTI', 'SET k 2', 'DISCARD', 'GET k'], ['k']],
    [
      ['SET k 1', 'flushall', 'GET k'],
      ['k', 'x', 'y', 'z'],
    ],
  ])('%j cause no false alarm', (lines, uncheckedKeys) => {
    expect(typing(...lines).verdict()).toMatchObject({ failure: null, uncheckedKeys });
  });
});

describe('the checker', () => {
  it('keeps a wrong answer that came before its key was given up', () => {
    const checker = new Checker();
    checker.ok(checker.invoke(1, 'set', 'k', 'old', 1000), null, 2000);
    checker.ok(checker.invoke(1, 'set', 'k', 'new', 3000), null, 4000);
    checker.ok(checker.invoke(2, 'get', 'k', null, 5000), 'old', 6000);
    checker.stopChecking('all', 7000);
    expect(checker.violation()?.message).toBe(
      'Client 2 read k = "old" at 0.006 s, but "new" was acknowledged at 0.004 s, before the read began.',
    );
  });
});

describe('the player', () => {
  function settle(player: Player): number {
    let ticks = 0;
    for (; player.isSeeking; ticks++) player.tick(0, () => true);
    return ticks;
  }

  it('goes back in slices, repeats the future, and drops it after a new action', () => {
    const player = new Player(parseLink('v1/free/t=1.5/1.2,kill,1'));
    settle(player);
    const { hash } = player.session;
    player.seek(1_000_000);
    expect(settle(player)).toBeGreaterThan(100);
    expect(player.session.cluster.isRunning(1)).toBe(true);
    player.seek(1_500_000);
    settle(player);
    expect(player.session.hash).toBe(hash);
    player.seek(1_000_000);
    player.act({ kind: 'freeze', node: 2 });
    settle(player);
    expect(formatLink(player.link)).toBe('v1/free/seed=1/t=1/1,freeze,2');
  });

  it('pauses at the end of a story, and plays on when the visitor acts', () => {
    const player = new Player(parseLink('v1/bit-rot'));
    player.isPlaying = true;
    while (player.isPlaying && player.session.nowUs < 6_000_000) player.tick(100, () => false);
    expect(player.isPlaying).toBe(false);
    expect(player.session.teller.stepTimesUs).toHaveLength(3);
    player.act({ kind: 'kill', node: 1 });
    expect(player.isPlaying).toBe(true);
  });

  it('steps from one message to the next, and back', () => {
    const player = new Player(parseLink('v1/free/t=1'));
    settle(player);
    player.stepForward();
    const { nowUs, hash } = player.session;
    player.stepForward();
    expect(player.session.hash).not.toBe(hash);
    player.stepBack();
    settle(player);
    expect(player.session).toMatchObject({ nowUs, hash });
  });
});
