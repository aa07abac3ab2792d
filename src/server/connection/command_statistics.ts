/** Calls, errors and durations by command. The names come from the command table, so their number is bounded. */
import { Histogram } from '../../base/histogram.ts';
import type { FoundCommand } from '../../protocol/command.ts';
import type { FailureCode } from '../../protocol/reply.ts';

export interface CommandCounts {
  readonly name: string;
  /** The command reads or writes keys and never blocks on purpose, so it counts towards request latency. */
  readonly isRequest: boolean;
  readonly durations: Histogram;
  /** `rejected` counts commands that were invalid or forbidden. */
  readonly errors: Map<FailureCode | 'rejected', number>;
}

export class CommandStatistics {
  readonly #counts = new Map<FoundCommand | undefined, CommandCounts>();

  get all(): CommandCounts[] {
    return [...this.#counts.values()];
  }

  /** @param command Undefined for an unknown command. */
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
