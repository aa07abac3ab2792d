/** Turns the planted bug on and off, in a program that was compiled with `planted_bug.ts`. */
import { LinkError } from './link.ts';

/** @throws LinkError if this program has no planted bug */
export function switchBug(bug: string | null): void {
  if ('$bugs' in globalThis) Object.assign(globalThis, { $bugs: [0, bug === null ? 0 : 1] });
  else if (bug !== null) {
    throw new LinkError(
      `the link has the planted bug '${bug}', which only a checkout can compile: run it there with npm run sim -- play`,
    );
  }
}
