/** Performs a scenario's operations, one at a time for each client, and keeps their history. */

import { utf8 } from '../../src/codec/bytes.ts';
import { describeModelOp } from '../check/describe_model_op.ts';
import type { ModelCall } from '../check/own_model.ts';
import { outcomeOfError } from './errors.ts';
import type { Hosts } from './hosts.ts';
import { show } from './json.ts';
import type { ClientContext, Lab } from './lab.ts';
import { type PlannedOperation, US_PER_MS } from './scenario.ts';

/** An operation that has started. Its outcome is unknown until it ends otherwise. */
export interface Performed {
  readonly planned: PlannedOperation;
  readonly call: { -readonly [Field in keyof ModelCall]: ModelCall[Field] };
  readonly startUs: number;
  /** When the client stopped waiting for it. */
  endUs: number | null;
  /** The answer, or the reason why there is none. */
  text: string | null;
}

export class Workload {
  readonly performed: Performed[] = [];
  /** The operations in flight, by client. */
  readonly running = new Map<number, Performed>();
  successes = 0;
  /** The start of the storm. */
  startUs = 0;
  readonly #lab: Lab;
  readonly #hosts: Hosts;
  /** The operations that each client has yet to start, the next one last. */
  readonly #waiting = new Map<number, PlannedOperation[]>();
  readonly #count: number;

  constructor(lab: Lab, operations: readonly PlannedOperation[], hosts: Hosts) {
    this.#lab = lab;
    this.#hosts = hosts;
    this.#count = operations.length;
    for (const planned of operations.toReversed()) {
      if (!this.#waiting.has(planned.client)) this.#waiting.set(planned.client, []);
      this.#waiting.get(planned.client)?.push(planned);
    }
  }

  get isDone(): boolean {
    return this.performed.length === this.#count && this.running.size === 0;
  }

  /** Runs during one life of the client. Rejects with an error that faults do not explain. */
  async runClient(client: number, context: ClientContext): Promise<void> {
    const waiting = this.#waiting.get(client) ?? [];
    for (let next = waiting.at(-1); next !== undefined; next = waiting.at(-1)) {
      // Even an overdue operation waits a little, so that it starts after the end of the one before.
      const waitUs = Math.max(1, this.startUs + next.atUs - context.nowUs());
      await context.sleep((waitUs - 0.5) / US_PER_MS);
      waiting.pop();
      await this.#perform(next, context);
    }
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
    const performed: Performed = { planned, call, startUs, endUs: null, text: null };
    this.performed.push(performed);
    this.running.set(client, performed);
    this.#hosts.note('perform', describeModelOp(op), client);
    try {
      const answer = await this.#lab.perform?.(structuredClone(op), context);
      // The lab may go on changing the object that it has returned.
      const value = structuredClone(answer);
      this.successes++;
      this.#end(performed, { type: 'ok', value }, value === undefined ? null : show(value));
    } catch (error) {
      const type = outcomeOfError(error);
      if (type === null) throw error;
      this.#end(performed, { type }, (error as Error).message);
    }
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
