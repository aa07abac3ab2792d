/**
 * A fake group for the router trial. It draws the outcome of each request from those that Raft allows, and records it. A
 * leader executes accepted requests in order. A deposed leader may execute a prefix and refuses the rest. A leader that
 * shuts down gracefully first answers everything that it accepted.
 */
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import { isWrite } from '../../../../src/kv/operations/operation.ts';
import type { BatchDone, RequestBatch } from '../../../../src/kv/operations/request_batch.ts';
import type { Request } from '../../../../src/kv/requests/request.ts';
import { errorResult, type Result } from '../../../../src/kv/requests/result.ts';
import type { RoutedReplica } from '../../../../src/server/cluster/routing/router_job.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { Scheduler } from '../../../env/scheduler.ts';
import '../../../../src/kinds/index.ts';

const REFUSED = errorResult('unavailable', 'this node does not lead');
const ROTTEN = errorResult('corruption', 'a table of this node is damaged');
const OPEN = errorResult('unknown', 'not decided in time');
/** Stands for the id of a fence, which no client has sent. */
/** These replicas have no log. The world tests how lost answers are recalled. */
const ALL_FORGOTTEN: Result = { type: 'list', items: [{ type: 'count', count: 1 }] };
const FENCE_ID = 0;

/** A client's identity. A client has one batch ("run") of requests in flight at a time. */
export type Client = object;

interface TrackedRequest {
  readonly node: number;
  readonly client: Client;
  readonly isWrite: boolean;
  answer: 'refused' | 'open' | 'done' | null;
  isExecuted: boolean;
}

interface AcceptedRequest {
  readonly id: number;
  readonly done: (result: Result) => void;
}

interface FakeNode {
  /** The pending actions for its accepted requests, oldest first. */
  readonly pending: Set<() => void>;
  believed: number | null;
  believedTerm: number;
  taken: AcceptedRequest[];
}

export class FakeRaftGroup {
  readonly #random: SimRandom;
  readonly #scheduler: Scheduler;
  readonly #delayUsMax: number;
  /** The share of a deposed leader's requests whose outcome it learns. */
  readonly #knownPermille: number;
  /** The share of reads that hit corrupt data on the answering node. */
  readonly #rotPermille: number;
  readonly #nodes: FakeNode[];
  readonly #asked = new Map<number, TrackedRequest>();
  readonly #lastOfClient = new Map<Client, number>();
  /** The revisions that each client's answered reads have seen. */
  readonly #seenByClient = new Map<Client, { readonly id: number; readonly revision: number }[]>();
  /** The number of executed writes. */
  #revision = 0;
  #leader: number | null = null;
  #term = 0;

