/** Tests `StaleReads` in isolation, against an oracle that remembers every proof. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Read, StaleLevel } from '../../src/kv/requests/request.ts';
import { StaleReads } from '../../src/replica/stale_reads.ts';

const WAIT_MS = 100;

interface Asked {
  readonly number: number;
  readonly readLevel: StaleLevel;
  readonly atMs: number;
  outcome: 'open' | 'answered' | 'refused';
}

interface Proof {
  readonly atMs: number;
  readonly index: number;
}

/** A model node: its time, its applied index and its read-index requests. */
class World {
  nowMs = 1000;
  applied = 0;
  committed = 0;
  readonly reads: Asked[] = [];
  /** Unanswered read-index requests, oldest first. */
  readonly questions: { id: number; atMs: number }[] = [];
  readonly #proofs: Proof[] = [];
  readonly #stale: StaleReads;
  /** Finished reads, in the order of their answers. */
  readonly answered: Asked[] = [];
  #lastId = 0;

  constructor() {
    this.#stale = new StaleReads({
      run: (_request, _terms, done) => done({ results: [{ type: 'ok' }], refusal: null }),
      ask: (nowMs) => {
        this.questions.push({ id: ++this.#lastId, atMs: nowMs });
        return this.#lastId;
      },
      hasLeader: () => true,
      waitMs: WAIT_MS,
    });
  }

  /** The oracle: whether an applied proof satisfies the read's options. */
  isMet({ readLevel, atMs }: Asked): boolean {
    const isFresh = this.#proofs.some(
      (proof) => proof.index <= this.applied && proof.atMs >= atMs - readLevel.maxAgeMs,
    );
    return isFresh && readLevel.minRevision <= this.applied;
  }

  read(maxAgeMs: number, minRevision: number): void {
    const readLevel: StaleLevel = { consistency: 'stale', maxAgeMs, minRevision, answer: 'plain' };
    const asked: Asked = { number: this.reads.length, readLevel, atMs: this.nowMs, outcome: 'open' };
    this.reads.push(asked);
    const request: Read = { type: 'list-buckets', readLevel };
    this.#stale.read([request], readLevel, this.nowMs, ({ refusal }) => {
      expect(asked.outcome).toBe('open');
      asked.outcome = refusal === null ? 'answered' : 'refused';
      if (refusal !== null) return;
      expect(this.isMet(asked)).toBe(true);
      this.answered.push(asked);
    });
  }

  pass(ms: number): void {
    this.nowMs += ms;
    this.#stale.expire(this.nowMs);
    for (const { atMs, outcome } of this.reads) {
      if (outcome === 'open') expect(this.nowMs).toBeLessThan(atMs + WAIT_MS);
    }
  }

  commit(entries: number): void {
    this.committed += entries;
  }

  apply(entries: number): void {
    this.applied = Math.min(this.committed, this.applied + entries);
    this.#stale.onApplied(this.applied, this.nowMs);
  }

  /** Answers a request with an index at or above the commit index at the time of the request. */
  answer(): void {
    const question = this.questions.shift();
    if (question === undefined) return;
    this.#proofs.push({ atMs: question.atMs, index: this.committed });
    expect(this.#stale.onReadIndex(question.id, this.committed, this.nowMs)).toBe(true);
  }

  refuse(): void {
    const question = this.questions.shift();
    if (question === undefined) return;
    expect(this.#stale.onReadIndex(question.id, null, this.nowMs)).toBe(true);
    // The replica's next step asks again.
    this.apply(0);
  }

  /** Supplies a proof as the by-product of a linearizable read. */
  prove(): void {
    this.#proofs.push({ atMs: this.nowMs, index: this.committed });
    this.#stale.onProof(this.nowMs, this.committed, this.nowMs);
  }

  /** Checks that no satisfiable read waits, and that a missing proof has been requested. */
  check(): void {
    const open = this.reads.filter(({ outcome }) => outcome === 'open');
    for (const asked of open) expect(this.isMet(asked)).toBe(false);
    const lacksProof = open.some(
      ({ readLevel, atMs }) => !this.#proofs.some((proof) => proof.atMs >= atMs - readLevel.maxAgeMs),
    );
    if (lacksProof) expect(this.questions.length).toBe(1);
    expect(this.questions.length).toBeLessThanOrEqual(1);
  }
}

const step = fc.oneof(
  fc.record({
    type: fc.constant('read' as const),
    maxAgeMs: fc.constantFrom(1, 20, 200),
    ahead: fc.constantFrom(0, 0, 1, 5),
  }),
  fc.record({ type: fc.constant('pass' as const), ms: fc.integer({ min: 1, max: 60 }) }),
  fc.record({ type: fc.constantFrom('commit' as const, 'apply' as const), entries: fc.nat({ max: 4 }) }),
  fc.record({
    type: fc.constantFrom('answer' as const, 'answer' as const, 'refuse' as const, 'prove' as const),
  }),
);

describe('stale reads', () => {
  it('are answered once the state is proven fresh enough, and otherwise refused by their deadline', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const world = new World();
        for (const one of steps) {
          if (one.type === 'read') world.read(one.maxAgeMs, one.ahead === 0 ? 0 : world.applied + one.ahead);
          else if (one.type === 'pass') world.pass(one.ms);
          else if (one.type === 'commit') world.commit(one.entries);
          else if (one.type === 'apply') world.apply(one.entries);
          else world[one.type]();
          world.check();
        }
        // Reads with equal options are answered in order.
        for (const maxAgeMs of [1, 20, 200]) {
          const numbers = world.answered
            .filter(({ readLevel }) => readLevel.maxAgeMs === maxAgeMs && readLevel.minRevision === 0)
            .map(({ number }) => number);
          expect(numbers).toEqual([...numbers].sort((a, b) => a - b));
        }
      }),
      { numRuns: 300 },
    );
  });

  it('renew the proof of freshness at half of the allowed age, so that no read waits', () => {
    const world = new World();
    world.prove();
    world.pass(90);
    world.read(200, 0);
    expect([world.answered.length, world.questions.length]).toEqual([1, 0]);
    world.pass(20);
    world.read(200, 0);
    world.read(200, 0);
    expect([world.answered.length, world.questions.length]).toEqual([3, 1]);
  });
});
