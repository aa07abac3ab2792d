/** Watches the steps of a lab's hosts, and runs what waits for one of them. */
import type { NetworkProbe } from '../../env/probes.ts';
import type { Scheduler } from '../../env/scheduler.ts';
import type { Step, Trigger } from './lab_fault.ts';

interface Waiting {
  left: number;
  readonly task: () => void;
}

export class Triggers implements NetworkProbe {
  /** Gets every step. */
  onStep: ((host: string, step: Step) => void) | null = null;
  readonly #scheduler: Scheduler;
  readonly #next: NetworkProbe;
  /** By step and host. */
  readonly #waiting = new Map<string, Waiting[]>();

  /** @param next Gets every event too. */
  constructor(scheduler: Scheduler, next: NetworkProbe) {
    this.#scheduler = scheduler;
    this.#next = next;
  }

  /** The task runs in an event of its own, at the time of the step. */
  await({ host, step, count }: Trigger, task: () => void): void {
    this.#waiting.getOrInsert(`${step} ${host}`, []).push({ left: count, task });
  }

  note(host: string, step: Step): void {
    this.onStep?.(host, step);
    const key = `${step} ${host}`;
    const all = this.#waiting.get(key);
    if (all === undefined) return;
    for (const waiting of all) if (--waiting.left === 0) this.#scheduler.soon(waiting.task);
    this.#waiting.set(
      key,
      all.filter(({ left }) => left > 0),
    );
  }

  /** Takes the label of each event of the trace. */
  onEvent(label: string): void {
    if (label.endsWith(' sync') || label.endsWith(' sync-directory')) this.note(label.split(' ')[0], 'sync');
  }

  onSend(connection: number, route: string, bytes: Uint8Array): void {
    this.#next.onSend(connection, route, bytes);
    if (this.#isWatched) this.note(route.split('>')[0], 'send');
  }

  onArrive(connection: number, route: string, byteCount: number, receiver: 'open' | 'closed'): void {
    this.#next.onArrive(connection, route, byteCount, receiver);
    if (!this.#isWatched || receiver === 'closed') return;
    const [from, to] = route.split('>');
    this.note(from, 'delivery');
    this.note(to, 'receive');
  }

  onLost(connection: number, route: string, keptBytes: number): void {
    this.#next.onLost(connection, route, keptBytes);
  }

  get #isWatched(): boolean {
    return this.#waiting.size > 0 || this.onStep !== null;
  }
}
