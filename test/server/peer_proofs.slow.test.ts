/** Once clients need a login, a peer must prove that it belongs, and a node that does not know the users serves nobody. */

import { describe, expect, it } from 'vitest';
import { nodeLogin } from '../../sim/database/world/node_login.ts';
import { SimClock } from '../../sim/env/clock.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../../src/base/peer_revision.ts';
import { concatBytes } from '../../src/codec/bytes.ts';
import type { NodeOptions } from '../../src/server/node/node.ts';
import { secretsOf } from '../../src/server/options/node_options.ts';
import { KeyExchange } from '../../src/server/peers/key_exchange.ts';
import {
  encodePeerFrame,
  type PeerFrame,
  PeerFrameReader,
  PREAMBLE,
} from '../../src/server/peers/peer_protocol.ts';
import { ServerRig, type TestClient } from './rig.ts';

const LOCK = 'ACL SETUSER default >pw\r\n';

function lock(rig: ServerRig, at = rig.leader()): ServerRig {
  expect(rig.connect(at).ask(`SET k classified\r\n${LOCK}`, 1000)).toBe('+OK\r\n+OK\r\n');
  return rig;
}

function started(options: Partial<NodeOptions> = {}): ServerRig {
  const rig = new ServerRig(3, options);
  rig.run(3000);
  return rig;
}

function admin(rig: ServerRig, id: number): TestClient {
  const client = rig.connect(id);
  expect(client.ask('AUTH pw\r\n')).toBe('+OK\r\n');
  return client;
}

function expectServing(rig: ServerRig, ids = rig.machines.map(({ id }) => id)): void {
  rig.run(4000);
  for (const id of ids) {
    expect(rig.machine(id).node?.readiness().text).toBe('ok');
    expect(admin(rig, id).ask('GET k\r\n')).toContain('classified');
  }
}

function loginOf(rig: ServerRig, user: string, password: string): Pick<NodeOptions, 'login'> {
  const process = new SimProcess('login', rig.scheduler);
  const clock = new SimClock(rig.scheduler, process, { offsetMs: 0, driftPpm: 0 });
  const network = rig.network.attach(process, 'login');
  return { login: nodeLogin({ network, clock, login: [user, password] }, ['node1:9000']) };
}

function helloFrom(rig: ServerRig, from: number): PeerFrame {
  const cluster = Number(rig.machine(1).node?.status().cluster);
  return {
    kind: 'hello',
    cluster,
    from,
    to: 1,
    address: 'stranger:9000',
    identity: from,
    revision: PEER_REVISION,
    founders: '',
  };
}

/** Greets node 1 without a key, or proves `keys`. Returns the other frames that come back, as they come. */
function greet(rig: ServerRig, greeting: PeerFrame, keys?: KeyExchange): PeerFrame[] {
  const [reader, frames] = [new PeerFrameReader(1 << 20), [] as PeerFrame[]];
  const onData = (bytes: Uint8Array): void => {
    reader.push(bytes);
    for (let frame = reader.next(); frame !== null; frame = reader.next()) {
      if (frame.kind === 'key-proof' && frame.offer)
        send({ kind: 'key-proof', proof: keys?.answer(frame.offer) ?? '' }, { kind: 'ping' });
      else frames.push(frame);
    }
  };
  const connection = rig.dial(1, { onData, onClose: () => {} });
  const send = (...all: PeerFrame[]) => connection.write(concatBytes(all.map(encodePeerFrame)));
  connection.write(PREAMBLE);
  send({ ...greeting, ...(keys && { offer: keys.offer }) }, { kind: 'ping' });
  rig.run(300);
  return frames;
}

const TURNED_AWAY = [{ kind: 'turned-away', reason: 'no-proof' }];

function cut(rig: ServerRig, a: number, b: number): void {
  rig.network.block(`node${a}`, `node${b}`);
  rig.network.block(`node${b}`, `node${a}`);
}

