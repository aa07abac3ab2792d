/** How a router handles forwarded batches when its peer fails or is deposed. */
import { describe, expect, it } from 'vitest';
import '../../src/kinds/index.ts';
import { SimClock } from '../../sim/env/clock.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { EnvelopeError } from '../../src/base/errors.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import type { BatchDone, BatchOutcome, RequestBatch } from '../../src/kv/operations/request_batch.ts';
import { encodeRequest } from '../../src/kv/operations/request_codec.ts';
import type { Request } from '../../src/kv/requests/request.ts';
import { errorResult, type Result } from '../../src/kv/requests/result.ts';
import { encodeResult } from '../../src/kv/requests/result_codec.ts';
import { LEADER_OUT_OF_SPACE } from '../../src/replica/refusal.ts';
import { batchOf } from '../../src/server/cluster/routing/batch_frames.ts';
import { Router } from '../../src/server/cluster/routing/router.ts';
import type { RoutedReplica } from '../../src/server/cluster/routing/router_job.ts';
import { NONE_READ } from '../../src/server/peers/last_read.ts';
import type { PeerFrame } from '../../src/server/peers/peer_protocol.ts';
import { PEER_REVISION } from '../../src/server/peers/peer_protocol.ts';

const READ: Request = { type: 'get', bucket: 'b', key: utf8('k') };
const STOPPING = errorResult('unavailable', 'the node is stopping');
const COUNT: Result = { type: 'count', count: 1 };
const ALL_FORGOTTEN: Result = { type: 'list', items: [COUNT] };
const US_PER_MS = 1000;

function write(n: number): Request {
  return { type: 'append', bucket: 'b', key: utf8('k'), value: utf8(`${n}`) };
}

/** Node 1's router, with node 2 or 3 as leader. The test collects the frames sent and answers them itself. */
class Bench {
  readonly scheduler = new Scheduler();
  readonly process = new SimProcess('node1', this.scheduler);
  readonly router: Router;
  /** The results received so far, by run number. */
  readonly answers: [number, string][] = [];
  leader: number | null = 2;
  /** The batches that node 1 executes itself, or null if it serves no reads. */
  here: BatchDone[] | null = null;
  /** The last batch that was sent or executed. */
  lastBatch: RequestBatch = [];
  readonly unreachable = new Set<number>();
  /** The peers that the router has doubted. */
  readonly doubted: number[] = [];
  #sent: { to: number; id: number }[] = [];
  #asked = 0;

  constructor() {
    const { process } = this;
    const bench = this;
    const replica: RoutedReplica = {
      get leader() {
        return bench.leader;
      },
      get isLeader() {
        return bench.leader === 1;
      },
      leaderTerm: 1,
      decidedIndex: 0,
      isAlone: false,
      get servesReads() {
        return bench.here !== null;
      },
      execute: (batch, done) => {
        if (batch[0].type === 'recall') return done({ results: [ALL_FORGOTTEN], refusal: null });
        bench.lastBatch = batch;
        if (bench.here === null) throw new Error('node 1 does not read for itself');
        bench.here.push(done);
      },
    };
    this.router = new Router({
      group: 1,
      replica,
      clock: new SimClock(this.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      random: new SimRandom('router'),
      timeouts: { noLeaderMs: 3000, answerMs: 10_000 },
      waitingMax: 100,
      send: (to, frame) => this.#send(to, frame),
      peerRevisionOf: () => PEER_REVISION,
      earliestMember: () => null,
      doubt: (peer) => this.doubted.push(peer),
    });
  }

  /** Routes a batch, and then its unexecuted rest, as a session does. */
  ask(...batch: Request[]): void {
    const number = ++this.#asked;
    const texts: string[] = [];
    const route = (rest: RequestBatch): void => {
      this.router.route(rest, (results) => {
        texts.push(...results.map((result) => (result.type === 'error' ? result.code : result.type)));
        if (results.length < rest.length) route(rest.slice(results.length));
        else this.answers.push([number, texts.join(' ')]);
      });
    };
    route(batch);
  }

  /** The ids of the requests sent to the peer since the last call. */
  takeSent(to: number): number[] {
    const ids = this.#sent.filter((one) => one.to === to).map(({ id }) => id);
    this.#sent = this.#sent.filter((one) => one.to !== to);
    return ids;
  }

  /** Ends the connection to a node without reconnecting. */
  lose(peer: number, lastRead: number | null): void {
    this.unreachable.add(peer);
    this.router.onPeerDown(peer, lastRead);
  }

  answer(from: number, id: number, result: Result = COUNT): void {
    this.reply(
      from,
      id,
      result.type === 'error' ? { results: [], refusal: result } : { results: [result], refusal: null },
    );
  }

  reply(from: number, id: number, { results, refusal }: BatchOutcome, what: 'all' | 'more' = 'all'): void {
    this.router.onResponse(from, {
      kind: 'outcome',
      group: 1,
      id,
      results: results.map(encodeResult),
      refusal: refusal === null ? null : encodeResult(refusal),
      isLast: what === 'all',
    });
  }

  move(leader: number): void {
    this.leader = leader;
    this.router.onLeaderChange();
  }

  run(ms: number): void {
    this.scheduler.runUntil(this.scheduler.nowUs + ms * US_PER_MS);
  }

  #send(to: number, frame: PeerFrame): boolean {
    if (this.unreachable.has(to) || frame.kind !== 'batch') return false;
    const batch = batchOf(frame);
    // No leader remembers a lost batch here, so its outcome stays unknown.
    if (batch[0].type === 'tick' || batch[0].type === 'recall')
      this.scheduler.after(1, () => this.process.run(() => this.answer(to, frame.id, ALL_FORGOTTEN)));
    else {
      this.#sent.push({ to, id: frame.id });
      this.lastBatch = batch;
    }
    return true;
  }
}

