import type { Trial } from '../trial.ts';
import { tryCores } from './core_trial.ts';
import { tryDamage } from './damage_trial.ts';
import { tryInstalls } from './install_trial.ts';
import { tryReads } from './reads_trial.ts';
import { tryRouters } from './router_trial.ts';

export const RAFT_TRIALS: readonly Trial[] = [
  { name: 'core trial', run: tryCores, permille: 1000 },
  { name: 'router trial', run: tryRouters, permille: 1000 },
  { name: 'damage trial', run: tryDamage, permille: 1000 },
  { name: 'install trial', run: tryInstalls, permille: 1000 },
  { name: 'reads trial', run: tryReads, permille: 1000 },
];
