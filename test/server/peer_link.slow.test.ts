/** A link and the acceptor at its other end, over a simulated network. */
import { encode } from '@msgpack/msgpack';
import { describe, expect, it } from 'vitest';
import { SimClock } from '../../sim/env/clock.ts';
import { SimNetwork } from '../../sim/env/network.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { Trace } from '../../sim/env/trace.ts';
import { concatBytes } from '../../src/codec/bytes.ts';
import { FrameReader } from '../../src/codec/frame.ts';
import { silentLogger } from '../../src/io/logger.ts';
import type { Connection } from '../../src/io/network.ts';
import { nodeSecrets } from '../../src/io/node/secrets.ts';
import { KeyExchange } from '../../src/server/peers/key_exchange.ts';
import { type Answer, PeerAcceptor } from '../../src/server/peers/peer_acceptor.ts';
import { PeerLink } from '../../src/server/peers/peer_link.ts';
import {
  decodePeerFrames,
  encodePeerFrame,
  type Hello,
  PEER_REVISION,
  type PeerFrame,
  PREAMBLE,
} from '../../src/server/peers/peer_protocol.ts';

const HELLO: Hello = {
  kind: 'hello',
  cluster: 1,
  from: 1,
  to: 2,
  address: 'node1:9000',
  identity: 1,
  revision: 1,
  founders: '',
};
const ADDRESS = { host: 'node2', port: 9000 };
const US_PER_MS = 1000;
const DOUBT_MS = 400;

function request(group: number, id: number): PeerFrame {
  return { kind: 'batch', group, id, requests: [['get', 'b', new Uint8Array(0)]] };
}

function response(id: number): PeerFrame {
  return { kind: 'outcome', group: 1, id, results: [['ok']], refusal: null, isLast: true };
}

function keysOf(side: 'dialler' | 'acceptor'): KeyExchange {
  const privateKey = nodeSecrets.random(32);
  const own = { privateKey, key: nodeSecrets.publicKeyOf(privateKey), vouchers: [] };
  return new KeyExchange(nodeSecrets, own, side, 2);
}

/** Node 1 has dialled node 2. */
class Pair {
  readonly scheduler = new Scheduler();
  readonly network: SimNetwork;
  /** The process of node 1. */
  readonly process: SimProcess;
  /** The process of node 2. */
  readonly peer: SimProcess;
  readonly #peerClock: SimClock;
  readonly link: PeerLink;
  /** The request ids that node 2 received. */
  readonly read: number[] = [];
  /** The argument of each `onDown` on node 1. */
  readonly downs: ([number, number][] | null)[] = [];
  readonly acceptors: PeerAcceptor[] = [];
  /** Node 2's inbound connections. */
  readonly connections: Connection[] = [];
  /** The argument of each `onFailed` on node 1. */
  readonly failures: (string | null)[] = [];
  /** Responds to the last request that node 2 received. */
  answer: Answer = () => {};
  /** The ids of the responses that node 1 received on its link. */
  readonly answers: number[] = [];
  /** The ids of the responses that node 2 sent on its own link. */
  readonly answeredByLink: number[] = [];
  /** Whether the link accepted a request while it was going down. */
  tookWhenDown: boolean | null = null;

  /** @param revision Node 1's protocol revision. */
  constructor(revision = 1) {
    const { scheduler } = this;
    const random = new SimRandom('pair');
    this.network = new SimNetwork({ scheduler, random, trace: new Trace(), faults: {} });
    const [one, two] = ['node1', 'node2'].map((name) => new SimProcess(name, scheduler));
    this.process = one;
    this.peer = two;
    this.#peerClock = new SimClock(scheduler, two, { offsetMs: 0, driftPpm: 0 });
    const listener = this.network.attach(two, 'node2').listen(
      ADDRESS,
      (connection) => this.#accept(connection),
      (error) => {
        throw error;
      },
    );
    expect(listener.port).toBe(0);
    this.link = new PeerLink({
      self: 1,
      peer: 2,
      address: ADDRESS,
      hello: { ...HELLO, revision },
      trust: { newExchange: () => keysOf('dialler'), trusts: (offer) => offer !== null, onRefused: () => {} },
      frameBytesMax: 1024,
      doubtMs: DOUBT_MS,
      onHeard: () => {},
      onAnswered: () => this.failures.push('answered'),
      onFailed: (why) => this.failures.push(why),
      onAnswer: (response) => {
        this.answers.push(response.id);
        return true;
      },
      network: this.network.attach(one, 'node1'),
      clock: new SimClock(scheduler, one, { offsetMs: 0, driftPpm: 0 }),
      random: random.fork('link'),
      logger: silentLogger,
      onRefused: () => {},
      onUp: () => {},
      onDown: (lastRead) => {
        this.downs.push(lastRead === null ? null : [...lastRead]);
        this.tookWhenDown = this.link.send(request(1, 1000));
      },
    });
    this.run(1);
    this.link.start();
    this.run(100);
    expect(this.link.isUp).toBe(true);
  }

