import type { LookupAddress } from 'node:dns';
import { createServer, type Server, Socket } from 'node:net';
import { Readable } from 'node:stream';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { EnvelopeError } from '../../src/base/errors.ts';
import type { Connection, ConnectionHandler } from '../../src/io/network.ts';
import { BareSocket } from '../../src/io/node/bare_socket.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import {
  DISCARDED_BYTES_PER_TURN,
  LINGER_MS,
  NodeConnection,
  STALL_MS,
} from '../../src/io/node/connection.ts';
import type { Lookup } from '../../src/io/node/listener.ts';
import { NodeNetwork } from '../../src/io/node/network.ts';
import { describeNetwork } from './network_compliance.ts';
import { settle } from './node_harness.ts';

vi.mock('../../src/io/node/timers.ts', () => import('./global_timers.ts'));

const HOST = '127.0.0.1';

describeNetwork('TCP', () => {
  const network = new NodeNetwork();
  return { server: network, client: network, host: HOST, settle, cleanup: () => {} };
});

/** Records the callbacks that it receives. */
class Recorder implements ConnectionHandler {
  opens = 0;
  bytes = 0;
  readonly pieces: Uint8Array[] = [];
  readonly closes: (Error | null)[] = [];

  onOpen(): void {
    this.opens++;
  }

  onData(bytes: Uint8Array): void {
    this.bytes += bytes.length;
    this.pieces.push(bytes);
  }

  onClose(error: Error | null): void {
    this.closes.push(error);
  }
}