describe('a router whose peer shuts down and reports the last request that it read', () => {
  it('sends the unread batches to the next leader, and waits for responses to the others', () => {
    const bench = new Bench();
    for (const n of [1, 2, 3, 4]) bench.ask(write(n));
    const ids = bench.takeSent(2);
    bench.lose(2, ids[1]);
    bench.move(3);
    expect(bench.takeSent(3)).toHaveLength(2);
    bench.answer(2, ids[1]);
    bench.answer(2, ids[0]);
    expect(bench.answers).toEqual([
      [2, 'count'],
      [1, 'count'],
    ]);
  });

  it('resends every batch when the peer has read none', () => {
    const bench = new Bench();
    for (const n of [1, 2]) bench.ask(write(n));
    bench.lose(2, NONE_READ);
    bench.move(3);
    for (const id of bench.takeSent(3)) bench.answer(3, id);
    expect(bench.answers).toEqual([
      [1, 'count'],
      [2, 'count'],
    ]);
  });

  it('never resends a write that the peer has read, and waits longer for its response', () => {
    const bench = new Bench();
    for (const n of [1, 2]) bench.ask(write(n));
    const ids = bench.takeSent(2);
    bench.lose(2, ids[1]);
    bench.run(1900);
    expect(bench.answers).toEqual([]);
    bench.answer(2, ids[0]);
    bench.move(3);
    bench.run(200);
    expect(bench.answers).toEqual([
      [1, 'count'],
      [2, 'unknown'],
    ]);
    expect(bench.takeSent(3)).toEqual([]);
  });

  it('gives a resent batch its full remaining timeout', () => {
    for (const isTold of [true, false]) {
      const bench = new Bench();
      bench.ask(write(1));
      const [id] = bench.takeSent(2);
      bench.lose(2, isTold ? id : null);
      bench.run(100);
      bench.answer(2, id, STOPPING);
      bench.move(3);
      const [again] = bench.takeSent(3);
      bench.run(8000);
      expect(bench.answers).toEqual([]);
      bench.answer(3, again);
      expect(bench.answers).toEqual([[1, 'count']]);
    }
  });

  it('ignores a response to a batch that it has already queued for resending', () => {
    const bench = new Bench();
    bench.ask(write(1));
    const [id] = bench.takeSent(2);
    bench.lose(2, NONE_READ);
    bench.answer(2, id);
    expect(bench.answers).toEqual([]);
    bench.move(3);
    expect(bench.takeSent(3)).toHaveLength(1);
  });

  it('resends reads whether or not the peer has read them', () => {
    const bench = new Bench();
    for (let n = 0; n < 2; n++) bench.ask(READ);
    const [first] = bench.takeSent(2);
    bench.lose(2, first);
    bench.move(3);
    expect(bench.takeSent(3)).toHaveLength(2);
  });

  it('answers "no leader" for unread batches when no new leader appears', () => {
    const bench = new Bench();
    bench.ask(write(1));
    bench.lose(2, NONE_READ);
    bench.run(3100);
    expect(bench.answers).toEqual([[1, 'unavailable']]);
  });

  it('does not apply that report to batches sent on an earlier connection', () => {
    const bench = new Bench();
    bench.ask(write(1));
    bench.lose(2, null);
    bench.unreachable.clear();
    bench.router.onPeerDown(2, NONE_READ);
    bench.move(3);
    bench.run(300);
    expect(bench.answers).toEqual([[1, 'unknown']]);
    expect(bench.takeSent(3)).toEqual([]);
  });

  it('does not touch batches sent to another peer', () => {
    const bench = new Bench();
    bench.ask(write(1));
    bench.lose(3, NONE_READ);
    bench.answer(2, bench.takeSent(2)[0]);
    expect(bench.answers).toEqual([[1, 'count']]);
  });
});