describe('a cluster that needs a login', () => {
  it.each([
    ['a password', {}],
    [
      'a password, and a secret that it only accepts',
      { security: { clusterSecret: { secret: 's', stage: 'accept' } } },
    ],
    [
      'a password, and a secret that it only sends',
      { security: { clusterSecret: { secret: 's', stage: 'send' } } },
    ],
  ] as const)('refuses the hellos and inquiries of a stranger: %s', (_what, options) => {
    const rig = lock(started(options));
    const [cluster, address] = [Number(rig.machine(1).node?.status().cluster), 'stranger:9000'];
    for (const from of [2, 4]) expect(greet(rig, helloFrom(rig, from))).toMatchObject(TURNED_AWAY);
    for (const inquiry of [
      { type: 'join', cluster, address, identity: 9, replaces: 0, isDraining: false },
      { type: 'removal', cluster, address, node: 2 },
      { type: 'introduce', cluster, node: 2, identity: 2, key: 'mine' },
    ] as const)
      expect(greet(rig, { kind: 'inquiry', inquiry })).toMatchObject(TURNED_AWAY);
    expectServing(rig);
    expect(rig.machine(1).node?.status().nodes).toBe(3);
  });

  it('does so if clients need certificates', () => {
    const rig = started();
    for (const { id } of rig.machines) {
      rig.kill(id);
      rig.bootWith(id, { security: { clientsNeed: 'certificate' } });
    }
    rig.run(3000);
    expect(greet(rig, helloFrom(rig, 4))).toMatchObject(TURNED_AWAY);
    expect(rig.machines.map(({ node }) => node?.readiness().text)).toEqual(['ok', 'ok', 'ok']);
  });

  it("refuses a stranger that shows a member's public key", () => {
    const rig = lock(started());
    const key = rig.machine(2).node?.internals.peers.trust.keyring.publicKey ?? '';
    const hello = { ...helloFrom(rig, 2), offer: { key, nonce: 'n', vouchers: [] } };
    const client = rig.connect(1);
    const frames = [hello, { kind: 'key-proof', proof: 'guess' } as const].map(encodePeerFrame);
    expect(client.ask(concatBytes([PREAMBLE, ...frames]))).toContain('does not own the key');
  });

  it('ends the connection of a stranger that came before the password, and no link of a member', () => {
    const events: string[] = [];
    const rig = started({
      logger: { log: (_level, event, fields) => events.push(`${event} ${fields?.peer}`) },
    });
    expect(greet(rig, helloFrom(rig, 4))).toMatchObject([{ why: 'node 4 has shown no key' }]);
    const secrets = secretsOf(rig.machine(1).node?.internals.options ?? {});
    const privateKey = secrets.random(32);
    const own = { privateKey, key: secrets.publicKeyOf(privateKey), vouchers: [] };
    const frames = greet(rig, helloFrom(rig, 4), new KeyExchange(secrets, own, 'dialler', 1));
    events.length = 0;
    lock(rig);
    expect(frames).toMatchObject([{ kind: 'pong' }, ...TURNED_AWAY]);
    expect(events.filter((event) => event.startsWith('peer-link-down'))).toEqual([]);
  });

  it('sends nothing to a stranger at the address of a member, and tells it what it lacks', () => {
    const rig = lock(started());
    rig.crash(3);
    rig.machine(3).disk.wipe();
    // Even with the identity of the lost directory.
    rig.boot(3);
    rig.run(5000);
    const { node } = rig.machine(3);
    expect(node?.status().last_index).toBe(0);
    expect(node?.readiness().text).toMatch(/refuses this node: give it --user and --password-file/);
    expect(rig.connect(3).ask('INFO\r\n', 2500)).toMatch(/^-CLUSTERDOWN this node is refused/);
    expectServing(rig, [1, 2]);
  });

  it('needs no step after a crash of all, also for a member that was down when the password was set', () => {
    const rig = started();
    rig.crash(3);
    lock(rig);
    for (const id of [1, 2]) rig.crash(id);
    rig.boot(1);
    rig.run(100);
    expect(greet(rig, helloFrom(rig, 2))).toMatchObject(TURNED_AWAY);
    for (const id of [2, 3]) rig.boot(id);
    expectServing(rig);
  });

  it('gives a stranger no head start at a member that was down when the password was set', () => {
    const rig = started();
    const hellos = [2, 4].map((from) => helloFrom(rig, from));
    rig.crash(1);
    lock(rig);
    for (const peer of [2, 3]) cut(rig, 1, peer);
    rig.boot(1);
    rig.run(100);
    for (const hello of hellos) expect(greet(rig, hello)).toMatchObject([{ kind: 'turned-away' }]);
    expect(rig.connect(1).ask('CONFIG SET slowlog-max-len 1\r\n')).toMatch(
      /^-CLUSTERDOWN this node has just started/,
    );
  });

  it('has a majority in a member and a node that joined while it was down', () => {
    const rig = lock(started());
    rig.kill(3);
    rig.run(2000);
    expect(admin(rig, 1).ask('MEMBER ADD node4:9000 44\r\n')).toBe(':4\r\n');
    rig.join(44, loginOf(rig, 'default', 'pw'));
    expectServing(rig, [4]);
    expect(admin(rig, 1).ask('MEMBER REMOVE 2\r\n', 3000)).toBe(':2\r\n');
    for (const id of [1, 2]) rig.crash(id);
    rig.boot(3);
    expectServing(rig, [3, 4]);
  });

  it('lets a founder that starts late in by a login with the right to add members', () => {
    const rig = new ServerRig(3);
    rig.crash(3);
    lock(rig);
    admin(rig, 1).ask('ACL SETUSER app on >app ~* +@all -@admin\r\n');
    for (const login of [loginOf(rig, 'default', 'wrong'), loginOf(rig, 'app', 'app')]) {
      rig.bootWith(3, login);
      rig.run(3000);
      expect(rig.machine(3).node?.status().last_index).toBe(0);
      rig.kill(3);
    }
    rig.bootWith(3, loginOf(rig, 'default', 'pw'));
    expectServing(rig);
  });

  it('makes a joined node known to a member that was down, and forgets its key with its removal', () => {
    const rig = lock(started());
    rig.kill(3);
    rig.run(2000);
    expect(admin(rig, 1).ask('MEMBER ADD node4:9000 44\r\n')).toBe(':4\r\n');
    rig.join(44, loginOf(rig, 'default', 'pw'));
    expectServing(rig, [4]);
    rig.kill(4);
    rig.boot(4, 44);
    rig.boot(3);
    expectServing(rig);
    expect(rig.machine(3).node?.internals.peers.isUp(4)).toBe(true);
    expect(admin(rig, 1).ask('MEMBER REMOVE 4\r\n', 5000)).toBe(':4\r\n');
    for (const id of [1, 2, 3]) expect(rig.machine(4).node?.internals.peers.isUp(id)).toBe(false);
  });
});

