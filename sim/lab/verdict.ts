/** Reads what a lab's `check`, `always` and `eventually` return or throw. */
import { describeError, outcomeOfError } from './errors.ts';
import { show } from './json.ts';
import type { CheckContext, ClientContext, Lab } from './lab.ts';
import { US_PER_MS } from './scenario.ts';

const REPEAT_MS = 100;

/** Null if the function has passed. */
export function problemIn(name: string, found: unknown): string | null {
  if (found === undefined || found === null || found === true) return null;
  return typeof found === 'string' && found !== '' ? found : `${name} returned ${show(found)}`;
}

/** Repeats `always` until it finds a problem. */
export async function firstViolation(lab: Lab, context: ClientContext): Promise<string> {
  for (;;) {
    await context.sleep(REPEAT_MS);
    try {
      const problem = problemIn('always', await lab.always?.(context));
      if (problem !== null) return problem;
    } catch (error) {
      if (outcomeOfError(error) === null) return describeError(error);
    }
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