describe('a batch of requests', () => {
  const RUN = [write(1), write(2), write(3)];

  it('is forwarded in one frame and answered in one response', () => {
    const bench = new Bench();
    bench.ask(...RUN);
    const [id, ...others] = bench.takeSent(2);
    expect(others).toEqual([]);
    bench.reply(2, id, { results: [COUNT, COUNT, COUNT], refusal: null });
    expect(bench.answers).toEqual([[1, 'count count count']]);
  });

  it.each([
    ['for want of a leader', STOPPING],
    ['since its answer is long enough', null],
  ])('is resent from its first unexecuted request when it was cut short %s', (_why, refusal) => {
    const bench = new Bench();
    bench.ask(...RUN);
    const to = refusal === null ? 2 : 3;
    bench.leader = to;
    bench.reply(2, bench.takeSent(2)[0], { results: [COUNT], refusal });
    expect(bench.lastBatch).toEqual(RUN.slice(1));
    bench.reply(to, bench.takeSent(to)[0], { results: [COUNT, COUNT], refusal: null });
    expect(bench.answers).toEqual([[1, 'count count count']]);
  });

  it('reports an unknown outcome only for the writes that were in flight', () => {
    const bench = new Bench();
    bench.ask(...RUN);
    const [id] = bench.takeSent(2);
    bench.reply(2, id, { results: [COUNT], refusal: null }, 'more');
    bench.lose(2, null);
    bench.move(3);
    bench.run(300);
    expect(bench.answers).toEqual([[1, 'count unknown unknown']]);
  });

  it('fails with the reason of the last refusal when no node accepts it in time', () => {
    const bench = new Bench();
    const received: Result[] = [];
    bench.router.route(RUN, (results) => received.push(...results));
    for (let ms = 0; ms < 3100; ms += 50) {
      for (const id of bench.takeSent(2)) bench.answer(2, id, LEADER_OUT_OF_SPACE);
      bench.run(50);
    }
    expect(received).toEqual(RUN.map(() => LEADER_OUT_OF_SPACE));
  });

  it('with long results is answered in several frames', () => {
    const bench = new Bench();
    bench.leader = 1;
    bench.here = [];
    const answers: PeerFrame[] = [];
    const requests = [READ, READ, READ].map(encodeRequest);
    bench.router.onQuestion({ kind: 'batch', group: 1, id: 7, requests }, (frame) => answers.push(frame));
    const long: Result = { type: 'value', value: new Uint8Array(3 * 1024 * 1024) };
    bench.here[0]({ results: [long, long, COUNT], refusal: null });
    expect(answers.map((frame) => frame.kind === 'outcome' && [frame.results.length, frame.isLast])).toEqual([
      [1, false],
      [1, false],
      [1, true],
    ]);
  });

  it('rejects a response with more results than requests', () => {
    const bench = new Bench();
    bench.ask(write(1));
    const [id] = bench.takeSent(2);
    const many = { results: [COUNT, COUNT], refusal: null };
    expect(() => bench.reply(2, id, many)).toThrow('2 results answer 1 requests');
    expect(() => bench.reply(2, id, { results: [COUNT], refusal: null }, 'more')).toThrow(EnvelopeError);
  });
});

