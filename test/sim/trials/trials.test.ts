/** The trials must raise no false alarm. `npm run mutants` and `storage_bugs.test.ts` show that they find bugs. */

import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryAccess } from '../../../sim/trials/cluster/access_trial.ts';
import { tryBackups } from '../../../sim/trials/cluster/backup_trial.ts';
import { tryClients } from '../../../sim/trials/cluster/client_trial.ts';
import { tryDialling } from '../../../sim/trials/cluster/dial_trial.ts';
import { tryDoors } from '../../../sim/trials/cluster/door_trial.ts';
import { tryDrifts } from '../../../sim/trials/cluster/drift_trial.ts';
import { tryOperating } from '../../../sim/trials/cluster/operator_trial.ts';
import { tryScripts } from '../../../sim/trials/cluster/script_trial.ts';
import { tryCopy } from '../../../sim/trials/embedded/copy_trial.ts';
import { tryEmbedded } from '../../../sim/trials/embedded/embedded_trial.ts';
import { tryCores } from '../../../sim/trials/raft/core_trial.ts';
import { tryDamage } from '../../../sim/trials/raft/damage_trial.ts';
import { tryInstalls } from '../../../sim/trials/raft/install_trial.ts';
import { tryReads } from '../../../sim/trials/raft/reads_trial.ts';
import { tryRouters } from '../../../sim/trials/raft/router_trial.ts';
import { tryCommands } from '../../../sim/trials/storage/command_trial.ts';
import { tryLog } from '../../../sim/trials/storage/log_trial.ts';
import { tryRepairs, tryStore } from '../../../sim/trials/storage/store_trial.ts';
import { tryTime } from '../../../sim/trials/storage/time_trial.ts';
import { tryVotes } from '../../../sim/trials/storage/vote_trial.ts';
import { runs } from '../../long.ts';

const TRIALS = {
  tryLog,
  tryVotes,
  tryStore,
  tryRepairs,
  tryTime,
  tryCores,
  tryRouters,
  tryDamage,
  tryDialling,
  tryDrifts,
  tryCopy,
  tryClients,
  tryCommands,
  tryEmbedded,
  tryInstalls,
  tryReads,
  tryOperating,
  tryAccess,
  tryDoors,
  tryScripts,
  tryBackups,
};
const SEEDS = runs(25);

describe('a trial', () => {
  for (const [name, run] of Object.entries(TRIALS)) {
    it(`such as ${name} passes with every seed`, () => {
      for (let seed = 0; seed < SEEDS; seed++) expect(run(new SimRandom(`${seed}`))).toBeNull();
    });
  }
});