it('a node on another machine joins by a login while the upgrade is held', () => {
  const rig = lock(started({ holdRevision: OLDEST_PEER_REVISION }));
  for (const id of [1, 2, 3, 4]) rig.network.foreignHosts.add(`node${id}`);
  expect(admin(rig, rig.leader()).ask('MEMBER ADD node4:9000 44\r\n')).toBe(':4\r\n');
  rig.join(44, loginOf(rig, 'default', 'pw'));
  expectServing(rig, [4]);
});

describe('a node that does not know the users', () => {
  const COMMANDS = [
    'CONFIG SET loglevel silent',
    'INFO',
    'READ STALE GET k',
    'SUBSCRIBE c',
    'MONITOR',
    'CLIENT LIST',
    'HELLO 3',
  ];

  function expectClosed(rig: ServerRig, id: number, why: RegExp): void {
    const clients = COMMANDS.map((command) => {
      const client = rig.connect(id);
      client.send(`${command}\r\n`);
      return client;
    });
    rig.run(2500);
    for (const client of clients) expect(client.take()).toMatch(why);
    expect(rig.machine(id).node?.whyClosed()).not.toBeNull();
    expect(rig.connect(id).ask('PING\r\n')).toMatch(/PONG|NOAUTH/);
  }

  it('serves nobody while it joins, also after a restart', () => {
    const rig = lock(started());
    rig.join(44);
    rig.run(100);
    expectClosed(rig, 4, /^-CLUSTERDOWN this node does not know the users/);
    rig.kill(4);
    rig.boot(4, 44);
    rig.run(100);
    expectClosed(rig, 4, /^-CLUSTERDOWN this node does not know the users/);
  });

  it('keeps the bucket and the transaction that a client has begun meanwhile', () => {
    const rig = started();
    rig.join(44);
    rig.run(100);
    const client = rig.connect(4);
    expect(client.ask('CLIENT SETNAME a\r\nSELECT 1\r\nMULTI\r\nINCR a\r\n', 2500)).toMatch(
      /^(\+OK\r\n){3}-CLUSTERDOWN this node/,
    );
    expect(rig.connect(rig.leader()).ask('MEMBER ADD node4:9000 44\r\n', 3000)).toBe(':4\r\n');
    expect(client.ask('INCR b\r\nEXEC\r\n')).toMatch(/^\+QUEUED\r\n-EXECABORT/);
    expect(client.ask('INCR c\r\nSELECT 0\r\nDBSIZE\r\n')).toBe(':1\r\n+OK\r\n:0\r\n');
  });

  it.each(['up', 'down'])('serves nobody after a removal during which it was %s', (state) => {
    const rig = started();
    const removed = (rig.leader() % 3) + 1;
    if (state === 'down') rig.kill(removed);
    expect(rig.connect(rig.leader()).ask(`MEMBER REMOVE ${removed}\r\n`, 3000)).toBe(`:${removed}\r\n`);
    lock(rig);
    if (state === 'down') rig.boot(removed);
    rig.run(1000);
    expectClosed(rig, removed, /^-CLUSTERDOWN this node is not a member/);
  });

  it('shows a founder without a majority, but lets nobody change it', () => {
    const rig = new ServerRig(3);
    for (const id of [2, 3]) rig.crash(id);
    rig.run(100);
    expect(rig.connect(1).ask('INFO\r\n')).toContain('leader:none');
    expect(rig.connect(1).ask('CONFIG SET loglevel silent\r\n', 2500)).toMatch(
      /^-CLUSTERDOWN this node does not know/,
    );
  });

  it('is not one that restarts without a leader in a cluster without users', () => {
    const rig = started();
    expect(rig.connect(1).ask('SET k v\r\nMEMBER ADD node4:9000 44\r\n')).toBe('+OK\r\n:4\r\n');
    rig.join(44);
    rig.run(3000);
    for (const { id } of rig.machines.toReversed()) if (id > 1) rig.kill(id);
    rig.boot(4, 44);
    rig.run(2000);
    for (const id of [1, 4]) expect(rig.connect(id).ask('INFO\r\n')).toContain('leader:none');
    expect(rig.connect(1).ask('READ STALE GET k\r\n')).toMatch(/^\S+\r\nv\r\n$/);
  });

  it('gets them from a follower while it is cut off from the leader', () => {
    const rig = started();
    const leader = rig.leader();
    const [near, far] = [1, 2, 3].filter((id) => id !== leader);
    const subscriber = rig.connect(far);
    expect(subscriber.ask('SUBSCRIBE c\r\n')).toContain('subscribe');
    cut(rig, leader, far);
    lock(rig, leader);
    admin(rig, near).ask('PUBLISH c classified\r\n');
    expect(subscriber.take()).not.toContain('classified');
    expect(rig.connect(far).ask('INFO\r\n')).toMatch(/^-NOAUTH/);
  });
});
