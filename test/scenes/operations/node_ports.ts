/** Whom each port of a node admits, and where it sends clients (docs/security.md, and "Sentinel" in docs/redis.md). */

import { PORTS } from '../../../sim/database/explore/run/settings.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { ANY_COUNT, between, textLike, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { ANY_ERROR } from '../../../sim/database/model/execute.ts';
import { inAnyOrder, Refusal } from '../../../sim/database/model/reply.ts';
import type { Case } from '../rigs/cases.ts';
import { type Installation, installing } from '../rigs/installation.ts';

const TLS_PORT = 9443;
const STRANGER_MS = 10_000;
const PONG: Case = ['PING', 'PONG'];
const CROWDED: Case = ['PING', new Refusal('max number of clients reached')];
const WHERE = 'SENTINEL get-master-addr-by-name';
const SWITCH = '+switch-master';

export const SCENES = [
  installing('every kind of connection counts towards the limit, and gives its place back', 1, crowdedPorts),
  installing('a connection has ten seconds to log in', 1, strangers),
  installing('each port admits only what its rules for TLS allow', 1, tlsRules),
  installing('the sentinel port names an address that its client can reach', 1, sentinelPort),
  installing("the sentinel's clients learn of a failover", 3, failover),
  installing(
    'clients are sent to the cluster ports only while all reachable nodes have one',
    2,
    clusterPorts,
  ),
];

/** The second round shows that every kind of connection has given its place back. */
function crowdedPorts(site: Installation): void {
  site.found(() => ({ connectionsMax: 4, sentinelPort: PORTS.sentinel, clusterPort: PORTS.cluster }));
  for (const round of [1, 2]) {
    const connect = (port: number, row: Case) => {
      const client = site.connect(1, port);
      site.expect(client, row);
      return client;
    };
    const sentinels = [PONG, PONG, CROWDED].map((row) => connect(PORTS.sentinel, row));
    site.advance(5);
    const [staying, leaving] = [connect(PORTS.node, PONG), connect(PORTS.cluster, PONG)];
    site.expectEnd(connect(PORTS.node, CROWDED));
    const silent = times(34, () => site.connect(1));
    site.expectEnd(silent[0]);
    leaving.endpoint.destroy();
    site.advance(5);
    site.expect(silent[33], PONG);
    site.expect(silent[32], CROWDED);
    for (const { endpoint } of [...sentinels, ...silent]) endpoint.destroy();
    site.expectInfo(staying, { connections: 1, maxclients: 4, rejected_connections: 3 * round });
    site.expect(staying, ['QUIT', 'OK']);
    site.advance(5);
  }
  site.start(1, { descriptorsMax: 40 });
  site.expect(1, ['SHARD SPLIT AT 8000', 'OK']);
  site.expectInfo(1, { maxclients: between(17, 34) });
  site.start(1, { descriptorsMax: 1 });
  site.expect(1, PONG);
}

/** A connection has ten seconds to log in, both when the password is new and after a restart. */
function strangers(site: Installation): void {
  const { process } = site.machine(1);
  const outcomes: (string | null)[] = [];
  site.options = { sentinelPort: PORTS.sentinel };
  site.found();
  for (const rule of ['nonsense', '>word'])
    process.run(() =>
      site.machine(1).node?.setUser('default', [rule], (error) => outcomes.push(error?.message ?? null)),
    );
  site.soon('setUser', [textLike(/./), null], () => outcomes);
  for (let left = 2; left > 0; left--) {
    const [silent, refused, slow] = [site.connect(1), site.connect(1), site.connect(1)];
    const sentinel = site.connect(1, PORTS.sentinel);
    site.expect(sentinel, [`${WHERE} m`, ['node1', '9000']]);
    site.expect(refused, ['GET k', new Refusal('NOAUTH')]);
    site.advance(STRANGER_MS - 500);
    site.expect(slow, ['AUTH word', 'OK']);
    site.advance(2000);
    if (!silent.endpoint.isClosed || !refused.endpoint.isClosed)
      site.talk.fail('a stranger is still connected');
    for (const client of [slow, sentinel]) site.expect(client, PONG);
    site.expect(slow, ['FLUSH', 'OK']);
    site.start(1);
  }
}

/** The simulated network has no TLS, so the node's end of a connection is given the result of a handshake. */
function tlsRules(site: Installation): void {
  const shown = [undefined, { name: null, isNode: false }, { name: 'default', isNode: false }];
  for (const [least, clientsNeed] of (['nothing', 'tls', 'certificate'] as const).entries()) {
    site.start(1, {
      security: { clientsNeed, tlsPort: TLS_PORT },
      sentinelPort: PORTS.sentinel,
      clusterPort: PORTS.cluster,
    });
    for (const port of [PORTS.node, PORTS.cluster, PORTS.sentinel, TLS_PORT])
      for (const [strength, tls] of shown.entries()) {
        const client = site.connect(1, port);
        const isAdmitted = strength >= Math.max(least, Number(port === TLS_PORT));
        const refusal = new Refusal(tls ? 'certificate is required' : 'TLS is required');
        Object.assign(client.endpoint.peer ?? {}, { tls });
        site.expect(client, [
          `${WHERE} m`,
          isAdmitted ? ['node1', `${tls ? TLS_PORT : PORTS.node}`] : refusal,
        ]);
        client.endpoint.destroy();
      }
  }
}

