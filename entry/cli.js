#!/usr/bin/env node
/** `src/cli/main.ts` */
import { built } from './built.js';
import { holdSignals } from './hold_signals.js';

// `envelopedb sim` runs the simulator, which is built apart.
if (process.argv[2] === 'sim') await built('sim/root.js');
await holdSignals(process.argv[2], () => built('src/cli/main.js'));
