/** When a replica reports that a divergence is undecided. It is one of three, and the test controls the other two. */
import { beforeEach, describe, expect, it } from 'vitest';
import { StateDigest } from '../../src/kv/state_digest.ts';
import { foundingConfiguration } from '../../src/raft/configuration.ts';
import { StateComparison } from '../../src/replica/repair/state_comparison.ts';

const SELF = 1;
const ASK_PAUSE_MS = 200;
const CONFIGURATION = foundingConfiguration(
  [SELF, 2, 3].map((id) => ({ id, address: `node${id}:9000`, identity: 0 })),
);

describe('replicas whose state digests differ', () => {
  let digest: StateDigest;
  let comparison: StateComparison;
  let nowMs: number;
  let index: number;
  let events: string[];
  let questions: number;

  beforeEach(() => {
    digest = new StateDigest(1);
    events = [];
    questions = 0;
    nowMs = 0;
    index = 0;
    comparison = new StateComparison({
      id: SELF,
      digest,
      logger: { log: (_level, event) => events.push(event) },
      leads: () => false,
      peers: () => [2, 3],
      configurations: () => [CONFIGURATION],
      send: (_to, { type }) => {
        if (type === 'state-question') questions++;
      },
      onDiverged: () => events.push('odd'),
    });
  });

  /** Applies one more entry, for which the leader has a different digest. */
  function differ(): void {
    digest.beginEntry(++index);
    comparison.review(nowMs);
    const own = digest.windows.at(-1)?.digest ?? 0;
    const windows = [{ index, digest: own ^ 1 }];
    comparison.onMessage(2, { type: 'state-digests', windowEntries: 1, windows });
  }

  function ask(times: number): void {
    for (let n = 0; n < times; n++) {
      comparison.review(nowMs);
      nowMs += ASK_PAUSE_MS;
    }
  }

  function answerOf(from: number, digestOf: (own: number) => number): void {
    const own = digest.windows.at(-1)?.digest ?? 0;
    comparison.onMessage(from, { type: 'state-answer', windowEntries: 1, index, digest: digestOf(own) });
  }

  it('do not report `undecided` just because a newer comparison replaced the first', () => {
    differ();
    ask(5);
    differ();
    ask(1);
    answerOf(3, (own) => own);
    ask(30);
    expect(events).toEqual(['state-diverged', 'state-diverged']);
  });

  it('do not report `undecided` when the newer comparison shows that this replica diverged', () => {
    differ();
    ask(5);
    differ();
    ask(1);
    answerOf(3, (own) => own ^ 1);
    ask(30);
    expect(events.filter((event) => event !== 'state-diverged')).toEqual(['odd']);
  });

  it('keep the current comparison if they no longer have the digest that a newer one asks about', () => {
    differ();
    ask(5);
    const own = digest.windows.at(-1)?.digest ?? 0;
    // The peer quotes a digest that this replica no longer has for that window.
    comparison.onMessage(3, { type: 'state-differs', index: index + 1, told: own ^ 5, digest: own ^ 1 });
    answerOf(3, (digestOf) => digestOf ^ 1);
    expect(events.filter((event) => event !== 'state-diverged')).toEqual(['odd']);
  });

  it('report `undecided` when nobody else answers', () => {
    differ();
    ask(25);
    expect(events).toEqual(['state-diverged']);
    ask(1);
    expect(events).toEqual(['state-diverged', 'state-undecided']);
    expect(questions).toBe(25);
  });

  it('report `undecided` at once when all have answered and all differ', () => {
    differ();
    ask(1);
    answerOf(3, (own) => own ^ 2);
    expect(events).toEqual(['state-diverged', 'state-undecided']);
  });

  it('report `undecided` when comparisons keep being replaced without a verdict', () => {
    for (let window = 0; window < 5; window++) {
      differ();
      ask(5);
    }
    expect(events).not.toContain('state-undecided');
    for (let window = 0; window < 5; window++) {
      differ();
      ask(5);
    }
    expect(events.filter((event) => event === 'state-undecided')).toHaveLength(1);
  });
});