describe('a TCP connection to a plain socket', () => {
  const network = new NodeNetwork();
  let server: Server | null = null;
  let peer: Socket | null = null;

  afterEach(() => {
    vi.useRealTimers();
    peer?.destroy();
    server?.close();
    peer = null;
  });

  /** A connection to a plain socket, whose reading the test controls. */
  async function connectToPlain(): Promise<{ connection: Connection; recorder: Recorder; peer: Socket }> {
    server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
      peer = socket.on('error', () => {});
    });
    const plain = server;
    plain.listen(0, HOST);
    await settle(() => plain.address() !== null);
    const address = plain.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    const recorder = new Recorder();
    const connection = network.connect({ host: HOST, port }, recorder);
    await settle(() => recorder.opens === 1 && peer !== null);
    return { connection, recorder, peer: peer ?? expect.fail('nobody was accepted') };
  }

  it('delivers each chunk as a plain Uint8Array that later chunks leave unchanged', async () => {
    const { connection, recorder, peer } = await connectToPlain();
    for (let i = 1; i <= 3; i++) {
      peer.write(Buffer.alloc(1000, i));
      await settle(() => recorder.bytes === i * 1000);
    }
    for (const piece of recorder.pieces) expect(piece.constructor).toBe(Uint8Array);
    expect(Buffer.concat(recorder.pieces)).toEqual(
      Buffer.concat([1, 2, 3].map((i) => Buffer.alloc(1000, i))),
    );
    connection.destroy();
  });

  it.skipIf(process.platform === 'win32')('bypasses the stream on this version of Node', async () => {
    const { connection, peer } = await connectToPlain();
    const heard: Uint8Array[] = [];
    const bare = BareSocket.of(peer.resume(), (bytes) => heard.push(bytes));
    connection.write(Uint8Array.of(1, 2));
    await settle(() => heard.length > 0);
    expect([heard, connection.sentBytes]).toEqual([[Uint8Array.of(1, 2)], 2]);
    expect(bare?.tryWrite(Uint8Array.of(3))).toBe(1);
    peer.destroy();
    expect(bare?.tryWrite(Uint8Array.of(4))).toBe(0);
    connection.destroy();
  });

  it("keeps short writes in order when the kernel's buffer fills", async () => {
    const { connection, peer } = await connectToPlain();
    const [sent, heard]: Buffer[][] = [[], []];
    do sent.push(Buffer.alloc(10_007, sent.length));
    while (connection.write(sent[sent.length - 1]));
    connection.close();
    peer.on('data', (bytes: Buffer) => heard.push(bytes)).resume();
    await settle(() => peer.readableEnded);
    expect(Buffer.concat(heard).equals(Buffer.concat(sent))).toBe(true);
  });

  it('reads no further on a resume while its queue is full', async () => {
    const { connection, peer } = await connectToPlain();
    BareSocket.of(peer, () => {});
    // Short chunks are queued, and the reader takes one at each resume.
    peer.on('data', () => Readable.prototype.pause.call(peer));
    Readable.prototype.pause.call(peer);
    for (let count = 0; count < 100; count++) peer.push(Uint8Array.of(1));
    connection.write(new Uint8Array(4_000_000));
    for (let count = 0; count < 90; count++) {
      peer.resume();
      await new Promise(setImmediate);
    }
    expect(peer.readableLength).toBeLessThan(200_000);
    connection.destroy();
  });

  it('notices a reset while it is paused', async () => {
    const { connection, recorder, peer } = await connectToPlain();
    connection.pause();
    peer.resetAndDestroy();
    await settle(() => recorder.closes.length > 0);
  });

  it('reports a reset once, as an error with its code and the address', async () => {
    const { connection, recorder, peer } = await connectToPlain();
    peer.resetAndDestroy();
    await settle(() => recorder.closes.length > 0);
    connection.write(Uint8Array.of(1));
    connection.destroy();
    const [error] = recorder.closes as EnvelopeError[];
    expect([recorder.closes.length, error?.code]).toEqual([1, 'ECONNRESET']);
    expect(error?.message).toContain(connection.remote);
  });

  it('sends everything before it closes, however slowly the peer reads', async () => {
    const { connection, recorder, peer } = await connectToPlain();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const bytes = 24 * 1024 * 1024;
    connection.write(new Uint8Array(bytes / 2));
    connection.write(new Uint8Array(bytes / 2));
    connection.close();
    vi.advanceTimersByTime(STALL_MS - 1);
    expect(connection.bufferedBytes).toBeGreaterThan(0);
    let received = 0;
    let ended = false;
    peer.on('data', (piece) => {
      received += piece.length;
    });
    peer.on('end', () => {
      ended = true;
      peer.end();
    });
    peer.resume();
    await settle(() => ended && recorder.closes.length > 0);
    expect(received).toBe(bytes);
    expect(recorder.closes).toEqual([null]);
  });

  it('drops a peer that reads nothing during a close', async () => {
    const { connection, recorder } = await connectToPlain();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    connection.write(new Uint8Array(24 * 1024 * 1024));
    connection.close();
    vi.advanceTimersByTime(STALL_MS);
    vi.advanceTimersByTime(STALL_MS);
    await settle(() => recorder.closes.length > 0);
    expect(recorder.closes).toEqual([null]);
  });

  it('drops a peer that reads everything but never closes', async () => {
    const { connection, recorder, peer } = await connectToPlain();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    let ended = false;
    peer.on('end', () => {
      ended = true;
    });
    peer.resume();
    connection.write(Uint8Array.of(1));
    connection.close();
    await settle(() => ended);
    expect(recorder.closes).toEqual([]);
    vi.advanceTimersByTime(LINGER_MS);
    await settle(() => recorder.closes.length > 0);
    expect(recorder.closes).toEqual([null]);
  });

  it('is dropped while it closes once too much input was discarded in one turn', () => {
    const sockets = [new Socket(), new Socket()];
    for (const socket of sockets) {
      new NodeConnection(socket, 'peer', new Recorder()).close();
      socket.emit('data', Buffer.alloc(0.6 * DISCARDED_BYTES_PER_TURN));
    }
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, true]);
    sockets[0].destroy();
  });

  it('discards input while it closes, so that the peer gets no reset', async () => {
    const { connection, recorder, peer } = await connectToPlain();
    // With fake timers, only the peer's close can end the connection.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    let failure: Error | null = null;
    peer.on('error', (error) => {
      failure = error;
    });
    let received = 0;
    peer.on('data', (piece) => {
      received += piece.length;
    });
    connection.pause();
    peer.write(new Uint8Array(100_000));
    connection.write(new Uint8Array(300_000));
    connection.close();
    peer.on('end', () => peer.end());
    peer.resume();
    await settle(() => recorder.closes.length > 0);
    await settle(() => peer.closed);
    expect([received, failure, recorder.bytes]).toEqual([300_000, null, 0]);
  });
});