describe('reads', () => {
  const DAMAGED = errorResult('corruption', 'a table is damaged');

  it('go to the leader at once, with the reads after them, when this node cannot answer', () => {
    const bench = new Bench();
    bench.here = [];
    bench.ask(READ, READ);
    bench.here.splice(0)[0]({ results: [], refusal: STOPPING });
    expect(bench.lastBatch).toEqual([READ, READ]);
    bench.reply(2, bench.takeSent(2)[0], { results: [COUNT, COUNT], refusal: null });
    expect(bench.answers).toEqual([[1, 'count count']]);
    // The next reads may be answered locally.
    bench.ask(READ);
    expect(bench.here).toHaveLength(1);
  });

  it('do not bounce between nodes when the leader cannot answer either', () => {
    const bench = new Bench();
    bench.here = [];
    bench.ask(READ);
    bench.here.splice(0)[0]({ results: [], refusal: STOPPING });
    bench.answer(2, bench.takeSent(2)[0], STOPPING);
    expect(bench.here).toEqual([]);
    bench.run(60);
    expect(bench.here).toHaveLength(1);
  });

  it('that hit damage on every node fail at the deadline, without failing other reads', () => {
    const bench = new Bench();
    bench.here = [];
    bench.leader = 1;
    bench.ask(READ, READ, READ);
    bench.here.splice(0)[0]({ results: [COUNT], refusal: DAMAGED });
    for (let ms = 0; ms < 3000; ms += 50) {
      for (const done of bench.here.splice(0)) done({ results: [], refusal: DAMAGED });
      bench.run(50);
    }
    expect(bench.answers).toEqual([]);
    bench.run(50);
    bench.here.splice(0)[0]({ results: [COUNT], refusal: null });
    expect(bench.answers).toEqual([[1, 'count corruption count']]);
  });

  it('fail without a retry when this node refuses them after their deadline', () => {
    const bench = new Bench();
    bench.here = [];
    bench.ask(READ, READ);
    bench.run(10_000);
    bench.here.splice(0)[0]({ results: [], refusal: STOPPING });
    expect(bench.here).toEqual([]);
    expect(bench.answers).toEqual([[1, 'unavailable unavailable']]);
  });

  it('fail together when the leader does not answer in time', () => {
    const bench = new Bench();
    bench.ask(READ, READ);
    bench.run(10_100);
    expect(bench.answers).toEqual([[1, 'unavailable unavailable']]);
  });
});

describe('a router that stops', () => {
  it('answers "the node is stopping" for local requests that come back unexecuted', () => {
    const bench = new Bench();
    bench.here = [];
    bench.leader = 1;
    const received: Result[] = [];
    for (let n = 0; n < 2; n++) bench.router.route([READ], ([result]) => received.push(result));
    const [first, second] = bench.here.splice(0);
    bench.router.stop();
    first({ results: [], refusal: errorResult('unavailable', 'this node does not lead') });
    second({ results: [COUNT], refusal: null });
    expect(received).toEqual([STOPPING, COUNT]);
  });
});

describe('a router whose peer disconnects without a goodbye frame', () => {
  it('reports an unknown outcome for forwarded writes after a short wait', () => {
    const bench = new Bench();
    for (const n of [1, 2]) bench.ask(write(n));
    const ids = bench.takeSent(2);
    bench.lose(2, null);
    bench.run(150);
    bench.answer(2, ids[1]);
    bench.move(3);
    bench.run(150);
    expect(bench.answers).toEqual([
      [2, 'count'],
      [1, 'unknown'],
    ]);
    expect(bench.takeSent(3)).toEqual([]);
  });
});

describe('a router whose process was paused', () => {
  it('reads pending responses before it times out their requests', () => {
    const bench = new Bench();
    bench.ask(write(1));
    const [id] = bench.takeSent(2);
    bench.move(3);
    bench.process.pause();
    bench.run(5000);
    bench.process.run(() => bench.answer(2, id));
    bench.process.resume();
    bench.run(100);
    expect(bench.answers).toEqual([[1, 'count']]);
  });
});

describe('a router whose leaders vanish while they have a read', () => {
  /** Returns whether the read reaches a third leader, and the answers. */
  function loseTwo(goodbye: 'with' | 'without', second = 3) {
    const bench = new Bench();
    bench.ask(READ);
    for (const [lost, next] of [
      [2, second],
      [second, 4],
    ]) {
      const [id] = bench.takeSent(lost);
      bench.lose(lost, goodbye === 'with' ? id : null);
      bench.unreachable.clear();
      bench.move(next);
    }
    return [bench.takeSent(4).length > 0, bench.answers];
  }

  it('does not send it to a third', () => expect(loseTwo('without')).toEqual([false, [[1, 'unavailable']]]));
  it('counts no leader that stops in order', () => expect(loseTwo('with')).toEqual([true, []]));
  it('counts a link that breaks twice once', () => expect(loseTwo('without', 2)).toEqual([true, []]));
});

