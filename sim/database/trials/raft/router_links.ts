/**
 * The connections of the router trial. Each node sends over its own connection to each peer. A broken connection loses its
 * frames in flight or delivers them much later, and the sender notices at once.
 *
 * A node that shuts down gracefully stops reading, and tells each sender the last request that it read. Frames sent before
 * that goodbye arrives are lost, but the node's own frames still arrive. An answer returns over its request's connection. If
 * that has closed, it uses the answering node's own connection.
 */

import { lastReadOf, ReadRequests } from '../../../../src/server/peers/last_read.ts';
import type { Answer } from '../../../../src/server/peers/peer_acceptor.ts';
import type { PeerFrame } from '../../../../src/server/peers/peer_protocol.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { Scheduler } from '../../../env/scheduler.ts';

export interface RouterLinksOptions {
  readonly nodes: number;
  readonly group: number;
  readonly scheduler: Scheduler;
  readonly random: SimRandom;
  readonly delayUsMax: number;
  readonly isRunning: (node: number) => boolean;
  /** Called when a frame arrives. `answer` sends the reply to a request. */
  readonly onFrame: (from: number, to: number, frame: PeerFrame, answer: Answer) => void;
  /** Called when a sender sees its connection close. See `Router.onPeerDown`. */
  readonly onDown: (from: number, to: number, lastRead: number | null) => void;
}

class Line {
  /** The requests that the receiver has read. */
  readonly requests = new ReadRequests();
  /** True while frames that were already sent can still arrive. */
  isWhole = true;
  /** Whether the connection has broken. Until then answers arrive, even if the receiver has stopped reading. */
  isBroken = false;
  /** How much later the frames arrive that were in flight when it broke. 0 if they are lost. */
  lateUs = 0;
  /** The arrival time of the last answer. */
  backUs = 0;
}

/** The path from one node to another. */
interface Route {
  /** The connection that the sender currently uses. */
  line: Line;
  /** When the last frame arrives. */
  lastUs: number;
}

const NOBODY: Answer = () => {};
const LATE_PERMILLE = 500;
const LATE_US_MAX = 500_000;

export class RouterLinks {
  readonly #options: RouterLinksOptions;
  /** By `from>to`. */
  readonly #routes = new Map<string, Route>();

  constructor(options: RouterLinksOptions) {
    this.#options = options;
  }

  /** Returns false if the frame was certainly not sent. */
  send(from: number, to: number, frame: PeerFrame): boolean {
    const { scheduler, isRunning } = this.#options;
    const route = this.#routeOf(from, to);
    const { line } = route;
    if (line.isWhole && !isRunning(to)) return false;
    route.lastUs = Math.max(route.lastUs, scheduler.nowUs) + this.#delayUs();
    const deliver = (): void => {
      if (frame.kind === 'batch' && !line.requests.note(frame.group, frame.id))
        throw new Error(`node ${from} sends request ${frame.id} behind one of a higher id`);
      this.#options.onFrame(from, to, frame, (response) => this.#answer(line, to, from, response));
    };
    scheduler.at(route.lastUs, () => {
      if (line.isWhole) deliver();
      else if (line.lateUs > 0) scheduler.after(line.lateUs, deliver);
    });
    return true;
  }

  #answer(line: Line, from: number, to: number, response: PeerFrame): void {
    const { scheduler, onFrame } = this.#options;
    if (!line.isWhole) {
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
    const { scheduler, random, onDown } = this.#options;
    const line = this.#renew(from, to);
    if (line.isWhole && random.chance(LATE_PERMILLE)) line.lateUs = random.between(1, LATE_US_MAX);
    line.isWhole = false;
    line.isBroken = true;
    scheduler.after(1, () => onDown(from, to, null));
  }

  /** Shuts a node down gracefully. Each sender learns the last request that it read, or only that it is gone. */
  leave(node: number, saysGoodbye: (to: number) => boolean): void {
    const { scheduler, group, onDown } = this.#options;
    for (const other of this.#others(node)) {
      const route = this.#routeOf(other, node);
      const { line } = route;
      line.isWhole = false;
      const lastRead = saysGoodbye(other) ? lastReadOf(line.requests.last, group) : null;
      scheduler.at(Math.max(line.backUs, scheduler.nowUs) + this.#delayUs(), () => {
        // The connection broke in the meantime, or its sender stopped too.
        if (route.line !== line) return;
        this.#renew(other, node);
        onDown(other, node, lastRead);
      });
      this.#renew(node, other);
    }
  }

  /** @returns The previous connection. */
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
