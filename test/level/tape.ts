/** Runs tape tests under vitest. Each becomes one vitest test, which reports all of its failed assertions. */
import tape from 'tape';
import { it } from 'vitest';

type TapeBody = (t: unknown) => unknown;

/** A row of tape's object stream. Only rows of type `assert` have `ok`. */
interface Row {
  readonly type: string;
  readonly ok?: boolean;
  readonly name?: string;
  readonly operator?: string;
  readonly expected?: unknown;
  readonly actual?: unknown;
  readonly error?: unknown;
}

/** Registers tape tests and counts their assertions. */
export class TapeTests {
  count = 0;
  assertions = 0;

  /** The replacement for tape's `test` function. */
  readonly test = Object.assign(
    (name: string, ...rest: unknown[]): void => {
      const body = rest.pop() as TapeBody;
      it(name, async () => {
        const failed = await this.#run(name, rest, body);
        if (failed.length > 0) throw new Error(failed.join('\n'));
      });
    },
    // Part of tape's interface: a suite decides itself which of its tests it skips.
    { skip: (name: string): void => it.skip(name) },
  );

  async #run(name: string, options: unknown[], body: TapeBody): Promise<string[]> {
    const harness = tape.createHarness();
    const rows: Row[] = [];
    const stream = harness.createStream({ objectMode: true });
    const ended = new Promise((resolve, reject) => stream.on('end', resolve).on('error', reject));
    stream.on('data', (row: Row) => rows.push(row));
    (harness as unknown as (...args: unknown[]) => void)(name, ...options, body);
    await ended;
    const asserted = rows.filter(({ type }) => type === 'assert');
    this.count++;
    this.assertions += asserted.length;
    return asserted.filter(({ ok }) => ok !== true).map(describeFailure);
  }
}

function describeFailure({ name, operator, expected, actual, error }: Row): string {
  const why = error instanceof Error ? `: ${error.stack}` : '';
  return `${name} (${operator}): expected ${String(expected)}, got ${String(actual)}${why}`;
}
