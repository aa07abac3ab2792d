/** A talk may occur in any scenario, so it first asks what else is at work. */

import { settingsOf } from '../../run/settings.ts';
import type { Talk } from '../talk.ts';

/** No fault has happened or is armed, and no call is in flight. */
export function isQuiet({ state, harness }: Talk): boolean {
  return !state.isDisturbed && !state.isArmed && harness.isIdle;
}

/** No setting runs an actor, and not even a reader, the proxy or the operator adds to a node's counts. */
export function isAlone(t: Talk): boolean {
  const hasActor = settingsOf(t.state.setup).some(({ actor }) => actor);
  return (
    isQuiet(t) && !hasActor && !t.state.hasFollowers && t.harness.proxy === null && !t.state.world.isOperating
  );
}