describe('an accepted connection, which holds short input until the end of the turn,', () => {
  /** `read` stands for one read of its socket. */
  function accept(): { connection: Connection; recorder: Recorder; read: (byte: number) => void } {
    const [socket, recorder] = [new Socket(), new Recorder()];
    const connection = new NodeConnection(socket, 'peer', null);
    connection.handler = recorder;
    return { connection, recorder, read: (byte) => socket.emit('data', Buffer.of(byte)) };
  }

  it('delivers it before the tasks that were planned earlier in that turn', async () => {
    const { recorder, read } = accept();
    const seen = new Promise((resolve) => new NodeClock().later(() => resolve(recorder.bytes)));
    read(1);
    expect(await seen).toBe(1);
  });

  it('keeps it for the resume if the handler of another connection pauses it meanwhile', async () => {
    const [one, other] = [accept(), accept()];
    one.recorder.onData = () => other.connection.pause();
    one.read(1);
    other.read(2);
    await new Promise<void>((resolve) => new NodeClock().later(resolve));
    expect(other.recorder.pieces).toEqual([]);
    other.connection.resume();
    await settle(() => other.recorder.bytes > 0);
    expect(other.recorder.pieces).toEqual([Uint8Array.of(2)]);
  });
});

describe('addresses', () => {
  const network = new NodeNetwork();

  it('appear in the error when nobody listens', async () => {
    const recorder = new Recorder();
    // Nothing listens on port 1 on a test machine.
    network.connect({ host: HOST, port: 1 }, recorder);
    await settle(() => recorder.closes.length > 0);
    const [error] = recorder.closes as EnvelopeError[];
    expect([recorder.opens, error?.code]).toEqual([0, 'ECONNREFUSED']);
    expect(error?.message).toContain(`${HOST}:1`);
  });

  it('that are invalid fail asynchronously', async () => {
    const recorder = new Recorder();
    network.connect({ host: HOST, port: 70_000 }, recorder).write(Uint8Array.of(1));
    const errors: Error[] = [];
    const listener = network.listen(
      { host: HOST, port: 70_000 },
      () => {},
      (error) => errors.push(error),
    );
    expect([recorder.closes, errors]).toEqual([[], []]);
    await settle(() => recorder.closes.length > 0 && errors.length > 0);
    expect(recorder.closes[0]).toBeInstanceOf(Error);
    expect(errors[0]?.message).toContain(`cannot listen on ${HOST}:70000`);
    listener.close();
  });

  it('that are in use fail with advice', async () => {
    const errors: EnvelopeError[] = [];
    const onError = (error: Error): number => errors.push(error as EnvelopeError);
    const first = network.listen({ host: HOST, port: 0 }, () => {}, onError);
    await settle(() => first.port !== 0);
    const second = network.listen({ host: HOST, port: first.port }, () => {}, onError);
    await settle(() => errors.length > 0);
    expect(errors[0]?.code).toBe('EADDRINUSE');
    expect(errors[0]?.message).toBe(
      `cannot listen on ${HOST}:${first.port}: EADDRINUSE: the port is in use: ` +
        'stop the process that holds it, or choose another port',
    );
    first.close();
    second.close();
  });
});

