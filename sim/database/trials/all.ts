/** The list of trials. */

import { directTrial, tryTime } from '../direct/direct_trial.ts';
import { tryDialling } from './client/dial_trial.ts';
import { tryBackups } from './cluster/backup_trial.ts';
import { tryDiscovery } from './cluster/discovery_trial.ts';
import { tryDivergence } from './cluster/divergence_trial.ts';
import { tryLostDisk } from './cluster/lost_disk_trial.ts';
import { tryCopy } from './embedded/copy_trial.ts';
import { tryEmbedded } from './embedded/embedded_trial.ts';
import { tryCores } from './raft/core_trial.ts';
import { tryDamage } from './raft/damage_trial.ts';
import { tryInstalls } from './raft/install_trial.ts';
import { tryReads } from './raft/reads_trial.ts';
import { tryLog } from './storage/log_trial.ts';
import { trySteadyTime } from './storage/steady_trial.ts';
import { tryRepairs, tryStore } from './storage/store_trial.ts';
import { tryVotes } from './storage/vote_trial.ts';
import type { Trial } from './trial.ts';

export const TRIALS: readonly Trial[] = [
  { name: 'steady time trial', run: trySteadyTime },
  { name: 'log trial', run: tryLog },
  { name: 'vote trial', run: tryVotes },
  { name: 'store trial', run: tryStore },
  { name: 'repair trial', run: tryRepairs },
  { name: 'core trial', run: tryCores },
  { name: 'damage trial', run: tryDamage },
  { name: 'install trial', run: tryInstalls },
  { name: 'reads trial', run: tryReads },
  { name: 'copy trial', run: tryCopy },
  { name: 'embedded trial', run: tryEmbedded },
  { name: 'time trial', run: tryTime },
  { name: 'command trial', run: directTrial([]) },
  { name: 'dial trial', run: tryDialling },
  { name: 'divergence trial', run: tryDivergence },
  { name: 'lost-disk trial', run: tryLostDisk },
  { name: 'discovery trial', run: tryDiscovery },
  { name: 'backup trial', run: tryBackups },
];
