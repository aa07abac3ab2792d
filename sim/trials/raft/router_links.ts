/**
 * The connections between routers on trial: each node has one to each other node, by which it sends. One that breaks
 * loses what is on its way, and its sender sees it at once. A node that stops in order reads nothing more and says on each
 * connection up to where it has read; until that has arrived the sender goes on sending, to nobody. What such a node has
 * sent itself still arrives. An answer goes back by the connection of its request; by the own one of who answers where that
 * has ended, or where one of the two is of a version that knows no other way.
 */

import { lastReadOf, ReadRequests } from '../../../src/server/last_read.ts';
import type { Answer } from '../../../src/server/peer_acceptor.ts';
import type { PeerFrame } from '../../../src/server/peer_protocol.ts';
import { isQuestion } from '../../../src/server/run_frames.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Scheduler } from '../../env/scheduler.ts';

export interface RouterLinksOptions {
  readonly nodes: number;
  readonly group: number;
  readonly scheduler: Scheduler;
  readonly random: SimRandom;
  readonly delayUsMax: number;
  readonly isRunning: (node: number) => boolean;
  /** Answers go back by the connection of the request. */
  readonly answersThere: boolean;
  /** A frame has arrived. @param answer Takes the answer to a request. */
  readonly onFrame: (from: number, to: number, frame: PeerFrame, answer: Answer) => void;
  /** The sender of a connection sees its end; see `Router.onPeerDown`. */
  readonly onDown: (from: number, to: number, lastRead: number | null) => void;
}

class Line {
  /** What was read at its end. */
  readonly requests = new ReadRequests();
  /** What is sent arrives. */
  isWhole = true;
  /** What was sent back arrives, even where nothing is read any more. */
  isBroken = false;
  /** When the last of that arrives. */
  backUs = 0;
}

/** From one node to another. */
interface Route {
  /** The connection by which is sent now, as far as the sender knows. */
  line: Line;
  /** When the last frame arrives. */
  lastUs: number;
}

const NOBODY: Answer = () => {};

export class RouterLinks {
  readonly #options: RouterLinksOptions;
  /** By `from>to`. */
  readonly #routes = new Map<string, Route>();

  constructor(options: RouterLinksOptions) {
    this.#options = options;
  }

  /** False: certainly not sent. */
  send(from: number, to: number, frame: PeerFrame): boolean {
    const { scheduler, isRunning } = this.#options;
    const route = this.#routeOf(from, to);
    const { line } = route;
    if (line.isWhole && !isRunning(to)) return false;
    route.lastUs = Math.max(route.lastUs, scheduler.nowUs) + this.#delayUs();
    scheduler.at(route.lastUs, () => {
      if (!line.isWhole) return;
      if (isQuestion(frame) && !line.requests.note(frame.group, frame.id))
        throw new Error(`node ${from} sends request ${frame.id} behind one of a higher id`);
      this.#options.onFrame(from, to, frame, (response) => this.#answer(line, to, from, response));
    });
    return true;
  }

  #answer(line: Line, from: number, to: number, response: PeerFrame): void {
    const { scheduler, answersThere, onFrame } = this.#options;
    if (!answersThere || !line.isWhole) {
      this.send(from, to, response);
      return;
    }
    line.backUs = Math.max(line.backUs, scheduler.nowUs) + this.#delayUs();
    scheduler.at(line.backUs, () => {
      if (!line.isBroken) onFrame(from, to, response, NOBODY);
    });
  }

  /** The connection from one node to another breaks. */
  break(from: number, to: number): void {
    const { scheduler, onDown } = this.#options;
    const line = this.#renew(from, to);
    line.isWhole = false;
    line.isBroken = true;
    scheduler.after(1, () => onDown(from, to, null));
  }

  /** A node stops in order; those who send to it learn up to where it has read, or only that it is gone. */
  leave(node: number, saysGoodbye: (to: number) => boolean): void {
    const { scheduler, group, onDown } = this.#options;
    for (const other of this.#others(node)) {
      const route = this.#routeOf(other, node);
      const { line } = route;
      line.isWhole = false;
      const lastRead = saysGoodbye(other) ? lastReadOf(line.requests.last, group) : null;
      scheduler.at(Math.max(line.backUs, scheduler.nowUs) + this.#delayUs(), () => {
        // It broke meanwhile, or its sender is gone as well.
        if (route.line !== line) return;
        this.#renew(other, node);
        onDown(other, node, lastRead);
      });
      this.#renew(node, other);
    }
  }

  /** @returns The connection of before. */
  #renew(from: number, to: number): Line {
    const route = this.#routeOf(from, to);
    const { line } = route;
    route.line = new Line();
    return line;
  }

  #others(node: number): number[] {
    return Array.from({ length: this.#options.nodes }, (_none, at) => at + 1).filter((id) => id !== node);
  }

  #delayUs(): number {
    return 1 + this.#options.random.below(this.#options.delayUsMax);
  }

  #routeOf(from: number, to: number): Route {
    const name = `${from}>${to}`;
    const known = this.#routes.get(name) ?? { line: new Line(), lastUs: 0 };
    this.#routes.set(name, known);
    return known;
  }
}
