/** Whole nodes with default timing over simulated disks that hang or crawl. */
import { describe, expect, it } from 'vitest';
import type { SyncKind } from '../../sim/env/disk.ts';
import { ServerRig, type TestClient } from './rig.ts';

const OK = '+OK\r\n';
const HANGS = Number.POSITIVE_INFINITY;

class Group {
  readonly rig: ServerRig;
  readonly events: string[] = [];
  readonly ids: number[];

  constructor(nodes = 3) {
    this.rig = new ServerRig(nodes, {
      store: { memtableBytes: 4096 },
      logger: {
        log: (_level, event, fields) => {
          if (event.startsWith('disk-')) this.events.push(`${fields?.node} ${event}`);
        },
      },
    });
    this.ids = this.rig.machines.map(({ id }) => id);
  }

  /** The leader first. */
  settle(): number[] {
    this.rig.run(3000);
    const leader = this.rig.leader();
    return [leader, ...this.ids.filter((id) => id !== leader)];
  }

  sicken(id: number, ms: number, of: SyncKind | 'any' = 'any'): void {
    this.rig.machine(id).disk.setSickness({ of, delayUs: 1000 * ms });
  }

  heal(id: number): void {
    this.rig.machine(id).disk.setSickness(null);
  }

  status(id: number): Record<string, string | number> {
    return this.rig.machine(id).node?.status() ?? {};
  }

  /** Returns how long it took. */
  timed(client: TestClient, line: string, reply: string | RegExp): number {
    const startUs = this.rig.scheduler.nowUs;
    expect(client.askUntilAnswered(`${line}\r\n`)).toMatch(reply);
    return (this.rig.scheduler.nowUs - startUs) / 1000;
  }

  /** Writes through a node for a time. Returns the longest time without an acknowledged write. */
  write(via: number, forMs: number): number {
    const client = this.rig.connect(via);
    const nowMs = () => this.rig.scheduler.nowUs / 1000;
    const endMs = nowMs() + forMs;
    let [lastMs, longestMs] = [nowMs(), 0];
    while (nowMs() < endMs) {
      const isOk = client.askUntilAnswered(`SET k ${'v'.repeat(500)}\r\n`) === OK;
      longestMs = Math.max(longestMs, nowMs() - lastMs);
      if (isOk) lastMs = nowMs();
      this.rig.run(20);
    }
    return longestMs;
  }
}

describe('a node with a slow or hung disk', () => {
  it.each([
    ['any', HANGS],
    ['log', HANGS],
    ['table', HANGS],
    ['manifest', HANGS],
    ['directory', HANGS],
    ['any', 200],
    ['any', 2000],
  ] as const)('loses the leadership in a single election: %s syncs, %d ms', (of, ms) => {
    const group = new Group();
    const [leader, follower] = group.settle();
    const { term } = group.status(leader);
    group.sicken(leader, ms, of);
    expect(group.write(follower, 6000)).toBeLessThan(1500);
    expect(group.status(leader)).toMatchObject({ role: 'follower', term: Number(term) + 1, problems: 1 });
    expect(group.write(leader, 500)).toBeLessThan(100);
    expect(group.timed(group.rig.connect(leader), 'GET k', 'vvv')).toBeLessThan(100);
    group.heal(leader);
    group.rig.run(5000);
    const applied = group.status(follower).applied_index;
    expect(group.status(leader)).toMatchObject({ ready: 'yes', problems: 0, applied_index: applied });
    expect(group.events.filter((event) => !event.endsWith('hung'))).toEqual([
      `${leader} disk-slow`,
      `${leader} disk-recovered`,
    ]);
  });

  it.each([
    ['the leader', 0],
    ['a follower', 1],
  ])('hands over without an unknown outcome for a client of %s', (_role, rank) => {
    const group = new Group();
    const nodes = group.settle();
    const client = group.rig.connect(nodes[rank]);
    group.sicken(nodes[0], HANGS);
    for (const count of [1, 2, 3]) group.timed(client, 'INCR n', `:${count}\r\n`);
    expect(group.status(nodes[0])).toMatchObject({ role: 'follower' });
  });

  it('is detected when it is idle while the other nodes keep reporting their last waits', () => {
    const group = new Group();
    const [leader, follower, other] = group.settle();
    for (const id of [follower, other]) group.sicken(id, 110);
    group.write(leader, 1000);
    for (const id of [follower, other]) group.heal(id);
    group.rig.run(1500);
    group.sicken(other, HANGS);
    group.rig.run(6000);
    expect(group.status(other).ready).toMatch(/^disk/);
  });

  it('loses leadership just as quickly right after another disk has recovered', () => {
    const group = new Group();
    let [leader] = group.settle();
    for (let round = 0; round < 4; round++) {
      const via = group.ids.filter((id) => id !== leader)[0];
      group.sicken(leader, HANGS);
      expect(group.write(via, 12_000)).toBeLessThan(3000);
      group.heal(leader);
      leader = Number(group.status(via).leader);
    }
  });

  it('is not chosen to succeed a leader whose disk also hangs', () => {
    const group = new Group(5);
    const [leader, first, ...healthy] = group.settle();
    const { term } = group.status(leader);
    for (const id of [leader, first]) group.sicken(id, HANGS);
    group.rig.run(4000);
    expect(healthy).toContain(group.status(healthy[0]).leader);
    expect(group.status(healthy[0]).term).toBe(Number(term) + 1);
  });

  it('cannot receive leadership until it is ready again', () => {
    const group = new Group();
    const [leader, sick] = group.settle();
    const client = group.rig.connect(leader);
    group.sicken(sick, HANGS);
    group.rig.run(4000);
    group.timed(client, `MEMBER TRANSFER ${sick}`, 'cannot lead: its disk');
    group.heal(sick);
    for (let ms = 0; group.status(sick).ready !== 'yes' && ms < 5000; ms += 10) group.rig.run(10);
    // The leader judges the reports of its peers every 50 ms.
    group.rig.run(60);
    group.timed(client, `MEMBER TRANSFER ${sick}`, OK);
  });

  it('is not chosen to succeed a leader that shuts down', () => {
    const group = new Group(5);
    const [leader, sick, ...healthy] = group.settle();
    group.sicken(sick, HANGS);
    group.rig.run(4000);
    group.rig.machine(leader).node?.stop(() => {});
    group.rig.run(100);
    expect(healthy).toContain(group.status(healthy[0]).leader);
  });

  it('still answers a read that was waiting for its disk', () => {
    const group = new Group();
    const [leader, follower] = group.settle();
    group.sicken(follower, HANGS);
    group.timed(group.rig.connect(leader), 'SET a 1', OK);
    expect(group.timed(group.rig.connect(follower), 'GET a', '$1\r\n1\r\n')).toBeLessThan(1500);
  });

  it('forwards requests to the leader when its term file hangs while it is a candidate', () => {
    const group = new Group();
    const [leader, follower] = group.settle();
    group.sicken(follower, HANGS, 'vote');
    const client = group.rig.connect(follower);
    group.timed(client, `MEMBER TRANSFER ${follower}`, OK);
    group.rig.run(1500);
    expect(group.status(leader).role).toBe('leader');
    expect(group.timed(client, 'SET a 1', OK) + group.timed(client, 'GET a', '1')).toBeLessThan(100);
    group.heal(follower);
    expect(group.write(leader, 5000)).toBeLessThan(2000);
    expect(group.status(follower).ready).toBe('yes');
  });

  it('keeps leading while the majority needs it', () => {
    const group = new Group();
    const [leader, follower, lost] = group.settle();
    group.rig.kill(lost);
    group.sicken(leader, 1500);
    expect(group.write(follower, 10_000)).toBeLessThan(3500);
    expect(group.status(leader)).toMatchObject({ role: 'leader', ready: 'yes' });
  });

  it('becomes leader anyway when no healthy node can be elected', () => {
    const group = new Group();
    const [leader, sick, other] = group.settle();
    group.sicken(sick, 400);
    group.write(leader, 3000);
    for (const [from, to] of [
      [leader, other],
      [other, leader],
    ])
      group.rig.network.block(`node${from}`, `node${to}`);
    group.timed(group.rig.connect(leader), 'SET a 1', OK);
    group.rig.crash(leader);
    group.rig.run(15_000);
    expect(group.status(sick).role).toBe('leader');
    group.timed(group.rig.connect(other), 'GET a', '$1\r\n1\r\n');
  });
});

