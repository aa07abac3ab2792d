/** TLS, the cluster secret and users, with real nodes. */
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Client, type ConnectOptions } from '../../src/client/client.ts';
import { OnceClient } from '../../src/client/once_client.ts';
import { IS_LONG } from '../long.ts';
import { type Authority, days, makeAuthority } from './certificates.ts';
import { ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const host = '127.0.0.1';
let authority: Authority;
let cluster: ProcessCluster;

beforeEach(async () => {
  authority = await makeAuthority();
});

afterEach(async () => {
  await cluster.stop();
  authority.remove();
});

/** Returns the reply, or the reason why there is none. */
async function ask(port: number, options: ConnectOptions, line = 'ACL WHOAMI'): Promise<string> {
  try {
    const client = await Client.connect({ host, port }, options);
    const reply = await client.command(...line.split(' ')).finally(() => client.close());
    return 'text' in reply ? reply.text : String('value' in reply && reply.value);
  } catch (error) {
    return (error as Error).message;
  }
}

const logged = (text: string) => vi.waitFor(() => expect(cluster.log).toContain(text), 20_000);

describe('a node', () => {
  it('serves TLS on two ports, identifies users by certificate, and reloads renewed certificates', async () => {
    const [second] = await freePorts(1);
    cluster = await ProcessCluster.prepare(
      [...(await authority.issue()).flags, '--tls-port', String(second)],
      1,
    );
    const [port] = cluster.ports;
    cluster.start(port);
    await cluster.allAnswer();
    const ann = await authority.issue('ann');
    expect(await ask(second, {})).toBe('ERR TLS is required on this port');
    expect(await ask(second, ann)).toBe('default');
    expect(await ask(port, {}, 'ACL SETUSER ann on +@all')).toBe('OK');
    expect([await ask(port, ann), await ask(second, ann)]).toEqual(['ann', 'ann']);
    expect(await ask(port, {}, 'ACL SETUSER ann off')).toBe('OK');
    expect(await ask(port, ann)).toMatch(/^NOAUTH/);

    const other = await makeAuthority();
    const { tls } = await other.issue();
    other.remove();
    const held = await Client.connect({ host, port }, { tls: { ca: authority.ca } });
    authority.file('envelopedb-node.crt', tls.cert);
    authority.file('envelopedb-node.key', tls.key);
    await logged('no chain leads from there to a root authority');
    expect(await ask(port, { tls: { ca: authority.ca } })).toBe('default');
    authority.file('ca.crt', other.ca);
    await logged('tls-reloaded');
    expect(await ask(port, { tls: { ca: other.ca } })).toBe('default');
    expect(await held.get('k')).toBeNull();
    held.close();
  });

  it('keeps its certificate when the file is replaced by an expired one, and refuses to start with the expired one', async () => {
    const { flags } = await authority.issue();
    cluster = await ProcessCluster.prepare(flags, 1);
    cluster.access = { tls: { ca: authority.ca } };
    const [port] = cluster.ports;
    cluster.start(port);
    await cluster.allAnswer();
    await authority.issue('envelopedb-node', days(-2, -1));
    await vi.waitFor(() => expect(cluster.log).toMatch(/tls-not-reloaded .* expired on /), 10_000);
    expect(await ask(port, cluster.access)).toBe('default');
    expect(cluster.log).not.toContain('tls-reloaded');
    await cluster.end(port, 'SIGKILL');
    cluster.log = '';
    cluster.start(port);
    await logged("the certificate 'CN=envelopedb-node' expired on ");
    expect(await cluster.info(port)).toBeNull();
  });

  it('refuses to start with a certificate that loads but fails in a handshake', async () => {
    const extensions = [{ name: 'keyUsage', dataEncipherment: true } as const];
    cluster = await ProcessCluster.prepare((await authority.issue(undefined, { extensions })).flags, 1);
    cluster.start(cluster.ports[0]);
    await logged('a handshake with them fails');
  });

  it('refuses an expired client certificate that resumes its session, on the admin port too', async () => {
    const [admin] = await freePorts(1);
    const { flags, tls: lasting } = await authority.issue();
    cluster = await ProcessCluster.prepare([...flags, '--admin-port', String(admin)], 1);
    cluster.access = { tls: lasting };
    cluster.start(cluster.ports[0]);
    await cluster.allAnswer();
    const notAfterDate = new Date(Date.now() + 4000);
    const { tls } = await authority.issue('ann', { ...days(-1, 1), notAfterDate });
    const sessions = new Map<number, Buffer>();
    const send = (port: number, text: string): Promise<string> =>
      connect({ host, port, ...tls, session: sessions.get(port) })
        .on('session', (session) => sessions.set(port, session))
        .end(text)
        .toArray()
        .then(
          (parts) => parts.join('').split('\r')[0],
          () => '',
        );
    const askBoth = () =>
      Promise.all([send(cluster.ports[0], 'PING\r\n'), send(admin, 'GET /livez HTTP/1.0\r\n\r\n')]);
    expect(await askBoth()).toEqual(['+PONG', 'HTTP/1.1 200 OK']);
    await vi.waitUntil(() => Date.now() > notAfterDate.getTime() + 1000, 10_000);
    expect(await askBoth()).toEqual(['', '']);
    await logged('tls-refused from=127.0.0.1 why="its certificate does not hold: CERT_HAS_EXPIRED"');
  });

  it('lets a local command reset a password while the node is running or stopped, and stores no plaintext password', async () => {
    cluster = await ProcessCluster.prepare([], 1);
    const [port] = cluster.ports;
    const directory = `${cluster.directory}/node-${port}`;
    cluster.start(port);
    await cluster.allAnswer();
    await cluster.lock('root', 'forgotten');
    const [password] = (await cluster.run('user', directory, 'root')).match(/\w{48}/) ?? [''];
    expect(await ask(port, { user: 'root', password })).toBe('root');
    const refused = new OnceClient({ addresses: [{ host, port }], user: 'root', password: 'forgotten' });
    await expect(refused.write('INCR', 'n')).rejects.toThrow('WRONGPASS');
    await refused.close();
    await cluster.end(port, 'SIGKILL');
    const file = authority.file('password', Buffer.from('\ufeffsésame ouvre\r\n', 'utf16le'));
    expect(
      await cluster.run('user', directory, 'new', '--password-file', file, '--rules', '+@all'),
    ).toContain('not running');
    cluster.start(port);
    await logged('user-changed user=new');
    expect(await ask(port, { user: 'new', password: 'sésame ouvre' })).toBe('new');
    const stored = readFileSync(`${directory}/log/000001.log`, 'latin1');
    expect([stored.includes('user root on #scrypt'), /forgotten|ouvre/.test(stored + cluster.log)]).toEqual([
      true,
      false,
    ]);
  });
});

if (IS_LONG)
  describe('a cluster', () => {
    it('enables mutual TLS and a secret node by node under load, and then accepts only nodes that have both', async () => {
      const { flags, tls } = await authority.issue();
      const secret = ['--cluster-secret-file', authority.file('secret', 'sixteen characters and more\n')];
      cluster = await ProcessCluster.start();
      await cluster.allAnswer();
      await cluster.lock('root', 'his');
      const writer = new OnceClient({
        addresses: cluster.ports.map((port) => ({ host, port })),
        ...cluster.access,
      });
      let [count, isWriting] = [0, true];
      const writing = (async () => {
        while (isWriting)
          expect(await writer.write('INCR', 'n')).toEqual({ type: 'integer', value: ++count });
      })();
      for (const stage of ['accept', 'send', 'require']) {
        cluster.options = [
          ...flags,
          ...secret,
          '--tls-clients',
          'accept',
          '--tls-peers',
          stage,
          '--cluster-secret-mode',
          stage,
        ];
        for (const port of cluster.ports) {
          await cluster.end(port, 'SIGTERM');
          const before = count;
          cluster.start(port);
          await vi.waitFor(
            async () =>
              expect(Number(await ask(port, { ...cluster.access, tls }, 'READ STALE GET n'))).toBeGreaterThan(
                before,
              ),
            20_000,
          );
        }
      }
      isWriting = false;
      await writing;
      await writer.close();
      expect(cluster.log).not.toContain('access-denied');

      const [first, , third] = cluster.ports;
      const login = ['--user', 'root', '--password-file', authority.file('password', 'his')];
      const [joiner] = await freePorts(1);
      cluster.join(joiner, first, ...login);
      await logged('voters="1 2 3 4" outgoing=""');
      expect(await cluster.member(first, 'list', '--tls-ca', authority.caFile)).toContain('NOAUTH');
      expect(await cluster.member(first, 'list', '--tls-ca', authority.caFile, ...login)).toContain(
        `${joiner} voter`,
      );

      const ofClient = [
        ...(await authority.issue('ann')).flags,
        '--tls-peer-name',
        'ann,envelopedb-node',
        ...secret,
      ];
      for (const [options, why] of [
        [ofClient, "has shown no node's certificate"],
        [flags, 'has not proved the cluster secret'],
      ] as const) {
        await cluster.end(third, 'SIGKILL');
        cluster.options = options;
        cluster.start(third);
        await logged(why);
      }
    });
  });
