/**
 * The state that the leader will have once its whole log is applied: a fork of the state machine, with the pending entries
 * applied to it. Scripts run on that. An entry commits only after the very entries that precede it in this log, so a script's
 * guards hold when its turn comes: scripts on one key neither wait for each other nor run twice.
 */
import { CorruptionError, DiskError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { type Effects, evaluate } from '../kv/evaluation.ts';
import { type Evaluated, errorResult, type Result } from '../kv/request.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import { EntryKind, type Index, type Term } from '../log/entry.ts';
import { MENDING } from './proposals.ts';
import type { ReplicaOptions } from './replica_options.ts';

/** Pending entries that one call applies to the fork. */
const CATCH_UP_ENTRIES_MAX = 32_768;
/** Entries and the values that they meet: a fork holds about so much. Beyond it scripts wait for the store. */
const FORK_BYTES_MAX = 32 * 1024 * 1024;
const READ_BYTES = 1024 * 1024;
const CATCHING_UP = errorResult('unavailable', 'the leader is catching up with its log');

interface Fork {
  readonly machine: StateMachine;
  readonly term: Term;
  /** The fork is dropped when the store has applied this: so it stays small, and forks see an entry at most twice. */
  readonly keptUntil: Index;
  index: Index;
  bytes: number;
}

export class Forecast {
  readonly #options: Pick<ReplicaOptions, 'log' | 'store' | 'stateMachine' | 'interpret'>;
  #fork: Fork | null = null;

  constructor(options: Pick<ReplicaOptions, 'log' | 'store' | 'stateMachine' | 'interpret'>) {
    this.#options = options;
  }

  /** The effects of a request as the next entry of the log, or why it cannot be evaluated. */
  evaluate(request: Evaluated, term: Term, timeMs: number): Effects | Result {
    const { log, store, stateMachine, interpret } = this.#options;
    this.dropIfStale(term);
    this.#fork ??= {
      machine: stateMachine.fork(),
      term,
      keptUntil: log.lastIndex + 1,
      index: store.appliedIndex,
      bytes: 0,
    };
    const fork = this.#fork;
    try {
      return this.#catchUp(fork) ?? evaluate(fork.machine, request, fork.index + 1, timeMs, interpret);
    } catch (error) {
      this.#fork = null;
      if (error instanceof DiskError) return errorResult('internal', error.message);
      if (!(error instanceof CorruptionError)) throw error;
      store.noteDamage(error);
      return errorResult('corruption', error.message);
    }
  }

  /** Drops a fork that is of another term, or that the store has overtaken. */
  dropIfStale(term: Term): void {
    const fork = this.#fork;
    if (fork === null) return;
    const { appliedIndex } = this.#options.store;
    if (fork.term !== term || appliedIndex > fork.index || appliedIndex >= fork.keptUntil) this.#fork = null;
  }

  #catchUp(fork: Fork): Result | null {
    const { log } = this.#options;
    const until = Math.min(log.lastIndex, fork.index + CATCH_UP_ENTRIES_MAX);
    while (fork.index < until) {
      sometimes('a script runs ahead of the applied entries');
      const entries = log.entries(fork.index + 1, until + 1, READ_BYTES);
      if (entries.length === 0) return MENDING;
      for (const { kind, index, payload } of entries) {
        if (fork.bytes > FORK_BYTES_MAX) return CATCHING_UP;
        if (kind === EntryKind.Command) fork.machine.apply(index, payload, 'not-wanted');
        fork.index = index;
        fork.bytes += payload.length + fork.machine.touchedBytes;
      }
    }
    return until < log.lastIndex ? CATCHING_UP : null;
  }
}
