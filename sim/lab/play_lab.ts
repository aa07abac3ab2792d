/** The public form of `play`. Its types must not reach the lab's insides, which name libraries that users do not have. */
import type { RunResult } from '../database/world/result.ts';
import { expectFields, expectNumber, seedOf } from './expect.ts';
import type { LabSource } from './lab.ts';
import { play } from './play.ts';

interface PlayLabOptions {
  /** Replaces the lab's own. */
  readonly stormMs?: number | undefined;
  /** One line per event. */
  readonly onLine?: ((line: string) => void) | null | undefined;
}

/**
 * Runs one seed of a lab, in this thread.
 * @throws RangeError if the lab is invalid.
 */
export async function playLab<Op>(
  lab: LabSource<Op>,
  seed: string | number,
  options: PlayLabOptions = {},
): Promise<RunResult> {
  expectFields('the options of playLab', options, ['stormMs', 'onLine']);
  if (options.stormMs !== undefined) expectNumber('stormMs', options.stormMs, 0);
  return (await play(lab as LabSource, seedOf(seed), options)).result;
}
