import type { Trial } from '../trial.ts';
import { tryLog } from './log_trial.ts';
import { trySteadyTime } from './steady_trial.ts';
import { tryRepairs, tryStore } from './store_trial.ts';
import { tryVotes } from './vote_trial.ts';

export const STORAGE_TRIALS: readonly Trial[] = [
  { name: 'steady time trial', run: trySteadyTime, permille: 1000 },
  { name: 'log trial', run: tryLog, permille: 1000 },
  { name: 'vote trial', run: tryVotes, permille: 1000 },
  { name: 'store trial', run: tryStore, permille: 1000 },
  { name: 'repair trial', run: tryRepairs, permille: 1000 },
];
