/**
 * The playground's bug: a follower answers reads at its own commit index, without asking the leader.
 *
 * The simulator plants its bug of this name by changing the sources. The package has neither sources nor a compiler, so
 * here the bug wraps two methods of `Raft`. The page, a clone and the package thus run the same code.
 */
import type { ReadState } from '../../src/raft/output.ts';
import { Raft } from '../../src/raft/raft.ts';

export const PLANTED_BUG = 'reads-of-a-follower-unasked';

let isOn = false;
let isWrapped = false;

/** @param bug `PLANTED_BUG`, or null for the correct code. */
export function switchBug(bug: string | null): void {
  isOn = bug !== null;
  if (isOn && !isWrapped) wrapRaft();
}

function wrapRaft(): void {
  isWrapped = true;
  const { readIndex, takeOutput } = Raft.prototype;
  const unasked = new WeakMap<Raft, ReadState[]>();
  Raft.prototype.readIndex = function (id, basis, nowMs) {
    if (isOn && this.role === 'follower' && this.leader !== null)
      unasked.set(this, [...(unasked.get(this) ?? []), { id, index: this.commitIndex }]);
    else readIndex.call(this, id, basis, nowMs);
  };
  Raft.prototype.takeOutput = function (unawaitedEntries) {
    const output = takeOutput.call(this, unawaitedEntries);
    output.reads.push(...(unasked.get(this) ?? []));
    unasked.delete(this);
    return output;
  };
}