  send(group: number, id: number): void {
    expect(this.link.send(request(group, id))).toBe(true);
  }

  run(ms: number): void {
    this.scheduler.runUntil(this.scheduler.nowUs + ms * US_PER_MS);
  }

  #accept(connection: Connection): void {
    const acceptor = new PeerAcceptor(connection, {
      trust: { newExchange: () => keysOf('acceptor'), distrustOf: () => null, onRefused: () => {} },
      denialOf: () => null,
      onDenied: () => {},
      self: 2,
      refusalOf: () => null,
      onTurnedAway: () => {},
      onGreeted: () => {},
      frameBytesMax: 1024,
      clock: this.#peerClock,
      logger: silentLogger,
      onHeard: () => {},
      onFrame: (_from, frame, answer) => {
        if (frame.kind !== 'batch') return;
        this.read.push(frame.id);
        this.answer = answer;
      },
      answerByLink: (to, response) => {
        expect(to).toBe(1);
        if (response.kind === 'outcome') this.answeredByLink.push(response.id);
      },
      onClose: () => {},
    });
    connection.handler = acceptor;
    this.acceptors.push(acceptor);
    this.connections.push(connection);
  }
}

describe('a link whose peer stops', () => {
  it('learns the last request that the peer has read in each group', () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.send(7, 3);
    pair.send(1, 11);
    pair.run(50);
    pair.acceptors[0].close();
    pair.run(50);
    expect(pair.read).toEqual([10, 3, 11]);
    expect(pair.downs).toEqual([
      [
        [1, 11],
        [7, 3],
      ],
    ]);
  });

  it('learns that requests still in transit were not read', () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.network.block('node1', 'node2');
    pair.send(1, 11);
    pair.send(2, 1);
    pair.run(5);
    pair.acceptors[0].close();
    pair.run(50);
    pair.network.unblock('node1', 'node2');
    pair.run(500);
    expect(pair.downs[0]).toEqual([[1, 10]]);
    expect(pair.read).toEqual([10]);
  });

  it("gets the peer's goodbye frame even after its own process was paused beyond the ping timeout", () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.process.pause();
    // A ping is due before the goodbye comes.
    pair.run(2900);
    pair.acceptors[0].close();
    pair.run(200);
    pair.process.resume();
    pair.run(50);
    expect(pair.downs).toEqual([[[1, 10]]]);
  });

  it("accepts no more frames after the peer's goodbye frame, and redials", () => {
    const pair = new Pair();
    pair.acceptors[0].close();
    pair.run(20);
    expect(pair.downs).toEqual([[]]);
    expect(pair.tookWhenDown).toBe(false);
    pair.run(500);
    expect(pair.link.isUp).toBe(true);
    pair.send(1, 12);
    pair.run(50);
    expect(pair.read).toEqual([12]);
  });

  it.each([
    ['waits to dial again', 10],
    ['dials somebody who does not answer', 5000],
  ])('redials at once when the peer connects, while the link %s', (_what, downMs) => {
    const pair = new Pair();
    pair.network.block('node1', 'node2');
    pair.network.resetConnections('node1', 'node2');
    pair.run(downMs);
    pair.network.unblock('node1', 'node2');
    expect(pair.link.isUp).toBe(false);
    pair.link.hurry();
    pair.run(20);
    expect(pair.link.isUp).toBe(true);
    // Hurrying a link that is up has no effect.
    pair.link.hurry();
    pair.run(3000);
    expect(pair.acceptors.length).toBe(2);
    pair.link.close('at-once');
    pair.link.hurry();
    pair.run(500);
    expect(pair.acceptors.length).toBe(2);
  });

  it('redials soon if the dial that it hurried fails, as it does while the peer stores a new identity', () => {
    const pair = new Pair();
    pair.network.block('node1', 'node2');
    pair.network.resetConnections('node1', 'node2');
    pair.run(20_000);
    pair.network.unblock('node1', 'node2');
    pair.link.hurry();
    pair.network.resetConnections('node1', 'node2');
    pair.run(20);
    expect(pair.link.isUp).toBe(false);
    pair.run(150);
    expect(pair.link.isAnswering).toBe(true);
  });

  it('skips its back-off at most once a second', () => {
    const pair = new Pair();
    for (let n = 0; n < 100; n++) {
      pair.network.resetConnections('node1', 'node2');
      pair.run(10);
      pair.link.hurry();
      pair.run(10);
    }
    // Two extra dials, in addition to the regular ones.
    expect(pair.acceptors.length).toBeLessThan(30);
  });

  it('cannot tell which requests the peer has read when the goodbye frame is lost', () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.network.block('node2', 'node1');
    pair.acceptors[0].close();
    pair.network.resetConnections('node1', 'node2');
    pair.network.unblock('node2', 'node1');
    pair.run(500);
    expect(pair.downs).toEqual([null]);
  });

  it('tracks which requests the peer has read separately for each connection', () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.network.resetConnections('node1', 'node2');
    pair.run(500);
    pair.acceptors[1].close();
    pair.run(50);
    expect(pair.downs).toEqual([null, []]);
  });
});