/** The server listens on all addresses, at a port that the system chooses. */
function sentinelPort(site: Installation): void {
  site.start(1, {
    members: [{ host: '0.0.0.0', port: 0 }],
    sentinelPort: PORTS.sentinel,
    sentinelNames: ['a', 'b'],
    serverName: 'named',
  });
  const [library, hasty, greedy] = [1, 1, 1].map((id) => site.connect(id, PORTS.sentinel));
  const master = ['node1', `${site.machine(1).node?.port}`];
  site.expect(
    library,
    ...['AUTH any', 'AUTH user any', 'CLIENT SETNAME n', 'CLIENT SETINFO lib-name n'].map(
      (command): Case => [command, 'OK'],
    ),
    ...[
      'GET k',
      'PUBLISH c m',
      'CLIENT LIST',
      'ACL LIST',
      'SSUBSCRIBE c',
      'HELLO 4',
      'SENTINEL NONSENSE',
    ].map((command): Case => [command, ANY_ERROR]),
    ['CLIENT ID', ANY_COUNT],
    ['ROLE', ['sentinel', ['a', 'b']]],
    ['SENTINEL MASTERS', ['a', 'b'].map((name) => withFields({ name, ip: master[0], port: master[1] }))],
    ['UNSUBSCRIBE', ['unsubscribe', null, 0]],
    ['SUBSCRIBE c', ['subscribe', 'c', 1]],
    ['PSUBSCRIBE p*', ['psubscribe', 'p*', 2]],
    ['SUBSCRIBE d', ['subscribe', 'd', 3]],
    ['PING', ['pong', '']],
    ['ROLE', ANY_ERROR],
    ['PUNSUBSCRIBE', ['punsubscribe', 'p*', 2]],
    ['UNSUBSCRIBE d', ['unsubscribe', 'd', 1]],
    ['UNSUBSCRIBE', ['unsubscribe', 'c', 0]],
    ['HELLO 3', withFields({ proto: 3, mode: 'sentinel', server: 'named' })],
    ['SUBSCRIBE c', ['subscribe', 'c', 1]],
    ['HELLO', withFields({ proto: 3 })],
    PONG,
  );
  site.send(library, 'QUIT', 'PING');
  site.expectEnd(library, 'OK');
  site.send(hasty, `${WHERE} c`, 'PING');
  hasty.endpoint.endSending();
  site.expectEnd(hasty, master, 'PONG');
  const tooMuch = new Refusal('holds at most');
  site.expect(greedy, [`SUBSCRIBE ${times(500, (at) => at).join(' ')}`, tooMuch], PONG);
  site.send(greedy, `PING ${'p'.repeat(40_000)}`);
  site.expectEnd(greedy, tooMuch);
}

/** Clients ask one node and listen at another, which has restarted since. Then the master dies, and then the majority. */
function failover(site: Installation): void {
  const optionsOf = (id: number) => ({
    sentinelPort: PORTS.sentinel + id,
    timeouts: { noLeaderMs: 8000, answerMs: 10_000 },
  });
  const sentinel = (id: number) => site.connect(id, PORTS.sentinel + id);
  site.found(optionsOf);
  site.expect(2, [`${WHERE} early`, ['node1', '9000']]);
  site.expectInfo(1, { role: 'master', raft_role: 'leader' }, 0);
  site.start(3, optionsOf(3));
  site.advance(2100);
  site.expect(1, [`${WHERE} late`, ['node1', '9000']]);
  site.expect(sentinel(3), [
    'SENTINEL SENTINELS late',
    [1, 2].map((id) => withFields({ port: PORTS.sentinel + id })),
  ]);
  const listeners = [SWITCH, SWITCH, '*-master'].flatMap((name) =>
    [sentinel(3), site.connect(3)].map((client) => {
      site.ask(client, `${name === SWITCH ? '' : 'P'}SUBSCRIBE ${name}`);
      return { head: name === SWITCH ? ['message'] : ['pmessage', name], replies: client.replies };
    }),
  );
  site.stop(1);
  site.advance(50);
  const heir = Number(site.machine(2).node?.replica.leader);
  for (const { head, replies } of listeners)
    site.talk.compare(
      replies.flat(1),
      inAnyOrder(
        ['mymaster', 'early', 'late'].map((name) => [...head, SWITCH, `${name} node1 9000 node${heir} 9000`]),
      ),
    );
  site.kill(heir);
  const survivor = heir === 2 ? 3 : 2;
  site.expectInfo(survivor, { ready: 'no leader' }, 3000);
  const askers = [sentinel(survivor), site.connect(survivor)];
  for (const asker of askers) site.send(asker, `${WHERE} late`, 'PING');
  for (const { endpoint } of askers) endpoint.endSending();
  site.start(1, optionsOf(1));
  for (const asker of askers)
    site.expectEnd(asker, [textLike(new RegExp(`^node[1${survivor}]$`)), '9000'], 'PONG');
  site.kill(1);
  site.expectInfo(survivor, { ready: 'no leader' }, 3000);
  site.expect(sentinel(survivor), [`${WHERE} late`, new Refusal('no leader')], PONG);
}

/** Clients are directed to the cluster ports exactly while no reachable node lacks one. */
function clusterPorts(site: Installation): void {
  const ports = [0, 0];
  site.found();
  for (const [id, clusterPort] of [
    [2, 9102],
    [1, 9101],
    [2, 0],
    [2, 9202],
  ]) {
    ports[id - 1] = clusterPort;
    site.start(id, { clusterPort });
    const lacking = site.founders.filter((one) => ports[one - 1] === 0).join(' ');
    const lines = site.founders.map((one) => `(?=.* node${one}:${lacking ? PORTS.node : ports[one - 1]}@)`);
    for (const asked of site.founders) {
      site.soon('CLUSTER NODES', [textLike(new RegExp(`^${lines.join('')}`, 's'))], () =>
        site.ask(asked, 'CLUSTER NODES'),
      );
      site.expectInfo(asked, { nodes_without_cluster_port: lacking || 'none' });
    }
  }
}
