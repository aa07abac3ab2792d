/** The worker thread of `sim recoveries` and `sim requests`. */

import { parentPort } from 'node:worker_threads';
import type { Failure } from '../../world/result.ts';
import { SERVED_MARK } from '../checks/majority.ts';
import { REQUESTS } from '../requests/requests.ts';
import type { Played } from '../run/short_run.ts';
import { encodeShortScenario } from '../scenario_file.ts';
import { CONDITIONS } from './conditions.ts';
import { INTERRUPTIONS } from './interruptions.ts';
import { interrupt, survey } from './play_recovery.ts';
import { RECOVERIES } from './recoveries.ts';

export interface RecoveryOrder {
  /** The name of a recovery or a request. */
  readonly subject: string;
  readonly seed: string;
  /** Their names. */
  readonly conditions: readonly string[];
  /** None for the survey. `interruption` is a place in its table. */
  readonly strikes: readonly { readonly pointNumber: number; readonly interruption: number }[];
}

export interface RecoveryAnswer {
  /** Empty except for a survey. */
  readonly pointNumbers: readonly number[];
  /** A majority was left after the faults, and has served. */
  readonly isServed: boolean;
  /** `text` is the scenario's file. */
  readonly failure: (Failure & { readonly text: string }) | null;
}

function obey({ subject, seed, conditions, strikes }: RecoveryOrder): RecoveryAnswer {
  const occasion = {
    subject: [...RECOVERIES, ...REQUESTS].filter(({ name }) => name === subject)[0],
    seed,
    conditions: CONDITIONS.filter(({ name }) => conditions.includes(name)),
  };
  if (strikes.length === 0) {
    const surveyed = survey(occasion);
    return { pointNumbers: surveyed.pointNumbers, ...outcomeOf(surveyed) };
  }
  const resolved = strikes.map((strike) => ({ ...strike, interruption: INTERRUPTIONS[strike.interruption] }));
  return { pointNumbers: [], ...outcomeOf(interrupt(occasion, resolved)) };
}

function outcomeOf({ scenario, result: { failure, marks } }: Played): Omit<RecoveryAnswer, 'pointNumbers'> {
  return {
    isServed: marks.includes(SERVED_MARK),
    failure: failure && { ...failure, text: encodeShortScenario(scenario) },
  };
}

parentPort?.on('message', (order: RecoveryOrder) => parentPort?.postMessage(obey(order)));
