/** Performs a scenario's operations, one at a time for each client, and keeps their history. */

import { utf8 } from '../../src/codec/bytes.ts';
import { describeModelOp } from '../check/describe_model_op.ts';
import type { ModelCall } from '../check/own_model.ts';
import { Command } from './command.ts';
import { outcomeOfError, RefusedByMachine } from './errors.ts';
import type { Host, Hosts } from './hosts.ts';
import { show } from './json.ts';
import type { ClientContext } from './lab.ts';
import { type LabScenario, type PlannedOperation, US_PER_MS } from './scenario.ts';
import type { LabSettings } from './settings.ts';

/** An operation that has started. Its outcome is unknown until it ends otherwise. */
export interface Performed {
  readonly planned: PlannedOperation;
  readonly call: { -readonly [Field in keyof ModelCall]: ModelCall[Field] };
  readonly startUs: number;
  /** When the client stopped waiting for it. */
  endUs: number | null;
  /** The answer, or the reason why there is none. */
  text: string | null;
  /** The requests of `ask` that it has made, with their repeats. */
  asks: number;
}

export class Workload {
  readonly performed: Performed[] = [];
  /** The operations in flight, by client. */
  readonly running = new Map<number, Performed>();
  successes = 0;
  /** The start of the storm. */
  startUs = 0;
  /** The start of the calm. */
  calmUs = Number.POSITIVE_INFINITY;
  readonly #settings: LabSettings;
  readonly #hosts: Hosts;
  /** The operations that each client has yet to start, the next one last. */
  readonly #waiting = new Map<number, PlannedOperation[]>();
  /** The operations that have not started, and are not left out. */
  #left: number;
  /** Scenarios of 2.0.0 perform all their operations. */
  readonly #leavesOut: boolean;
  /** What became of the operations that started in the calm. */
  #sinceCalm: 'none ended' | 'none answered' | 'answered' = 'none ended';

  constructor(settings: LabSettings, { operations, draws }: LabScenario, hosts: Hosts) {
    this.#settings = settings;
    this.#hosts = hosts;
    this.#left = operations.length;
    this.#leavesOut = draws === 'by time';
    for (const planned of operations.toReversed()) {
      if (!this.#waiting.has(planned.client)) this.#waiting.set(planned.client, []);
      this.#waiting.get(planned.client)?.push(planned);
    }
  }

  get isDone(): boolean {
    return this.#left === 0 && this.running.size === 0;
  }

  /** False if no operation of the calm was answered, not even one that had waited `recoveryMs`. */
  get hasRecovered(): boolean {
    const lastUs = this.performed.at(-1)?.startUs ?? 0;
    return (
      this.#settings.recoveryMs === 0 || this.#sinceCalm !== 'none answered' || lastUs < this.#recoveredUs
    );
  }

  get #recoveredUs(): number {
    return this.calmUs + this.#settings.recoveryMs * US_PER_MS;
  }

  /** Runs during one life of the client. Rejects with an error that faults do not explain. */
  async runClient({ number: client, process }: Host, context: ClientContext): Promise<void> {
    const waiting = this.#waiting.get(client) ?? [];
    for (let next = waiting.at(-1); next !== undefined; next = waiting.at(-1)) {
      // A client saves its last operation until the service has had time to recover.
      const isSaved = waiting.length === 1 && this.#sinceCalm === 'none answered';
      const dueUs = Math.max(this.startUs + next.atUs, isSaved ? this.#recoveredUs : 0);
      // Even an overdue operation waits a little, so that it starts after the end of the one before.
      const waitUs = Math.max(1, dueUs - context.nowUs());
      // Not `sleep`, since a drifting clock must not move the operations of a scenario.
      await new Promise<void>((resolve) => this.#hosts.scheduler.after(waitUs, process.guard(resolve)));
      waiting.pop();
      this.#left--;
      if (!this.#isTooLate(dueUs)) await this.#perform(next, context);
    }
  }

  /** A client that has fallen behind stops in the middle of the calm like the others, once the service has shown that it works. */
  #isTooLate(dueUs: number): boolean {
    const quietUs = this.calmUs + (this.#settings.calmMs * US_PER_MS) / 2;
    return (
      this.#leavesOut &&
      this.#sinceCalm === 'answered' &&
      dueUs < quietUs &&
      this.#hosts.scheduler.nowUs > quietUs
    );
  }

  onRequest(client: number): void {
    const performed = this.running.get(client);
    if (performed !== undefined) performed.asks++;
  }

  onClientCrash(client: number): void {
    const performed = this.running.get(client);
    if (performed !== undefined) this.#end(performed, { type: 'unknown' }, 'the client crashed');
  }

  async #perform(planned: PlannedOperation, context: ClientContext): Promise<void> {
    const { client, op } = planned;
    const result = { type: 'unknown' } as const;
    const startUs = context.nowUs();
    const call = { process: client, call: startUs / US_PER_MS, return: null, op, result };
    const performed: Performed = { planned, call, startUs, endUs: null, text: null, asks: 0 };
    this.performed.push(performed);
    this.running.set(client, performed);
    this.#hosts.note('perform', describeModelOp(op), client);
    let isAnswered = true;
    try {
      const answer = await this.#settings.lab.perform?.(
        op instanceof Command ? op.own : structuredClone(op),
        context,
      );
      // The lab may go on changing the object that it has returned.
      const value = structuredClone(answer);
      this.successes++;
      this.#end(performed, { type: 'ok', value }, value === undefined ? null : show(value));
    } catch (error) {
      const type = outcomeOfError(error);
      if (type === null) throw error;
      const isRefused = error instanceof RefusedByMachine;
      const wasOnlyRequest = performed.asks === 1 && this.#settings.nodes === 0;
      this.#end(performed, { type: isRefused && wasOnlyRequest ? 'fail' : type }, (error as Error).message);
      isAnswered = isRefused || type === 'fail';
    }
    if (startUs >= this.calmUs && this.#sinceCalm !== 'answered')
      this.#sinceCalm = isAnswered ? 'answered' : 'none answered';
  }

  #end(performed: Performed, result: ModelCall['result'], text: string | null): void {
    const { scheduler, trace } = this.#hosts;
    const { client } = performed.planned;
    if (this.running.get(client) !== performed) return;
    this.running.delete(client);
    performed.endUs = scheduler.nowUs;
    performed.text = text;
    performed.call.result = result;
    if (result.type !== 'unknown') performed.call.return = scheduler.nowUs / US_PER_MS;
    trace.setTime(scheduler.nowUs);
    trace.event(`performed-${result.type}`, client, 0, utf8(text ?? ''));
  }
}
