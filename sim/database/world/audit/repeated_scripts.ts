/**
 * Callers of a driver that send scripts, and hang up on one that takes long. It is then likely to wait for a round
 * (`script_rounds.ts`), where its repeat joins it. Faults at random times seldom bring two copies of a script together.
 */
import { hangUp } from '../drivers/outages.ts';
import type { SimDriver } from '../drivers/sim_driver.ts';
import type { Audit } from './audited_client.ts';
import { genericCallOf, sendThrough } from './driver_caller.ts';

const CALLERS = 3;
const THINK_MS_MAX = 100;
const PATIENCE_MS_MAX = 100;
const HANG_UP_PERMILLE = 400;

export function startRepeatedScripts(driver: SimDriver, audit: Audit): void {
  const send = (next: () => void): void => {
    const request = audit.generator.scriptOfDriver();
    let hasEnded = false;
    sendThrough(driver, audit, request, genericCallOf(request), () => {
      hasEnded = true;
      next();
    });
    if (driver.random.chance(HANG_UP_PERMILLE))
      driver.soon(PATIENCE_MS_MAX, () => hasEnded || driver.isCalm || hangUp(driver.world, driver.name));
  };
  for (let count = 0; count < CALLERS; count++)
    driver.loop(THINK_MS_MAX, (next) => (audit.isQuiet() ? next() : send(next)));
}
