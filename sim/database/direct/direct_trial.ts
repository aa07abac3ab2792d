/**
 * The fast layer. The world's generator and model drive the state machine directly, without a node, a network or Raft: a bug in a kind
 * needs odd data, not a cluster. A trial is several short runs, each with its own setup.
 */
import type { Trial } from '../trials/trial.ts';
import { describeFailure, playDrawn, shrink } from './runs.ts';
import { commandsOf, expiringKeys, type MakeWorkload } from './workloads.ts';

/** How many commands each run checks. The long ones build large values. */
const RUN_COMMANDS = [150, 250, 800];

/** @param families Names of `FAMILIES`, each as often as its weight says. Each run takes one of them, those without keys, and sometimes any other. */
export function directTrial(families: readonly string[]): Trial['run'] {
  return trialOf(commandsOf(families));
}

export const tryTime: Trial['run'] = trialOf(expiringKeys);

function trialOf(makeWorkload: MakeWorkload): Trial['run'] {
  return (random, mark, options) => {
    for (const [at, commands] of RUN_COMMANDS.entries()) {
      const played = playDrawn(random.fork(`${at}`), makeWorkload, commands, mark);
      options?.onChecked(played.checked);
      if (played.failure !== null)
        return options?.skipsShrinking ? played.failure : describeFailure(shrink(played));
    }
    return null;
  };
}
