/** The tools' client and `OnceClient` over real sockets, against real processes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import { OnceClient } from '../../src/client/once_client.ts';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { eventually, ProcessCluster } from './cluster.ts';

type Plain = string | number | bigint | null | readonly Plain[];

/** Converts a reply to a plain value. Errors begin with a minus sign. */
function plain(reply: ClientReply): Plain {
  switch (reply.type) {
    case 'simple':
      return reply.text;
    case 'error':
      return `-${reply.text}`;
    case 'bulk':
      return reply.value === null ? null : new TextDecoder().decode(reply.value);
    case 'array':
      return reply.items === null ? null : reply.items.map(plain);
    default:
      return reply.value;
  }
}

async function ask(client: Client, line: string): Promise<Plain> {
  return plain(await client.command(...line.split(' ')));
}

describe('commands over sockets', () => {
  let cluster: ProcessCluster;
  let clients: Client[] = [];

  beforeAll(async () => {
    cluster = await ProcessCluster.start();
    await cluster.leader();
    clients = await Promise.all(cluster.ports.map((port) => cluster.connect(port)));
  });

  afterAll(async () => {
    for (const client of clients) client.close();
    await cluster.stop();
  });

  /** Sends the lines to the three nodes in turn and checks each reply. */
  async function play(lines: readonly (readonly [string, Plain])[]): Promise<void> {
    for (const [at, [line, expected]] of lines.entries()) {
      const client = clients[at % clients.length];
      if (client === undefined) throw new Error('three clients');
      expect([line, await ask(client, line)]).toEqual([line, expected]);
    }
  }

  it('read levels, on each node and across nodes', async () => {
    await play([
      ['SET chosen 1', 'OK'],
      ['READ LEASE GET chosen', '1'],
      ['READ LINEARIZABLE GET chosen', '1'],
      ['READ SOON GET chosen', "-ERR 'SOON' in 'READ' is not LINEARIZABLE, LEASE or STALE"],
    ]);
    let minRevision = Number(await ask(clients[0] as Client, 'SET chosen 2 REV'));
    for (const client of clients) {
      const read = await client.getStale('chosen', { minRevision });
      expect(fromUtf8(read.value ?? utf8('nothing'))).toBe('2');
      expect(read.revision).toBeGreaterThanOrEqual(minRevision);
      minRevision = read.revision;
      await client.setConsistency({ consistency: 'stale', maxAgeMs: 500 });
      expect(await ask(client, 'CONSISTENCY')).toBe('STALE MAXAGE 500');
      expect(await ask(client, 'GET chosen')).toBe('2');
      const leased = await client.get('chosen', { consistency: 'lease' });
      expect(fromUtf8(leased ?? utf8('nothing'))).toBe('2');
      await client.setConsistency({ consistency: 'linearizable' });
    }
    await expect(clients[0]?.getStale('chosen', { minRevision: 1e9 })).rejects.toThrow(
      /too stale: revision 1000000000 \(MINREV\) is not applied here/,
    );
    await play([['DEL chosen', 1]]);
  });

  it('concurrent updates lose no write', async () => {
    const counted = async (client: Client): Promise<void> => {
      for (let n = 0; n < 20;) {
        const found = await client.getRevision('shared');
        const next = String(Number(found === null ? 0 : new TextDecoder().decode(found.value)) + 1);
        const written = await client.setIfRevision('shared', next, found?.revision ?? 0);
        if (written === null) continue;
        expect(written).toBeGreaterThan(found?.revision ?? 0);
        n++;
      }
    };
    await Promise.all(clients.map(counted));
    await play([['GET shared', '60']]);
  });

  it('each increment is applied once, although the leader is killed midway', async () => {
    const leader = await cluster.leader();
    const addresses = cluster.ports.map((port) => ({ host: '127.0.0.1', port }));
    const writers = [1, 2, 3, 4].map(() => new OnceClient({ addresses }));
    const each = 100;
    let answered = 0;
    const done = writers.map(async (writer) => {
      for (let n = 0; n < each; n++) {
        expect(plain(await writer.write('INCR', 'once'))).toBeTypeOf('number');
        answered++;
      }
    });
    await eventually('some increments', 20_000, async () => (answered >= 50 ? true : null));
    await cluster.end(leader, 'SIGKILL');
    await Promise.all(done);
    const survivor = clients[cluster.ports.findIndex((port) => port !== leader)];
    if (survivor === undefined) throw new Error('three clients');
    expect(await ask(survivor, 'GET once')).toBe(String(writers.length * each));
    await Promise.all(writers.map((writer) => writer.close()));
  });
});