describe('host names', () => {
  const NAME = 'db-1';
  const here: LookupAddress = { address: HOST, family: 4 };
  /** A second loopback address, on which the tests do not listen. */
  const nobody: LookupAddress = { address: '127.0.0.2', family: 4 };
  /** An address that no machine has. */
  const elsewhere: LookupAddress = { address: '::2', family: 6 };

  /** A fake lookup that returns these results in turn and then repeats the last. Null means an unknown name. */
  function lookupThat(...finds: readonly (readonly LookupAddress[] | null)[]): Lookup {
    let count = 0;
    return (host, _options, done) => {
      expect(host).toBe(NAME);
      const found = finds[Math.min(count++, finds.length - 1)] ?? null;
      const error = found === null ? Object.assign(new Error('not found'), { code: 'ENOTFOUND' }) : null;
      setImmediate(() => done(error, [...(found ?? [])]));
    };
  }

  /** The port listened on, or the error. */
  async function listenBy(lookup: Lookup, lines: string[] = []): Promise<number | string> {
    const errors: Error[] = [];
    const logger = { log: (_level: string, event: string) => void lines.push(event) };
    const listener = new NodeNetwork({ lookup, logger }).listen(
      { host: NAME, port: 0 },
      () => {},
      (error) => errors.push(error),
    );
    await settle(() => listener.port !== 0 || errors.length > 0);
    const { port } = listener;
    listener.close();
    return errors[0]?.message ?? port;
  }

  it("are looked up again until the listener's name resolves", async () => {
    const lines: string[] = [];
    expect(await listenBy(lookupThat(null, [here]), lines)).toBeGreaterThan(0);
    expect(lines).toEqual(['host-not-found']);
  });

  it('with several addresses make the listener bind the first local one', async () => {
    expect(await listenBy(lookupThat([elsewhere, here]))).toBeGreaterThan(0);
    expect(await listenBy(lookupThat([elsewhere]))).toMatch(
      /^cannot listen on db-1:0: \w+: .*choose one that it has, or listen on 0\.0\.0\.0/,
    );
  });

  it('are resolved on each dial, and all their addresses are tried', async () => {
    const listener = new NodeNetwork().listen(
      { host: HOST, port: 0 },
      (connection) => {
        connection.handler = new Recorder();
      },
      () => {},
    );
    await settle(() => listener.port !== 0);
    const network = new NodeNetwork({ lookup: lookupThat(null, [nobody, here]) });
    const dial = async (): Promise<Recorder> => {
      const recorder = new Recorder();
      const connection = network.connect({ host: NAME, port: listener.port }, recorder);
      await settle(() => recorder.opens + recorder.closes.length > 0);
      connection.destroy();
      return recorder;
    };
    expect((await dial()).closes[0]).toMatchObject({ code: 'ENOTFOUND' });
    expect((await dial()).opens).toBe(1);
    expect((await dial()).opens).toBe(1);
    listener.close();
  });

  it('are dialled starting with a different address each time', async () => {
    const answering = (text: string): Server => createServer((socket) => socket.end(text));
    const strangers = answering('somebody').listen(0, nobody.address);
    await settle(() => strangers.address() !== null);
    const { port } = strangers.address() as { port: number };
    const ours = answering('we').listen(port, HOST);
    await settle(() => ours.address() !== null);
    const network = new NodeNetwork({ lookup: lookupThat([nobody, here]) });
    const other = answering('other').listen(0, HOST);
    await settle(() => other.address() !== null);
    const { port: otherPort } = other.address() as { port: number };
    const heard: string[] = [];
    for (let dial = 0; dial < 2; dial++) {
      const recorder = new Recorder();
      const connection = network.connect({ host: NAME, port }, recorder);
      await settle(() => recorder.bytes > 0);
      heard.push(Buffer.concat(recorder.pieces).toString());
      connection.destroy();
      // A dial of another port does not use up this port's turn.
      network.connect({ host: NAME, port: otherPort }, new Recorder()).destroy();
    }
    expect(heard).toEqual(['somebody', 'we']);
    strangers.close();
    ours.close();
    other.close();
  });
});
