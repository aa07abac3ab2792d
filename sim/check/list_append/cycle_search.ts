/**
 * Finds a short cycle of one kind in a dependency graph.
 *
 * Snapshot isolation forbids the cycles in which no two rw edges are adjacent (Cerone and Gotsman, 2016). So the search walks
 * states: a node, and whether an rw edge led to it. Tarjan's strongly connected components of the states tell in linear time
 * whether a cycle exists. Breadth-first searches from their states then look for the shortest, within a linear budget.
 *
 * Components cannot tell G-single from G-nonadjacent. If the budget ends before a G-single is found, it is reported as the latter.
 */
import type { DependencyGraph, Edge, EdgeKind } from './dependency_graph.ts';
import type { Order } from './levels.ts';
import type { Key, Transaction } from './transactions.ts';
import type { CycleName } from './types.ts';

export interface Dependency {
  readonly from: Transaction;
  readonly to: Transaction;
  readonly kind: EdgeKind;
  readonly key: Key | null;
}

/** The edges that the search for a shorter cycle may follow: so many, and so many more for each node. */
const BUDGET_BASE = 1_000_000;
const BUDGET_PER_NODE = 10;
const NONE = -1;

/** A state is twice its node, plus 1 if an rw edge led there and the next one may not be another. */
export class CycleSearch {
  readonly #graph: DependencyGraph;
  readonly #name: CycleName;
  readonly #order: Order;
  readonly #component: Int32Array;
  /** The states of transactions that lie on a cycle. */
  readonly #starts: number[] = [];
  #budget: number;

  /** Graver cycles match too, so look for those first. */
  constructor(graph: DependencyGraph, name: CycleName, order: Order) {
    this.#graph = graph;
    this.#name = name;
    this.#order = order;
    this.#component = new Int32Array(2 * graph.edges.length).fill(NONE);
    this.#budget = BUDGET_BASE + BUDGET_PER_NODE * graph.edges.length;
    this.#findComponents();
  }

  get isAcyclic(): boolean {
    return this.#starts.length === 0;
  }

  shortest(): Dependency[] | null {
    // Every cycle has an edge that points back in time. Those that point furthest back are the likeliest culprits.
    const jumpTo = (state: number): number => this.#graph.latestSource[state >> 1] - (state >> 1);
    const starts = this.#starts
      .filter((state) => this.#name !== 'G-single' || isAfterRw(state))
      .sort((a, b) => jumpTo(b) - jumpTo(a) || a - b);
    let best: Dependency[] | null = null;
    for (const start of starts) {
      const lengthMax: number = best === null ? Number.POSITIVE_INFINITY : best.length - 1;
      best = this.#cycleThrough(start, lengthMax) ?? best;
      if (best?.length === 2 || this.#budget <= 0) break;
    }
    return best && withoutDetours(best);
  }

  /** The state that the edge leads to, or NONE if this kind of cycle cannot take it. */
  #follow(state: number, { to, kind }: Edge): number {
    switch (kind) {
      case 'onward':
        return 2 * to + (state & 1);
      case 'ww':
        return 2 * to;
      case 'wr':
        return this.#name === 'G0' ? NONE : 2 * to;
      case 'rw':
        if (this.#name === 'G2') return 2 * to;
        return this.#name === 'G0' || this.#name === 'G1c' || isAfterRw(state) ? NONE : 2 * to + 1;
      case 'process':
        return this.#order === 'data' ? NONE : 2 * to;
      case 'realtime':
        return this.#order === 'realtime' ? 2 * to : NONE;
    }
  }

  /** Tarjan's algorithm, with a stack of its own, since a path may be as long as the history. */
  #findComponents(): void {
    const component = this.#component;
    const [visitedAt, low, edgesTaken] = [0, 1, 2].map(() => new Int32Array(component.length));
    const path: number[] = [];
    const unassigned: number[] = [];
    let visits = 0;
    const visit = (state: number): void => {
      visitedAt[state] = low[state] = ++visits;
      path.push(state);
      unassigned.push(state);
    };
    // If a state after an rw edge is on a cycle, its node's other state reaches it.
    for (let root = 0; root < 2 * this.#graph.transactions.length; root += 2) {
      if (visitedAt[root] === 0) visit(root);
      while (path.length > 0) {
        const state = path[path.length - 1];
        const edges = this.#graph.edges[state >> 1];
        if (edgesTaken[state] < edges.length) {
          const next = this.#follow(state, edges[edgesTaken[state]++]);
          if (next === NONE || component[next] !== NONE) continue;
          if (visitedAt[next] === 0) visit(next);
          else low[state] = Math.min(low[state], visitedAt[next]);
          continue;
        }
        path.pop();
        if (low[state] === visitedAt[state])
          this.#addComponent(unassigned.splice(unassigned.lastIndexOf(state)));
        else low[path[path.length - 1]] = Math.min(low[path[path.length - 1]], low[state]);
      }
    }
  }

  #addComponent(states: readonly number[]): void {
    for (const state of states) {
      this.#component[state] = states[0];
      if (states.length > 1 && !this.#graph.isJunction(state >> 1)) this.#starts.push(state);
    }
  }

  #cycleThrough(start: number, lengthMax: number): Dependency[] | null {
    const graph = this.#graph;
    /** For each state reached, the transaction's state that led there, and the edge that left it. */
    const arrivals = new Map<number, Arrival>();
    let frontier = [start];
    for (let length = 1; length <= lengthMax && frontier.length > 0; length++) {
      const reached: number[] = [];
      for (const from of frontier) {
        const open = [from];
        for (const state of open) {
          for (const edge of graph.edges[state >> 1]) {
            this.#budget--;
            const next = this.#follow(state, edge);
            if (next === NONE || this.#component[next] !== this.#component[start] || arrivals.has(next))
              continue;
            arrivals.set(next, state === from ? { from, edge } : (arrivals.get(state) as Arrival));
            if (next === start) return this.#pathTo(start, arrivals);
            if (graph.isJunction(next >> 1)) open.push(next);
            // The only rw edge of a G-single is the one that closes it.
            else if (this.#name !== 'G-single' || !isAfterRw(next)) reached.push(next);
          }
        }
      }
      frontier = reached;
    }
    return null;
  }

  #pathTo(start: number, arrivals: ReadonlyMap<number, Arrival>): Dependency[] {
    const { transactions } = this.#graph;
    const cycle: Dependency[] = [];
    let state = start;
    do {
      const { from, edge } = arrivals.get(state) as Arrival;
      const kind = edge.kind as EdgeKind;
      cycle.push({ from: transactions[from >> 1], to: transactions[state >> 1], kind, key: edge.key });
      state = from;
    } while (state !== start);
    return cycle.reverse();
  }
}

interface Arrival {
  readonly from: number;
  readonly edge: Edge;
}

function isAfterRw(state: number): boolean {
  return (state & 1) === 1;
}

/**
 * A cycle of states may pass a transaction twice, once in each state. It then consists of two cycles, and if one of them has
 * adjacent rw edges at that transaction, the other has not.
 */
function withoutDetours(walk: readonly Dependency[]): Dependency[] {
  const path: Dependency[] = [];
  const leavesAt = new Map<Transaction, number>();
  for (const dependency of walk) {
    leavesAt.set(dependency.from, path.push(dependency) - 1);
    const at = leavesAt.get(dependency.to);
    if (at === undefined) continue;
    const loop = path.splice(at);
    if (dependency === walk.at(-1) || dependency.kind !== 'rw' || loop[0].kind !== 'rw') return loop;
    for (const { from } of loop) leavesAt.delete(from);
  }
  return path;
}
