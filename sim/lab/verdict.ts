/** Reads what a lab's `check`, `always` and `eventually` return or throw. */
import { types } from 'node:util';
import { describeError, outcomeOfError } from './errors.ts';
import { isThenable, show } from './json.ts';
import type { CheckContext, ClientContext, Lab } from './lab.ts';
import { US_PER_MS } from './scenario.ts';

const REPEAT_MS = 100;

/** Null if the function has passed. */
export function problemIn(name: string, found: unknown): string | null {
  if (found === undefined || found === null || found === true) return null;
  return typeof found === 'string' && found !== '' ? found : `${name} returned ${show(found)}`;
}

/** Runs `always` after each event. One that is `async` takes time itself, so it is repeated after a pause instead. */
export class Invariant {
  readonly #lab: Lab;
  readonly #context: ClientContext;
  readonly #fail: (problem: string) => void;
  #isPolled = false;

  constructor(lab: Lab, context: ClientContext, fail: (problem: string) => void) {
    this.#lab = lab;
    this.#context = context;
    this.#fail = fail;
    if (types.isAsyncFunction(lab.always)) this.#poll(undefined);
  }

  onEvent(): void {
    if (this.#isPolled) return;
    try {
      const found = this.#lab.always?.(this.#context);
      if (isThenable(found)) this.#poll(found);
      else this.#onResult(found);
    } catch (error) {
      this.#onError(error);
    }
  }

  async #poll(first: unknown): Promise<never> {
    this.#isPolled = true;
    for (let found = first; ; found = Promise.try(() => this.#lab.always?.(this.#context))) {
      await Promise.resolve(found).then(
        (result) => this.#onResult(result),
        (error: unknown) => this.#onError(error),
      );
      await this.#context.sleep(REPEAT_MS);
    }
  }

  #onResult(found: unknown): void {
    const problem = problemIn('always', found);
    if (problem !== null) this.#fail(problem);
  }

  #onError(error: unknown): void {
    if (outcomeOfError(error) === null) this.#fail(describeError(error));
  }
}

/** Repeats `eventually` until it passes. Returns its last problem if the time is up. */
export async function lastingProblem(
  lab: Lab,
  context: CheckContext<unknown>,
  recoveryMs: number,
): Promise<string | null> {
  const untilUs = context.nowUs() + recoveryMs * US_PER_MS;
  const attempt = async (): Promise<string | null> => {
    const found = await lab.eventually?.(context);
    // A search that finds nothing yet, as by `find` or `GET`, must not pass.
    return found === true
      ? null
      : typeof found === 'string' && found !== ''
        ? found
        : `eventually returned ${show(found)}, not true`;
  };
  for (;;) {
    const problem = await attempt().catch(describeError);
    if (problem === null) return null;
    if (context.nowUs() >= untilUs)
      return `${problem}\nThis was still so ${recoveryMs} ms after the calm (recoveryMs).`;
    await context.sleep(REPEAT_MS);
  }
}
