/** Records each node's process state, role, term, votes, elections and commits. A node's lane is its id. */
import type { ObservedNode } from './probe.ts';
import type { MarkKind } from './record.ts';
import type { SpanLog } from './span_log.ts';

type Raft = ObservedNode['replica']['raft'];

/** The last observed state of a running node. A restart resets it. */
interface LastObserved {
  role: Raft['role'] | null;
  term: number;
  vote: number | null;
  commitIndex: number;
  isUp: boolean;
}

export class NodeLog {
  readonly #spans: SpanLog;
  readonly #mark: (lane: number, kind: MarkKind, text: string) => void;
  readonly #seen = new Map<number, LastObserved>();
  /** The node that went down last. */
  lastEnded: number | null = null;

  constructor(spans: SpanLog, mark: (lane: number, kind: MarkKind, text: string) => void) {
    this.#spans = spans;
    this.#mark = mark;
  }

  isUp(id: number): boolean {
    return this.#seen.get(id)?.isUp ?? false;
  }

  onBoot(nowUs: number, id: number): void {
    this.#seen.set(id, { role: null, term: 0, vote: null, commitIndex: 0, isUp: true });
    this.#spans.close(nowUs, `down ${id}`);
    this.#spans.open(nowUs, `starting ${id}`, { lane: id, kind: 'starting', term: 0, text: 'recovers' });
    this.#mark(id, 'start', 'starts');
  }

  onUp(nowUs: number, id: number): void {
    this.#spans.close(nowUs, `starting ${id}`);
  }

  /** @param how `crash` for a power loss, `kill` for the process alone, `exit` for a graceful shutdown. */
  onEnd(nowUs: number, id: number, how: string, code?: string): void {
    this.#seen.delete(id);
    this.lastEnded = id;
    const ofProcess = new Set(['follower', 'candidate', 'leader', 'starting', 'paused']);
    this.#spans.closeAll(nowUs, ({ lane, kind }) => lane === id && ofProcess.has(kind));
    // The machine of a killed process keeps running, so its pending writes complete.
    if (how === 'crash') {
      const isSync = ({ lane, kind }: { lane: number; kind: string }): boolean =>
        lane === id && kind === 'sync';
      this.#spans.closeAll(nowUs, isSync, ', cut short by the crash');
    }
    this.#spans.open(nowUs, `down ${id}`, { lane: id, kind: 'down', term: 0, text: `down (${how})` });
    const text =
      { crash: 'crashes', kill: 'is killed' }[how] ??
      (code === undefined ? 'ends in order' : `exits with${code}`);
    this.#mark(id, 'crash', text);
  }

  onNode(nowUs: number, id: number, raft: Raft): void {
    const seen = this.#seen.get(id);
    if (seen === undefined) return;
    const { role, term, vote, commitIndex } = raft;
    if (role !== seen.role || term !== seen.term) {
      this.#spans.open(nowUs, `role ${id}`, { lane: id, kind: role, term, text: `${role}, term ${term}` });
      if (role === 'leader' && seen.role !== 'leader') this.#mark(id, 'elected', `leads term ${term}`);
    }
    // The state recovered at a restart is not an event.
    const isFirst = seen.role === null;
    if (!isFirst && vote !== null && (vote !== seen.vote || term !== seen.term)) {
      this.#mark(id, 'voted', `votes for ${vote === id ? 'itself' : `node ${vote}`} in term ${term}`);
    }
    if (commitIndex > seen.commitIndex) {
      const from = seen.commitIndex + 1;
      const range = from === commitIndex ? `${from}` : `${from}-${commitIndex}`;
      this.#mark(id, 'commit', `commits ${range}`);
    }
    seen.role = role;
    seen.term = term;
    seen.vote = vote;
    seen.commitIndex = commitIndex;
  }
}
