/** `sim/property/index.ts` */
import { built } from './built.js';

export const { holds, scenarios } = await built('sim/property/index.js');
