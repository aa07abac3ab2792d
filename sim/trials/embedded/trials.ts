import type { Trial } from '../trial.ts';
import { tryBuckets } from './bucket_trial.ts';
import { tryCopy } from './copy_trial.ts';
import { tryEmbedded } from './embedded_trial.ts';
import { tryEndings } from './ending_trial.ts';
import { tryWritePace } from './write_pace_trial.ts';

export const EMBEDDED_TRIALS: readonly Trial[] = [
  { name: 'copy trial', run: tryCopy, permille: 1000 },
  { name: 'embedded trial', run: tryEmbedded, permille: 1000 },
  { name: 'bucket trial', run: tryBuckets, permille: 400 },
  { name: 'write pace trial', run: tryWritePace, permille: 500 },
  { name: 'ending trial', run: tryEndings, permille: 1000 },
];
