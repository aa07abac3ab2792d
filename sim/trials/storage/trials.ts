import type { Trial } from '../trial.ts';
import { tryAddresses } from './address_trial.ts';
import { tryBase } from './base_trial.ts';
import { tryCodecs } from './codec_trial.ts';
import { tryEngine } from './engine_trial.ts';
import { tryLog } from './log_trial.ts';
import { tryMemtable } from './memtable_trial.ts';
import { tryPace } from './pace_trial.ts';
import { tryRanges } from './range_trial.ts';
import { tryStore } from './store_trial.ts';
import { tryVotes } from './vote_trial.ts';

export const STORAGE_TRIALS: readonly Trial[] = [
  { name: 'codec trial', run: tryCodecs, permille: 1000 },
  { name: 'address trial', run: tryAddresses, permille: 1000 },
  { name: 'base trial', run: tryBase, permille: 1000 },
  { name: 'log trial', run: tryLog, permille: 1000 },
  { name: 'vote trial', run: tryVotes, permille: 1000 },
  { name: 'store trial', run: tryStore, permille: 1000 },
  { name: 'pace trial', run: tryPace, permille: 1000 },
  { name: 'engine trial', run: tryEngine, permille: 1000 },
  { name: 'memtable trial', run: tryMemtable, permille: 1000 },
  { name: 'range trial', run: tryRanges, permille: 1000 },
];
