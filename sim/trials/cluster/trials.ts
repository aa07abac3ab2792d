import type { Trial } from '../trial.ts';
import { tryBackups } from './backup_trial.ts';
import { tryBulk } from './bulk_trial.ts';
import { tryDialling } from './dial_trial.ts';
import { tryDivergence } from './divergence_trial.ts';
import { tryDoors } from './door_trial.ts';
import { tryDrifts } from './drift_trial.ts';
import { tryLimits } from './limit_trial.ts';
import { tryLostDisk } from './lost_disk_trial.ts';
import { tryOperating } from './operator_trial.ts';
import { tryRetries } from './retry_trial.ts';
import { trySlowLink } from './slow_link_trial.ts';
import { tryLongWork } from './work_trial.ts';

export const CLUSTER_TRIALS: readonly Trial[] = [
  { name: 'lost disk trial', run: tryLostDisk, permille: 400 },
  { name: 'divergence trial', run: tryDivergence, permille: 600 },
  { name: 'work trial', run: tryLongWork, permille: 250 },
  { name: 'dial trial', run: tryDialling, permille: 1000 },
  { name: 'retry trial', run: tryRetries, permille: 300 },
  { name: 'slow link trial', run: trySlowLink, permille: 100 },
  { name: 'drift trial', run: tryDrifts, permille: 1000 },
  { name: 'bulk trial', run: tryBulk, permille: 30 },
  { name: 'limit trial', run: tryLimits, permille: 150 },
  { name: 'operator trial', run: tryOperating, permille: 300 },
  { name: 'door trial', run: tryDoors, permille: 400 },
  { name: 'backup trial', run: tryBackups, permille: 300 },
];