  constructor(
    nodes: number,
    random: SimRandom,
    scheduler: Scheduler,
    delayUsMax: number,
    knownPermille: number,
  ) {
    this.#knownPermille = knownPermille;
    this.#random = random;
    this.#rotPermille = random.fork('rot').pick([0, 0, 100]);
    this.#scheduler = scheduler;
    this.#delayUsMax = delayUsMax;
    this.#nodes = Array.from({ length: nodes }, () => ({
      pending: new Set(),
      believed: null,
      believedTerm: 0,
      taken: [],
    }));
  }

  onAsked(id: number, node: number, client: Client, isWrite: boolean): void {
    this.#asked.set(id, { node, client, isWrite, answer: null, isExecuted: false });
  }

  onAnswered(id: number, answer: 'refused' | 'open' | 'done'): void {
    const asked = this.#of(id);
    if (asked.answer !== null) throw new Error(`request ${id} is answered twice`);
    asked.answer = answer;
    if (!asked.isWrite) return;
    if (answer === 'refused' && asked.isExecuted) throw new Error(`write ${id} is refused, but was executed`);
    if (answer === 'done' && !asked.isExecuted)
      throw new Error(`write ${id} is acknowledged, but was not executed`);
  }

  /** A client's read must not see an older revision than its earlier reads. */
  onRead(id: number, revision: number): void {
    const { client } = this.#of(id);
    const seen = this.#seenByClient.get(client) ?? [];
    this.#seenByClient.set(client, seen);
    const odd = seen.find(
      (other) => other.id < id === other.revision > revision && other.revision !== revision,
    );
    if (odd !== undefined)
      throw new Error(`read ${id} saw ${revision} writes, and read ${odd.id} of its client ${odd.revision}`);
    seen.push({ id, revision });
  }

  /** @returns The number of this node's requests that the crash leaves unanswered. */
  onCrash(id: number): number {
    const node = this.#nodes[id - 1];
    if (this.#leader === id) this.#depose();
    node.pending.clear();
    node.taken = [];
    node.believed = null;
    let open = 0;
    for (const asked of this.#asked.values()) {
      if (asked.node !== id || asked.answer !== null) continue;
      asked.answer = 'open';
      open++;
    }
    return open;
  }

  /** The node steps down and answers its accepted requests, some of them after the leadership transfer. */
  onLeave(id: number): void {
    const node = this.#nodes[id - 1];
    if (this.#leader === id && this.#random.chance(500)) this.#depose();
    for (const task of [...node.pending]) if (node.pending.delete(task)) task();
    if (this.#leader === id) this.#depose();
    node.believed = null;
    for (const [asked, { node: at, answer }] of this.#asked) {
      if (at === id && answer === null)
        throw new Error(`request ${asked} is not answered by a node that stops`);
    }
  }

  /** Deposes the leader. Usually one of the nodes in `rivals` takes over, and sometimes none does. */
  move(rivals: readonly number[]): void {
    this.#depose();
    this.#leader = this.#random.chance(200) ? null : this.#random.pick(rivals);
  }

  /** From now on every node knows the leader. */
  settle(): void {
    this.#depose();
    this.#leader = 1;
    for (let id = 1; id <= this.#nodes.length; id++) this.learn(id);
  }

  /** Tells the node who the leader is. */
  learn(id: number): void {
    this.#nodes[id - 1].believed = this.#leader;
    this.#nodes[id - 1].believedTerm = this.#term;
  }

  replicaOf(id: number): RoutedReplica {
    const node = this.#nodes[id - 1];
    return {
      get isLeader() {
        return node.believed === id;
      },
      get leader() {
        return node.believed;
      },
      get leaderTerm() {
        return node.believedTerm;
      },
      decidedIndex: 0,
      servesReads: false,
      isAlone: false,
      execute: (batch, done) => {
        if (batch[0].type === 'recall') done({ results: [ALL_FORGOTTEN], refusal: null });
        else if (isWrite(batch[0])) this.#write(id, batch, done);
        else this.#read(id, batch, done);
      },
    };
  }

  /** Handles a batch of writes. Once all are decided, it answers with the results of those before the first refusal. */
  #write(id: number, batch: RequestBatch, done: BatchDone): void {
    const results: Result[] = [];
    let open = batch.length;
    for (const [at, write] of batch.entries()) {
      this.#take(id, write, (result) => {
        results[at] = result;
        if (--open > 0) return;
        const end = results.indexOf(REFUSED);
        done(end < 0 ? { results, refusal: null } : { results: results.slice(0, end), refusal: REFUSED });
      });
    }
  }

  /** Handles a batch of reads, using the state at the time of the answer. It may answer only a prefix of a long batch. */
  #read(id: number, batch: RequestBatch, done: BatchDone): void {
    const node = this.#nodes[id - 1];
    if (node.believed !== id) {
      done({ results: [], refusal: REFUSED });
      return;
    }
    const isVouchedFor = this.#leader === id;
    const isRotten = this.#rotPermille > 0 && this.#random.chance(this.#rotPermille);
    const isWhole = this.#random.chance(700);
    const count = isWhole && !isRotten ? batch.length : this.#random.below(batch.length) + (isRotten ? 0 : 1);
    this.#later(node, 1 + this.#random.below(2 * this.#delayUsMax), () => {
      const results = batch.slice(0, count).map((request): Result => {
        const key = request.type === 'get' ? fromUtf8(request.key) : '';
        return { type: 'value', value: utf8(`${key}@${this.#revision}`) };
      });
      if (!isVouchedFor) done({ results: [], refusal: REFUSED });
      else done({ results, refusal: isRotten ? ROTTEN : null });
    });
  }

  #take(id: number, request: Request, done: (result: Result) => void): void {
    const node = this.#nodes[id - 1];
    if (node.believed !== id) {
      done(REFUSED);
      return;
    }
    const afterUs = 1 + this.#random.below(2 * this.#delayUsMax);
    const taken = { id: request.type === 'append' ? Number(fromUtf8(request.value)) : FENCE_ID, done };
    const isReal = this.#leader === id && node.believedTerm === this.#term;
    if (isReal) node.taken.push(taken);
    this.#later(node, afterUs, () => {
      // A request that a deposed leader accepted has no effect.
      if (!isReal) done(REFUSED);
      else if (this.#leader === id) this.#executeUpTo(node, taken);
    });
  }

  #executeUpTo(node: FakeNode, last: AcceptedRequest): void {
    const at = node.taken.indexOf(last);
    if (at < 0) return;
    for (const taken of node.taken.splice(0, at + 1)) {
      this.#execute(taken.id);
      taken.done({ type: 'count', count: taken.id });
    }
  }

  #depose(): void {
    this.#term++;
    if (this.#leader === null) return;
    const node = this.#nodes[this.#leader - 1];
    const { taken } = node;
    node.taken = [];
    this.#leader = null;
    const kept = this.#random.below(taken.length + 1);
    for (const [at, { id, done }] of taken.entries()) {
      if (at < kept) this.#execute(id);
      const knows = this.#random.chance(this.#knownPermille);
      const executed: Result = { type: 'count', count: id };
      const result = at < kept ? executed : REFUSED;
      this.#later(node, 1 + this.#random.below(2 * this.#delayUsMax), () => done(knows ? result : OPEN));
    }
  }

  #execute(id: number): void {
    if (id === FENCE_ID) return;
    const asked = this.#of(id);
    if (asked.isExecuted) throw new Error(`write ${id} is executed twice`);
    if (asked.answer === 'refused') throw new Error(`write ${id} was refused, and is executed`);
    asked.isExecuted = true;
    this.#revision++;
    const before = this.#lastOfClient.get(asked.client) ?? 0;
    const lastRead = this.#seenByClient.get(asked.client)?.at(-1)?.id ?? 0;
    const later = Math.max(before, lastRead);
    if (later > id)
      throw new Error(`write ${id} is executed after request ${later}, which its client sent later`);
    this.#lastOfClient.set(asked.client, id);
  }

  #later(node: FakeNode, us: number, task: () => void): void {
    node.pending.add(task);
    this.#scheduler.after(us, () => {
      if (node.pending.delete(task)) task();
    });
  }

  #of(id: number): TrackedRequest {
    const asked = this.#asked.get(id);
    if (asked === undefined) throw new Error(`nobody asked for ${id}`);
    return asked;
  }
}
