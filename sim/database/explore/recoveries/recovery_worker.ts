/** The worker thread of `sim recoveries`. */

import { parentPort } from 'node:worker_threads';
import type { Failure } from '../../world/result.ts';
import { SERVED_MARK } from '../checks/majority.ts';
import type { Played } from '../run/short_run.ts';
import { encodeShortScenario } from '../scenario_file.ts';
import { CONDITIONS } from './conditions.ts';
import { INTERRUPTIONS } from './interruptions.ts';
import { interruptRecovery, surveyRecovery } from './play_recovery.ts';
import { RECOVERIES } from './recoveries.ts';

/** `recovery` and `interruption` are places in their tables. */
export interface RecoveryOrder {
  readonly recovery: number;
  readonly seed: string;
  /** Their names. */
  readonly conditions: readonly string[];
  /** Null for the survey. */
  readonly second: { readonly pointNumber: number; readonly interruption: number } | null;
}

export interface RecoveryAnswer {
  /** Empty except for a survey. */
  readonly pointNumbers: readonly number[];
  /** A majority was left after the second event, and has served. */
  readonly isServed: boolean;
  /** `text` is the scenario's file. */
  readonly failure: (Failure & { readonly text: string }) | null;
}

function obey({ recovery, seed, conditions, second }: RecoveryOrder): RecoveryAnswer {
  const occasion = {
    recovery: RECOVERIES[recovery],
    seed,
    conditions: CONDITIONS.filter(({ name }) => conditions.includes(name)),
  };
  if (second === null) {
    const survey = surveyRecovery(occasion);
    return { pointNumbers: survey.pointNumbers, ...outcomeOf(survey) };
  }
  const played = interruptRecovery(occasion, second.pointNumber, INTERRUPTIONS[second.interruption]);
  return { pointNumbers: [], ...outcomeOf(played) };
}

function outcomeOf({ scenario, result: { failure, marks } }: Played): Omit<RecoveryAnswer, 'pointNumbers'> {
  return {
    isServed: marks.includes(SERVED_MARK),
    failure: failure && { ...failure, text: encodeShortScenario(scenario) },
  };
}

parentPort?.on('message', (order: RecoveryOrder) => parentPort?.postMessage(obey(order)));