describe('a disk is not blamed', () => {
  it('for a pause of its process', () => {
    const group = new Group(1);
    group.settle();
    group.sicken(1, 20);
    group.rig.connect(1).ask('SET a 1\r\n', 5);
    const { process } = group.rig.machine(1);
    process.pause();
    group.rig.run(20_000);
    process.resume();
    group.rig.run(1000);
    expect(group.events).toEqual([]);
  });

  it('for a single sync of less than a second', () => {
    const group = new Group();
    const [leader] = group.settle();
    group.sicken(leader, 900, 'log');
    group.timed(group.rig.connect(leader), 'SET a 1', OK);
    group.heal(leader);
    group.rig.run(3000);
    expect(group.events).toEqual([]);
  });
});

describe('slow disks on a majority', () => {
  it.each([
    ['any', 300],
    ['any', 2000],
    ['log', 2000],
    ['table', 2000],
  ] as const)('cause no election: %s syncs, %d ms', (of, ms) => {
    const group = new Group();
    const [leader, follower] = group.settle();
    const { term } = group.status(leader);
    for (const id of group.ids) group.sicken(id, ms, of);
    group.rig.run(5000);
    group.write(follower, 30_000);
    expect(group.status(leader)).toMatchObject({ role: 'leader', term });
    expect(group.events.filter((event) => event.endsWith('slow'))).toEqual([]);
  });

  it.each([
    [3, 3],
    [3, 2],
    [5, 5],
    [5, 3],
  ])('elect a leader from a cold start: %d nodes, %d with syncs of 2 s', (nodes, slow) => {
    const group = new Group(nodes);
    for (const id of group.ids.slice(0, slow)) group.sicken(id, 2000);
    group.rig.run(70_000);
    group.timed(group.rig.connect(1), 'SET a 1', OK);
    expect(group.status(1).term).toBeLessThanOrEqual(2);
  });

  it('let an operator transfer the leadership under load, in one election', () => {
    const group = new Group();
    const [leader, follower] = group.settle();
    const { term } = group.status(leader);
    for (const id of group.ids) group.sicken(id, 2000);
    group.write(leader, 5000);
    group.timed(group.rig.connect(leader), `MEMBER TRANSFER ${follower}`, OK);
    group.write(leader, 20_000);
    expect(group.status(follower)).toMatchObject({ role: 'leader', term: Number(term) + 1 });
  });
});
