/** A machine with a `Host` and a `Connection`, through restarts. It runs their tasks, of which one may stay open. */
import { SimRandom } from '../../env/random.ts';
import { StoreMachine } from '../trials/storage/store_machine.ts';
import { Connection } from './connection.ts';
import { type Group, Host, type Task } from './host.ts';
import type { Manner, Setup } from './steps.ts';

export const START_MS = 1_700_000_000_000;
export const PLAIN: Manner = {};

/** A task that has begun. */
interface Paused {
  readonly task: Task<unknown>;
  readonly manner: Manner;
  awaited: (() => boolean) | null;
}

export class Subject implements Group {
  readonly log: Uint8Array[] = [];
  readonly computer: StoreMachine;
  wallMs = START_MS;
  peerRevision: number;
  onEntry: () => void = () => {};
  host: Host;
  connection: Connection;
  readonly #setup: Setup;
  /** The task that stays open, and for how many more steps. */
  #open: (Paused & { steps: number }) | null = null;
  /** That of the running task. */
  #manner = PLAIN;
  #chances = 0;

  constructor(setup: Setup) {
    this.#setup = setup;
    this.peerRevision = setup.peerRevision;
    this.computer = new StoreMachine(new SimRandom(setup.seed));
    this.host = new Host(this.computer, setup, this);
    this.connection = new Connection(this.host);
    this.run(this.host.replay());
  }

  restart(how: 'kill' | 'power loss'): void {
    this.finishOpen();
    if (this.computer.failure !== null) return;
    this.computer.restart(how);
    this.host = new Host(this.computer, this.#setup, this);
    this.connection = new Connection(this.host);
    this.run(this.host.replay());
  }

  /** Decides the rare branches of the running task. */
  maybe(name: string): boolean {
    const { pausesEvery, isOnThread } = this.#manner;
    if (name === 'slow-script') return isOnThread === true;
    return name === 'short-slice' && pausesEvery !== undefined && ++this.#chances % pausesEvery === 0;
  }

  /** An exception becomes the computer's failure. */
  run(task: Task<unknown>, manner = PLAIN): void {
    const { reads } = this.host;
    const paused = { task, manner, awaited: null };
    this.#chances = 0;
    if (manner.staysOpen !== undefined && this.#open === null) {
      if (!this.#advance(paused)) this.#open = { ...paused, steps: manner.staysOpen };
      // A long read begins only with the next event.
      this.computer.step(1);
      return;
    }
    if (this.#open === null) reads.left = manner.failsAfter ?? -1;
    while (!this.#advance(paused));
    reads.left = -1;
  }

  /** Counts it for the task that was open before. */
  playStep(step: () => void): void {
    const open = this.#open;
    step();
    if (open !== null && open === this.#open && --open.steps === 0) this.finishOpen();
  }

  finishOpen(): void {
    const open = this.#open;
    this.#open = null;
    while (open !== null && !this.#advance(open));
  }

  /** Runs the task up to its next pause. Returns whether it has ended. */
  #advance(paused: Paused): boolean {
    const { computer } = this;
    this.#manner = paused.manner;
    if (paused.awaited !== null) computer.waitFor('a request', paused.awaited);
    let next = undefined as ReturnType<Paused['task']['next']> | undefined;
    computer.guarded(() => {
      next = paused.task.next();
    });
    this.#manner = PLAIN;
    if (next === undefined || next.done === true) return true;
    paused.awaited = typeof next.value === 'function' ? next.value : null;
    if (next.value === 'after the open write') this.finishOpen();
    return false;
  }
}
