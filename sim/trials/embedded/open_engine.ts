/** Opens an embedded store on the machine of a trial. */
import type { Outcome } from '../../../src/base/errors.ts';
import { Engine, type EngineOptions } from '../../../src/embedded/engine.ts';
import type { StoreMachine } from '../storage/store_machine.ts';

const OPENING_US = 60_000_000;

/** Nothing else happens until it is open. Null: it does not open, and the trial has failed with that. */
export function openEngine(
  machine: StoreMachine,
  options: Partial<EngineOptions> & { readonly bufferedMs: number },
): Engine | null {
  const { disk, process, clock, scheduler } = machine;
  let opened: Outcome<Engine> | null = null;
  machine.guarded(() => {
    const place = { disk: disk.attach(process), directory: '/db', clock, logger: { log: () => {} } };
    Engine.open({ ...place, ...options }, (outcome) => {
      opened = outcome;
    });
  });
  const end = scheduler.nowUs + OPENING_US;
  while (opened === null && machine.failure === null && scheduler.stepUntil(end)) {
    // Until it is open.
  }
  const outcome = opened as Outcome<Engine> | null;
  if (outcome?.ok === true) return outcome.value;
  machine.fail(`the store does not open: ${outcome?.error.stack ?? 'not in time'}`);
  return null;
}
