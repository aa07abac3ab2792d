/** Builds the Go driver's agent and load. */
import { execFile, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { IS_LONG } from '../long.ts';
import { cacheOf, type Program, type Toolchain } from './toolchain.ts';

/** At full size, one script of a job queue may take minutes. */
const HANG_MS = IS_LONG ? 1_200_000 : 280_000;
export const MODULE_DIRECTORY = fileURLToPath(new URL('../../clients/go', import.meta.url));

/** With `-trimpath`, the installs that have their own module cache reuse the compiled packages. */
const OPTIMISED = '-trimpath -buildvcs=false';
/**
 * Go compiles its standard library anew for each set of flags. So all tests use these, which compile fastest, and so does
 * `test/process/clients`.
 */
export const GOFLAGS = `${OPTIMISED} '-gcflags=all=-N -l -dwarf=false'`;

/** Returns the program's standard output. If it fails, the error has all of its output. */
export function run(
  command: string,
  args: readonly string[],
  cwd = MODULE_DIRECTORY,
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const options = { cwd, env: { ...process.env, GOWORK: 'off', GOFLAGS, ...env }, timeout: HANG_MS };
  return new Promise((resolve, reject) => {
    execFile(command, args, options, (error, stdout) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${error.message}${stdout}`));
    });
  });
}

/** Builds under a name of its own and then renames, because another process may be running the program. */
async function build(name: string, directory: string, flags: string): Promise<Program> {
  mkdirSync(cacheOf('go'), { recursive: true });
  const command = join(cacheOf('go'), name);
  const temporary = `${command}-${randomUUID()}`;
  await run('go', ['build', '-o', temporary, '.'], join(MODULE_DIRECTORY, directory), { GOFLAGS: flags });
  renameSync(temporary, command);
  return { command, args: [] };
}

export const toolchain: Toolchain = {
  name: 'go',
  missing: () => (spawnSync('go', ['version']).status === 0 ? null : 'go'),
  agents: async () => ({ go: await build('agent', 'internal/agent', GOFLAGS) }),
  load: () => build('load', 'bench', OPTIMISED),
};
