/** A leader shuts down gracefully while requests that it will never read are in transit. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection } from '../../src/io/network.ts';
import type { RequestBatch } from '../../src/kv/operations/request_batch.ts';
import { errorResult, type Result } from '../../src/kv/requests/result.ts';
import { ReadRequests } from '../../src/server/peers/last_read.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { loneFrontends } from './lone_frontends.ts';
import { ServerRig, type TestClient } from './rig.ts';

/** Covers transfer, drain and close, and is shorter than a request's wait for a leader. */
const STOP_MS = 1500;

interface Stopping {
  readonly rig: ServerRig;
  readonly leader: number;
  readonly follower: number;
}

function settle(): Stopping {
  const rig = new ServerRig(3);
  const leader = rig.leader();
  rig.run(500);
  return { rig, leader, follower: (leader % 3) + 1 };
}

/** Blocks traffic from the follower to the leader, but not the other way. */
function holdUp({ rig, leader, follower }: Stopping): void {
  rig.network.block(`node${follower}`, `node${leader}`);
}

function stop({ rig, leader }: Stopping): void {
  const machine = rig.machine(leader);
  machine.process.run(() => machine.node?.stop((error) => expect(error).toBeNull()));
}

/** Ends the stopped node's process, so that a new process never receives what was sent to the old one. */
function restart({ rig, leader, follower }: Stopping): void {
  rig.kill(leader);
  rig.network.unblock(`node${follower}`, `node${leader}`);
  rig.boot(leader);
}

describe('a leader that shuts down gracefully', () => {
  it('lets the next leader execute the writes that it did not read, once and in order', () => {
    const stopping = settle();
    const { rig, leader, follower } = stopping;
    const client = rig.connect(follower);
    expect(client.ask('APPEND k a\r\n')).toBe(':1\r\n');
    holdUp(stopping);
    client.send('APPEND k b\r\nAPPEND k c\r\nAPPEND k d\r\n');
    rig.run(50);
    stop(stopping);
    rig.run(STOP_MS);
    expect(rig.leader()).not.toBe(leader);
    expect(client.take()).toBe(':2\r\n:3\r\n:4\r\n');
    restart(stopping);
    rig.run(2000);
    expect(rig.connect(leader).ask('GET k\r\n')).toBe('$4\r\nabcd\r\n');
  });

  it('tells its peers the last request that it read in each shard, so that they can resend the rest', () => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 4');
    const leaders = rig
      .client()
      .shards()
      .map(({ leader }) => leader);
    // One of three nodes leads at least two of four shards.
    const [leader] = leaders.filter((one, at) => leaders.indexOf(one) !== at);
    const keys = leaders.flatMap((one, at) => (one === leader ? keyIn(at, 4) : [])).slice(0, 2);
    const stopping = { rig, leader, follower: (leader % 3) + 1 };
    const clients = keys.map(() => rig.connect(stopping.follower));
    expect(clients.map((client, at) => client.ask(`APPEND ${keys[at]} a\r\n`))).toEqual([':1\r\n', ':1\r\n']);
    expect(clients[0].ask(`APPEND ${keys[0]} a\r\n`, 50)).toBe(':2\r\n');
    holdUp(stopping);
    for (const [at, client] of clients.entries()) client.send(`APPEND ${keys[at]} b\r\n`);
    rig.run(50);
    stop(stopping);
    rig.run(STOP_MS);
    expect(clients.map((client) => client.take())).toEqual([':3\r\n', ':2\r\n']);
  });

  it('counts the very request that it read last', () => {
    const read = new ReadRequests();
    expect([5, 6, 6].map((id) => read.note(1, id))).toEqual([true, true, false]);
    expect(read.last).toEqual(new Map([[1, 6]]));
  });

  it('lets forwarded writes take effect once when its final goodbye frame is lost', () => {
    const stopping = settle();
    const { rig, leader, follower } = stopping;
    const client = rig.connect(follower);
    expect(client.ask('APPEND k a\r\n')).toBe(':1\r\n');
    holdUp(stopping);
    client.send('APPEND k b\r\n');
    rig.run(50);
    rig.network.resetConnections(`node${follower}`, `node${leader}`);
    stop(stopping);
    rig.run(STOP_MS);
    expect(client.take()).toBe(':2\r\n');
  });

  it('lets forwarded writes take effect once when it crashes', () => {
    const stopping = settle();
    const { rig, leader, follower } = stopping;
    const client = rig.connect(follower);
    holdUp(stopping);
    client.send('APPEND k b\r\n');
    rig.run(50);
    rig.crash(leader);
    rig.network.resetConnections(`node${follower}`, `node${leader}`);
    rig.run(STOP_MS);
    expect(client.take()).toBe(':1\r\n');
  });
});

