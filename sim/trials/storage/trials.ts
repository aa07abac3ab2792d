import type { Trial } from '../trial.ts';
import { tryLog } from './log_trial.ts';
import { tryRepairs, tryStore } from './store_trial.ts';
import { tryVotes } from './vote_trial.ts';

export const STORAGE_TRIALS: readonly Trial[] = [
  { name: 'log trial', run: tryLog, permille: 1000 },
  { name: 'vote trial', run: tryVotes, permille: 1000 },
  { name: 'store trial', run: tryStore, permille: 1000 },
  { name: 'repair trial', run: tryRepairs, permille: 1000 },
];
