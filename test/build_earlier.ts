/** Builds the releases of `earlier.ts` from the history, each with its own locked packages. It keeps those that are built. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { extract } from 'tar';
import { canRun } from './drivers/toolchain.ts';
import { FIRST_RELEASE, LAST_RELEASE } from './earlier.ts';

const TSC = resolve('node_modules/typescript/bin/tsc');

for (const { commit, directory, isBuilt } of [LAST_RELEASE, FIRST_RELEASE]) {
  if (isBuilt) continue;
  const isKnown = spawnSync('git', ['cat-file', '-e', commit]).status === 0;
  if (!canRun(`the upgrade from ${commit}`, isKnown ? null : 'git, or the whole history,')) continue;
  const cwd = `${directory}.partial`;
  const file = join(cwd, 'sources.tar');
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  execFileSync('git', ['archive', '--output', file, commit]);
  extract({ file, cwd, sync: true });
  rmSync(file);
  const run = (command: string, ...args: string[]) => execFileSync(command, args, { cwd, stdio: 'inherit' });
  run('npm', 'ci', '--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund');
  run(process.execPath, TSC, '--project', 'tsconfig.build.json', '--noCheck', '--declaration', 'false');
  renameSync(cwd, directory);
}
