#!/usr/bin/env node
/** `src/cli/main.ts` */
import { built } from './built.js';
import { holdSignals } from './hold_signals.js';

await holdSignals(process.argv[2], () => built('src/cli/main.js'));