describe('a router that learns of a new leader', () => {
  it('resends its reads to the new leader at once', () => {
    const bench = new Bench();
    bench.ask(READ);
    const [id] = bench.takeSent(2);
    bench.move(3);
    const [again] = bench.takeSent(3);
    bench.answer(2, id);
    expect(bench.answers).toEqual([]);
    bench.answer(3, again);
    expect(bench.answers).toEqual([[1, 'count']]);
  });

  it('never retries a write that the old leader may commit, and accepts its response while it may be alive', () => {
    const bench = new Bench();
    for (const n of [1, 2, 3]) bench.ask(write(n));
    const ids = bench.takeSent(2);
    bench.move(3);
    expect(bench.doubted).toEqual([2]);
    bench.run(10);
    expect(bench.takeSent(3)).toEqual([]);
    bench.answer(2, ids[0]);
    // The write did not execute.
    bench.answer(2, ids[1], STOPPING);
    bench.run(200);
    expect(bench.takeSent(3)).toHaveLength(1);
    expect(bench.answers).toEqual([
      [1, 'count'],
      [3, 'unknown'],
    ]);
  });

  it('still resends the requests that the old leader reports as unread', () => {
    const bench = new Bench();
    for (const n of [1, 2]) bench.ask(write(n));
    const ids = bench.takeSent(2);
    bench.move(3);
    bench.lose(2, ids[0]);
    expect(bench.answers).toEqual([]);
    bench.run(60);
    expect(bench.takeSent(3)).toHaveLength(1);
  });

  it('keeps waiting for its forwarded requests when the leader is unchanged or no new one is known', () => {
    const bench = new Bench();
    for (const request of [write(1), READ]) bench.ask(request);
    const ids = bench.takeSent(2);
    bench.leader = null;
    bench.router.onLeaderChange();
    bench.move(2);
    expect(bench.doubted).toEqual([]);
    expect(bench.takeSent(2)).toEqual([]);
    for (const id of ids) bench.answer(2, id);
    expect(bench.answers).toHaveLength(2);
  });
});

describe('a batch of writes and reads', () => {
  function atLeader(): { bench: Bench; answer: (outcome: BatchOutcome) => void } {
    const bench = new Bench();
    const here: BatchDone[] = [];
    Object.assign(bench, { leader: 1, here });
    return { bench, answer: (outcome) => here.shift()?.(outcome) };
  }

  it('gets its reads answered after a full disk has refused its write', () => {
    const { bench, answer } = atLeader();
    bench.ask(write(1), READ);
    for (let ms = 0; bench.lastBatch.length > 1 && ms < 5000; ms += 50) {
      answer({ results: [], refusal: LEADER_OUT_OF_SPACE });
      bench.scheduler.runUntil(bench.scheduler.nowUs + 50 * US_PER_MS);
    }
    answer({ results: [COUNT], refusal: null });
    expect(bench.answers).toEqual([[1, 'unavailable count']]);
  });

  it('fails the reads before its last write when the leader is lost, and sends those after it again', () => {
    const { bench } = atLeader();
    bench.ask(READ, write(1), READ);
    bench.leader = null;
    bench.router.onLeaderChange();
    bench.scheduler.runUntil(bench.scheduler.nowUs + 3100 * US_PER_MS);
    bench.leader = 1;
    bench.router.onLeaderChange();
    bench.here?.at(-1)?.({ results: [COUNT], refusal: null });
    expect(bench.answers).toEqual([[1, 'unavailable unknown count']]);
  });
});

it.each([
  ['read', READ],
  ['write', write(1)],
])('a %s ends, although the leader holds and refuses it again and again', (_name, request) => {
  const bench = new Bench();
  bench.ask(request);
  for (let attempt = 0; attempt < 5; attempt++)
    for (const id of bench.takeSent(2)) {
      bench.run(4000);
      bench.reply(2, id, { results: [], refusal: null }, 'more');
      bench.answer(2, id, errorResult('unavailable', 'no leader has vouched for the read in time'));
      bench.run(100);
    }
  expect(bench.answers).toEqual([[1, 'unavailable']]);
});

it('counts the time without a leader from its loss, also before it hears of that', () => {
  const bench = new Bench();
  bench.move(2);
  bench.run(5000);
  bench.leader = null;
  expect(bench.router.isLongLeaderless).toBe(false);
  bench.router.onLeaderChange();
  bench.run(3001);
  expect(bench.router.isLongLeaderless).toBe(true);
});
