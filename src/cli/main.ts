#!/usr/bin/env node
/** The `envelopedb` command. It sets up signals first and loads the program afterwards, which takes a moment. */
import { constants } from 'node:os';
import { enableCodeCache } from './code_cache.ts';
import { catchStopSignals } from './stop_request.ts';

/** Exits on SIGINT or SIGTERM if nothing else handles them. As PID 1 of a container, the process would ignore them. */
function exitOnUnhandledSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
    });
  }
}

/** As `engines` in package.json, about which npm only warns. */
const OLDEST_NODE = 26;
if (Number.parseInt(process.versions.node, 10) < OLDEST_NODE) {
  process.stderr.write(
    `envelopedb: Node ${OLDEST_NODE} or newer is needed, and ${process.execPath} is ${process.versions.node}\n`,
  );
  process.exit(2);
}

if (['node', 'server', 'cluster', 'proxy'].includes(process.argv[2])) catchStopSignals();
else if (process.pid === 1) exitOnUnhandledSignals();

enableCodeCache();
// Not awaited: `entry/cli.js` passes on the signals it has held once this module has finished.
void import('./dispatch.ts');
