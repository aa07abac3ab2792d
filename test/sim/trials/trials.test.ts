/** What the trials find is told by `npm run mutants`; here: that they hold, and that they are what their seed says. */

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
import { tryBuckets } from '../../../sim/trials/embedded/bucket_trial.ts';
import { tryCopy } from '../../../sim/trials/embedded/copy_trial.ts';
import { tryEmbedded } from '../../../sim/trials/embedded/embedded_trial.ts';
import { tryEndings } from '../../../sim/trials/embedded/ending_trial.ts';
import { tryWritePace } from '../../../sim/trials/embedded/write_pace_trial.ts';
import { tryCores } from '../../../sim/trials/raft/core_trial.ts';
import { tryDamage } from '../../../sim/trials/raft/damage_trial.ts';
import { tryInstalls } from '../../../sim/trials/raft/install_trial.ts';
import { tryReads } from '../../../sim/trials/raft/reads_trial.ts';
import { tryRouters } from '../../../sim/trials/raft/router_trial.ts';
import { tryAddresses } from '../../../sim/trials/storage/address_trial.ts';
import { tryBase } from '../../../sim/trials/storage/base_trial.ts';
import { tryCodecs } from '../../../sim/trials/storage/codec_trial.ts';
import { tryCommands } from '../../../sim/trials/storage/command_trial.ts';
import { tryLog } from '../../../sim/trials/storage/log_trial.ts';
import { tryMemtable } from '../../../sim/trials/storage/memtable_trial.ts';
import { tryPace } from '../../../sim/trials/storage/pace_trial.ts';
import { tryStore } from '../../../sim/trials/storage/store_trial.ts';
import { tryTime } from '../../../sim/trials/storage/time_trial.ts';
import { tryVotes } from '../../../sim/trials/storage/vote_trial.ts';
import { runs } from '../../long.ts';

const TRIALS = {
  tryCodecs,
  tryAddresses,
  tryBase,
  tryBuckets,
  tryLog,
  tryVotes,
  tryStore,
  tryTime,
  tryCores,
  tryRouters,
  tryDamage,
  tryDialling,
  tryDrifts,
  tryMemtable,
  tryCopy,
  tryClients,
  tryCommands,
  tryEmbedded,
  tryEndings,
  tryInstalls,
  tryReads,
  tryWritePace,
  tryOperating,
  tryPace,
  tryAccess,
  tryDoors,
  tryScripts,
  tryBackups,
};
const SEEDS = runs(25);

describe('a trial', () => {
  for (const [name, run] of Object.entries(TRIALS)) {
    it(`like ${name} holds whatever the seed`, () => {
      for (let seed = 0; seed < SEEDS; seed++) expect(run(new SimRandom(`${seed}`))).toBeNull();
    });
  }

  it.each([
    ['a sync fails while the log rests', '7000285/log trial', tryLog],
    ['a request of an abandoned connection arrives late', '7105192/dial trial', tryDialling],
    ['one batch makes a long segment', '9007024/ending trial', tryEndings],
    ['an offline copy checks long values', '9005951/copy trial', tryCopy],
    ['a file that was in the way of a copy is removed', '10000057/copy trial', tryCopy],
    ['the store holds writers up', '9000110/bucket trial/trial', tryBuckets],
  ])('holds when %s', (_what, seed, run) => {
    expect(run(new SimRandom(seed))).toBeNull();
  });
});
