import { describe, expect, it } from 'vitest';
import type { Result } from '../../src/kv/requests/result.ts';
import { EntryKind } from '../../src/log/entry.ts';
import { Proposals } from '../../src/replica/proposals.ts';
import { NOT_LEADER } from '../../src/replica/refusal.ts';

function leader() {
  const proposals = new Proposals();
  const answers: string[] = [];
  const word = (result: Result) => (result.type === 'error' ? result.code : result.type);
  const propose = (first: number, last: number, term: number, refusal: Result | null = null) =>
    proposals.add({
      first,
      last,
      term,
      refusal,
      bytes: 10,
      deadlineMs: 100 * first,
      results: [],
      done: ({ results, refusal: why }) =>
        answers.push(`${first}: ${results.map(word).join(' ')}${why === null ? '' : `, rest ${word(why)}`}`),
    });
  const apply = (term: number, ...indices: number[]) => {
    for (const index of indices) {
      const entry = { index, term, kind: EntryKind.Command, payload: new Uint8Array(0) };
      proposals.onApplied(entry, proposals.holds(entry) ? { type: 'ok' } : null);
    }
  };
  return { proposals, answers, propose, apply };
}

describe('a batch of proposed writes', () => {
  it('is answered when its last entry is applied, with a refusal for the writes that were not proposed', () => {
    const { proposals, answers, propose, apply } = leader();
    propose(2, 3, 1, NOT_LEADER);
    apply(1, 1, 2);
    expect([answers, proposals.bytes]).toEqual([[], 10]);
    apply(1, 3);
    expect([answers, proposals.bytes]).toEqual([['2: ok ok, rest unavailable'], 0]);
  });

  it("is refused from the index at which another leader's entry is applied", () => {
    const { answers, propose, apply } = leader();
    propose(1, 3, 1);
    propose(4, 4, 1);
    apply(1, 1);
    apply(2, 2, 3, 4);
    expect(answers).toEqual(['1: ok, rest unavailable', '4: , rest unavailable']);
  });

  it('has an unknown outcome when a later proposal reuses one of its indices', () => {
    const { proposals, answers, propose, apply } = leader();
    propose(1, 1, 1);
    propose(2, 3, 1);
    propose(4, 4, 1);
    propose(3, 3, 3);
    apply(1, 1);
    apply(3, 2, 3);
    expect(answers).toEqual(['4: unknown', '2: unknown unknown', '1: ok', '3: ok']);
    expect(proposals.bytes).toBe(0);
  });

  it('has an unknown outcome for the entries that a snapshot covers', () => {
    const { proposals, answers, propose, apply } = leader();
    propose(1, 3, 1);
    proposals.onSnapshot(2);
    apply(1, 3);
    expect(answers).toEqual(['1: unknown unknown ok']);
  });

  it('keeps its earlier results when it times out or the node stops', () => {
    const { proposals, answers, propose, apply } = leader();
    propose(1, 2, 1);
    propose(3, 4, 1);
    apply(1, 1);
    proposals.expire(100);
    expect(proposals.deadlineMs).toBe(300);
    apply(1, 2, 3);
    proposals.stop();
    expect([answers, proposals.isIdle]).toEqual([['1: ok unknown', '3: ok unknown'], true]);
  });
});