describe('a link whose peer is silent', () => {
  it('survives a pause of its own process', () => {
    for (let atMs = 0; atMs < 1000; atMs += 100) {
      const pair = new Pair();
      pair.run(1000 + atMs);
      pair.process.pause();
      pair.run(2900);
      pair.process.resume();
      pair.run(5000);
      expect(pair.downs).toEqual([]);
    }
  });

  it('survives a two-second pause of the peer, but not a five-second one', () => {
    const pair = new Pair();
    pair.run(50);
    pair.peer.pause();
    pair.run(2000);
    pair.peer.resume();
    pair.run(1000);
    expect(pair.downs).toEqual([]);
    pair.peer.pause();
    pair.run(5000);
    expect(pair.downs[0]).toBeNull();
  });

  it('does not count bytes after a damaged frame length as pongs', () => {
    const pair = new Pair();
    pair.connections[0].write(new Uint8Array([0xe8, 0x03, 0, 0, 0, 0, 0, 0]));
    pair.run(5000);
    expect(pair.downs).toEqual([null]);
    pair.send(1, 1);
    pair.run(50);
    pair.answer(response(1));
    pair.run(50);
    expect(pair.answers).toEqual([1]);
  });

  it('times out sooner after doubt() is called, unless the peer answers', () => {
    const pair = new Pair();
    pair.run(50);
    pair.link.doubt();
    pair.run(5000);
    expect(pair.downs).toEqual([]);
    pair.peer.pause();
    pair.link.doubt();
    pair.run(DOUBT_MS - 10);
    expect(pair.downs).toEqual([]);
    pair.run(20);
    expect(pair.downs).toEqual([null]);
  });
});

describe('a response', () => {
  it('returns on the connection of its request', () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.answer(response(10));
    pair.run(50);
    expect(pair.answers).toEqual([10]);
    expect(pair.answeredByLink).toEqual([]);
  });

  it('arrives before the goodbye frame of a node that stops', () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.answer(response(10));
    pair.acceptors[0].close();
    pair.run(50);
    expect(pair.answers).toEqual([10]);
    expect(pair.downs).toEqual([[[1, 10]]]);
  });

  it("to a request whose connection has ended is sent over the responder's own outbound connection", () => {
    const pair = new Pair();
    pair.send(1, 10);
    pair.run(50);
    pair.network.resetConnections('node1', 'node2');
    pair.run(50);
    pair.answer(response(10));
    pair.run(50);
    expect(pair.answers).toEqual([]);
    expect(pair.answeredByLink).toEqual([10]);
  });
});

