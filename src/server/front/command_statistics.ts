/** Calls, errors and durations by command. Names come from the command table, so clients cannot make more of them. */
import { Histogram } from '../../base/histogram.ts';
import type { FoundCommand } from '../../protocol/command.ts';
import type { FailureCode } from '../../protocol/reply.ts';

export interface CommandCounts {
  readonly name: string;
  /** It reads or writes keys, and does not wait on purpose. */
  readonly isRequest: boolean;
  readonly durations: Histogram;
  /** `rejected`: the command itself was wrong or forbidden. */
  readonly errors: Map<FailureCode | 'rejected', number>;
}

export class CommandStatistics {
  readonly #counts = new Map<FoundCommand | undefined, CommandCounts>();

  get all(): CommandCounts[] {
    return [...this.#counts.values()];
  }

  /** @param command Undefined: one that is not in the table. */
  of(command: FoundCommand | undefined): CommandCounts {
    let counts = this.#counts.get(command);
    if (counts === undefined) {
      const { name = 'unknown', access } = command ?? {};
      const isRequest = (access === 'read' || access === 'write') && name !== 'feed';
      counts = { name, isRequest, durations: new Histogram(), errors: new Map() };
      this.#counts.set(command, counts);
    }
    return counts;
  }
}

export function countError({ errors }: CommandCounts, code: FailureCode | 'rejected' = 'rejected'): void {
  errors.set(code, (errors.get(code) ?? 0) + 1);
}
