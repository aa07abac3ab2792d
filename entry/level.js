/** `src/embedded/level/index.ts` */
import { built } from './built.js';

export const { EnvelopeLevel, LevelError } = await built('src/embedded/level/index.js');
