#!/usr/bin/env node
/** `src/cli/main.ts`. It keeps SIGINT and SIGTERM for a node while the program is built, and hands them on afterwards. */
import { built } from './built.js';

const signals = ['node', 'server', 'cluster', 'proxy'].includes(process.argv[2]) ? ['SIGINT', 'SIGTERM'] : [];
let held = null;
const hold = (signal) => {
  held ??= signal;
};

for (const signal of signals) process.on(signal, hold);
await built('src/cli/main.js').catch((error) => {
  if (error.code !== 'NOT_BUILT') throw error;
  process.stderr.write(`${error.message}\n`);
  process.exit(2);
});
for (const signal of signals) process.off(signal, hold);
if (held !== null) process.emit(held, held);
