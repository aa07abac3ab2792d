import { once } from 'node:events';
import { connect } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { NodeNetwork } from '../../src/io/node/network.ts';
import { NodeTls, type NodeTlsOptions } from '../../src/io/node/tls.ts';
import { days, makeAuthority } from '../process/certificates.ts';

const host = '127.0.0.1';

/** A listener that replies to each connection with its identity, once the client has finished sending. */
async function listen(options: Partial<NodeTlsOptions> = {}, name = 'node') {
  const authority = await makeAuthority();
  onTestFinished(authority.remove);
  const events: unknown[] = [];
  const addresses: unknown[] = [];
  const tls = new NodeTls((await authority.issue(name)).tls, {
    nodeNames: ['node'],
    logger: { log: (_level, _event, fields) => [events.push(fields?.why), addresses.push(fields?.from)] },
    ...options,
  });
  const open = new Set();
  const listener = new NodeNetwork({ tls }).listen(
    { host, port: 0 },
    (connection) => {
      open.add(connection);
      connection.handler = {
        onData: () => {},
        onEnd: () => {
          connection.write(utf8(JSON.stringify(connection.tls ?? 'plain')));
          connection.close();
        },
        onClose: () => expect(open.delete(connection)).toBe(true),
      };
    },
    () => {},
  );
  onTestFinished(() => listener.close());
  const port = await vi.waitUntil(() => listener.port);
  const ask = async (how: ConnectionOptions | null) => {
    const socket = how === null ? connect(port, host) : connectTls({ host, port, ...how });
    return await socket
      .end('x')
      .toArray()
      .then((parts) => JSON.parse(parts.join('')))
      .catch(() => 'refused');
  };
  return { authority, tls, events, addresses, open, port, ask };
}

describe('a listener with TLS', () => {
  it('distinguishes plain, anonymous, client and node connections, and leaks none', async () => {
    const { authority, tls, ask, open, port } = await listen();
    const { ca } = authority;
    const other = await makeAuthority();
    onTestFinished(other.remove);
    await once(connect(port, host).end().resume(), 'close');
    expect(await ask(null)).toBe('plain');
    expect(await ask({ ca })).toEqual({ name: null, isNode: false });
    expect(await ask((await authority.issue('ann')).tls)).toEqual({ name: 'ann', isNode: false });
    expect(await ask(tls.dialling)).toEqual({ name: 'node', isNode: true });
    expect(await ask({ ...(await other.issue('node')).tls, ca })).toBe('refused');
    expect(await ask({ ca, maxVersion: 'TLSv1.2' })).toBe('refused');
    await vi.waitFor(() => expect(open.size).toBe(0), 5000);
  });

  it("does not accept a client's certificate as a node's", async () => {
    const { tls, ask } = await listen({}, 'ann');
    expect(await ask(tls.dialling)).toBe('refused');
  });

  it('refuses to resume a TLS session once its client certificate or an issuing CA has expired', async () => {
    const { authority, ask, port, events } = await listen();
    const soon = { ...days(-1, 1), notAfterDate: new Date(Date.now() + 4000) };
    const clients = [
      await authority.issue('ann', soon),
      await authority.issue('bob', { ca: await authority.intermediate(soon) }),
      await authority.issue('lasting'),
    ];
    const resuming = await Promise.all(
      clients.map(async ({ tls }) => {
        const socket = connectTls({ host, port, ...tls });
        const [[session], parts] = await Promise.all([once(socket, 'session'), socket.end('x').toArray()]);
        expect(parts.join('')).toContain('name');
        return { ...tls, session };
      }),
    );
    await vi.waitUntil(() => Date.now() > soon.notAfterDate.getTime() + 1000, 10_000);
    expect(await Promise.all(resuming.map(ask))).toEqual([
      'refused',
      'refused',
      { name: 'lasting', isNode: false },
    ]);
    expect(events[0]).toContain('CERT_HAS_EXPIRED');
  });

  it.each<[string, ConnectionOptions]>([
    ['does not trust the node', {}],
    ['speaks an older version', { maxVersion: 'TLSv1.2' }],
  ])('logs the address of a client that %s', async (_name, how) => {
    const { ask, addresses } = await listen();
    expect(await ask(how)).toBe('refused');
    await vi.waitFor(() => expect(addresses).toEqual([host]), 5000);
  });

  it('reports the earliest expiry in its chain', async () => {
    const { authority, tls } = await listen();
    const daysLeft = () => Math.round((tls.expiresAtMs - Date.now()) / 86_400_000);
    tls.renew((await authority.issue('node', days(-1, 30))).tls);
    expect(daysLeft()).toBe(30);
    tls.renew((await authority.issue('node', { ca: await authority.intermediate(days(-1, 7)) })).tls);
    expect(daysLeft()).toBe(7);
  });

  it('queues handshakes beyond the limit', async () => {
    const { tls, ask } = await listen({ handshakesMax: 1 });
    expect(await Promise.all([1, 2, 3, 4].map(() => ask(tls.dialling)))).not.toContain('refused');
  });

  it('frees the handshake slot of a client that disconnects', async () => {
    const { tls, ask } = await listen({ handshakesMax: 1, handshakeMs: 3_600_000 });
    expect(await ask({})).toBe('refused');
    expect(await ask(tls.dialling)).toHaveProperty('isNode', true);
  });

  it('times out a stuck handshake, and frees its slot', async () => {
    const { tls, ask, port, events } = await listen({ handshakesMax: 1, handshakeMs: 1500 });
    const hanging = connect(port, host).resume();
    hanging.write(Buffer.from([0x16]));
    await once(hanging, 'close');
    expect(events).toEqual(['the handshake takes too long']);
    expect(await ask(tls.dialling)).toHaveProperty('isNode', true);
  });
});
