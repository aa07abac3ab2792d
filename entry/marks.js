/** `src/marks.ts` */
import { built } from './built.js';

export const { maybe, sometimes } = await built('src/marks.js');
