/** Sessions of a real node on connections whose unread bytes the test sets. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection } from '../../src/io/network.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { ServerRig } from './rig.ts';

const LONG = 'v'.repeat(20_000);
const FULL = /^-OOM overloaded: the memory for clients is used up/;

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
    const session = frontends.openSession(reader as unknown as Connection);
    session.onData(utf8('PING\n'));
    return Object.assign(reader, { session });
  });
  return { rig, clients, client, readers, closed: () => readers.map(({ isDestroyed }) => isDestroyed) };
}

describe('when the memory for clients is full', () => {
  it('commands succeed, and long replies are refused until memory is free', () => {
    const { client, readers, closed } = withUnread(0.8);
    expect(client.ask('SET k 1\nGET k\n')).toBe('+OK\r\n$1\r\n1\r\n');
    expect(client.ask('GET long\n')).toMatch(FULL);
    expect(client.ask(`SET other ${LONG}\n`)).toBe('+OK\r\n');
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

  it('the oldest partial transaction finishes, and the next waits for it without an error', () => {
    const { rig, client } = withUnread(0.8);
    const [next, small] = [rig.connect(1), rig.connect(1)];
    expect(client.ask(`MULTI\nSET k ${LONG}\n`)).toBe('+OK\r\n+QUEUED\r\n');
    expect([next.ask(`SET k ${LONG}2\n`, 2000), small.ask('SET small 1\n')]).toEqual(['', '+OK\r\n']);
    expect([client.ask('EXEC\n'), next.take()]).toEqual(['*1\r\n+OK\r\n', '+OK\r\n']);
    expect(small.ask('STRLEN k\n')).toBe(`:${LONG.length + 1}\r\n`);
  });

  it('a long command is refused once it has waited past its deadline', () => {
    const { rig, client, readers } = withUnread(0.8);
    const late = rig.connect(1);
    client.ask(`MULTI\nSET k ${LONG}\n`);
    const answers = [late.ask(`SET k ${LONG}\n`, 1)];
    for (const ms of [5000, 4500, 1000]) {
      // Neither is closed as idle.
      readers[0].session.onDrain?.();
      client.ask('PING\n', ms);
      answers.push(late.take());
    }
    expect(answers).toEqual(['', '', '', expect.stringMatching(FULL)]);
  });

  it('a transaction that grows long is refused as a whole if there is no room to wait', () => {
    const { client } = withUnread(0.95);
    expect(client.ask(`MULTI\n${'SET k 1\n'.repeat(5000)}EXEC\nGET k\n`)).toMatch(
      /overloaded.*\r\n-EXECABORT.*\r\n\$-1\r\n$/,
    );
  });

  it.each([`SET k ${LONG}`, `*3\r\n$3\r\nSET\r\n$20000\r\n${LONG}\r\n`])(
    'a partly received long command is refused and its connection closed if there is no room to wait: %#',
    (text) => {
      const { client } = withUnread(0.95);
      expect([client.ask(text), client.isClosed]).toEqual([expect.stringMatching(FULL), true]);
    },
  );

  it('the connection that holds the most is closed after ten idle seconds, or at once if the budget is exceeded', () => {
    expect(withUnread(0.3, 0.5, 0.3).closed()).toEqual([false, true, false]);
    const { rig, client, closed } = withUnread(0.3, 0.5);
    rig.run(11_000);
    expect(client.ask(`SET k ${LONG}\n`)).toBe('+OK\r\n');
    expect(closed()).toEqual([false, true]);
  });
});

it('clients that have a permit and send nothing more hold up nobody while memory is only tight', () => {
  const { rig, client } = withUnread(0.6);
  for (let count = 0; count < 12; count++) rig.connect(1).ask(`MULTI\nSET k ${LONG}\n`, 1);
  expect(client.ask(`SET k ${LONG}\n`, 1000)).toBe('+OK\r\n');
});

it('a quiet client with an open transaction holds up nobody while the process is short of memory', () => {
  const { rig, clients, client } = withUnread();
  clients.memory.isPressed = true;
  rig.connect(1).ask(`MULTI\nSET k ${LONG}\n`, 1);
  expect(client.ask(`SET k ${LONG}\n`, 1000)).toBe('+OK\r\n');
});

it('short pipelines that are executing count only what they hold while the process is short of memory', () => {
  const { rig, clients } = withUnread();
  Object.defineProperty(clients.memory, 'bytesMax', { value: 2e6 });
  clients.memory.isPressed = true;
  const all = Array.from({ length: 40 }, () => rig.connect(1));
  rig.run(100);
  for (const client of all) client.send('SET k v\n'.repeat(50));
  rig.run(2000);
  expect(all.map((client) => client.take())).toEqual(Array(40).fill('+OK\r\n'.repeat(50)));
});

it('a transaction that has waited past its deadline is not decoded while the process is short of memory', () => {
  const { rig, clients, client } = withUnread();
  const late = rig.connect(1);
  late.ask(`MULTI\nSET k ${LONG}\n`);
  clients.memory.isPressed = true;
  client.ask(`MULTI\nSET k ${LONG}\n`, 1);
  late.send('EXEC\n');
  // The first client keeps its permit.
  for (let ms = 0; ms < 11_000; ms += 100) client.ask('PING\n', 100);
  expect(late.take()).toMatch(FULL);
});

it('the proxy refuses a command whose start it has dropped with a long blank line', () => {
  const rig = new ProxyRig(1, {}, 1);
  const client = rig.connect('proxy');
  const blanks = ' '.repeat(11 << 20);
  client.ask(`MULTI\n${'SET k v\n'.repeat(70)}${blanks}`);
  client.ask(`\n*5\r\n$4\r\nMSET\r\n$1\r\na\r\n$${blanks.length}\r\n${blanks}\r\n$1\r\nb\r\n$2\r\n`);
  expect(client.ask('  \r\nEXEC\n')).toContain('max command bytes');
});

describe.each(['node', 'proxy'])('at a %s', (where) => {
  const start = (bytesMax: number) => {
    const rig = new ProxyRig(1, {}, 1);
    const memory =
      where === 'node' ? (rig.machine(1).node ?? expect.fail()).internals.clients.memory : rig.proxy.memory;
    Object.defineProperty(memory, 'bytesMax', { value: bytesMax, configurable: true });
    return { rig, memory, connect: () => rig.connect(where === 'node' ? 1 : 'proxy') };
  };
  const QUEUED = `MULTI\n${'HSET h a 1 b 2 c 3 d 4 e 5 f 6 g 7 h 8 i 9 j 10\n'.repeat(3000)}`;

  it('an open transaction holds about the bytes that arrived', () => {
    const { memory, connect } = start(1e9);
    const client = connect();
    client.ask(QUEUED);
    expect(memory.recount()).toBeGreaterThan(QUEUED.length);
    expect(memory.recount()).toBeLessThan(4 * QUEUED.length);
    expect(client.ask('EXEC\n')).toBe(`*3000\r\n:10\r\n${':0\r\n'.repeat(2999)}`);
  });

  it('transactions that do not fit into memory together execute one after another', () => {
    const { rig, memory, connect } = start(10e6);
    const clients = Array.from({ length: 6 }, connect);
    for (const client of clients) client.ask(QUEUED);
    for (const client of clients) client.send('EXEC\n');
    let peak = 0;
    for (let ms = 0; ms < 2000; ms++) {
      rig.run(1);
      peak = Math.max(peak, memory.recount());
    }
    expect(clients.map((client) => client.take().slice(0, 7))).toEqual(Array(6).fill('*3000\r\n'));
    expect(peak).toBeLessThan(15e6);
  });

  it('EXEC is refused, and ends its transaction, if there is no room to wait', () => {
    const { memory, connect } = start(1e9);
    const client = connect();
    client.ask(QUEUED);
    Object.defineProperty(memory, 'bytesMax', { value: 1.05 * memory.recount() });
    expect(client.ask('EXEC\n')).toMatch(FULL);
    expect(client.ask('EXISTS h\n')).toBe(':0\r\n');
  });

  it('the start of a long command is refused, and closes its connection, if there is no room to wait', () => {
    const { memory, connect } = start(1e9);
    connect().ask(QUEUED);
    Object.defineProperty(memory, 'bytesMax', { value: 1.1 * memory.recount() });
    const client = connect();
    expect([client.ask(`SET k ${LONG}`), client.isClosed, memory.evicted]).toEqual([
      expect.stringMatching(FULL),
      true,
      0,
    ]);
  });

  it('clients that send long commands at once, and read only afterwards, all get their answers', () => {
    const { rig, memory, connect } = start(8e6);
    const clients = Array.from({ length: 12 }, connect);
    const input = `SET k ${'v'.repeat(1e6)}\n`.repeat(2);
    // As a socket delivers it.
    for (let at = 0; at < input.length; at += 65_536) {
      for (const client of clients) client.send(input.slice(at, at + 65_536));
      rig.run(1);
    }
    rig.run(5000);
    expect([clients.map((client) => client.take()), memory.evicted]).toEqual([
      Array(12).fill('+OK\r\n+OK\r\n'),
      0,
    ]);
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
