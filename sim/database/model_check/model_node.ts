/**
 * One node of the model: the production `Raft` over an in-memory log. It persists and sends in the same order as
 * `src/replica/replica.ts`. A hard state is durable before any later message is sent. Entries become durable at a `sync`
 * input, and a crash loses the rest.
 *
 * Time advances only through the `timer` and `lapse` inputs, to the next moment at which the core's behaviour changes.
 */

import { unreachable } from '../../../src/base/assert.ts';
import type { Random } from '../../../src/io/random.ts';
import { DEFAULT_FLOW } from '../../../src/raft/flow.ts';
import type { Message, NodeId } from '../../../src/raft/message.ts';
import type { Envelope, HardState, ReadState } from '../../../src/raft/output.ts';
import type { Raft } from '../../../src/raft/raft.ts';
import { ModelLog } from './model_log.ts';
import type { RaftClass } from './opened_raft.ts';
import { pictureOf } from './picture.ts';

/**
 * The smallest timeouts that still distinguish all cases. After hearing from its leader, a follower refuses to vote for 2
 * ms, and starts an election after 3 ms. A leader's heartbeat and quorum check coincide.
 */
const MODEL_TIMING = { heartbeatMs: 2, electionTimeoutMs: 2 };
const JITTER_MS = 1;
const random: Random = { below: (bound) => Math.min(JITTER_MS, bound - 1) };
/** The core compares elapsed times only with the election timeout, so all longer times are equivalent. */
const TIME_MEMORY_MS = MODEL_TIMING.electionTimeoutMs + 1;

/** When writes become durable: at the end of the step that made them (`at-once`), or in separate `steps`. */
export type Persistence = 'at-once' | 'steps';

export type Input =
  /** The node's clock reaches its deadline: an election timeout, or a leader's heartbeat and quorum check. */
  | { readonly type: 'timer' }
  /** Enough time passes since the node heard from its leader that it may vote for another node. */
  | { readonly type: 'lapse' }
  | { readonly type: 'propose'; readonly ordinal: number }
  | { readonly type: 'read'; readonly id: number }
  | { readonly type: 'deliver'; readonly from: NodeId; readonly message: Message }
  /** The oldest hard state that is being written is durable. */
  | { readonly type: 'save' }
  /** The first `records` pending records become durable. */
  | { readonly type: 'sync'; readonly records: number }
  /** The connection to a peer is re-established. */
  | { readonly type: 'reset'; readonly peer: NodeId }
  /** The node loses power and restarts. A prefix of its pending writes survives. */
  | { readonly type: 'crash'; readonly keptSaves: number; readonly keptRecords: number };

export interface NodeSetup {
  readonly raftClass: RaftClass;
  readonly voters: readonly NodeId[];
  readonly persistence: Persistence;
}

export class ModelNode {
  readonly id: NodeId;
  readonly #setup: NodeSetup;
  #nowMs = 0;
  #raft: Raft;
  #log = new ModelLog();
  #durable: HardState = { term: 0, vote: null };
  /** Hard states that are being written, oldest first. */
  #saves: HardState[] = [];
  /** Messages that wait for those hard states. */
  #heldBack: Envelope[] = [];
  /** Messages sent and reads answered since the last `takeEffects`. */
  #sent: Envelope[] = [];
  #reads: ReadState[] = [];

  constructor(id: NodeId, setup: NodeSetup) {
    this.id = id;
    this.#setup = setup;
    this.#raft = this.#start();
  }

  get raft(): Raft {
    return this.#raft;
  }

  get log(): ModelLog {
    return this.#log;
  }

  get savesInFlight(): number {
    return this.#saves.length;
  }

  get canLapse(): boolean {
    const { role, leader, deadlineMs } = this.#raft;
    return role === 'follower' && leader !== null && this.#nowMs < deadlineMs - JITTER_MS;
  }

  /** @throws AssertionError when the core finds that one of its own invariants is broken. */
  apply(input: Input): void {
    const raft = this.#raft;
    switch (input.type) {
      case 'timer':
        this.#nowMs = Math.max(this.#nowMs, raft.deadlineMs);
        raft.tick(this.#nowMs);
        break;
      case 'lapse':
        this.#nowMs = Math.max(this.#nowMs, raft.deadlineMs - JITTER_MS);
        return;
      case 'propose':
        raft.propose(Uint8Array.of(input.ordinal));
        break;
      case 'read':
        raft.readIndex(input.id, 'round', this.#nowMs);
        break;
      case 'deliver':
        raft.step(input.from, input.message, this.#nowMs);
        break;
      case 'save':
        this.#save();
        break;
      case 'sync':
        this.#sync(input.records);
        break;
      case 'reset':
        raft.onPeerReset(input.peer);
        break;
      case 'crash':
        this.#crash(input.keptSaves, input.keptRecords);
        return;
      default:
        unreachable(input);
    }
    this.#turn();
    if (this.#setup.persistence === 'steps') return;
    while (this.#saves.length > 0 || this.#log.pending.length > 0) {
      if (this.#saves.length > 0) this.#save();
      else this.#sync(this.#log.pending.length);
      this.#turn();
    }
  }

  takeEffects(): { readonly sent: readonly Envelope[]; readonly reads: readonly ReadState[] } {
    const effects = { sent: this.#sent, reads: this.#reads };
    this.#sent = [];
    this.#reads = [];
    return effects;
  }

  /** A canonical text that is equal for nodes with the same future behaviour. */
  picture(): string {
    const rest = {
      id: this.id,
      durable: this.#durable,
      saves: this.#saves,
      heldBack: this.#heldBack,
      entries: this.#log.durable,
      pending: this.#log.pending,
      durableIndex: this.#log.durableIndex,
      raft: this.#raft,
    };
    return pictureOf(rest, { nowMs: this.#nowMs, timeMemoryMs: TIME_MEMORY_MS });
  }

  #turn(): void {
    const output = this.#raft.takeOutput();
    for (const read of output.reads) this.#reads.push(read);
    if (output.hardState !== null) this.#saves.push(output.hardState);
    const to = this.#saves.length > 0 ? this.#heldBack : this.#sent;
    for (const envelope of output.messages) to.push(envelope);
    if (output.isUnfinished) this.#turn();
  }

  #save(): void {
    const saved = this.#saves.shift();
    if (saved === undefined) return;
    this.#durable = saved;
    this.#raft.onHardStateDurable(saved.term, this.#nowMs);
    if (this.#saves.length > 0) return;
    for (const envelope of this.#heldBack) this.#sent.push(envelope);
    this.#heldBack = [];
  }

  #sync(records: number): void {
    const before = this.#log.durableIndex;
    this.#log.sync(records);
    if (this.#log.durableIndex > before) this.#raft.onDurable(this.#log.durableIndex, this.#nowMs);
  }

  #crash(keptSaves: number, keptRecords: number): void {
    if (keptSaves > 0) this.#durable = this.#saves[keptSaves - 1];
    this.#log = this.#log.afterCrash(keptRecords);
    this.#saves = [];
    this.#heldBack = [];
    this.#raft = this.#start();
  }

  #start(): Raft {
    const { raftClass, voters } = this.#setup;
    return new raftClass({
      id: this.id,
      voters,
      log: this.#log,
      random,
      timing: MODEL_TIMING,
      flow: DEFAULT_FLOW,
      clockDriftPpmMax: null,
      snapshots: { index: 0 },
      hardState: this.#durable,
      appliedIndex: 0,
      nowMs: this.#nowMs,
    });
  }
}