describe('clients of a node that shuts down gracefully', () => {
  /** Stops a follower, and measures how many milliseconds that takes. */
  function stopping(): {
    rig: ServerRig;
    follower: number;
    client: TestClient;
    stop: () => { tookMs: number | null };
  } {
    const { rig, follower } = settle();
    const client = rig.connect(follower);
    expect(client.ask('SET k 1\r\n', 100)).toBe('+OK\r\n');
    const stop = (): { tookMs: number | null } => {
      const progress: { tookMs: number | null } = { tookMs: null };
      const machine = rig.machine(follower);
      const beganMs = rig.scheduler.nowUs / 1000;
      machine.process.run(() =>
        machine.node?.stop(() => {
          progress.tookMs = rig.scheduler.nowUs / 1000 - beganMs;
        }),
      );
      return progress;
    };
    return { rig, follower, client, stop };
  }

  it('do not delay the shutdown if they were idle, and never delay it for long', () => {
    const silent = stopping();
    silent.rig.run(2000);
    const quick = silent.stop();
    silent.rig.run(200);
    expect(quick.tookMs).toBeLessThan(150);
    const busy = stopping();
    const slow = busy.stop();
    busy.rig.run(1500);
    expect(slow.tookMs).toBeGreaterThan(900);
    expect(slow.tookMs).toBeLessThan(1200);
  });

  it('get a refusal for the request that follows a slow reply', () => {
    const { rig, follower, client, stop } = stopping();
    const leader = rig.leader();
    // Otherwise the connection that holds the response may be dropped.
    rig.network.setFaults({ stallResetPermille: 0 });
    rig.network.block(`node${leader}`, `node${follower}`);
    client.send('SET k 2\r\n');
    rig.run(700);
    const progress = stop();
    rig.run(100);
    rig.network.unblock(`node${leader}`, `node${follower}`);
    rig.run(100);
    expect(client.take()).toBe('+OK\r\n');
    rig.run(300);
    expect(client.ask('SET k 3\r\n', 50)).toBe('-TRYAGAIN the node is stopping\r\n');
    rig.run(100);
    expect(progress.tookMs).toBeLessThan(1000);
  });

  it('get a reply before the connection closes, even for an abandoned request', () => {
    const { rig, follower, client, stop } = stopping();
    for (const other of rig.machines) {
      if (other.id === follower) continue;
      rig.network.block(`node${other.id}`, `node${follower}`);
      rig.network.block(`node${follower}`, `node${other.id}`);
      rig.network.resetConnections(`node${follower}`, `node${other.id}`);
    }
    rig.run(2000);
    client.send('SET k 2\r\nGET k\r\nSET k 3\r\n');
    rig.run(50);
    const progress = stop();
    rig.run(1500);
    expect(progress.tookMs).toBeLessThan(1200);
    expect(client.take()).toBe('-CLUSTERDOWN the node is stopping\r\n'.repeat(3));
    expect(client.isClosed).toBe(true);
  });

  it('get a refusal or fail to connect, whenever they arrive', () => {
    const { rig, client, follower, stop } = stopping();
    client.end();
    rig.run(50);
    const progress = stop();
    const newcomers: TestClient[] = [];
    // Each client sends a request ten milliseconds after it connects.
    while (progress.tookMs === null && newcomers.length < 3000) {
      newcomers.push(rig.connect(follower));
      newcomers.at(-20)?.send('SET k 2\r\n');
      rig.run(0.5);
    }
    for (const newcomer of newcomers.slice(-19)) newcomer.send('SET k 2\r\n');
    rig.run(100);
    const admitted = newcomers.filter(({ isOpened }) => isOpened);
    expect(admitted.length).toBeGreaterThan(100);
    expect(new Set(admitted.map((newcomer) => newcomer.take()))).toEqual(
      new Set(['-TRYAGAIN the node is stopping\r\n']),
    );
    expect(newcomers.every(({ isClosed }) => isClosed)).toBe(true);
  });

  it('do not delay the shutdown after they disconnect', () => {
    const { rig, client, stop } = stopping();
    client.end();
    rig.run(50);
    const progress = stop();
    rig.run(200);
    expect(progress.tookMs).toBeLessThan(150);
  });
});

describe('a session at shutdown', () => {
  it('answers a pending MERGE and the commands after it', () => {
    const merges: ((error: Error | null) => void)[] = [];
    let later: (() => void)[] = [];
    let written = '';
    let closed = 0;
    const refuse = (run: RequestBatch, done: (results: readonly Result[]) => void): void =>
      done(run.map(() => errorResult('unavailable', 'the node is stopping')));
    const connection = {
      bufferedBytes: 0,
      write: (bytes: Uint8Array) => {
        written += fromUtf8(bytes);
        return true;
      },
      pause: () => {},
      resume: () => {},
      close: () => closed++,
    };
    const store = { merge: (done: (error: Error | null) => void) => merges.push(done) };
    const session = loneFrontends((task) => later.push(task), { route: refuse }, store).openSession(
      connection as unknown as Connection,
    );
    session.onData(utf8('PING\nMERGE\nSET k 1\nMERGE\nPING\n'));
    expect(merges).toHaveLength(1);
    session.leave();
    const unknown = '-ERR unknown outcome: the node stops before this is done\r\n';
    const answers = `+PONG\r\n${unknown}${'-ERR the node is stopping\r\n'.repeat(2)}+PONG\r\n`;
    expect(written).toBe(answers);
    expect(closed).toBe(1);
    // The second MERGE never starts.
    expect(merges).toHaveLength(1);
    merges[0](null);
    for (const task of later) task();
    later = [];
    session.onData(utf8('PING\n'));
    expect(closed).toBe(1);
    expect(written).toBe(answers);
  });
});
