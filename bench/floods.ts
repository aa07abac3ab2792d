/** Loads that try to fill a server's memory. Each opens its connections, and returns how many of its commands have failed. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

const MIB = 1024 * 1024;
const MANY_CONNECTIONS = 9900;
const HOLD_MS = 12_000;
const WRITE_MS = 6000;

export type Flood = (open: (count: number) => Promise<Socket[]>) => Promise<number>;

export async function openSockets(port: number, count: number): Promise<Socket[]> {
  const sockets: Socket[] = [];
  while (sockets.length < count) {
    const socket = connect(port, '127.0.0.1').pause();
    sockets.push(socket.on('error', () => {}));
    await once(socket, 'connect');
  }
  return sockets;
}

function command(...words: readonly (string | Buffer)[]): Buffer {
  const parts = words.flatMap((word) => [`$${word.length}\r\n`, word, '\r\n']);
  return Buffer.concat([`*${words.length}\r\n`, ...parts].map((part) => Buffer.from(part)));
}

/** Sends everything, and then reads that many lines. Returns 1 if one is an error, or the connection ends. */
function ask(socket: Socket, bytes: Buffer, lines = 1): Promise<number> {
  return new Promise((resolve) => {
    let [left, isAtStart] = [lines, true];
    const end = (failures: number): void => {
      socket.off('data', onData).off('close', onClose).pause();
      resolve(failures);
    };
    const onClose = (): void => end(1);
    const onData = (chunk: Buffer): void => {
      const text = chunk.toString('latin1');
      const isError = (isAtStart && text.startsWith('-')) || text.includes('\n-');
      isAtStart = text.endsWith('\n');
      left -= text.split('\n').length - 1;
      if (isError || left <= 0) end(Number(isError));
    };
    if (socket.destroyed) end(1);
    else socket.once('close', onClose).write(bytes, () => socket.on('data', onData).resume());
  });
}

async function failuresOf(asked: readonly Promise<number>[]): Promise<number> {
  return (await Promise.all(asked)).reduce((sum, failures) => sum + failures, 0);
}

function hashWrites(prefix: string, count: number): Buffer {
  const fields = Array.from({ length: 10 }, (_none, at) => [`field${at}`, `value${at}`]).flat();
  return Buffer.concat(
    Array.from({ length: count }, (_none, at) => command('HSET', `${prefix}:${at}`, ...fields)),
  );
}

async function repeatFor(ms: number, step: () => Promise<number>): Promise<number> {
  let failures = 0;
  for (const endMs = performance.now() + ms; performance.now() < endMs && failures === 0;)
    failures += await step();
  return failures;
}

export const FLOODS = {
  /** 200 clients each SET 1 MB at once. */
  async burst(open) {
    const value = Buffer.alloc(1e6, 'v');
    const sets = Array.from({ length: 200 }, (_none, at) => command('SET', `burst:${at}`, value));
    return await failuresOf((await open(sets.length)).map((socket, at) => ask(socket, sets[at])));
  },
  /** 10 clients each queue 20,000 HSETs of ten fields. Then all send EXEC. */
  async transactions(open) {
    const [sockets, count] = [await open(10), 20_000];
    const queued = Buffer.concat([command('MULTI'), hashWrites('queued', count)]);
    const failures = await failuresOf(sockets.map((socket) => ask(socket, queued, count + 1)));
    return failures + (await failuresOf(sockets.map((socket) => ask(socket, command('EXEC'), count + 1))));
  },
  /** Small hashes fill the resident set. Then 50 clients keep writing 1 MB each. */
  async writers(open) {
    const [sockets, hashes] = [await open(50), hashWrites('small', 30_000)];
    let failures = 0;
    for (let round = 0; round < 3; round++) failures += await ask(sockets[0], hashes, 30_000);
    const sets = sockets.map((_socket, at) => command('SET', `large:${at}`, Buffer.alloc(1e6, 'v')));
    return (
      failures +
      (await failuresOf(sockets.map((socket, at) => repeatFor(WRITE_MS, () => ask(socket, sets[at])))))
    );
  },
  /** Almost 10,000 clients ask for 8 MiB, and never read. */
  async unread(open) {
    const [writer, ...readers] = await open(MANY_CONNECTIONS);
    const failures = await ask(writer, command('SET', 'long', Buffer.alloc(8 * MIB)));
    for (const socket of readers) socket.write(command('GET', 'long'));
    await pause(HOLD_MS);
    return failures;
  },
  /** Almost 10,000 clients send 1 MiB of a longer SET. */
  async unfinished(open) {
    const start = command('SET', 'k', Buffer.alloc(2 * MIB)).subarray(0, MIB);
    for (const socket of await open(MANY_CONNECTIONS)) socket.write(start);
    await pause(HOLD_MS);
    return 0;
  },
  /** 1,000 subscribers never read, while messages of 10 KB keep coming. */
  async subscribers(open) {
    const [publisher, ...subscribers] = await open(1001);
    const failures = await failuresOf(
      subscribers.map((socket) => ask(socket, command('SUBSCRIBE', 'news'), 6)),
    );
    const message = command('PUBLISH', 'news', Buffer.alloc(10_000));
    return failures + (await repeatFor(HOLD_MS, () => ask(publisher, message)));
  },
} satisfies Record<string, Flood>;
