/**
 * Gives the modules of the package from `dist`, and makes that first if it is missing or out of date. No script of npm does so:
 * for a git URL, a script named `build`, `prepare` or `prepack` makes npm install all that our tests need.
 */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DIST, IS_INSTALLED, isCurrent, ROOT } from './dist.js';

/** @param {string} path Of a module in `dist`. */
export async function built(path) {
  if (!isCurrent()) build();
  return import(new URL(`../dist/${path}`, import.meta.url).href);
}

function build() {
  const oldest = Number(JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).engines.node.slice(2));
  if (Number.parseInt(process.versions.node, 10) < oldest)
    refuse(`Node ${oldest} or newer is needed, and ${process.execPath} is ${process.versions.node}`);
  try {
    mkdirSync(DIST, { recursive: true });
    accessSync(DIST, constants.W_OK);
  } catch {
    refuse(
      `${DIST} must be built, and cannot be written to: run \`npx envelopedb --version\` once as a user who may`,
    );
  }
  const hasTools = existsSync(join(ROOT, 'node_modules/rolldown')) && !IS_INSTALLED;
  const args = hasTools ? ['scripts/build/main.ts', '--update'] : ['entry/build_apart.js'];
  // The user's loaders are not found from another folder.
  const env = { ...process.env, NODE_OPTIONS: undefined };
  const { status, signal } = spawnSync(process.execPath, args, { cwd: ROOT, env, stdio: ['ignore', 2, 2] });
  if (status !== 0) refuse(signal === null ? 'the build has failed' : `${signal} has ended the build`);
}

function refuse(why) {
  throw Object.assign(new Error(`envelopedb: ${why}`), { code: 'NOT_BUILT' });
}
