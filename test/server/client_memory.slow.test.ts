/** Sessions of a real node on connections whose unread bytes the test sets. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection } from '../../src/io/network.ts';
import { RESP_CODEC } from '../../src/protocol/codecs.ts';
import { ServerRig } from './rig.ts';

const LONG = 'v'.repeat(20_000);
const FULL = /^-ERR overloaded: the memory for clients is used up/;

/** @param shares The unread bytes of each client, as shares of the budget. */
function withUnread(...shares: number[]) {
  const rig = new ServerRig(1);
  const { clients, frontends } = (rig.machine(rig.leader()).node ?? expect.fail()).internals;
  const client = rig.connect(1);
  client.ask(`SET long ${LONG}\n`);
  const readers = shares.map((share) => {
    const reader = {
      bufferedBytes: 0,
      answers: 0,
      isDestroyed: false,
      write: (bytes: Uint8Array) => {
        expect(fromUtf8(bytes)).toBe('+PONG\r\n');
        reader.answers++;
        reader.bufferedBytes = Math.floor(share * clients.memory.bytesMax);
      },
      destroy: () => {
        reader.isDestroyed = true;
      },
    };
    const session = frontends.openSession(reader as unknown as Connection, RESP_CODEC);
    session.onData(utf8('PING\n'));
    return Object.assign(reader, { session });
  });
  return { rig, clients, client, readers, closed: () => readers.map(({ isDestroyed }) => isDestroyed) };
}

describe('when the memory for clients is full', () => {
  it('short commands succeed, and long commands and long replies are refused until memory is free', () => {
    const { client, readers, closed } = withUnread(0.8);
    expect(client.ask('SET k 1\nGET k\n')).toBe('+OK\r\n$1\r\n1\r\n');
    expect(client.ask('GET long\n')).toMatch(FULL);
    expect(client.ask(`SET k ${LONG}\n`)).toMatch(FULL);
    expect(client.ask('INCR k\n'.repeat(500), 2000)).toMatch(/:501\r\n$/);
    readers[0].bufferedBytes = 0;
    client.ask('PING\n');
    expect([client.ask('GET long\n').includes(LONG), closed()]).toEqual([true, [false]]);
  });

  it('a client with unread replies can still send commands', () => {
    const { readers } = withUnread(0.8, 0.001);
    readers[1].session.onData(utf8('PING\n'));
    expect(readers[1].answers).toBe(2);
  });

  it('a write that took effect gets its reply, however long the reply is', () => {
    expect(withUnread(0.8).client.ask('GETDEL long\n')).toContain(LONG);
  });

  it('a transaction that grows long is refused as a whole', () => {
    const { client } = withUnread(0.8);
    expect(client.ask(`MULTI\n${'SET k 1\n'.repeat(500)}EXEC\nGET k\n`)).toMatch(
      /overloaded.*\r\n-EXECABORT.*\r\n\$-1\r\n$/,
    );
  });

  it.each([
    `SET k ${LONG}`,
    `*3\r\n$3\r\nSET\r\n$20000\r\n${LONG}\r\n`,
  ])('a partly received long command is refused and its connection closed: %#', (text) => {
    const { client } = withUnread(0.8);
    expect([client.ask(text), client.isClosed]).toEqual([expect.stringMatching(FULL), true]);
  });

  it('the connection that holds the most is closed after ten idle seconds, or at once if the budget is exceeded', () => {
    expect(withUnread(0.3, 0.5, 0.3).closed()).toEqual([false, true, false]);
    const { rig, client, closed } = withUnread(0.3, 0.5);
    rig.run(11_000);
    expect(client.ask(`SET k ${LONG}\n`)).toBe('+OK\r\n');
    expect(closed()).toEqual([false, true]);
  });
});

it('the memory of a connection is counted until it closes', () => {
  const { rig, clients, client } = withUnread();
  client.ask(`MULTI\nSET k ${LONG}\nSET k ${LONG}`);
  expect(clients.memory.bytes).toBeGreaterThan(2 * LONG.length);
  client.end();
  rig.run(2000);
  expect(clients.memory.bytes).toBe(0);
});
