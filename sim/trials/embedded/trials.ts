import type { Trial } from '../trial.ts';
import { tryCopy } from './copy_trial.ts';
import { tryEmbedded } from './embedded_trial.ts';

export const EMBEDDED_TRIALS: readonly Trial[] = [
  { name: 'copy trial', run: tryCopy, permille: 1000 },
  { name: 'embedded trial', run: tryEmbedded, permille: 1000 },
];
