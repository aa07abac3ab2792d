import { tryCommands, tryTime } from '../storage/command_trial.ts';
import type { Trial } from '../trial.ts';
import { tryAccess } from './access_trial.ts';
import { tryExploring } from './explorer_trial.ts';
import { tryScripts } from './script_trial.ts';
import { tryVectors } from './vector_trial.ts';

export const COMMAND_TRIALS: readonly Trial[] = [
  { name: 'time trial', run: tryTime, permille: 1000 },
  { name: 'command trial', run: tryCommands, permille: 1000 },
  { name: 'explorer trial', run: tryExploring, permille: 500 },
  { name: 'access trial', run: tryAccess, permille: 600 },
  { name: 'script trial', run: tryScripts, permille: 400 },
  { name: 'vector trial', run: tryVectors, permille: 500 },
];