describe('the accepting side of a peer connection', () => {
  /** Feeds these bytes to an acceptor. Returns what it writes, and how it closes the connection. */
  function feedAcceptor(...pieces: Uint8Array[]): { frames: PeerFrame[]; delivered: number[]; end: string } {
    const reader = new FrameReader(1024);
    const delivered: number[] = [];
    const ends: string[] = [];
    const scheduler = new Scheduler();
    const process = new SimProcess('node2', scheduler);
    const connection: Connection = {
      remote: 'node1',
      handler: { onData: () => {}, onClose: () => {} },
      bufferedBytes: 0,
      write: (bytes) => {
        reader.push(bytes);
        return true;
      },
      pause: () => {},
      resume: () => {},
      close: () => ends.push('in order'),
      destroy: () => ends.push('at once'),
    };
    const acceptor = new PeerAcceptor(connection, {
      denialOf: () => null,
      onDenied: () => {},
      self: 2,
      refusalOf: () => null,
      onTurnedAway: () => {},
      onGreeted: () => {},
      frameBytesMax: 1024,
      clock: new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      logger: silentLogger,
      onHeard: () => {},
      onFrame: (_from, frame) => {
        if (frame.kind === 'batch') delivered.push(frame.id);
      },
      answerByLink: () => {},
      onClose: () => {},
    });
    for (const piece of pieces) acceptor.onData(piece);
    acceptor.close();
    // The kernel may still have had these bytes buffered.
    acceptor.onData(encodePeerFrame(request(1, 2 ** 40)));
    const frames: PeerFrame[] = [];
    for (let body = reader.next(); body !== null; body = reader.next())
      frames.push(...decodePeerFrames(body));
    return { frames, delivered, end: ends[0] };
  }

  const OPENING = concatBytes([PREAMBLE, encodePeerFrame(HELLO)]);

  it('sends the goodbye frame last, and reads nothing after it', () => {
    const half = encodePeerFrame(request(1, 6));
    const { frames, delivered, end } = feedAcceptor(
      OPENING,
      encodePeerFrame(request(1, 5)),
      encodePeerFrame({ kind: 'ping' }),
      half.subarray(0, half.length - 1),
    );
    expect(frames).toEqual([
      { kind: 'pong', revision: PEER_REVISION },
      { kind: 'goodbye', lastRead: new Map([[1, 5]]) },
    ]);
    expect(delivered).toEqual([5]);
    expect(end).toBe('in order');
  });

  it('sends an empty goodbye frame when it closes before the hello frame arrives', () => {
    expect(feedAcceptor(PREAMBLE).frames).toEqual([{ kind: 'goodbye', lastRead: new Map() }]);
  });

  it("sends no goodbye frame before the peer's preamble is complete", () => {
    expect(feedAcceptor(PREAMBLE.subarray(0, 4)).frames).toEqual([]);
    expect(feedAcceptor(new Uint8Array([0, 1, 2, 3, 4, 5])).frames).toEqual([]);
  });

  it('closes a connection whose request ids do not ascend', () => {
    for (const second of [4, 5]) {
      const { frames, delivered, end } = feedAcceptor(
        OPENING,
        encodePeerFrame(request(1, 5)),
        encodePeerFrame(request(2, 1)),
        encodePeerFrame(request(1, second)),
      );
      expect(frames).toEqual([]);
      expect(delivered).toEqual([5, 1]);
      expect(end).toBe('at once');
    }
  });
});

describe('the goodbye frame, which a stopping node sends last,', () => {
  it('survives encoding and decoding', () => {
    for (const lastRead of [
      new Map(),
      new Map([[1, 0]]),
      new Map([
        [1, 2 ** 52 + 17],
        [4_294_967_295, 5],
      ]),
    ]) {
      const reader = new FrameReader(1024);
      reader.push(encodePeerFrame({ kind: 'goodbye', lastRead }));
      expect(decodePeerFrames(reader.next() ?? new Uint8Array(0))).toEqual([{ kind: 'goodbye', lastRead }]);
    }
  });

  it('is malformed when a Raft group has no last request id, or two', () => {
    // MessagePack: [17, [1]] and [17, [1, 2, 1, 3]].
    expect(() => decodePeerFrames(new Uint8Array([0x92, 17, 0x91, 1]))).toThrow('a group has no id');
    expect(() => decodePeerFrames(new Uint8Array([0x92, 17, 0x94, 1, 2, 1, 3]))).toThrow(
      'a group is named twice',
    );
  });
});

describe('the hello frame', () => {
  function decoded(fields: unknown[]): PeerFrame {
    return decodePeerFrames(encode(fields))[0];
  }

  it('may have fields of a later version at its end', () => {
    expect(decoded([0, 1, 1, 2, 'node1:9000', 1, 1, '', 'more', ['more']])).toEqual(HELLO);
  });
});
