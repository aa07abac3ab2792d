/**
 * A **drill** is a scene that takes three healthy nodes through aimed faults. It checks what the cluster must do while those last,
 * since healing would hide a recovery that waits for the wrong node.
 */

import type { Line } from '../../../sim/database/explore/run/line.ts';
import { SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { describe, ErrorReply, type Expected, type Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { outcomeOfError } from '../../../sim/database/world/audit/outcome.ts';
import type { FaultAction, Route } from '../../../sim/database/world/faults/faults.ts';
import type { World } from '../../../sim/database/world/world.ts';
import type { Replica } from '../../../src/replica/replica.ts';
import { inject } from './cluster.ts';
import { send } from './pipelines.ts';
import { type Place, type Scene, scene } from './scene.ts';

export const NODES = [1, 2, 3];
/** Longer than a stalled fetch and several elections. */
export const PATIENCE_MS = 15_000;
export const RETRY_MS = 100;

export function othersThan(node: number): number[] {
  return NODES.filter((other) => other !== node);
}

export function drill(title: string, run: (drill: Drill) => void, place: Place = {}): Scene {
  const check = (t: Talk): void => {
    const d = new Drill(t);
    run(d);
    // The source of a fetch holds its snapshot for half a minute, which the end of the run would wait for.
    d.restart(...NODES.filter((id) => d.world.machine(id).node?.store.statistics().snapshots));
    d.world.phases.heal();
    d.insist(d.leader(), ['FLUSHDB']);
    for (const line of d.lines) line.leave();
  };
  return scene(title, check, { ...place, nodes: NODES.length });
}

export class Drill {
  readonly t: Talk;
  readonly world: World;
  readonly lines: Line[] = [];
  /** The connection of each start of a node. */
  readonly #usual = new Map<Replica, Line>();

  constructor(t: Talk) {
    this.t = t;
    this.world = t.state.world;
  }

  get nowMs(): number {
    return this.t.state.nowUs / 1000;
  }

  until(what: string, holds: () => boolean): void {
    if (!this.t.state.runUntil(PATIENCE_MS, holds)) this.t.fail(`has waited in vain until ${what}`);
  }

  /** Waits for the node to start. */
  replica(id: number): Replica {
    const machine = this.world.machine(id);
    this.until(`node ${id} runs`, () => machine.node !== null);
    return machine.node?.replica ?? this.t.fail(`node ${id} has stopped`);
  }

  leader(): number {
    this.until('a node leads', () => this.world.leader() !== null);
    return this.world.leader() ?? 0;
  }

  handOver(to: number): void {
    this.insist(to, ['MEMBER', 'TRANSFER', `${to}`]);
    this.until(`node ${to} leads`, () => this.world.leader() === to);
  }

  awaitApplied(nodes: readonly number[]): void {
    const { decidedIndex } = this.replica(this.leader());
    for (const replica of nodes.map((id) => this.replica(id)))
      this.until('a follower catches up', () => replica.appliedIndex >= decidedIndex);
  }

  inject(fault: FaultAction): void {
    inject(this.t, fault);
  }

  /** Returns the function that joins the nodes again, and loses what they have sent meanwhile. */
  cut(senders: readonly number[], receivers: readonly number[]): () => void {
    const routes = senders.flatMap((from) => receivers.map((to): Route => [from, to]));
    this.inject({ kind: 'cut', routes });
    return () => {
      for (const [node, peer] of routes) this.inject({ kind: 'reset', node, peer });
      this.inject({ kind: 'join', routes });
    };
  }

  restart(...nodes: readonly number[]): void {
    for (const kind of ['kill', 'boot'] as const) for (const node of nodes) this.inject({ kind, node });
  }

  connect(node: number): Line {
    const line = this.t.harness.lineOf(`drill${this.lines.length}@${node}`);
    this.lines.push(line);
    line.database = SCRATCH;
    line.ask([
      ['ERRORS', 'CODES'],
      ['SELECT', `${SCRATCH}`],
    ]);
    return line;
  }

  /** A running node must answer, if only with an error. Undefined: it has refused, or does not know the outcome. */
  attempt(node: number, words: Words): Reply | undefined {
    const replica = this.replica(node);
    const known = this.#usual.get(replica);
    const line = known?.isClosed === false ? known : this.connect(node);
    this.#usual.set(replica, line);
    const replies = send(line, words);
    this.until(`node ${node} answers ${describe(words)}`, () => replies.length > 0 || line.isClosed);
    return this.isFailure(replies[0]) ? undefined : replies[0];
  }

  isFailure(reply: Reply): boolean {
    return reply instanceof ErrorReply && outcomeOfError(this.world, reply) !== 'answered';
  }

  /** Repeats the command until the node serves it. */
  insist(node: number, words: Words): Reply {
    for (const endMs = this.nowMs + PATIENCE_MS; this.nowMs < endMs; this.world.advance(RETRY_MS)) {
      const reply = this.attempt(node, words);
      if (reply !== undefined) return reply;
      if (this.world.failed) break;
    }
    return this.t.fail(`node ${node} does not serve ${describe(words)}, though a majority is up`);
  }

  expect(node: number, expected: Expected, words: Words): void {
    this.t.compare(this.insist(node, words), expected, words);
  }
}
